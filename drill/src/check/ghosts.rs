//! Ghost callers: an agent's phone that rings for somebody who is gone.

use tandem_phone::EndCause;

use super::{
    Allowances, Evidence, Found, Problem,
    found::{OVERDUE_MS_MAX, STALL_MS_MAX},
};

/// Phones that began to ring for a caller who had left (more than the time that news needs), went
/// on ringing for one, or were answered and heard nobody.
#[must_use]
pub fn ghosts(evidence: &Evidence, allowances: &Allowances) -> Found {
    let mut found = Found::default();
    for leg in &evidence.legs {
        let report = &leg.report;
        let ended = report.ended_us.unwrap_or(evidence.ended_us);
        let ghost = |caller, at_us| Problem::GhostRing { agent: leg.agent.clone(), caller, at_us };
        let mut callers = evidence.callers.iter();
        if let Some(caller) = callers.find(|caller| Some(caller.report.sender_tag) == leg.rings_for)
            && let Some(gone) = caller.gone_us()
        {
            let rang_until = report.answered_us.unwrap_or(ended);
            let began_late_ms =
                report.started_us.ms_since(gone.plus_ms(allowances.ghost_start_ms_max));
            let ended_late_ms = rang_until.ms_since(gone.plus_ms(allowances.ghost_ring_ms_max));
            let what = ghost(Some(caller.report.phone.clone()), report.started_us);
            found.weigh(began_late_ms.max(ended_late_ms), 0, STALL_MS_MAX, what);
        }
        if let Some(answered) = report.answered_us
            && report.media.senders.is_empty()
            && report.end != Some(EndCause::WorldStopped)
        {
            let was_released = matches!(report.end, Some(EndCause::HungUpThere { .. }));
            let margin_ms = if was_released { OVERDUE_MS_MAX } else { STALL_MS_MAX };
            let target_ms = allowances.ghost_silence_ms_max;
            found.weigh(ended.ms_since(answered), target_ms, margin_ms, ghost(None, answered));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::super::fixture::Run;
    use super::*;

    fn found(run: &Run) -> (usize, usize) {
        ghosts(&run.evidence, &Allowances::default()).counts()
    }

    // Goal: a phone may ring for a caller who leaves at that moment, but not for one who left long
    // before; and not for long.
    #[test]
    fn ringing_for_the_gone() {
        let allowances = Allowances::default();
        let (start, ring) = (allowances.ghost_start_ms_max, allowances.ghost_ring_ms_max);
        for (begins_ms, ends_ms, count) in [
            (3_500, 4_000 + ring, (0, 0)),
            (3_500, 4_001 + ring, (0, 1)),
            (3_500, 7_001 + ring, (1, 0)),
            (4_000 + start, 4_100 + start, (0, 0)),
            (4_001 + start, 4_100 + start, (0, 1)),
            (7_001 + start, 7_100 + start, (1, 0)),
        ] {
            let mut run = Run::default();
            let caller = run.caller("sales", 1_000, 9_000);
            run.hang_up(caller, 4_000);
            run.ring(caller, "ann", begins_ms, ends_ms);
            assert_eq!(found(&run), count, "{begins_ms} {ends_ms}");
        }
    }

    // Goal: an agent who hears nobody must be hung up on. That may be late, but it may not be left to the agent.
    #[test]
    fn answered_and_silent() {
        let released = || Some(EndCause::HungUpThere { reason: None });
        for (silent_ms, end, counts) in [
            (5_000, released(), (0, 0)),
            (8_001, released(), (0, 1)),
            (15_001, released(), (1, 0)),
            (8_001, Some(EndCause::HungUpHere), (1, 0)),
            (8_001, None, (1, 0)),
        ] {
            let mut run = Run::default();
            let caller = run.caller("sales", 1_000, 19_000);
            let leg = run.talk(caller, "ann", 2_000, 3_000, 3_000 + silent_ms);
            assert_eq!(found(&run), (0, 0));
            run.evidence.legs[leg].report.media.senders.clear();
            run.evidence.legs[leg].report.end = end;
            assert_eq!(found(&run), counts, "{silent_ms}");
        }
    }
}
