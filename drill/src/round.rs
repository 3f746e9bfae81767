//! A round of test calls: this host calls each other node once. The agents' phones are at this host's own node, so each
//! call also crosses the link between two relays.

use anyhow::Result;
use futures_util::future::{join_all, try_join_all};
use tandem_phone::CallPlan;

use crate::{
    phones::{CONNECT_MS_MAX, Enters, Line, Phones},
    report::TestCall,
};

/// A carrier takes its time.
const CARRIER_MS_MAX: u64 = 20_000;

/// One call of a round.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trip {
    pub line: Line,
    pub door: usize,
    /// The number that leads out through a carrier, and the name of its trunk. Without one, the line is dialled.
    pub way_out: Option<(String, String)>,
}

/// Makes these calls at once, on phones that have their lines.
///
/// # Errors
/// When the phones themselves fail.
pub async fn make(phones: &Phones, trips: &[Trip]) -> Result<Vec<TestCall>> {
    let unregistered = phones.unregistered().await.into_iter().next();
    let calls = try_join_all(trips.iter().map(|trip| {
        let number = trip.way_out.as_ref().map_or(&trip.line.name, |(number, _)| number);
        phones.call(CallPlan::to(number), Enters::Only(trip.door))
    }))
    .await?;
    let within_ms =
        |trip: &Trip| if trip.way_out.is_some() { CARRIER_MS_MAX } else { CONNECT_MS_MAX };
    let pairs = || calls.iter().zip(trips);
    join_all(pairs().map(|(call, trip)| Phones::until_talking(call, within_ms(trip)))).await;
    let evidence = phones.recorder.evidence().await?;
    let judged = pairs().filter_map(|(call, trip)| {
        let caller = evidence.callers.iter().find(|it| it.report.sender_tag == call.sender_tag())?;
        let mut judged = phones.judged(&evidence, caller, "check");
        if let Some((_, trunk)) = &trip.way_out {
            judged.entered_at = format!("trunk {trunk}");
            if judged.problem.is_some() && caller.report.answered_us.is_some() {
                judged.problem = Some(format!(
                    "A test call through the trunk {trunk} has not come back with audio in both directions. `tandem trunk \
                     test` shows how far a call gets."
                ));
            }
        }
        judged.problem = judged.problem.map(|problem| unregistered.clone().unwrap_or(problem));
        Some(judged)
    });
    Ok(judged.collect())
}
