//! Reports the facts of one leg to the log, in order, and retries until each is committed.
//!
//! A fact (ringing, answered, ended) waits here while there is no quorum. It is dropped only when another
//! node takes over the leg.

use tandem_cluster::{
    calls::{
        conversation::ReturnReport,
        leg::LegRole,
        passed::{PassedIn, Passes},
    },
    command::{Answered, Command, LegEnd, LegFact, Outcome, Rejection, Reply, Report, Ringing},
    outgoing::OutgoingCommand,
};
use tandem_routing::{command::DeclineCause, time::ClusterTime};
use tandem_sip::message::StatusCode;

use super::{
    AnyLeg, Kind, Leg, Ownership, Signalling, SipLeg, Stage, TakeoverStep, TimerKind,
    asks::status_of,
    record::{self, Reserved},
};
use crate::{
    core::{Core, TicketUse},
    io::{NoOutcome, Note, Now, Output, Ticket},
    limits::{FACT_AGAIN, FACT_AGAIN_MAX, FACT_WITHIN, FACTS_PER_LEG_MAX, REINVITE_AGAIN},
};

/// An event of a leg that must be reported to the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fact {
    /// The phone has named its tag: it rings, or it was answered without that.
    Ringing,
    /// The phone was answered, after so many milliseconds.
    Answered { ring_ms: u64 },
    /// The phone did not take the call.
    Failed(DeclineCause),
    /// The carrier knows no such number as an agent has dialled.
    WrongNumber,
    /// The person whom we have called wants no such calls.
    Unwanted,
    /// They say so as they hang up.
    HangsUpAsUnwanted,
    /// A filter in the network has blocked our call to a person outside.
    Blocked,
    /// Dialog or media changed, or more numbers are needed.
    Report,
    /// The caller has shown that they have our 200.
    Acknowledged,
    /// The peer confirmed its new owner.
    Confirmed,
    /// The leg is over on the wire.
    Ended(LegEnd),
    /// An agent's phone showed a sign of life.
    Alive,
    /// A waiting caller pressed the callback key.
    Pressed(char),
    /// An agent asked for the oldest request that waits.
    Asks,
    /// This node is draining, and another node should take the leg.
    GivenAway,
    /// The peer has not accepted this node, and the node that it knows should take the leg.
    SentHome,
    /// An agent's phone neither sends audio nor answers, or a caller cannot be heard or has not acknowledged our 200.
    Silent,
    /// An INVITE is about to go to a configured trunk.
    Dials,
    /// The peer sent headers for the contact's other legs.
    Passes(PassedIn),
    /// News of the caller's return to their carrier.
    Returns(ReturnReport),
    /// The report that the leg's visit has ready.
    Visits,
    /// The relay has stopped for the pause that began at this time.
    Paused(ClusterTime),
    /// The session has other streams beside its audio than the log knows.
    Streams,
}

/// A fact whose proposal is in flight.
#[derive(Debug)]
pub(crate) struct Telling {
    pub(crate) ticket: Ticket,
    pub(crate) fact: Fact,
    /// The numbers that this proposal reserves. Only these become usable when it commits, even if more are
    /// needed by then.
    reserved: Option<Reserved>,
}

impl SipLeg {
    /// Makes the numbers up to these usable.
    pub(crate) fn reserve(&mut self, reserved: Reserved) {
        if let Some(dialog) = self.sip.dialog.as_mut() {
            dialog.reserve(reserved.cseq);
        }
        record::reserve_versions(&mut self.sip.description, reserved.sdp_version);
    }
}

impl Core {
    /// Queues a fact for the log.
    pub(crate) fn tell(&mut self, leg: &mut AnyLeg, fact: Fact) {
        if leg.kind == Kind::FeatureCode {
            if is_last(fact) {
                self.stop_listening(leg);
                leg.ownership = Ownership::Over;
            }
            return;
        }
        if leg.trunk.emergency.is_some() {
            self.emergency_leg_failed(leg.id, fact);
        }
        if leg.is_local() {
            if fact == Fact::Confirmed && is_settled(leg) {
                self.end_takeover(leg);
            }
            let fact = if fact == Fact::Confirmed { Fact::Report } else { fact };
            if is_last(fact) {
                leg.ownership = Ownership::Over;
            } else if matches!(fact, Fact::Dials | Fact::Report) && !leg.facts.contains(&fact) {
                // `emergency/views` takes these.
                leg.facts.push_back(fact);
            }
            return;
        }
        let fact = if fact == Fact::Confirmed && leg.awaits_audio() { Fact::Report } else { fact };
        // A report is built from the current state when it is sent, so one queued report is enough.
        if leg.facts.contains(&fact) {
            return;
        }
        if leg.facts.len() >= FACTS_PER_LEG_MAX {
            self.note(Note::Unexpected { what: format!("{}: too many facts wait", leg.id) });
            return;
        }
        leg.facts.push_back(fact);
        self.tell_next(leg);
    }

