//! First come, first served, among callers of one line.
//!
//! The phones find the pairs that are out of order (docs/glossary): caller `a` had its 18x or 200 before `b` sent its
//! INVITE, same requirement and priority, `a` still there, and `b` was connected first. The log then says where `a` stood in
//! the entry that offered `b`:
//!
//! - `a` had been offered already, and that agent's phone did ring. The queue kept the order, and the pair is none.
//! - `a` was unconfirmed, or offered to a phone that a fault kept from ringing. Such pairs are counted apart.
//! - Anything else is an *order inversion*, also when the log does not know one of the two.

use serde::Serialize;
use tandem_phone::RunTime;

use super::{
    AgentLeg, Allowances, CallerLeg, Conversation, Evidence, Found, Problem,
    conversation::first_of,
    found::OVERDUE_MS_MAX,
    log::{Change, Standing, contacts_of, standing},
};

/// The target for the time in which every node acts on an entry, where nodes hear each other at once.
pub const AT_ONCE_MS: u64 = 100;

/// `later` was connected before `earlier`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Inversion {
    /// Index of the caller who was overtaken.
    pub earlier: usize,
    /// Index of the caller who was served first.
    pub later: usize,
    pub at_us: RunTime,
    /// Why it could happen.
    pub cause: Cause,
}

/// Why a pair is out of order, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// The order was not kept.
    Order,
    /// The earlier caller's leg had lost its node and no other had confirmed it yet.
    TakeoverRunning,
    /// The phone that rang for the earlier caller had hung up, and the log had not been told yet.
    EndUntold,
    /// The earlier caller was offered to an agent whose node could not ring the phone.
    OfferedAtLostNode,
}

/// All pairs out of order, and what is wrong or late in them.
#[must_use]
pub fn inversions(
    evidence: &Evidence,
    conversations: &[Conversation],
    allowances: &Allowances,
) -> (Vec<Inversion>, Found) {
    let (mut inversions, mut found) = (Vec::new(), Found::default());
    for conversation in conversations {
        if first_of(conversations, conversation.caller) != Some(conversation) {
            continue;
        }
        let Some(later) = evidence.callers.get(conversation.caller) else { continue };
        let Some(leg) = evidence.legs.get(conversation.leg) else { continue };
        let at_us = conversation.from_us;
        for (index, earlier) in evidence.callers.iter().enumerate() {
            let is_overtaken = earlier.line == later.line
                && earlier.promised_us().is_some_and(|at| at < later.report.started_us)
                && earlier.is_there(at_us)
                && first_of(conversations, index).is_none_or(|own| own.from_us > at_us);
            if !is_overtaken {
                continue;
            }
            let pair = Pair { evidence, allowances, earlier, later, leg };
            let Some(cause) = pair.cause(&mut found) else { continue };
            inversions.push(Inversion { earlier: index, later: conversation.caller, at_us, cause });
            if cause == Cause::Order {
                let (earlier, later) = (earlier.report.phone.clone(), later.report.phone.clone());
                found.problems.push(Problem::OrderInversion { earlier, later, at_us });
            }
        }
    }
    (inversions, found)
}

/// Two callers whom the phones heard connected out of order.
struct Pair<'a> {
    evidence: &'a Evidence,
    allowances: &'a Allowances,
    earlier: &'a CallerLeg,
    later: &'a CallerLeg,
    /// The call of the agent who talked with `later`.
    leg: &'a AgentLeg,
}

/// An INVITE that a phone got for the earlier caller.
struct Ring<'a> {
    agent: &'a str,
    from_us: RunTime,
    until_us: RunTime,
}

