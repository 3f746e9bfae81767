//! Refusals that have come with only some of a person's numbers (invariant K3).
//!
//! The other numbers are in their leads, which apply cannot read. So the state keeps such a refusal until the leader has
//! looked them up. The node and the simulation both do that with a [`Lookup`].

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tandem_routing::{command::Event, name::CallerNumber, table::Table};

use super::{CampaignCommand, CampaignId, reading::Disk};
use crate::{
    ids::{GroupId, TenantId},
    machine::Machine,
    rows::rows,
};

/// Refusals that one command completes, so that it holds up no call.
const REFUSALS_PER_LOOKUP_MAX: usize = 16;

/// A number that has opted out, and whose person's other numbers have yet to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartialRefusal {
    pub tenant: TenantId,
    pub number: CallerNumber,
}

rows! {
    PartialRefusal by (TenantId, CallerNumber):
        |row| (row.tenant, (row.tenant, row.number.clone())), |(_, number)| number.expose().bytes();
}

/// The next partial refusals of one tenant, and the campaigns that may know their people.
#[derive(Debug)]
pub struct Lookup {
    group: GroupId,
    tenant: TenantId,
    campaigns: Vec<CampaignId>,
    refused: Vec<CallerNumber>,
}

impl Lookup {
    /// `None` if no refusal is partial.
    #[must_use]
    pub fn next(machine: &Machine) -> Option<Self> {
        let rows = machine.partial_refusals();
        let tenant = rows.iter().next()?.tenant;
        let own = rows.iter().take_while(|row| row.tenant == tenant).take(REFUSALS_PER_LOOKUP_MAX);
        Some(Self {
            group: machine.group(),
            tenant,
            campaigns: machine.campaigns_of(tenant),
            refused: own.map(|row| row.number.clone()).collect(),
        })
    }

    /// The command that completes them.
    ///
    /// # Errors
    /// When the disk cannot be read.
    pub fn read<D: Disk>(self, disk: &D) -> Result<CampaignCommand, D::Error> {
        let mut others = BTreeSet::new();
        for &campaign in &self.campaigns {
            for number in &self.refused {
                let lead = disk.lead_with_number(self.group, campaign, number)?;
                others.extend(lead.into_iter().flat_map(|(_, lead)| lead.numbers));
            }
        }
        let others = others.into_iter().filter(|number| !self.refused.contains(number)).collect();
        Ok(CampaignCommand::CompleteRefusals { tenant: self.tenant, refused: self.refused, others })
    }
}

impl Machine {
    #[must_use]
    pub fn partial_refusals(&self) -> &Table<PartialRefusal> {
        &self.partial_refusals
    }

    /// Notes that these numbers are about to opt out, and that their people may have more.
    pub(crate) fn note_partial_refusals(&mut self, tenant: TenantId, numbers: &[CallerNumber]) {
        // A lone site leaves this to its merge.
        if self.is_alone() || !self.has_campaign_guards() || self.campaigns_of(tenant).is_empty() {
            return;
        }
        for number in self.new_refusals(tenant, numbers) {
            self.partial_refusals.insert(PartialRefusal { tenant, number });
        }
    }

    pub(super) fn complete_refusals(
        &mut self,
        tenant: TenantId,
        refused: &[CallerNumber],
        others: &[CallerNumber],
        events: &mut Vec<Event>,
    ) {
        for number in refused {
            self.partial_refusals.remove(&(tenant, number.clone()));
        }
        self.opt_out(tenant, others, events);
    }
}