    /// Proposes the oldest fact, unless one is in flight.
    pub(crate) fn tell_next(&mut self, leg: &mut AnyLeg) {
        // The ACK leaves before the answer is proposed, because a node that adopts an answered leg sends none.
        if let Signalling::Sip(leg) = leg.signalling() {
            self.ack_if_tag_is_logged(leg);
        }
        if leg.telling.is_some() || self.incarnation.is_none() || leg.is_local() {
            return;
        }
        if matches!(leg.stage, Stage::Over) && leg.awaits_rescuers() {
            return;
        }
        let may_end = !leg.visit.awaits_last_part;
        while let Some(fact) = leg.facts.pop_front_if(|fact| may_end || !is_last(*fact)) {
            let ahead = leg.as_sip().and_then(SipLeg::numbers_to_reserve);
            let Some(command) = self.command_of(leg, fact, ahead) else {
                // The ringing or the silence stopped before this fact was sent.
                continue;
            };
            let reserved =
                if matches!(fact, Fact::Report | Fact::Confirmed) { ahead } else { None };
            let ticket = self.ticket(TicketUse::Fact(leg.id));
            leg.telling = Some(Telling { ticket, fact, reserved });
            return self.output(Output::Propose { ticket, command, within: FACT_WITHIN });
        }
    }

    fn command_of(&self, leg: &AnyLeg, fact: Fact, ahead: Option<Reserved>) -> Option<Command> {
        let (id, epoch) = (leg.id, leg.epoch);
        Some(match fact {
            Fact::Ringing => {
                let leg = leg.as_sip()?;
                let dialog = match &leg.stage {
                    Stage::Inviting(invite) => invite.rang.as_ref()?,
                    Stage::Established => leg.sip.dialog.as_ref()?,
                    _ => return None,
                };
                let dialog = record::dialog(leg, dialog, Reserved::now(&leg.sip, dialog));
                Command::LegRinging(LegFact { leg: id, epoch, fact: Ringing { dialog } })
            }
            Fact::Answered { ring_ms } => {
                let (Kind::Agent(offer) | Kind::ToTrunk(offer)) = leg.kind else { return None };
                let fact = Box::new(Answered {
                    offer,
                    ring: tandem_routing::time::Millis(ring_ms),
                    dialog: record::current_dialog(leg)?,
                    media: record::media(&leg.media)?,
                });
                Command::LegAnswered(LegFact { leg: id, epoch, fact })
            }
            Fact::Failed(cause) => Command::LegFailed(LegFact { leg: id, epoch, fact: cause }),
            Fact::WrongNumber => {
                OutgoingCommand::WrongNumber(LegFact { leg: id, epoch, fact: () }).into()
            }
            Fact::Unwanted => {
                OutgoingCommand::Unwanted(LegFact { leg: id, epoch, fact: () }).into()
            }
            Fact::HangsUpAsUnwanted => {
                OutgoingCommand::HangsUpAsUnwanted(LegFact { leg: id, epoch, fact: () }).into()
            }
            Fact::Blocked => OutgoingCommand::Blocked(LegFact { leg: id, epoch, fact: () }).into(),
            Fact::Report => {
                let fact = Box::new(report(leg, ahead));
                Command::LegReport(LegFact { leg: id, epoch, fact })
            }
            Fact::Acknowledged => {
                let fact = Box::new(Report { dialog: record::current_dialog(leg), media: None });
                Command::LegReport(LegFact { leg: id, epoch, fact })
            }
            Fact::Confirmed => {
                let fact = Box::new(report(leg, ahead));
                Command::LegConfirmed(LegFact { leg: id, epoch, fact })
            }
            Fact::Pressed(key) => Command::LegPressed(LegFact { leg: id, epoch, fact: key }),
            Fact::Asks => {
                let fact = Box::new(leg.asks.waiting.front()?.clone());
                Command::LegAsks(LegFact { leg: id, epoch, fact })
            }
            Fact::Paused(fact) => Command::LegPaused(LegFact { leg: id, epoch, fact }),
            Fact::Streams => Command::LegStreams(LegFact {
                leg: id,
                epoch,
                fact: leg.as_sip()?.sip.refused_streams.clone(),
            }),
            Fact::Returns(fact) => Command::LegReturns(LegFact { leg: id, epoch, fact }),
            Fact::Visits => {
                Command::LegVisits(LegFact { leg: id, epoch, fact: leg.visit.telling.clone()? })
            }
            Fact::GivenAway => Command::HandOverLeg(LegFact { leg: id, epoch, fact: () }),
            Fact::SentHome => Command::SendLegHome(LegFact { leg: id, epoch, fact: () }),
            Fact::Silent if !leg.is_reported_silent => return None,
            Fact::Silent => Command::LegSilent(LegFact { leg: id, epoch, fact: () }),
            Fact::Ended(how) => Command::LegEnded(LegFact { leg: id, epoch, fact: how }),
            Fact::Dials => {
                Command::LegDials(LegFact { leg: id, epoch, fact: Box::new(leg.dials()?.clone()) })
            }
            Fact::Passes(message) => {
                let headers = match message {
                    PassedIn::Answer => leg.trunk.of_answer.clone(),
                    PassedIn::Bye => leg.trunk.of_bye.clone(),
                };
                Command::PassHeaders(LegFact { leg: id, epoch, fact: Passes { message, headers } })
            }
            Fact::Alive => {
                let LegRole::Agent { agent, .. } = leg.view.as_ref()?.leg.role else {
                    return None;
                };
                Command::DeviceAlive { agent }
            }
        })
    }