impl Pair<'_> {
    /// `None` if the queue chose the earlier caller first.
    fn cause(&self, found: &mut Found) -> Option<Cause> {
        let passed_us = self.leg.report.started_us;
        if self.evidence.log.is_empty() {
            // Earlier releases wrote evidence without the log, so only the phones' clock can order its offers.
            let at_once_us = passed_us.plus_ms(self.allowances.at_once_ms_max);
            let rang =
                self.rings().any(|ring| ring.from_us <= at_once_us && ring.until_us > passed_us);
            return if rang { None } else { Some(Cause::Order) };
        }
        let standings = self.standings();
        if standings.is_empty() {
            return Some(Cause::Order);
        }
        let causes = standings.into_iter().filter_map(|standing| match standing {
            Standing::Waiting | Standing::Ended => Some(Cause::Order),
            Standing::Unconfirmed => {
                self.time_confirmation(found);
                Some(Cause::TakeoverRunning)
            }
            Standing::WithAgent { agent, then } => self.cause_of_offer(agent, then, found),
        });
        causes.min()
    }

    /// Where the earlier caller's live contacts stood whenever the later caller was offered to their agent.
    fn standings(&self) -> Vec<Standing<'_>> {
        let log = &self.evidence.log;
        let passers = contacts_of(log, &self.later.number);
        let offered = Change::Offered { agent: self.leg.agent.clone() };
        let entered = |contact: &str| log.iter().position(|event| event.contact == contact);
        let mut standings = Vec::new();
        for (nth, offer) in log.iter().enumerate() {
            if offer.change != offered || !passers.contains(&offer.contact.as_str()) {
                continue;
            }
            let entry_end = log.partition_point(|event| event.index <= offer.index);
            for contact in contacts_of(log, &self.earlier.number) {
                if entered(contact) > entered(&offer.contact) {
                    continue;
                }
                // All that one entry decides happens at once.
                let mut in_entry = (nth..=entry_end).map(|count| standing(log, contact, count));
                let other = in_entry.find(|standing| *standing != Standing::Waiting);
                standings.push(other.unwrap_or(Standing::Waiting));
            }
        }
        standings.retain(|standing| *standing != Standing::Ended);
        standings
    }

    /// The log had given the earlier caller to an agent. That agent's phone must bear it out.
    fn cause_of_offer(
        &self,
        agent: &str,
        then: Option<&Change>,
        found: &mut Found,
    ) -> Option<Cause> {
        let passed_us = self.leg.report.started_us;
        let rings: Vec<Ring<'_>> = self.rings().filter(|ring| ring.agent == agent).collect();
        if rings.is_empty() {
            let follows_fault = self.evidence.faults.iter().any(|fault| fault.made_us <= passed_us);
            return Some(match then {
                Some(Change::Connected) => Cause::Order,
                Some(Change::RangOut) | None if !follows_fault => Cause::Order,
                _ => Cause::OfferedAtLostNode,
            });
        }
        let Some(ring) = rings.iter().find(|ring| ring.until_us > passed_us) else {
            return Some(Cause::EndUntold);
        };
        // If this offer failed, the ring may be that of a later one.
        if then == Some(&Change::Connected) {
            let (earlier, later) = (&self.earlier.report.phone, &self.later.report.phone);
            let after_ms = ring.from_us.ms_since(passed_us);
            let target_ms = self.allowances.at_once_ms_max;
            let what = format!(
                "the phone for {earlier} rang {after_ms} ms after that for {later}, who came later (target {target_ms} ms)"
            );
            found.weigh(after_ms, target_ms, OVERDUE_MS_MAX, Problem::Late { what });
        }
        None
    }

    /// The log may not call a caller unconfirmed for long after their phone has answered its last taker.
    fn time_confirmation(&self, found: &mut Found) {
        let passed_us = self.leg.report.started_us;
        let mut changes = self.earlier.report.modifications.iter();
        let Some(taken) = changes.rfind(|change| change.code / 100 == 2) else { return };
        // Another fault may have taken the taker too.
        let mut faults = self.evidence.faults.iter().filter(|fault| !fault.kind.mends());
        if faults.any(|fault| (taken.at_us..=passed_us).contains(&fault.made_us)) {
            return;
        }
        let after_ms = passed_us.ms_since(taken.at_us);
        let target_ms = self.allowances.confirmed_ms_max;
        let what = format!(
            "{} was passed as unconfirmed {after_ms} ms after answering the new node (target {target_ms} ms)",
            self.earlier.report.phone
        );
        found.weigh(after_ms, target_ms, OVERDUE_MS_MAX, Problem::Late { what });
    }

    fn rings(&self) -> impl Iterator<Item = Ring<'_>> {
        let tag = self.earlier.report.sender_tag;
        let is_own = move |leg: &&AgentLeg| {
            leg.rings_for == Some(tag) || leg.report.media.sender(tag).is_some()
        };
        let rung = self.evidence.legs.iter().filter(is_own).map(|leg| Ring {
            agent: &leg.agent,
            from_us: leg.report.started_us,
            until_us: leg.report.ended_us.unwrap_or(self.evidence.ended_us),
        });
        let ignored =
            self.evidence.ignored.iter().filter(move |invite| invite.rings_for == Some(tag));
        rung.chain(ignored.map(|invite| Ring {
            agent: &invite.agent,
            from_us: invite.at_us,
            until_us: invite.until_us,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::super::{IgnoredInvite, conversations, fixture::Run, log::LogEvent};
    use super::*;
    use crate::faults::FaultKind;

    fn judged(run: &Run) -> (Vec<Inversion>, Found) {
        inversions(&run.evidence, &conversations(&run.evidence), &Allowances::default())
    }

    fn causes(run: &Run) -> Vec<Cause> {
        judged(run).0.into_iter().map(|found| found.cause).collect()
    }

    /// Caller `a` has a place at 1.1 s, and `b` calls at 2 s. The phone of bob rings for `b` at 20 s, and that of ann for
    /// `a` at `rings_ms`. `b` is connected first. In the log, `;` ends an entry, and a name is an offer to that agent.
    fn passed(rings_ms: u64, log: &str) -> Run {
        let mut run = Run::default();
        let a = run.caller("sales", 1_000, 50_000);
        let b = run.caller("sales", 2_000, 50_000);
        run.talk(a, "ann", rings_ms, 40_000, 50_000);
        run.talk(b, "bob", 20_000, 20_500, 50_000);
        for (index, entry) in (1..).zip(log.split_terminator("; ")) {
            for (contact, word) in entry.split(", ").map(|event| event.split_once(' ').unwrap()) {
                let caller = &run.evidence.callers[usize::from(contact == "b")];
                let change = match word {
                    "enters" => Change::Entered { number: caller.number.clone() },
                    "rang-out" => Change::RangOut,
                    "withdrawn" => Change::OfferEnded,
                    "connected" => Change::Connected,
                    "requeued" => Change::Requeued,
                    "unconfirmed" => Change::Unconfirmed,
                    "confirmed" => Change::Confirmed,
                    "ends" => Change::Ended,
                    agent => Change::Offered { agent: agent.to_owned() },
                };
                run.evidence.log.push(LogEvent { index, contact: contact.to_owned(), change });
            }
        }
        run
    }

    // Goal: the order of the entries decides, whichever phone rang first, and by however much.
    #[test]
    fn the_log_decides() {
        for (log, cause) in [
            ("a ann; b bob", None),
            ("a ann; a connected; b bob", None),
            ("b bob, a ann", None),
            ("b bob; a ann", Some(Cause::Order)),
            ("a ann; a withdrawn; b bob; a ann", Some(Cause::Order)),
            ("a unconfirmed; b bob; a confirmed, a ann", Some(Cause::TakeoverRunning)),
            ("a unconfirmed; a confirmed; b bob; a ann", Some(Cause::Order)),
            ("a unconfirmed; a confirmed, b bob; a ann", Some(Cause::Order)),
            ("b bob; a unconfirmed; a confirmed, a ann", Some(Cause::Order)),
            ("a ann; a connected; a requeued; b bob; a ann", Some(Cause::Order)),
            ("a ann; a connected; a requeued; b bob; a confirmed", Some(Cause::TakeoverRunning)),
            ("a cat; b bob; a withdrawn, a ann", Some(Cause::OfferedAtLostNode)),
        ] {
            for rings_ms in [19_000, 20_001, 25_000] {
                let run = passed(rings_ms, &format!("a enters; b enters; {log}"));
                assert_eq!(causes(&run), Vec::from_iter(cause), "{log} {rings_ms}");
                let problems = usize::from(cause == Some(Cause::Order));
                assert_eq!(judged(&run).1.problems.len(), problems, "{log} {rings_ms}");
            }
        }
    }

    // Goal: a log that the phones do not bear out excuses nothing.
    #[test]
    fn the_phones_are_the_witnesses() {
        for log in [
            "b enters; a enters; b bob, a ann",
            "b enters; b bob",
            "a enters; b enters; a ends; b bob",
            "a enters; b enters; a ann; b cat",
            "a enters; b enters; a cat; b bob; a connected",
            "a enters; b enters; a cat; b bob; a rang-out",
        ] {
            assert_eq!(causes(&passed(21_000, log)), [Cause::Order], "{log}");
        }
    }

    // Goal: a second contact of the earlier caller neither hides an inversion nor makes one.
    #[test]
    fn a_try_that_was_sent_on() {
        let hiding = "a2 enters; a enters; b enters; a2 unconfirmed; b bob; a ann";
        assert_eq!(causes(&passed(21_000, hiding)), [Cause::Order]);
        assert_eq!(causes(&passed(21_000, "a enters; b enters; a2 enters; a ann; b bob")), []);
    }

    // Goal: an offer that rang out is borne out by a fault, by a phone that ignored it, or by one that had hung up.
    #[test]
    fn offers_that_came_to_nothing() {
        let run = || passed(35_000, "a enters; b enters; a cat; b bob; a rang-out, a ann");
        let mut cut = run();
        cut.fault(FaultKind::CutLink, 0, 18_000);
        assert_eq!(causes(&cut), [Cause::OfferedAtLostNode]);
        let mut hung_up = run();
        hung_up.ring(0, "cat", 18_000, 19_000);
        assert_eq!(causes(&hung_up), [Cause::EndUntold]);
        let mut silent = run();
        silent.evidence.ignored.push(IgnoredInvite {
            agent: "cat".to_owned(),
            rings_for: Some(silent.evidence.callers[0].report.sender_tag),
            at_us: RunTime::from_ms(19_000),
            until_us: RunTime::from_ms(34_000),
        });
        assert_eq!(causes(&silent), []);
    }

    // Goal: a late ring and a late confirmation miss their targets, and overdue ones are problems.
    #[test]
    fn late_rings_and_confirmations() {
        for (late_ms, counts) in [(100, (0, 0)), (101, (0, 1)), (10_101, (1, 0))] {
            let run = passed(20_000 + late_ms, "a enters; b enters; a ann; b bob; a connected");
            assert_eq!(judged(&run).1.counts(), counts, "{late_ms}");
            let mut run = passed(30_000, "a enters; b enters; a unconfirmed; b bob");
            run.reinvite_caller(0, 1, 20_000 - late_ms);
            assert_eq!(judged(&run).1.counts(), counts, "{late_ms}");
        }
    }

    // Goal: nobody is passed by a caller of another line, by one who called before they had a place, or after leaving.
    #[test]
    fn the_definition_at_its_edges() {
        type Edit = fn(&mut Run);
        let rows: [(Edit, usize); 5] = [
            (|run| run.evidence.callers[1].report.started_us = RunTime::from_ms(1_101), 1),
            (|run| run.evidence.callers[1].report.started_us = RunTime::from_ms(1_100), 0),
            (|run| run.evidence.callers[1].line = "support".to_owned(), 0),
            (|run| run.hang_up(0, 20_400), 0),
            (|run| drop(run.evidence.legs.remove(0)), 1),
        ];
        for (row, (edit, count)) in rows.into_iter().enumerate() {
            let mut run = passed(21_000, "a enters; b enters; b bob");
            edit(&mut run);
            assert_eq!(causes(&run).len(), count, "row {row}");
        }
    }

    // Goal: evidence without a log is judged by the rings, and the problem names both callers.
    #[test]
    fn evidence_without_a_log() {
        assert_eq!(causes(&passed(20_100, "")), []);
        let problem = judged(&passed(20_101, "")).1.problems[0].to_string();
        assert_eq!(problem, "caller#2 was served before caller#1 at 20.500 s");
    }
}
