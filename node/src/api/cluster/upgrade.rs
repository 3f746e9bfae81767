//! Plans an upgrade, holds it, and finishes it.

use std::time::Duration;

use tandem_cluster::{
    audit::Thing,
    machine::{MACHINE_VERSION, Machine},
    upgrade::{Change, Kept, Planned},
};
use tandem_proto::api::v1 as api;
use tonic::Status;

use crate::{
    api::Api,
    cluster::{
        replica::system_utc,
        upgrade::{self, Answer, Course, Decision},
    },
};

const LOOK_EVERY: Duration = Duration::from_millis(50);

fn shown(machine: &Machine, planned: &Planned) -> api::UpgradeChange {
    let change = planned.change;
    api::UpgradeChange {
        name: change.name().to_owned(),
        effect: change.effect().to_owned(),
        step: change.step().to_owned(),
        stops_work: planned.stops_work(),
        can_be_kept: change.can_be_kept(),
        affected: planned.affected.iter().map(|thing| thing.named(machine)).collect(),
    }
}

fn read_kept(names: &[String], course: Course, in_force: u16) -> Result<Kept, Status> {
    if names.is_empty() {
        return Ok(Kept::NONE);
    }
    if course == Course::Hold {
        return Err(Status::invalid_argument(
            "`keep` belongs to the call that finishes an upgrade",
        ));
    }
    if in_force == MACHINE_VERSION {
        return Err(Status::failed_precondition(
            "the new defaults are in force already; write the old values by `set`, as the changelog says under \"Upgrading\"",
        ));
    }
    let keepable = || Change::ALL.into_iter().filter(|change| change.can_be_kept());
    names.iter().try_fold(Kept::NONE, |kept, name| {
        let change = keepable().find(|change| change.name() == name).ok_or_else(|| {
            let known = keepable().map(Change::name).collect::<Vec<_>>().join(", ");
            Status::invalid_argument(format!(
                "{name:?} is no change that can be kept; those are {known}"
            ))
        })?;
        Ok(kept.with(change))
    })
}

impl Api {
    pub(super) fn upgrade_plan(&self) -> Result<api::UpgradePlan, Status> {
        Ok(self.core()?.store.read(|replica, _| {
            let machine = &replica.0;
            api::UpgradePlan {
                machine_version: machine.header().machine_version.into(),
                coming_version: MACHINE_VERSION.into(),
                changes: machine.upgrade_plan().iter().map(|one| shown(machine, one)).collect(),
            }
        }))
    }

    pub(super) async fn decide_upgrade(
        &self,
        course: Course,
        keep: &[String],
    ) -> Result<api::UpgradeReply, Status> {
        let (core, config) = (self.core()?, self.membership.config());
        self.read(api::Consistency::Linearizable.into(), |_| ()).await?;
        let in_force = core.store.read(|replica, _| replica.0.header().machine_version);
        let kept = read_kept(keep, course, in_force)?;
        // Another node's clock may be ahead, and this decision must be the latest.
        upgrade::exchange(&core, config).await?;
        let latest = upgrade::decision(config).await?;
        let mut decision =
            Decision::new(system_utc().0.max(latest.utc_ms.saturating_add(1)), course);
        if course == Course::Finish {
            decision.accepted = MACHINE_VERSION;
            // A repeated `finish` does not take back what it omits.
            let earlier = if latest.accepted == MACHINE_VERSION { latest.kept } else { Kept::NONE };
            decision.kept = earlier.changes().fold(kept, Kept::with);
        }
        upgrade::adopt(config, decision).await?;
        let answers = upgrade::exchange(&core, config).await?;
        let said = if course == Course::Hold { "held" } else { "finished" };
        self.note_done(Thing::named("upgrade", "", [("state", said.into())]));

        let program =
            |answer: &Answer| if let Answer::Has(_, supports) = answer { *supports } else { 0 };
        let reachable = answers.iter().map(|(_, answer)| program(answer)).min().unwrap_or_default();
        let is_in_the_log = |machine: &Machine| {
            let version = machine.header().machine_version;
            match course {
                Course::Hold => machine
                    .nodes()
                    .get(&core.member.node)
                    .is_some_and(|row| row.supports == version),
                Course::Finish => u32::from(version) >= reachable,
            }
        };
        let until_logged = async {
            while !core.store.read(|replica, _| is_in_the_log(&replica.0)) {
                tokio::time::sleep(LOOK_EVERY).await;
            }
        };
        if tokio::time::timeout(self.within(), until_logged).await.is_err()
            && course == Course::Hold
        {
            return Err(Status::unavailable(
                "the log does not have the hold yet; repeat the command before you upgrade another host",
            ));
        }
        Ok(core.store.read(|replica, _| {
            let mut nodes: Vec<_> = answers
                .iter()
                .map(|(node, answer)| api::NodeUpgrade {
                    node: node.0,
                    name: replica
                        .0
                        .nodes()
                        .get(node)
                        .map(|row| row.name.to_string())
                        .unwrap_or_default(),
                    state: match answer {
                        Answer::Has(Decision { course: Course::Hold, .. }, _) => "held",
                        Answer::Has(Decision { course: Course::Finish, .. }, _) => "not-held",
                        Answer::None => "no-answer",
                    }
                    .to_owned(),
                    program_supports: program(answer),
                })
                .collect();
            nodes.sort_by_key(|node| node.node);
            api::UpgradeReply {
                machine_version: replica.0.header().machine_version.into(),
                nodes,
                kept: decision.kept.changes().map(|change| change.name().to_owned()).collect(),
            }
        }))
    }
}
