//! `Drills`: failover rehearsals, readiness and test calls.

mod wire;

use sha2::{Digest, Sha256};
use tandem_cluster::{
    command::{Rejection, Reply},
    drills::{
        Carrier, Drill, DrillCommand, DrillId, DrillRejection, EncryptedTestCalls, Kind, Step,
        TestCalls,
    },
    machine::Machine,
};
use tandem_drill::report::{self, Report};
use tandem_proto::api::v1 as api;
use tandem_routing::time::Millis;
use tonic::{Request, Response, Status};

use super::{Answer, Api, center::queues::called, name, name_if_any};
use crate::{
    drills::{callers, choices::Choices, encryption, readiness::Survey, words},
    errors::rejections::refusal,
    rpc::drills_server::Drills,
};

/// Drills in a list.
/// At the limit: older ones are found by their number.
const DRILLS_LISTED: usize = 50;
const LINEARIZABLE: i32 = api::Consistency::Linearizable as i32;
const LOCAL: i32 = api::Consistency::Local as i32;

/// The drill of this number, or the latest for 0.
fn drill(machine: &Machine, id: u64) -> Result<Option<&Drill>, Status> {
    if id == 0 {
        return Ok(machine.drills().iter().next_back());
    }
    let missing = || {
        Status::not_found(format!("there is no drill {id}; `tandem drill list` shows the drills"))
    };
    machine.drills().get(&DrillId(id)).map(Some).ok_or_else(missing)
}

fn parsed(json: &str) -> Result<Report, Status> {
    serde_json::from_str(json)
        .map_err(|error| Status::internal(format!("the stored report cannot be read: {error}")))
}

impl Api {
    async fn drill_command(
        &self,
        command: DrillCommand,
        key: String,
    ) -> Answer<api::DrillChangedReply> {
        self.propose(command.into(), key).await.map(|_| Response::new(api::DrillChangedReply {}))
    }

    async fn take_survey(&self) -> Result<Survey, Status> {
        let core = self.core()?;
        // A lone node would present what it last heard of the other sites as facts.
        if core.alone.is_serving() {
            return Err(refusal(&Rejection::SiteMustNotBeAlone));
        }
        Survey::take(&core).await.map_err(|error| Status::internal(error.to_string()))
    }

    async fn take_choices(&self) -> Result<Choices, Status> {
        Choices::take(&*self.core()?).await.map_err(|error| Status::internal(error.to_string()))
    }
}

#[tonic::async_trait]
impl Drills for Api {
    async fn list(&self, request: Request<api::ListDrillsRequest>) -> Answer<api::ListDrillsReply> {
        let core = self.core()?;
        let (now, utc) = (core.clock.now(), core.utc());
        let list = |machine: &Machine| {
            let carrier = machine.test_calls().and_then(|wanted| wanted.carrier.as_ref());
            let (trunk, number) =
                carrier.map(|it| (it.trunk.to_string(), it.number.to_string())).unwrap_or_default();
            let on = machine.test_calls().is_some();
            api::ListDrillsReply {
                as_of: None,
                kinds: Kind::ALL.map(|kind| wire::of_kind(machine, kind)).into(),
                drills: machine
                    .drills()
                    .iter()
                    .rev()
                    .take(DRILLS_LISTED)
                    .map(|row| wire::of_drill(machine, row, now))
                    .collect(),
                schedules: machine
                    .drill_schedules()
                    .iter()
                    .map(|row| wire::of_schedule(machine, row, utc))
                    .collect(),
                test_calls: Some(api::SetTestCallsRequest { on, trunk, number, ..<_>::default() }),
                encrypted: machine.are_test_calls_encrypted(),
            }
        };
        let (as_of, reply) = self.read(request.into_inner().consistency, list).await?;
        Ok(Response::new(api::ListDrillsReply { as_of: Some(as_of), ..reply }))
    }

    async fn readiness(
        &self,
        request: Request<api::ReadinessRequest>,
    ) -> Answer<api::ReadinessReply> {
        let with_waits = request.into_inner().with_waits;
        let (wait, waits_without) =
            if with_waits { self.waits_without_sites().await? } else { <_>::default() };
        let (survey, choices) = (self.take_survey().await?, self.take_choices().await?);
        let sites = survey.sites.iter().filter(|site| survey.has_nodes(site)).map(|site| {
            let checks = survey.of_site(site);
            api::SiteReadiness {
                site: site.name.to_string(),
                survived: checks.iter().all(|check| check.holds),
                checks,
                wait_ms: wait.map(|wait| wait.0),
                wait_without_ms: waits_without.get(&site.name).map(|wait| wait.0),
                when_cut_off: choices.of_site(&survey, site),
            }
        });
        Ok(Response::new(api::ReadinessReply { sites: sites.collect(), warnings: survey.faults() }))
    }