    /// Handles the outcome of a fact's proposal.
    pub(crate) fn told(&mut self, now: Now, leg: &mut AnyLeg, result: Result<Outcome, NoOutcome>) {
        let Some(told) = leg.telling.take() else { return };
        match result {
            Ok(Ok(reply)) => self.taken(now, leg, &told, &reply),
            // Either the row is gone because an earlier attempt committed, or another node owns the leg. In
            // both cases nothing is left to do.
            Ok(Err(Rejection::LegMustBeOwned { .. })) if is_last(told.fact) => {
                leg.ownership = Ownership::Over;
            }
            Ok(Err(Rejection::LegMustBeOwned { .. } | Rejection::Fenced { .. })) => {
                leg.ownership = Ownership::Lost;
            }
            Ok(Err(rejection)) if told.fact == Fact::Asks => {
                if let Signalling::Sip(leg) = leg.signalling() {
                    self.follow_transfer(now, leg);
                }
                self.ask_decided(
                    now,
                    leg,
                    Err((StatusCode::SERVICE_UNAVAILABLE, rejection.to_string())),
                );
                self.tell_next(leg);
            }
            Ok(Err(rejection @ (Rejection::LegPhaseMustFit { .. } | Rejection::Malformed(_)))) => {
                self.note(Note::ProposalRefused { leg: Some(leg.id), why: rejection.to_string() });
                self.never_taken(leg, told.fact);
                self.reconcile(now, leg);
            }

            Ok(Err(rejection @ Rejection::AnotherNodeMustServe)) => {
                self.note(Note::ProposalRefused { leg: Some(leg.id), why: rejection.to_string() });
                self.set_timer(leg.id, TimerKind::Reinvite, now.instant + REINVITE_AGAIN);
                self.tell_next(leg);
                self.reconcile(now, leg);
            }
            Ok(Err(Rejection::TrunkMustHaveRoom(_))) => {
                if let Signalling::Sip(leg) = leg.signalling() {
                    self.trunk_is_full(now, leg);
                }
                self.tell_next(leg);
            }
            // No callback was promised, so the caller keeps waiting.
            Ok(Err(rejection)) if matches!(told.fact, Fact::Pressed(_)) => {
                self.note(Note::ProposalRefused { leg: Some(leg.id), why: rejection.to_string() });
                self.tell_next(leg);
            }
            // The rejection is temporary.
            Ok(Err(rejection)) => {
                self.note(Note::ProposalRefused { leg: Some(leg.id), why: rejection.to_string() });
                self.tell_later(now, leg, told.fact);
            }
            Err(NoOutcome::NotDone | NoOutcome::Unknown) => self.tell_later(now, leg, told.fact),
        }
    }

