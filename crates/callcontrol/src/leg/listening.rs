//! An agent hears their voicemail in the call of a feature code: the caller's number, a beep, and the message.
//!
//! |key|meaning|
//! |---|---|
//! |`1`|plays it again|
//! |`7`|ends its contact, and plays the next|
//! |`#`, or none in time|leaves it waiting, and plays the next|

use std::time::Instant;

use tandem_cluster::{
    calls::phone::{Code, PhoneCommand, SpokenMessage},
    command::Command,
    ids::ContactId,
};
use tandem_flow::{
    limits::LISTENER_CHOOSES_MS,
    play::{Piece, Play, Start, Then},
};

use super::{
    AnyLeg, Leg,
    phone_calls::{Dialled, FeatureCallState},
};
use crate::{
    core::{Core, TicketUse},
    io::{Now, Output},
    limits::{FACT_WITHIN, MESSAGE_SETTLED_AFTER},
};

/// The voicemail that a phone has played last.
#[derive(Debug)]
pub(crate) struct Listening {
    message: SpokenMessage,
    /// The one before it in this call. Asking for its successor again renews the agent's pause.
    after: Option<ContactId>,
    /// Rises with each playback.
    serial: u32,
    /// When this message was first played.
    since: Instant,
}

impl Listening {
    pub(super) fn play(&self) -> Play {
        let digits = self.message.caller.iter().copied().map(Piece::Sound);
        let choice = Piece::Pause { ms: LISTENER_CHOOSES_MS };
        let rest = [Piece::Beep, Piece::Sound(self.message.recording), Piece::Beep, choice];
        let pieces = digits.chain(rest).collect();
        Play { serial: self.serial, start: Start::AtOnce, pieces, lead_ms: 0, then: Then::Silence }
    }
}

impl Leg {
    fn listening(&self) -> Option<&Listening> {
        match self.dialled.as_deref()? {
            Dialled::Code { step: FeatureCallState::Listening, listening, .. } => {
                listening.as_ref()
            }
            _ => None,
        }
    }

    /// The contact whose voicemail this leg plays.
    pub(crate) fn played_message(&self) -> Option<ContactId> {
        self.listening().map(|listening| listening.message.contact)
    }
}

impl Core {
    pub(super) fn play_message(&mut self, now: Now, leg: &mut AnyLeg, message: SpokenMessage) {
        let Some(Dialled::Code { step, listening, .. }) = leg.dialled.as_deref_mut() else {
            return;
        };
        let (after, serial, since) = match listening {
            None => (None, 0, now.instant),
            Some(last) if last.message.contact == message.contact => {
                (last.after, last.serial, last.since)
            }
            Some(last) => (Some(last.message.contact), last.serial, now.instant),
        };
        *listening = Some(Listening { message, after, serial: serial.saturating_add(1), since });
        *step = FeatureCallState::Listening;
        self.sync_media(leg);
    }

    pub(super) fn listeners_key(&mut self, now: Now, leg: &mut Leg, key: char) {
        let Some(Listening { message, after, since, .. }) = leg.listening() else { return };
        let code = match key {
            '1' => after.map_or(Code::FirstMessage, Code::KeepMessage),
            '7' if now.instant >= *since + MESSAGE_SETTLED_AFTER => {
                Code::SettleMessage(message.contact)
            }
            '#' => Code::KeepMessage(message.contact),
            _ => return,
        };
        self.propose_code(leg, code);
    }

    pub(super) fn message_played(&mut self, leg: &mut Leg, serial: u32) {
        if let Some(over) = leg.listening().filter(|listening| listening.serial == serial) {
            let code = Code::KeepMessage(over.message.contact);
            self.propose_code(leg, code);
        }
    }

    /// Lets the agent of a call that is over have calls again. If this is lost, their pause ends by itself.
    pub(crate) fn stop_listening(&mut self, leg: &Leg) {
        if let Some(Dialled::Code { phone, listening, step, .. }) = leg.dialled.as_deref()
            // The log may pause them for a first message after they have hung up.
            && (listening.is_some()
                || matches!(step, FeatureCallState::Waiting))
        {
            let command =
                Command::Phone(PhoneCommand::Dialled { phone: *phone, code: Code::StopListening });
            let ticket = self.ticket(TicketUse::Nothing);
            self.output(Output::Propose { ticket, command, within: FACT_WITHIN });
        }
    }
}
