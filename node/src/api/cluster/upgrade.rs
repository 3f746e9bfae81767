//! Holds an upgrade, and finishes it.

use std::time::Duration;

use tandem_cluster::{audit::Thing, machine::Machine};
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

impl Api {
    pub(super) async fn decide_upgrade(&self, course: Course) -> Result<api::UpgradeReply, Status> {
        let (core, config) = (self.core()?, self.membership.config());
        self.read(api::Consistency::Linearizable.into(), |_| ()).await?;
        // Another node's clock may be ahead, and this decision must be the latest.
        upgrade::exchange(&core, config).await?;
        let latest = upgrade::decision(config).await?.utc_ms;
        upgrade::adopt(
            config,
            Decision { utc_ms: system_utc().0.max(latest.saturating_add(1)), course },
        )
        .await?;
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
                        Answer::OlderProgram => "older-program",
                        Answer::None => "no-answer",
                    }
                    .to_owned(),
                    program_supports: program(answer),
                })
                .collect();
            nodes.sort_by_key(|node| node.node);
            api::UpgradeReply { machine_version: replica.0.header().machine_version.into(), nodes }
        }))
    }
}
