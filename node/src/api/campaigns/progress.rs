//! How far each campaign has come, and why it calls nobody.

use tandem_cluster::campaigns::{
    Campaign, CampaignId, Switch,
    attempt::{AttemptResult, Stage},
    dialler::{FAILURES_MAX, Floor, Staff, open_zones},
};
use tandem_proto::api::v1 as api;
use tandem_routing::{
    name::Name,
    settings::{
        Kind, Value,
        campaign::{CampaignRules, DESCRIPTION, Mode},
    },
};
use tonic::Status;

use crate::{
    api::Api,
    duties::dialler::{ThisNode, staff_of},
    view::{View, paging::Look},
};

impl Api {
    pub(super) async fn campaigns(
        &self,
        tenant: &str,
        consistency: i32,
        only: Option<Name>,
    ) -> Result<api::ListCampaignsReply, Status> {
        let find = |view: View<'_>| {
            only.iter().try_for_each(|name| view.campaign(name).map(drop))?;
            let all = view.machine.queue().campaigns_of(view.tenant);
            let asked = all.filter(|(name, _)| only.as_ref().is_none_or(|only| only == *name));
            Ok(asked
                .map(|(name, rules)| {
                    (name.clone(), view.machine.queue_of_campaign(view.tenant, rules).id)
                })
                .collect::<Vec<_>>())
        };
        let (as_of, found) = self.look(tenant, consistency, find).await?;
        let core = self.core()?;
        let staff = staff_of(&core, found.iter().map(|(_, queue)| *queue).collect()).await;
        let (node, mut left, mut campaigns) = (ThisNode::of(&core), found.iter(), Vec::new());
        let show = |view: View<'_>, look: &Look| {
            for (name, _) in left.by_ref() {
                if let Ok(rules) = view.campaign(name) {
                    campaigns.push(shown(view, name, rules, &staff, &node));
                }
                if look.is_over() {
                    return Ok(None);
                }
            }
            Ok(Some(()))
        };
        self.survey(tenant, 0, show).await?;
        Ok(api::ListCampaignsReply { as_of: Some(as_of), campaigns })
    }
}

fn shown(
    view: View<'_>,
    name: &Name,
    rules: &CampaignRules,
    staff: &Staff,
    node: &ThisNode,
) -> api::Campaign {
    let machine = view.machine;
    let new = Campaign::new(view.tenant, name.clone(), CampaignId::default());
    let row = machine.campaigns().get(&(view.tenant, name.clone())).unwrap_or(&new);
    let floor =
        Floor::of(machine, machine.queue_of_campaign(view.tenant, rules).id, staff, view.now);
    let (mut previewed, mut ringing, mut talking) = (0, 0, 0);
    for attempt in machine.attempts_of(row.id) {
        match attempt.stage {
            Stage::Preview(_) => previewed += 1,
            Stage::Summoning
            | Stage::Ringing(_)
            | Stage::Lost
            | Stage::Cancelled
            | Stage::Undelivered(_) => ringing += 1,
            Stage::Waiting
            | Stage::Connecting
            | Stage::Talking
            | Stage::Greeting
            | Stage::Hearing => talking += 1,
        }
    }
    let is_finished = row.leads > 0 && row.open_leads() == 0 && previewed + ringing + talking == 0;
    let (state, notice) = match row.switch {
        _ if is_finished => ("finished", None),
        Switch::Paused => ("paused", None),
        // It goes on by itself when it gets hours.
        Switch::Running if machine.lacks_hours(row) => {
            ("paused", Some(tandem_cluster::campaigns::rules::Obstacle::NoHours.to_string()))
        }
        Switch::Running => ("running", notice(view, row, rules, &floor, node)),
    };
    let description = machine
        .queue()
        .extra(Kind::Campaign, view.tenant, name, &DESCRIPTION)
        .and_then(Value::as_text);
    let has_called = row.results.keys().any(|result| *result <= AttemptResult::WrongNumber);
    api::Campaign {
        name: name.to_string(),
        description: description.unwrap_or_default().to_owned(),
        queue: rules.queue.to_string(),
        mode: rules.mode.word().to_owned(),
        state: state.to_owned(),
        notice: notice.unwrap_or_default(),
        leads: row.leads,
        fresh: row.fresh_leads(),
        waiting: row.waiting,
        previewed,
        ringing,
        talking,
        results: row
            .results
            .iter()
            .map(|(result, count)| (result.word().to_owned(), *count))
            .collect(),
        answered: row.period.answered,
        abandoned: row.period.abandoned,
        counted_since_utc_ms: row.period.began.map_or(0, |began| began.0),
        abandoned_percent_max: rules.abandoned_percent_max as u32,
        allowance: machine.allowance(row),
        answer_rate_ppm: if has_called { (row.learned.answer_rate() * 1e6) as u32 } else { 0 },
        mean_talk_ms: row.learned.mean_talk().map_or(0, |talk| talk.0),
        agents: floor.at_work as u32,
        automatic_agents: floor.automatic as u32,
    }
}

/// What holds a running campaign back.
fn notice(
    view: View<'_>,
    row: &Campaign,
    rules: &CampaignRules,
    floor: &Floor,
    node: &ThisNode,
) -> Option<String> {
    let Campaign { name, failures, .. } = row;
    if row.leads == 0 {
        return Some(format!(
            "it has no leads; add some with `tandem campaign import {name} FILE`"
        ));
    }
    let context = match view.machine.dial_context(row) {
        Ok(context) => context,
        Err(obstacle) => return Some(obstacle.to_string()),
    };
    let (needs_agents, is_predictive) = (
        rules.mode != Mode::Agentless,
        rules.mode == Mode::Predictive && rules.abandoned_percent_max > 0,
    );
    Some(if row.open_leads() == 0 {
        return None;
    } else if open_zones(view.machine, row, context.utc, node).is_none() {
        "it is outside its hours for all its leads".to_owned()
    } else if needs_agents && floor.at_work == 0 && floor.unskilled > 0 {
        format!("none of the agents at work has the skills that queue {} requires", rules.queue)
    } else if needs_agents && floor.at_work == 0 {
        format!("no agent of queue {} is logged in with a phone", rules.queue)
    } else if needs_agents && floor.at_work <= rules.keep_free {
        "all its agents are kept free for incoming calls; lower --keep-free".to_owned()
    } else if needs_agents && floor.at_work == floor.on_break {
        "all its agents are on a break, or otherwise not ready".to_owned()
    } else if needs_agents && floor.at_work - floor.on_break <= rules.keep_free {
        "its agents who are not on a break are kept free for incoming calls".to_owned()
    } else if *failures >= FAILURES_MAX {
        format!(
            "its last {failures} calls have failed or met wrong numbers, so it calls slowly until one gets through; `tandem trunk list` shows the trunks"
        )
    } else if row.fresh_leads() == 0 && view.machine.attempts_of(row.id).next().is_none() {
        let has_registers = !view.machine.registers_in_force(row.tenant).is_empty();
        let register = if has_registers { ", a fresh register of their area" } else { "" };
        format!(
            "its remaining leads wait for their next try, their hours{register}, or the end of another call with them"
        )
    } else if floor.callers_wait {
        "incoming callers wait for its agents, and go first".to_owned()
    } else if is_predictive && floor.automatic == 0 {
        "it dials progressively, because no agent's phone answers by itself; use the browser's phone, or `tandem agent set NAME --auto-answer`".to_owned()
    } else if is_predictive
        && row.period.abandoned * 100 > row.period.answered * rules.abandoned_percent_max
    {
        "it dials progressively until its abandoned calls are within the limit again".to_owned()
    } else {
        return None;
    })
}
