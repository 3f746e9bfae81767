//! The leader steps the [`Dialler`], with its disk and its time zones.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use jiff::{Timestamp, tz::TimeZone};
use parking_lot::Mutex;
use tandem_callcontrol::io::Screening;
use tandem_cluster::{
    campaigns::{
        CampaignCommand,
        dialler::{Dialler, ROUND, Staff, Surroundings, Survey},
        lead::NumberSet,
    },
    history::read::{History, Reader},
    ids::{QueueId, TenantId},
};
use tandem_raft_store::StoreError;
use tandem_routing::{
    entity::{Agent, Calendar, LoginState},
    ids::CalendarId,
    name::CallerNumber,
    time::UtcMillis,
};

use super::runner::Duty;
use crate::{
    calendar::Source,
    cluster::{
        consensus::{Core, Office, Then},
        storage::{
            Store, history,
            leads::{OnDisk, leads_with},
            read_aside, registers,
        },
    },
    leads::zone_named,
    view::{
        paging::{Cursor, Look},
        places::zones_to_mind,
    },
};

/// An agent who logs in is counted after this time at the latest.
const STAFF_EVERY: Duration = Duration::from_secs(1);
/// A pace that the log takes later than this is no longer true.
const DIAL_WITHIN: Duration = Duration::from_secs(1);

/// This node, as the dialler needs it.
pub(crate) struct ThisNode {
    store: Store,
    /// They are read once, so a value serves only for a moment.
    zones: Mutex<BTreeMap<CalendarId, Option<TimeZone>>>,
}

impl ThisNode {
    pub(crate) fn of(core: &Core) -> Self {
        Self { store: core.store.clone(), zones: Mutex::default() }
    }

    fn zone_of(&self, calendar: &Calendar) -> Option<TimeZone> {
        let read = || Source::zone_only(&calendar.source).map(|source| source.zone().clone());
        self.zones.lock().entry(calendar.id).or_insert_with(read).clone()
    }
}

impl History for ThisNode {
    type Error = StoreError;

    fn scan(&self, from: &[u8], to: &[u8], reader: Reader<'_>) -> Result<(), StoreError> {
        OnDisk(&self.store).scan(from, to, reader)
    }
}

impl Surroundings for ThisNode {
    fn shift_s(&self, calendar: &Calendar, zone: &str, now: UtcMillis) -> Option<i32> {
        let own = self.zone_of(calendar)?;
        shift_s(
            &own,
            &zone_named(zone).ok()?.1,
            Timestamp::from_millisecond(now.0.cast_signed()).ok()?,
        )
    }

    fn zones_of(&self, calendar: &Calendar, number: &CallerNumber) -> &'static [&'static str] {
        let own = self.zone_of(calendar);
        zones_to_mind(own.as_ref().and_then(TimeZone::iana_name), number)
    }
}

/// The difference of the two offsets would be wrong in the hours around a change of the calendar's summer time.
fn shift_s(of_calendar: &TimeZone, of_lead: &TimeZone, now: Timestamp) -> Option<i32> {
    let then = of_calendar.to_timestamp(of_lead.to_datetime(now)).ok()?;
    then.duration_since(now).as_secs().try_into().ok()
}

/// Reads who is logged in for these queues, in short looks.
pub(crate) async fn staff_of(core: &Core, queues: BTreeSet<QueueId>) -> Staff {
    let mut staff: Staff = queues.into_iter().map(|queue| (queue, Vec::new())).collect();
    let (mut cursor, is_wanted) = (Cursor::Begin, !staff.is_empty());
    let mut add = |row: &Agent| {
        for queue in row.queues.iter() {
            if row.login != LoginState::LoggedOut
                && let Some(agents) = staff.get_mut(queue)
            {
                agents.push(row.id);
            }
        }
    };
    while is_wanted
        && !core
            .view(|replica, _| cursor.each(&Look::begin(), replica.0.queue().agents(), &mut add))
    {
        tokio::task::yield_now().await;
    }
    staff
}

pub(super) struct Dialling {
    dialler: Dialler,
    staff: Staff,
    /// When `staff` was read.
    counted: Instant,
}

impl Dialling {
    pub(super) fn new() -> Self {
        Self { dialler: Dialler::default(), staff: Staff::new(), counted: Instant::now() }
    }
}

impl Duty for Dialling {
    const EVERY: Duration = Duration::from_millis(ROUND.0);

    async fn round(&mut self, core: &Arc<Core>, _: Office) {
        let queues = core.view(|replica, _| Dialler::queues(&replica.0));
        if queues.is_empty() {
            return;
        }
        if self.counted.elapsed() >= STAFF_EVERY || !self.staff.keys().eq(&queues) {
            self.staff = staff_of(core, queues).await;
            self.counted = Instant::now();
        }
        if let Err(error) = dial(core, &mut self.dialler, &self.staff).await {
            tracing::debug!(%error, "the next leads of campaigns cannot be read");
        }
    }
}