    fn tell_later(&mut self, now: Now, leg: &mut Leg, fact: Fact) {
        leg.facts.push_front(fact);
        self.set_timer(leg.id, TimerKind::Fact, now.instant + leg.tell_again);
        leg.tell_again = (leg.tell_again * 2).min(FACT_AGAIN_MAX);
    }

    /// Handles a permanently rejected fact, so that the leg does not hang.
    fn never_taken(&mut self, leg: &mut AnyLeg, fact: Fact) {
        match fact {
            // The log considers the leg answered, so report the failure as its end.
            Fact::Failed(_) | Fact::WrongNumber | Fact::Unwanted | Fact::Blocked => {
                self.tell(leg, Fact::Ended(LegEnd::Failed))
            }
            Fact::Ended(_) => leg.ownership = Ownership::Over,
            Fact::Visits => {
                self.visit_told(leg, false);
                self.tell_next(leg);
            }
            _ => self.tell_next(leg),
        }
    }

    fn taken(&mut self, now: Now, leg: &mut AnyLeg, told: &Telling, reply: &Reply) {
        leg.tell_again = FACT_AGAIN;
        if let Some(reserved) = told.reserved
            && let Signalling::Sip(leg) = leg.signalling()
        {
            leg.reserve(reserved);
        }
        match told.fact {
            Fact::Ended(_)
            | Fact::Failed(_)
            | Fact::WrongNumber
            | Fact::Unwanted
            | Fact::Blocked => leg.ownership = Ownership::Over,
            Fact::GivenAway | Fact::SentHome => {
                leg.ownership = Ownership::Lost;
                return;
            }
            Fact::Dials if let Signalling::Sip(leg) = leg.signalling() => {
                self.dial_logged(now, leg)
            }
            // If audio confirmed the leg before SIP did, the SIP takeover continues.
            Fact::Confirmed if is_settled(leg) => self.end_takeover(leg),
            Fact::Asks => {
                let result = match reply {
                    Reply::Refused(refusal) => Err((status_of(refusal), refusal.to_string())),
                    _ => Ok(()),
                };
                self.ask_decided(now, leg, result);
            }
            Fact::Pressed(_) => self.settle_keys(leg),
            Fact::Visits => self.visit_told(leg, true),
            Fact::Answered { .. } if *reply == Reply::AnsweredTooLate => {
                let why = "answered too late: the call had gone to somebody else".into();
                self.note(Note::ProposalRefused { leg: Some(leg.id), why });
            }
            _ => {}
        }
        self.tell_next(leg);
        // An end may have waited for this outcome, or a re-INVITE for its reserved numbers.
        self.reconcile(now, leg);
        self.next_exchange(now, leg);
    }

    /// Reserves more numbers before the current ones run out.
    pub(crate) fn reserve_ahead(&mut self, leg: &mut SipLeg) {
        let Some(dialog) = leg.sip.dialog.as_ref() else { return };
        if Reserved::ahead(&leg.sip, dialog) != Reserved::now(&leg.sip, dialog) {
            self.tell(leg, Fact::Report);
        }
    }
}

/// Reports the current dialog and media, with these ends of the reserved blocks.
fn report(leg: &AnyLeg, ahead: Option<Reserved>) -> Report {
    let dialog = match ahead {
        Some(ahead) => {
            leg.as_sip().and_then(|leg| Some(record::dialog(leg, leg.sip.dialog.as_ref()?, ahead)))
        }
        None => record::current_dialog(leg),
    };
    Report { dialog, media: record::media(&leg.media) }
}

/// True for facts after which the log removes the leg.
fn is_last(fact: Fact) -> bool {
    matches!(
        fact,
        Fact::Ended(_) | Fact::Failed(_) | Fact::WrongNumber | Fact::Unwanted | Fact::Blocked
    )
}

fn is_settled(leg: &Leg) -> bool {
    leg.takeover.as_ref().is_some_and(|takeover| takeover.step == TakeoverStep::Confirming)
}
