//! Logs call control's notes. No line names a caller.

use std::{sync::Arc, time::Instant};

use tandem_callcontrol::io::{Input, MediaReply, Note, Screening};
use tandem_cluster::{calls::leg::Endpoint, ids::LegId};
use tandem_common::journal;
use tandem_routing::name::Name;

use super::repeated::Repeated;
use crate::cluster::consensus::Core;

/// Logs notes, and suppresses repeated ones.
#[derive(Debug)]
pub(super) struct Notes {
    core: Arc<Core>,
    had_a_lease: bool,
    repeated: Repeated,
    occasion: Occasion,
}

/// What the input that call control is handling says about the notes that follow from it.
#[derive(Debug, Default, PartialEq, Eq)]
enum Occasion {
    #[default]
    Other,
    /// A relay's process has ended, and no new one has answered.
    RelayEnded,
    /// A relay has refused a session for this reason, which call control notes as unexpected.
    RelayRefused(String),
}

impl Occasion {
    fn of(input: &Input) -> Self {
        match input {
            Input::RelayRestarted { incarnation: None, .. } => Self::RelayEnded,
            Input::Media { reply: MediaReply::Refused(why), .. } => Self::RelayRefused(why.clone()),
            _ => Self::Other,
        }
    }
}

impl Notes {
    pub(super) fn new(core: Arc<Core>) -> Self {
        Self { core, had_a_lease: false, repeated: Repeated::default(), occasion: Occasion::Other }
    }

    /// To be called before call control handles an input.
    pub(super) fn expect_from(&mut self, input: &Input) {
        self.occasion = Occasion::of(input);
    }

    pub(super) fn log(&mut self, note: &Note) {
        match (note, &self.occasion) {
            (Note::SessionsLost { relay, legs }, Occasion::RelayEnded) => {
                tracing::warn!(%relay, legs, "a relay has ended, and its node is not up: its calls are moved");
                return;
            }
            (Note::Unexpected { .. }, Occasion::RelayRefused(why)) => {
                if let Some(repeated) = self.repeated.is_due(Instant::now(), why.clone()) {
                    tracing::warn!(
                        why = why.as_str(),
                        repeated,
                        "a relay refuses the audio of a call, which stays silent or is turned away"
                    );
                }
                // A further note of this input is about something else.
                self.occasion = Occasion::Other;
                return;
            }
            _ => {}
        }
        match note {
            Note::Released => self.core.intake.open(),
            Note::Held => self.core.intake.close(),
            _ => {}
        }
        if matches!(note, Note::Held) && !self.had_a_lease {
            // Every node begins without one.
            tracing::info!("no lease yet: this node starts no SIP requests");
            return;
        }
        self.had_a_lease |= matches!(note, Note::Released);
        self.log_refusal(note);
        self.log_audio(note);
        self.log_peer(note);
        log(note);
    }

    /// Audio from an unexpected address, once for each leg and address.
    fn log_audio(&mut self, note: &Note) {
        let (leg, described, from) = match note {
            Note::AudioFromElsewhere { leg, described, from } => (*leg, Some(described), from),
            Note::AudioRefused { leg, described, from } => (*leg, described.as_ref(), from),
            _ => return,
        };
        let (described, from) = (described.map(shown).unwrap_or_default(), shown(from));
        let (contact, agent) = self.whose(leg);
        if matches!(note, Note::AudioFromElsewhere { .. }) {
            tracing::info!(%leg, contact, agent, described, from, "audio comes from elsewhere than described");
        } else if self.repeated.is_due(Instant::now(), format!("audio {leg} {from}")).is_some() {
            tracing::warn!(
                %leg, contact, agent, described, from,
                "nobody is heard in this call: audio comes from an address that is neither described nor the trunk's or phone's"
            );
        }
    }

    /// A phone or a carrier that fails.
    fn log_peer(&self, note: &Note) {
        match *note {
            Note::PhoneFailed { leg, status } => {
                let (contact, agent) = self.whose(leg);
                tracing::info!(%leg, contact, agent, status, "an agent's phone did not take a call");
            }
            Note::PeerSilent { leg } => {
                let (contact, agent) = self.whose(leg);
                tracing::warn!(%leg, contact, agent, "a phone or carrier neither sends nor answers: it is hung up");
            }
            Note::AudioUnreadable { leg, ref from } => {
                let ((contact, agent), from) = (self.whose(leg), shown(from));
                tracing::warn!(
                    %leg, contact, agent, from,
                    "a phone or carrier is not heard: none of its SRTP packets is authentic and new. It sends in clear, uses another key or MKI than it has named, or has reset its counter"
                );
            }
            Note::PeerForgot { leg } => {
                let (contact, agent) = self.whose(leg);
                tracing::info!(%leg, contact, agent, "a phone or carrier no longer knows its call");
            }
            _ => {}
        }
    }

    /// A leg's contact and agent, if it has them. Operators' commands take those, not legs.
    fn whose(&self, leg: LegId) -> (Option<String>, Option<String>) {
        self.core.view(|replica, _| {
            let Some(leg) = replica.0.legs().get(&leg) else { return (None, None) };
            let agent =
                replica.0.agent_on(leg).and_then(|agent| replica.0.queue().agents().get(&agent));
            (Some(leg.contact.to_string()), agent.map(|agent| agent.name.to_string()))
        })
    }