async fn dial(core: &Core, dialler: &mut Dialler, staff: &Staff) -> Result<(), StoreError> {
    let (node, now) = (ThisNode::of(core), core.clock.now());
    let Some(mut survey) = core.view(|replica, _| dialler.survey(&replica.0, staff, now, &node))
    else {
        return Ok(());
    };
    core.store.settle_history().await?;
    // A lead that has not arrived yet would pass for an erased one, and a person's tries would be too few.
    if history::gap(&core.store).await?.is_some() {
        return Ok(());
    }
    let read = tokio::task::spawn_blocking(move || survey.read(&node).map(|()| survey));
    // The task was cancelled with the runtime, or has panicked, which is logged.
    let mut survey = read.await.unwrap_or(Err(StoreError::Closed))?;
    screen(core, &mut survey).await?;
    if let Some(dial) = core.view(|replica, _| survey.propose(dialler, &replica.0))
        && let Err(error) =
            core.decide(CampaignCommand::Dial(dial).into(), None, DIAL_WITHIN, Then::Forget).await
    {
        tracing::debug!(%error, "the log has not taken the next leads; the next round reads them again");
    }
    Ok(())
}

/// Notes the numbers that a register has, and those whose area has no fresh one.
async fn screen(core: &Core, survey: &mut Survey) -> Result<(), StoreError> {
    for (tenant, rules, picks) in survey.picks().collect::<Vec<_>>() {
        let numbers: Vec<_> =
            picks.iter().flat_map(|pick| &pick.lead).flat_map(|lead| &lead.numbers).collect();
        let screened = registers::screen_all(core, tenant, &numbers).await?;
        let lacking = registers::lack_fresh_register(core, tenant, rules, &numbers).await?;
        let mut verdicts = screened.into_iter().zip(lacking);
        let refusing =
            refusing_elsewhere(core, tenant, numbers.into_iter().cloned().collect()).await?;
        for pick in picks {
            let count = pick.lead.as_ref().map_or(0, |lead| lead.numbers.len());
            let (mut has_usable_number, mut lacks_register) = (false, false);
            for (place, verdict) in verdicts.by_ref().take(count).enumerate() {
                match verdict {
                    (Screening::Free, false) => {
                        has_usable_number |= !pick.progress.wrong.has(place)
                    }
                    (Screening::Free, true) => {
                        pick.registered.add(place);
                        lacks_register = true;
                    }
                    (Screening::Listed(_), _) => pick.registered.add(place),
                    // The register has just been replaced, so the lead gets a later turn.
                    (Screening::Unknown, _) => pick.is_busy = true,
                }
            }
            pick.is_busy |= lacks_register && !has_usable_number;
            if pick
                .lead
                .iter()
                .flat_map(|lead| &lead.numbers)
                .any(|number| refusing.contains(number))
            {
                pick.registered = NumberSet::ALL;
            }
        }
    }
    Ok(())
}

/// Those of these numbers whose lead, in any campaign, has another that has opted out. A refusal often names only one number,
/// and apply cannot read who else has it.
async fn refusing_elsewhere(
    core: &Core,
    tenant: TenantId,
    numbers: Vec<CallerNumber>,
) -> Result<BTreeSet<CallerNumber>, StoreError> {
    let campaigns = core.view(|replica, _| replica.0.campaigns_of(tenant));
    if campaigns.len() < 2 {
        return Ok(BTreeSet::new());
    }
    let read = move |store: &Store| leads_with(store, &campaigns, &numbers);
    let mut leads = read_aside(&core.store, read).await?;
    core.view(|replica, _| {
        leads
            .retain(|numbers| numbers.iter().any(|number| replica.0.has_opted_out(tenant, number)));
    });
    Ok(leads.into_iter().flatten().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the calendar shows the lead's time of day after the shift, also when only one of them has changed to summer time.
    #[test]
    fn shifts_follow_both_clocks() {
        let [london, sydney, chicago] = ["Europe/London", "Australia/Sydney", "America/Chicago"]
            .map(|name| zone_named(name).unwrap().1);
        for (zone, now, hours) in [
            (&chicago, "2027-03-01T15:00Z", -6),
            (&chicago, "2027-03-20T15:00Z", -5),
            (&sydney, "2027-03-27T22:00Z", 10),
        ] {
            assert_eq!(shift_s(&london, zone, now.parse().unwrap()), Some(hours * 3_600), "{now}");
        }
    }
}
