//! Gives each timer of a leg to the step that has set it.

use tandem_routing::command::DeclineCause;

use super::{AnyLeg, Signalling, TimerKind};
use crate::{core::Core, io::Now};

impl Core {
    pub(crate) fn timer(&mut self, now: Now, leg: &mut AnyLeg, kind: TimerKind) {
        use Signalling::{Line, Sip};
        let standing = leg.is_established();
        match (kind, leg.signalling()) {
            // A leg that is ending changes nothing any more.
            (TimerKind::Reinvite | TimerKind::Session | TimerKind::PeerProbe, _) if !standing => {}
            (TimerKind::Ring, Sip(leg)) => self.rang_long_enough(now, leg),
            (TimerKind::Ring, Line(leg)) => self.give_up_browser(leg, DeclineCause::NotAnswered),
            (TimerKind::Unheard, Sip(leg)) => self.give_up_unheard(now, leg),
            (TimerKind::Unheard, Line(leg)) => {
                self.give_up_browser(leg, DeclineCause::DeviceFailed)
            }
            (TimerKind::PeerProbe, Sip(leg)) => self.probe_peer(now, leg),
            (TimerKind::PeerProbe, Line(leg)) => self.browser_is_silent(now, leg),
            (TimerKind::Media, Sip(leg)) => self.sync_media(leg),
            (TimerKind::Media, Line(leg)) => {
                self.retry_line(now, leg);
                self.sync_media(leg);
            }
            (TimerKind::Ok, Sip(leg)) => self.ok_again(now, leg),
            (TimerKind::Session, Sip(leg)) => self.session_due(now, leg),
            (TimerKind::Unanswered, Sip(leg)) => {
                self.report_if_silent(now, leg);
                self.look_for_home(now, leg);
            }
            (TimerKind::EndAgain, Sip(leg)) => self.end_again(now, leg),
            (TimerKind::Progress, Sip(leg)) => self.progress_due(now, leg),
            (TimerKind::Browser, Line(leg)) => self.browser_is_due(now, leg),
            // Only the steps of the other kind set these.
            (TimerKind::Ok | TimerKind::Session | TimerKind::Unanswered, Line(_))
            | (TimerKind::EndAgain | TimerKind::Progress, Line(_))
            | (TimerKind::Browser, Sip(_)) => {}
            (TimerKind::Fact, _) => self.tell_next(leg),
            (TimerKind::Reinvite, _) => self.reinvite_due(now, leg),
            (TimerKind::TooLong, _) => self.end_long_call(now, leg),
            (TimerKind::EndTone, _) => self.reconcile(now, leg),
            (TimerKind::Heard, _) => self.confirm_if_heard(leg),
            (TimerKind::Refused, _) => self.note_refused_audio(leg),
            (TimerKind::Ask, _) => self.asks_due(now, leg),
            (TimerKind::Keys, _) => self.keys_due(now, leg),
            (TimerKind::Tone, _) => self.tone_due(now, leg),
            (TimerKind::Tail, _) => self.tail_is_over(leg),
            (TimerKind::NewSocket, _) => {
                if leg.awaits_new_socket() {
                    self.stop_awaiting_new_socket(leg);
                }
            }
            (TimerKind::LastPart, _) => self.stop_awaiting_last_part(leg),
            (TimerKind::Digit, _) => self.typing_is_over(leg),
        }
    }
}