    /// Logs who was refused, from where and why: once, and later with the number of repetitions.
    fn log_refusal(&mut self, note: &Note) {
        let now = Instant::now();
        match note {
            Note::CallRefused { status, why, from } => {
                let from = from.map(|from| from.ip().to_string()).unwrap_or_default();
                let Some(repeated) =
                    self.repeated.is_due(now, format!("call {status} {from} {why}"))
                else {
                    return;
                };
                tracing::info!(status, from, why, repeated, "a call was refused");
            }
            Note::RegisterRefused { status, agent, from, why } => {
                let agent = agent.as_ref().map(Name::as_str).unwrap_or_default();
                let line = format!("register {status} {agent} {} {why}", from.ip());
                let Some(repeated) = self.repeated.is_due(now, line) else {
                    return;
                };
                tracing::warn!(status, agent, %from, why, repeated, "a phone's registration was refused");
            }
            Note::OverRate { method, from } => {
                let from = from.ip();
                let Some(repeated) = self.repeated.is_due(now, format!("rate {method} {from}"))
                else {
                    return;
                };
                tracing::warn!(
                    %method, %from, repeated,
                    "an address sends too many requests and gets 503: if it is yours, raise [sip] invite_rate_max or register_rate_max"
                );
            }
            Note::Malformed { from, why } => {
                let line = format!("malformed {} {why}", from.ip());
                let Some(repeated) = self.repeated.is_due(now, line) else {
                    return;
                };
                tracing::info!(%from, why, repeated, "a SIP message could not be read");
            }
            _ => {}
        }
    }
}

fn shown(endpoint: &Endpoint) -> String {
    format!("{}:{}", endpoint.address, endpoint.port)
}

fn log(note: &Note) {
    match note {
        Note::CallAnswered { leg } => tracing::debug!(%leg, "a caller is in the queue"),
        Note::PhoneNotRung { leg } => {
            tracing::warn!(%leg, "this node could not make an agent's phone ring");
        }
        Note::TakeoverBegan { leg, epoch } => {
            tracing::info!(%leg, epoch = epoch.0, "taking a leg over");
        }
        Note::TakeoverKept { leg, after_ms } => {
            tracing::info!(%leg, after_ms, "a leg that was taken over answers");
        }
        Note::TakeoverLost { leg, status } => {
            tracing::warn!(%leg, status, "a leg that was taken over is gone");
        }
        Note::TakeoverAgain { leg, status } => {
            tracing::info!(%leg, status, "a takeover is not settled: it is tried again");
        }
        Note::SessionsLost { relay, legs } => {
            tracing::warn!(%relay, legs, "a relay has restarted: its sessions are created again");
        }
        Note::MediaMoved { leg, from, to } => {
            tracing::warn!(%leg, %from, %to, "the media of a leg moves to another relay");
        }
        Note::MediaHandedOver { leg, from, to } => {
            tracing::info!(%leg, %from, %to, "the media of a leg has left a relay that is about to end");
        }
        Note::LegDropped { leg } => tracing::info!(%leg, "this node no longer acts for a leg"),
        Note::UnownedEnded { leg } => {
            tracing::info!(%leg, "a phone was in a call that no node owns: the call is ended");
        }
        Note::LegOver { leg } => tracing::debug!(%leg, "a leg is over"),
        Note::CallRefused { .. }
        | Note::CallerUnserved
        | Note::RegisterRefused { .. }
        | Note::OverRate { .. }
        | Note::Malformed { .. }
        | Note::PhoneFailed { .. }
        | Note::PeerSilent { .. }
        | Note::PeerForgot { .. }
        | Note::AudioFromElsewhere { .. }
        | Note::AudioUnreadable { .. }
        | Note::AudioRefused { .. } => {}
        Note::LastedTooLong { leg } => {
            tracing::warn!(%leg, "an outside call has reached outside_call_max_ms, or the day's last minute: it is hung up")
        }
        Note::Screened { leg, verdict: Screening::Listed(list) } => {
            tracing::info!(%leg, %list, "a number was not called, because a do-not-call register has it")
        }
        Note::Screened { leg, .. } => {
            tracing::warn!(%leg, "a number was not called, because a do-not-call register cannot be read at any node")
        }
        Note::TransferRefused { leg, why } => {
            tracing::info!(%leg, why, "an agent's request was refused")
        }
        Note::CodeRefused { from, why } => tracing::info!(%from, why, "a feature code was refused"),
        Note::TrunkFails { trunk, what } => tracing::warn!(%trunk, what, "a trunk has a fault"),
        Note::TrunkWorks { trunk, what } => tracing::info!(%trunk, what, "a trunk works"),
        Note::Held if journal::is_stopping() => {}
        Note::Held => tracing::warn!("the lease has run out: this node starts no SIP requests"),
        Note::Released => tracing::info!("the lease is held: this node may start SIP requests"),
        Note::ProposalRefused { leg, why } => {
            let leg = leg.map(|leg| leg.to_string());
            tracing::info!(leg, why, "the log refused a command of this node");
        }
        Note::Unexpected { what } => {
            tracing::warn!(what, "call control met an unexpected condition and continues")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a relay that stays dead is told apart from one that has started again.
    #[test]
    fn a_dead_relay_has_not_restarted() {
        let lost = |incarnation: Option<&str>| {
            let relay: Name = "lon-1".parse().expect("a name");
            Occasion::of(&Input::RelayRestarted { relay, incarnation: incarnation.map(Arc::from) })
        };
        assert_eq!(lost(None), Occasion::RelayEnded);
        assert_eq!(lost(Some("00ff")), Occasion::Other);
    }
}