    async fn preview(&self, request: Request<api::DrillRequest>) -> Answer<api::DrillPreview> {
        let asked = wire::steps(&request.into_inner().steps)?;
        let lease_ms = self.membership.config().cluster.lease_ms;
        let settle = |machine: &Machine| {
            let cast = |step: Step| {
                let notice = words::notice(machine, &step, lease_ms);
                (machine.cast_of(&step), machine.runner_of(&step), notice, step)
            };
            let steps = machine
                .settle_steps(&asked)
                .map(|steps| steps.into_iter().map(cast).collect::<Vec<_>>());
            (steps, machine.running_drill().map(|(drill, _)| drill.id))
        };
        let (_, (steps, running)) = self.read(LINEARIZABLE, settle).await?;
        let (steps, survey) = (steps.map_err(|rule| refusal(&rule))?, self.take_survey().await?);
        let choices = self.take_choices().await?;
        let steps = steps.iter().map(|(cast, runner, notice, step)| {
            let when_cut_off = match (step.kind, survey.site(step.site.as_ref())) {
                (Kind::SiteLoss | Kind::SiteIsolate, Some(site)) => choices.of_site(&survey, site),
                _ => Vec::new(),
            };
            let mut obstacles = survey.obstacles(step, cast, runner.map(|owner| owner.node));
            obstacles.extend(running.map(|id| format!("Drill {id} is still running.")));
            api::PreviewedStep {
                step: Some(wire::of_step(step)),
                title: step.to_string(),
                about: words::about(step.kind).to_owned(),
                notice: notice.clone(),
                obstacles,
                risks: survey.risks(step),
                when_cut_off,
            }
        });
        Ok(Response::new(api::DrillPreview { steps: steps.collect() }))
    }

    async fn run(&self, request: Request<api::DrillRequest>) -> Answer<api::RunDrillReply> {
        let asked = request.into_inner();
        let steps = wire::steps(&asked.steps)?;
        let usual = steps.first().map_or("drill", |step| step.kind.word());
        let name = name("name", if asked.name.is_empty() { usual } else { &asked.name })?;
        let begin = DrillCommand::Begin { name, steps, by: self.caller.author.to_string() };
        match self.propose(begin.into(), asked.idempotency_key).await? {
            Reply::DrillBegun(id) => Ok(Response::new(api::RunDrillReply { id: id.0 })),
            other => Err(Status::internal(format!("an unexpected reply of the log: {other:?}"))),
        }
    }

    async fn status(
        &self,
        request: Request<api::DrillStatusRequest>,
    ) -> Answer<api::DrillStatusReply> {
        let (core, id) = (self.core()?, request.into_inner().id);
        let now = core.clock.now();
        let look = |machine: &Machine| {
            let drill = drill(machine, id)?;
            let down = machine.nodes().iter().filter(|node| node.is_member() && !node.is_up());
            let json = drill.and_then(|drill| machine.drill_report(drill.id));
            let reply = api::DrillStatusReply {
                drill: drill.map(|drill| wire::of_drill(machine, drill, now)),
                nodes_down: down
                    .filter(|_| json.is_none())
                    .map(|node| node.name.to_string())
                    .collect(),
                ..<_>::default()
            };
            Ok::<_, Status>((reply, json))
        };
        let (mut as_of, mut seen) = self.read(LOCAL, look).await?;
        if seen.is_err() {
            // The drill may have begun a moment ago.
            (as_of, seen) = self.read(LINEARIZABLE, look).await?;
        }
        let (mut reply, json) = seen?;
        for step in
            json.as_deref().map(parsed).transpose()?.into_iter().flat_map(|report| report.steps)
        {
            reply.findings.extend(step.findings);
            reply.measures.extend(step.measures.into_iter().map(|measure| {
                let [target, measured, result] = measure.cells();
                api::DrillMeasure {
                    step: step.title.clone(),
                    of: measure.of,
                    what: measure.what,
                    target,
                    measured,
                    result,
                }
            }));
        }
        if json.is_none() && reply.drill.is_some() {
            let callers = callers::count(&core).await;
            (reply.test_callers, reply.real_callers) = (Some(callers.test), Some(callers.real));
        }
        Ok(Response::new(api::DrillStatusReply { as_of: Some(as_of), ..reply }))
    }

