//! An agent fetches help for a caller. The rescuers are a third party of that call, so their leg is one of the log's.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    name::{CallerNumber, Name},
    table::Table,
};

use super::{
    emergency::{EmergencyCall, Progress},
    exit::Way,
};
use crate::{
    calls::{
        conversation::{Party, Purpose, Refusal, ThirdParty},
        emergency_target::EmergencyTarget,
        leg::{LegPhase, LegRole, Owner},
    },
    ids::{ContactId, LegId, SiteId, TenantId},
    machine::Machine,
    rows::rows,
};

/// Marks the rescuers' leg. Its owner reports the call as it does those that it makes by itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsultedEmergency {
    pub leg: LegId,
    pub tenant: TenantId,
    pub call: EmergencyCall,
    pub trunks: Vec<Name>,
    pub shown_number: Option<String>,
}

rows! {
    ConsultedEmergency by LegId: |row| (row.tenant, row.leg), |leg| leg.ordinal.0.to_be_bytes();
}

impl Machine {
    #[must_use]
    pub fn consulted_emergencies(&self) -> &Table<ConsultedEmergency> {
        &self.consulted_emergencies
    }

    /// True when rescuers are a party of this call.
    pub(crate) fn is_with_rescuers(&self, contact: ContactId) -> bool {
        !self.consulted_emergencies.is_empty()
            && self.legs_of(contact).any(|leg| {
                self.consulted_emergencies.contains(&leg.id)
                    && !matches!(leg.phase, LegPhase::Ending { .. })
            })
    }

    pub(crate) fn consults_rescuers_who_ring(&self, contact: ContactId) -> bool {
        !self.consulted_emergencies.is_empty()
            && matches!(self.third_of(contact), Some(ThirdParty { party: Party::Ringing { leg, .. }, purpose: Purpose::Consult, .. })
                if self.consulted_emergencies.contains(&leg))
    }

    /// Creates the rescuers' leg. No rule or limit applies to it.
    pub(crate) fn call_rescuers(
        &mut self,
        (contact, tenant): (ContactId, TenantId),
        (near, site): (Owner, SiteId),
        target: &EmergencyTarget,
    ) -> Result<LegId, Refusal> {
        let EmergencyTarget { kind, origin, number, trunks, shown_number, .. } = target.clone();
        let way = match trunks.iter().find(|name| self.queue.trunk_named(name).is_some()) {
            Some(trunk) => {
                let owner =
                    if self.is_current_epoch(near) { Some(near) } else { self.pick_node(site) };
                owner.map(|owner| Way::by_trunk(owner, trunk.clone(), &number))
            }
            None => self.way_of_a_file(Some(near), site, &number),
        };
        let way = way.ok_or(Refusal::NoTrunk)?;
        let (node, phone) = (way.owner().node, origin.phone.clone());
        let shown = CallerNumber::new(if origin.shown_number.is_empty() {
            phone.as_str()
        } else {
            &origin.shown_number
        });
        let leg = self.insert_outside_leg(
            way,
            (contact, tenant),
            LegRole::Outside,
            (phone.clone(), shown, phone),
        );
        let call = EmergencyCall {
            began: self.queue.utc().unwrap_or_default(),
            id: leg.ordinal.0,
            node,
            tenant: target.tenant,
            kind,
            origin,
            dialled: number,
            trunk: None,
            progress: Progress::Dialled,
        };
        self.consulted_emergencies.insert(ConsultedEmergency {
            leg,
            tenant,
            call,
            trunks,
            shown_number,
        });
        Ok(leg)
    }

    pub(crate) fn forget_consulted_emergency(&mut self, leg: LegId) {
        self.consulted_emergencies.remove(&leg);
    }
}
