//! Charges a call's outside minutes and its recording once, although both sides may end them.
//!
//! The cluster cannot know at a call's end whether a site goes on with it. So it keeps what it has charged, until no merge can
//! bring a second end.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    entity::contact_bytes,
    time::{ClusterTime, Millis},
};

use super::Past;
use crate::{
    ids::{AgentId, ContactId, LegId, TenantId},
    limits::{CHARGES_DROPPED_MAX, CHARGES_KEPT_MS},
    machine::Machine,
    recording::{About, RecordedDay},
    rows::rows,
};

/// An outside leg that has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndedOutsideLeg {
    pub contact: ContactId,
    pub leg: LegId,
    pub tenant: TenantId,
    pub agent: Option<AgentId>,
    pub lasted: Millis,
}

/// What the cluster has counted of one call against its tenant's limits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charges {
    pub contact: ContactId,
    pub tenant: TenantId,
    /// When the latest was made.
    pub at: ClusterTime,
    pub legs: Vec<(LegId, Millis)>,
    /// When its latest recording began, and what that has taken of the quota.
    pub recording: Option<(ClusterTime, RecordedDay)>,
}

rows! {
    Charges by ContactId: |row| (row.tenant, row.contact), |id| contact_bytes(*id);
}

impl Machine {
    /// Charges a leg that has ended at this side. A copy keeps that for the merge too.
    pub(crate) fn charge_ended_leg(&mut self, ended: EndedOutsideLeg) {
        self.charge_rest(ended);
        let EndedOutsideLeg { tenant, agent, lasted, .. } = ended;
        let day = self.today();
        let fact = if self.minds_counted_ends() {
            Past::LegMinutes { day, ended }
        } else {
            Past::Minutes { tenant, agent, day, lasted }
        };
        self.keep_for_merge(&fact);
    }

    /// Charges the part of a leg's time that no earlier end of it has.
    pub(super) fn charge_rest(&mut self, ended: EndedOutsideLeg) {
        let EndedOutsideLeg { contact, leg, tenant, agent, lasted } = ended;
        let known = self.charges.get(&contact).into_iter().flat_map(|row| &row.legs);
        let before =
            known.filter(|(id, _)| *id == leg).map(|(_, time)| *time).max().unwrap_or_default();
        self.charge(tenant, agent, Millis(lasted.0.saturating_sub(before.0)));
        self.note_charge(contact, tenant, |row| {
            row.legs.retain(|(id, _)| *id != leg);
            row.legs.push((leg, lasted.max(before)));
        });
    }

    /// Counts a recording against its tenant's quota, in place of an earlier end of it. The majority waits until it knows
    /// whose length counts.
    pub(crate) fn charge_recording(&mut self, about: &About, length: Millis) {
        let &About { contact, tenant, began_in_log, .. } = about;
        let earlier = self
            .charges
            .update(&contact, |row| row.recording.take_if(|(began, _)| *began == began_in_log));
        if let Some((_, day)) = earlier.flatten() {
            self.free_recorded(tenant, &day);
        }
        let may_wait = !self.is_alone();
        if let Some(Past::Recorded(day)) =
            self.withhold(may_wait.then_some(contact), Past::Recorded(about.share(length)))
        {
            self.count_recorded(day.clone());
            self.note_charge(contact, tenant, |row| row.recording = Some((began_in_log, day)));
        }
    }

    fn note_charge(
        &mut self,
        contact: ContactId,
        tenant: TenantId,
        note: impl FnOnce(&mut Charges),
    ) {
        // A copy has no standbys.
        if !self.minds_counted_ends() || self.standbys.iter().all(|row| row.node.is_none()) {
            return;
        }
        let at = self.now();
        let mut row = match self.charges.get(&contact) {
            Some(known) => Charges { at, ..known.clone() },
            None => Charges { contact, tenant, at, legs: Vec::new(), recording: None },
        };
        note(&mut row);
        self.charges.insert(row);
    }

    /// Drops the charges of calls that cannot end again. Only the first command of each second looks.
    pub(crate) fn forget_old_charges(&mut self) {
        if self.queue.time_of_last_command().0 / 1_000 == self.now().0 / 1_000 {
            return;
        }
        let old = self.charges.iter().filter(|row| !self.may_end_again(row));
        for contact in old.map(|row| row.contact).take(CHARGES_DROPPED_MAX).collect::<Vec<_>>() {
            self.charges.remove(&contact);
        }
    }

    fn may_end_again(&self, row: &Charges) -> bool {
        let is_near = |time: ClusterTime| time.0.abs_diff(row.at.0) <= CHARGES_KEPT_MS;
        let absences = self.standbys.iter().filter_map(|standby| standby.absence);
        let mut absences = absences.chain(self.former_standbys.iter().map(|former| former.absence));
        is_near(self.now())
            || absences.any(|absence| is_near(absence.since))
            || self.contests.contains(&row.contact)
            || self.is_live(row.contact)
            || self.legs_of(row.contact).next().is_some()
    }
}