    async fn stop(
        &self,
        request: Request<api::StopDrillRequest>,
    ) -> Answer<api::DrillChangedReply> {
        let (core, stop) =
            (self.core()?, DrillCommand::Stop { by: self.caller.author.to_string() });
        let logged = self.drill_command(stop, request.into_inner().idempotency_key);
        let ((), logged) = tokio::join!(self.drills.end_fault_everywhere(&core), logged);
        logged.map_err(|status| match status.code() {
            tonic::Code::Unavailable | tonic::Code::Unknown => Status::new(
                status.code(),
                format!("the fault is over at every node that answers, but the log does not have the stop yet: {}", status.message()),
            ),
            _ => status,
        })
    }

    async fn report(&self, request: Request<api::DrillStatusRequest>) -> Answer<api::DrillReport> {
        let asked = request.into_inner().id;
        let look = |machine: &Machine| {
            let id = drill(machine, asked)?
                .ok_or_else(|| Status::not_found("there has been no drill yet"))?
                .id;
            let json = machine
                .drill_report(id)
                .ok_or_else(|| refusal(&DrillRejection::DrillMustBeOver(id).into()))?;
            Ok::<_, Status>((id, json))
        };
        let (id, json) = self.read(LINEARIZABLE, look).await?.1?;
        let sha256 = hex::encode(Sha256::digest(&json));
        let html = report::page(&parsed(&json)?, &sha256);
        Ok(Response::new(api::DrillReport { id: id.0, json, sha256, html }))
    }

    async fn put_schedule(
        &self,
        request: Request<api::PutDrillScheduleRequest>,
    ) -> Answer<api::DrillChangedReply> {
        let asked = request.into_inner();
        let (name, calendar) = (name("name", &asked.name)?, name("calendar", &asked.calendar)?);
        let put = DrillCommand::PutSchedule {
            name,
            steps: wire::steps(&asked.steps)?,
            calendar,
            every: Millis(asked.every_ms),
        };
        self.drill_command(put, asked.idempotency_key).await
    }

    async fn remove_schedule(
        &self,
        request: Request<api::RemoveScheduleRequest>,
    ) -> Answer<api::DrillChangedReply> {
        let asked = request.into_inner();
        self.drill_command(
            DrillCommand::RemoveSchedule(name("name", &asked.name)?),
            asked.idempotency_key,
        )
        .await
    }

    async fn set_test_calls(
        &self,
        request: Request<api::SetTestCallsRequest>,
    ) -> Answer<api::DrillChangedReply> {
        let asked = request.into_inner();
        let carrier = match (name_if_any("trunk", &asked.trunk)?, asked.number.is_empty()) {
            (Some(trunk), false) if asked.on => {
                Some(Carrier { trunk, number: called(&asked.number)? })
            }
            (None, true) => None,
            _ => {
                return Err(Status::invalid_argument(
                    "give both a trunk and a number, and switch test calls on; or give neither",
                ));
            }
        };
        self.drill_command(
            DrillCommand::SetTestCalls(asked.on.then_some(TestCalls { carrier })),
            asked.idempotency_key,
        )
        .await
    }

    async fn set_encryption(
        &self,
        request: Request<api::SetDrillEncryptionRequest>,
    ) -> Answer<api::DrillChangedReply> {
        let asked = request.into_inner();
        if asked.on {
            let (_, ports) = self.read(LINEARIZABLE, encryption::check_ports).await?;
            ports.map_err(|missing| Status::failed_precondition(missing.to_string()))?;
        }
        let wanted = asked.on.then_some(EncryptedTestCalls);
        self.drill_command(DrillCommand::SetEncryption(wanted), asked.idempotency_key).await
    }

    async fn make_test_calls(
        &self,
        _: Request<api::MakeTestCallsRequest>,
    ) -> Answer<api::TestCallsReply> {
        // They would blame a firewall for the drill's fault.
        if let (_, Some(id)) =
            self.read(LOCAL, |machine| Some(machine.running_drill()?.0.id)).await?
        {
            return Err(refusal(&DrillRejection::DrillMustBeOver(id).into()));
        }
        let calls = self.drills.test_calls_everywhere(&*self.core()?).await;
        Ok(Response::new(api::TestCallsReply { calls }))
    }
}
