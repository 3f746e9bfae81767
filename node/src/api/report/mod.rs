//! `Statistics.Report`: checks what a caller may ask for, and has the stored figures added up.

mod reasons;

use std::time::Instant;

use tandem_cluster::figures::block::Subject;
use tandem_proto::api::v1 as api;
use tandem_reports::report::{Naming, Reading, is_of_agents, periods::By};
use tandem_routing::limits::INTERVAL_MS;
use tonic::Status;

use super::{Api, center::queues::called, name_if_any, statistics::agent_figures_are_hidden};
use crate::{
    access::notes::Refused,
    calendar::time_zone,
    cluster::storage::{Store, figures::DAY_MS},
    errors::status_of_report,
    view::{
        View,
        figures::OnDisk,
        paging::{HISTORY_PAGE_WITHIN, PAGE_ROWS_MAX, Page},
        tenants::tenant_names,
    },
};

impl Api {
    /// What a report is about. Some figures cannot be told apart by team or by queue.
    pub(super) fn subject_of_report(&self, word: &str, team: &str) -> Result<Subject, Status> {
        let subject = match word {
            "" | "queue" | "tenant" | "outcome" => Subject::Queue,
            "break" => Subject::Break,
            "agent" | "team" => Subject::Agent,
            "number" => Subject::Number,
            "outgoing-queue" => Subject::QueuesCalls,
            "outgoing-agent" => Subject::AgentsCalls,
            "site" if self.caller.limit().is_some() => {
                let text =
                    "sites belong to the cluster, and this credential is limited to one tenant";
                return Err(self.deny(Refused::OtherTenant, text));
            }
            "site" => Subject::Site,
            _ => {
                return Err(Status::invalid_argument(
                    "subject must be queue, site, agent, team, number, tenant, outgoing-queue, outgoing-agent, break or outcome",
                ));
            }
        };
        let is_of_all_teams = matches!(word, "site" | "number" | "tenant");
        match self.caller.purview() {
            Some(_) if is_of_all_teams => Err(self.deny(
                Refused::OtherTeam,
                format!("a {word}'s figures cover all teams and queues, and this credential is limited to some"),
            )),
            Some(purview) if purview.teams.is_empty() && is_of_agents(subject) => Err(self.deny(
                Refused::OtherTeam,
                "an agent's figures cover all of their queues, and this credential is limited to some; ask for the queues",
            )),
            _ if is_of_all_teams && !team.is_empty() => {
                Err(Status::invalid_argument(format!("a {word}'s figures cover all teams; leave the team out")))
            }
            _ => Ok(subject),
        }
    }

    pub(super) async fn add_up(
        &self,
        asked: api::ReportRequest,
    ) -> Result<api::IntervalsReply, Status> {
        let subject = self.subject_of_report(&asked.subject, &asked.team)?;
        let visible = self.narrowed(&asked.tenant, &asked.team).await?.visible;
        let of_tenants = asked.subject == "tenant";
        let name = match subject {
            _ if of_tenants && !asked.name.is_empty() => {
                return Err(Status::invalid_argument("give the tenant as tenant, not as name"));
            }
            Subject::Number if !asked.name.is_empty() => Some(called(&asked.name)?),
            _ => name_if_any("name", &asked.name)?,
        };
        let by = By::read(&asked.by).map_err(status_of_report)?;
        let zone = if asked.time_zone.is_empty() { "UTC" } else { &asked.time_zone };
        let (_, zone) = time_zone(zone).map_err(Status::invalid_argument)?;
        if asked.subject == "outcome" {
            return self.count_outcomes(asked, by, &zone).await;
        }
        let from_ms = Page::asked(0, &asked.page_token, |at| at.parse().ok())?
            .from
            .unwrap_or(asked.from_utc_ms);
        let now_ms = self.core()?.utc().0;
        let to_ms = if asked.to_utc_ms == 0 { u64::MAX } else { asked.to_utc_ms };
        let utc_ms = [from_ms, to_ms].map(|at| at.min(now_ms + 1).next_multiple_of(INTERVAL_MS));

        let look = |view: View<'_>| {
            let machine = view.machine;
            let names_agents = is_of_agents(subject)
                && asked.subject != "team"
                && (name.is_some() || !asked.together);
            if names_agents && machine.queue().hides_agent_figures(view.tenant) {
                return Err(agent_figures_are_hidden());
            }
            let naming = match (asked.together, of_tenants) {
                (true, _) => Naming::Together,
                (false, true) => Naming::ByTenant(tenant_names(machine)),
                (false, false) if asked.subject == "team" => Naming::ByTeam,
                (false, false) => Naming::Own,
            };
            let is_of_all = subject == Subject::Site || of_tenants && asked.tenant.is_empty();
            let is_asked = machine
                .open_quarter()
                .is_some_and(|open| (utc_ms[0]..utc_ms[1]).contains(&open.begins.0));
            let open = is_asked.then(|| machine.open_blocks(subject, view.now)).flatten();
            let has_backlog = machine.open_quarter().is_some_and(|open| open.backlog.is_some());
            Ok(((!is_of_all).then_some(view.tenant), naming, open, has_backlog))
        };
        let (as_of, (tenant, naming, open, has_backlog)) =
            self.look(&asked.tenant, asked.consistency, look).await?;
        let (utc_ms, asked_from_ms) = (utc_ms[0]..utc_ms[1], asked.from_utc_ms);
        let (name, team) = if asked.subject == "team" { (None, name) } else { (name, None) };
        let reading = Reading {
            subject,
            tenant,
            name,
            team,
            naming,
            visible,
            by,
            zone,
            utc_ms,
            asked_from_ms,
            open,
        };
        let read = move |store: &Store| {
            let began = Instant::now();
            let is_full = |rows| rows >= PAGE_ROWS_MAX || began.elapsed() > HISTORY_PAGE_WITHIN;
            Ok(reading.page(&OnDisk(store.clone()), now_ms, &is_full))
        };
        let (reply, has_gap) = self.read_history(read).await?;
        let reply = reply.map_err(status_of_report)?;
        let mut reply =
            api::IntervalsReply { as_of: Some(as_of), incomplete: has_gap || has_backlog, ..reply };
        reply.interval_ms = if by == By::Quarter { INTERVAL_MS } else { 0 };
        let kept_ms = self.membership.config().node.figures_days * DAY_MS;
        reply.kept_from_utc_ms = (now_ms - now_ms % DAY_MS).saturating_sub(kept_ms);
        let complete = |view: View<'_>| {
            as_intervals(&mut reply, view, now_ms);
            Ok(())
        };
        self.look(&asked.tenant, api::Consistency::Local.into(), complete).await?;
        Ok(reply)
    }
}

/// Gives rows the fields that they have in `Statistics.Intervals`.
fn as_intervals(reply: &mut api::IntervalsReply, view: View<'_>, now_ms: u64) {
    let start_ms = |utc_ms: u64| (view.now.0 + utc_ms).saturating_sub(now_ms);
    reply.queues.iter_mut().for_each(|row| row.start_ms = start_ms(row.start_utc_ms));
    reply.sites.iter_mut().for_each(|row| row.start_ms = start_ms(row.start_utc_ms));
    let state = view.machine.queue();
    for row in &mut reply.agents {
        let agent = row.agent.parse().ok().and_then(|name| view.agent_named(&name));
        let site = agent.and_then(|agent| state.sites().get(&agent.site));
        (row.start_ms, row.site) = (
            start_ms(row.start_utc_ms),
            site.map(|site| site.name.to_string()).unwrap_or_default(),
        );
    }
}
