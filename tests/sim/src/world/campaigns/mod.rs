//! The leader's dialling, as `node/src/duties/dialler.rs` and `refusals.rs` do it, and the disk that it reads.

pub mod judge;
mod refusals;

use std::{collections::BTreeMap, convert::Infallible};

use tandem_callcontrol::io::Screening;
use tandem_cluster::{
    campaigns::{
        CampaignCommand, Switch,
        attempt::AttemptId,
        changes::LeadChange,
        dialler::{Dialler, ROUND, Staff, Surroundings},
        lead::{Lead, LeadId},
        partial::Lookup,
        reading::{Disk as _, Found, Snapshot},
        stored::{Record, Stored},
    },
    command::Command,
    history::read::{History, Reader},
    ids::Ordinal,
    machine::{Applied, Machine},
};
use tandem_routing::{
    command::Command as QueueCommand,
    entity::Calendar,
    name::CallerNumber,
    settings::Kind,
    time::{ClusterTime, UtcMillis},
};

use super::{
    World,
    log::{GROUP, Log, TENANT, name},
    node::{self, Asker},
};

/// The rows of campaigns in the history of the committed log.
#[derive(Debug, Default)]
pub struct Disk(BTreeMap<Vec<u8>, Vec<u8>>);

impl Disk {
    pub(super) fn keep(&mut self, applied: &Applied) {
        for row in applied.history.iter().filter(|row| Stored::has(&row.key)) {
            match &row.value {
                Some(value) => self.0.insert(row.key.clone(), value.clone()),
                None => self.0.remove(&row.key),
            };
        }
    }

    pub(super) const fn rows_mut(&mut self) -> &mut BTreeMap<Vec<u8>, Vec<u8>> {
        &mut self.0
    }

    /// The attempts of a campaign that are over, the oldest first.
    #[must_use]
    pub fn records(&self, campaign: &str) -> Vec<Record> {
        let [from, to] = [0, u64::MAX]
            .map(|id| Stored::record(GROUP, TENANT, &name(campaign), AttemptId(Ordinal(id))));
        self.0
            .range(from..to)
            .map(|(_, value)| Stored::read(value).expect("a record is readable").1)
            .collect()
    }
}

impl History for Disk {
    type Error = Infallible;

    fn scan(&self, from: &[u8], to: &[u8], reader: Reader<'_>) -> Result<(), Infallible> {
        self.0.scan(from, to, reader)
    }
}

impl Surroundings for Disk {
    /// A zone's name is its shift here.
    fn shift_s(&self, _: &Calendar, zone: &str, _: UtcMillis) -> Option<i32> {
        zone.parse().ok()
    }

    fn zones_of(&self, _: &Calendar, _: &CallerNumber) -> &'static [&'static str] {
        &[]
    }
}

/// Who dials, and how well.
#[derive(Debug, Default)]
pub struct Dialling {
    pub disk: Disk,
    /// The leader counts each agent several times, so that only apply keeps the limit.
    pub is_reckless: bool,
    dialler: Dialler,
    next_round: u64,
}

/// A lead with these numbers.
#[must_use]
pub fn lead(numbers: &[&str]) -> Lead {
    Lead {
        numbers: numbers.iter().map(|number| CallerNumber::new(number)).collect(),
        ..Lead::default()
    }
}

impl World {
    /// Makes a campaign of `sales` with these further settings and leads, and starts it.
    pub fn start_campaign(&mut self, campaign: &str, settings: &str, leads: Vec<Lead>) {
        if self.log.machine.queue().utc().is_none() {
            self.queue(QueueCommand::SetWall { utc: node::utc(self.now) })
                .expect("the machine takes it");
        }
        self.configure(Kind::Campaign, campaign, &format!(r#"{{"queue": "sales", {settings}}}"#));
        let (tenant, campaign) = (TENANT, name(campaign));
        for command in [
            CampaignCommand::AddLeads { tenant, campaign: campaign.clone(), known: 0, leads },
            CampaignCommand::Switch { tenant, campaign, to: Switch::Running },
        ] {
            self.command(command.into()).expect("the machine takes it");
        }
    }

    /// The command with the changes that somebody wants of a lead, as the node prepares it.
    #[must_use]
    pub fn change_of_lead(
        &self,
        campaign: &str,
        id: u64,
        change: impl FnOnce(&Found) -> Option<Vec<LeadChange>>,
    ) -> Option<Command> {
        let (snapshot, disk) =
            (Snapshot::of(&self.log.machine, TENANT, &name(campaign)), &self.dialling.disk);
        let Ok(lead) = disk.lead(GROUP, snapshot.campaign.id, LeadId(id));
        let Ok(found) = snapshot.find(disk, vec![(LeadId(id), lead?)]);
        Some(CampaignCommand::ChangeLeads(snapshot.command(change(&found[0])?, Vec::new())).into())
    }

    /// Steps the dialler, if its round has come.
    pub(super) fn dial_leads(&mut self) -> Option<()> {
        if self.log.machine.campaigns().is_empty() || self.now < self.dialling.next_round {
            return None;
        }
        self.dialling.next_round = self.now + ROUND.0;
        if self.consensus.is_none() {
            if !self.quorum || self.log.any_life().is_none() {
                return None;
            }
            let command =
                self.dialling.round(&self.log.machine, Log::now(self.now), &self.checks.calling)?;
            self.command(command).expect("the machine takes it");
            return Some(());
        }
        let node = self
            .leader()
            .filter(|leader| self.is_awake(*leader) && self.lone(*leader).is_none())?;
        let (now, running) = (self.cluster_time(node), self.nodes[&node].process.as_ref()?);
        let is_dial = |command: &Command| matches!(command, Command::Campaign(command) if matches!(**command, CampaignCommand::Dial(_)));
        if !self.dialling.is_reckless
            && running.proposed.values().any(|waiting| is_dial(&waiting.envelope.command))
        {
            return None;
        }
        let (process, command) = (
            running.number,
            self.dialling.round(&running.replica.machine, now, &self.checks.calling)?,
        );
        self.propose_as(node, process, Asker::Shell, command, 1_000).map(drop)
    }
}

impl Dialling {
    fn round(
        &mut self,
        machine: &Machine,
        now: ClusterTime,
        registers: &super::calling::Judge,
    ) -> Option<Command> {
        if let Some(lookup) = Lookup::next(machine) {
            let Ok(command) = lookup.read(&self.disk);
            return Some(command.into());
        }
        let agents: Vec<_> = machine.queue().agents().iter().map(|row| row.id).collect();
        let agents = agents.repeat(if self.is_reckless { 4 } else { 1 });
        let staff: Staff =
            Dialler::queues(machine).into_iter().map(|queue| (queue, agents.clone())).collect();
        let mut survey = self.dialler.survey(machine, &staff, now, &self.disk)?;
        let Ok(()) = survey.read(&self.disk);
        for (tenant, _, picks) in survey.picks() {
            for pick in picks {
                for (place, number) in pick.lead.iter().flat_map(|lead| &lead.numbers).enumerate() {
                    if registers.screen(machine, tenant, number) != Screening::Free {
                        pick.registered.add(place);
                    }
                }
            }
        }
        Some(CampaignCommand::Dial(survey.propose(&mut self.dialler, machine)?).into())
    }
}
