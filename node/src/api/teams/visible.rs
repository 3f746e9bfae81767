//! What a purview, or the team that a request asks for, lets somebody see (`docs/operating/teams.md`).
//!
//! What goes on now is judged by today's teams. Records, recordings and figures are judged by the team that they have noted.

use std::{collections::BTreeSet, sync::Arc};

use tandem_cluster::{
    access::Purview,
    history::record::{Record, Teams, Way},
    ids::{AgentId, TenantId},
    limits::PURVIEW_NAMES_MAX,
    machine::Machine,
    recording::{Scene, catalog::Made},
};
use tandem_proto::api::v1 as api;
use tandem_routing::{
    command::Rejection,
    entity::{Agent, Contact},
    name::Name,
};
use tonic::Status;

use crate::api::{
    Api,
    contacts::explain::Subject,
    name, name_if_any,
    read::View,
    tenancy::{SOMEBODY, refused},
};

/// Who is shown instead of another team's agent.
pub(in crate::api) const OF_ANOTHER_TEAM: &str = "an agent of another team";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Visible {
    /// With those below them; `None`: all.
    pub(super) teams: Option<BTreeSet<Name>>,
    /// With these, a contact of another queue is hidden, whoever has it.
    pub(super) named_queues: Option<BTreeSet<Name>>,
    /// The named ones, or else those that the agents serve.
    pub(in crate::api) queues: BTreeSet<Name>,
    pub(in crate::api) agents: BTreeSet<AgentId>,
    pub(super) agent_names: BTreeSet<Name>,
}

impl Visible {
    /// What both show.
    pub(in crate::api) fn within(self, other: &Self) -> Self {
        let both = |one: Option<BTreeSet<Name>>, other: &Option<BTreeSet<Name>>| match (one, other)
        {
            (Some(one), Some(other)) => Some(&one & other),
            (one, other) => one.or_else(|| other.clone()),
        };
        Self {
            teams: both(self.teams, &other.teams),
            named_queues: both(self.named_queues, &other.named_queues),
            queues: &self.queues & &other.queues,
            agents: &self.agents & &other.agents,
            agent_names: &self.agent_names & &other.agent_names,
        }
    }

    pub(in crate::api) const fn is_limited_to_teams(&self) -> bool {
        self.teams.is_some()
    }

    pub(in crate::api) const fn is_limited_to_queues(&self) -> bool {
        self.named_queues.is_some()
    }

    /// How the colleague or the queue is shown that an agent has called.
    pub(in crate::api) fn callee<'a>(&self, text: &'a str) -> &'a str {
        let is_known = |name: Name| self.agent_names.contains(&name) || self.queues.contains(&name);
        if self.is_limited_to_teams() && !text.parse().is_ok_and(is_known) {
            OF_ANOTHER_TEAM
        } else {
            text
        }
    }

    /// An agent without a team is hidden from those who are limited to teams.
    pub(in crate::api) fn has_team(&self, team: Option<&Name>) -> bool {
        self.teams.as_ref().is_none_or(|teams| team.is_some_and(|team| teams.contains(team)))
    }

    pub(in crate::api) fn has_queue(&self, queue: &str) -> bool {
        queue.parse().is_ok_and(|queue: Name| self.queues.contains(&queue))
    }

    /// A contact that has passed these queues, and agents of these teams. One that no agent has had goes by its queues.
    pub(in crate::api) fn has_contact(&self, queues: &[&Name], teams: &[Option<&Name>]) -> bool {
        let is_among = |known: &BTreeSet<Name>| queues.iter().any(|queue| known.contains(*queue));
        self.named_queues.as_ref().is_none_or(is_among)
            && if teams.is_empty() {
                is_among(&self.queues)
            } else {
                teams.iter().any(|team| self.has_team(*team))
            }
    }

    pub(in crate::api) fn has_record(&self, Record { way, teams, outgoing, .. }: &Record) -> bool {
        let placer =
            outgoing.iter().filter(|about| about.agent.is_some()).map(|_| teams.of_placer.as_ref());
        let teams: Vec<_> =
            (0..way.talks.len()).map(|at| teams.of_talk(at)).chain(placer).collect();
        self.has_contact(&Vec::from_iter(&way.queues), &teams)
    }

    pub(in crate::api) fn has_recording(&self, Made { about, scenes, .. }: &Made) -> bool {
        let (mut queues, mut teams) = (vec![&about.queue], Vec::new());
        for (_, scene) in scenes {
            match scene {
                Scene::Queue(queue) => queues.push(queue),
                Scene::Agent(_) => teams.push(None),
                Scene::Member { team, .. } => teams.push(Some(team)),
                Scene::Hold | Scene::Outside | Scene::Flow => {}
            }
        }
        self.has_contact(&queues, &teams)
    }

    /// How the agent of each talk is shown.
    pub(in crate::api) fn agents_of<'a>(
        &'a self,
        way: &'a Way,
        teams: &'a Teams,
    ) -> impl Iterator<Item = &'a str> {
        let talks = way.talks.iter().enumerate();
        talks.map(|(at, talk)| shown_agent(Some(self), talk.agent.as_ref(), teams.of_talk(at)))
    }
}

/// How an agent is shown who had this team at the time. One whom another tenant has lent has no name.
pub(in crate::api) fn shown_agent<'a>(
    visible: Option<&Visible>,
    agent: Option<&'a Name>,
    team: Option<&Name>,
) -> &'a str {
    match agent {
        None => SOMEBODY,
        Some(agent) if visible.is_none_or(|visible| visible.has_team(team)) => agent.as_str(),
        Some(_) => OF_ANOTHER_TEAM,
    }
}

impl<'a> View<'a> {
    pub(in crate::api) fn sees_agent(&self, row: &Agent) -> bool {
        row.tenant == self.tenant
            && self.visible.is_none_or(|visible| visible.agents.contains(&row.id))
    }

    pub(in crate::api) fn agent_named(&self, name: &Name) -> Option<&'a Agent> {
        self.machine.queue().agent_named(self.tenant, name).filter(|row| self.sees_agent(row))
    }

    pub(in crate::api) fn hides_name_of(&self, row: &Agent) -> bool {
        self.visible
            .is_some_and(|visible| !visible.has_team(self.machine.queue().team_of(row).as_ref()))
    }

    /// An agent's figures cover all their queues, and a tenant may hide them from everybody.
    pub(in crate::api) fn sees_figures_of_agents(&self) -> bool {
        self.visible.is_none_or(Visible::is_limited_to_teams)
            && !self.machine.queue().hides_agent_figures(self.tenant)
    }

    pub(in crate::api) fn sees_queue(&self, name: &str) -> bool {
        self.visible.is_none_or(|visible| visible.has_queue(name))
    }

    /// A live contact goes by the agent who has it now. One that only rings still waits in its queue.
    pub(in crate::api) fn sees_contact(&self, row: &Contact) -> bool {
        let state = self.machine.queue();
        row.tenant == self.tenant
            && self.visible.is_none_or(|visible| {
                let queues =
                    Vec::from_iter(state.queues().get(&row.queue).map(|queue| &queue.name));
                let agent = row.agent().and_then(|id| state.agents().get(&id));
                let team = agent
                    .filter(|agent| agent.tenant == row.tenant)
                    .and_then(|agent| state.team_of(agent));
                let is_offered = row.current_offers().next().is_some();
                (agent.is_none() || is_offered) && visible.has_contact(&queues, &[])
                    || agent.is_some() && visible.has_contact(&queues, &[team.as_ref()])
            })
    }

    pub(in crate::api) fn sees_subject(&self, subject: &Subject) -> bool {
        match subject {
            Subject::Live(row) => self.sees_contact(row),
            Subject::Ended(row) => {
                row.contact.tenant == self.tenant
                    && self
                        .visible
                        .is_none_or(|visible| visible.has_record(&self.machine.record_of(row)))
            }
        }
    }

    /// Takes the names of other teams' agents out of a contact's events. Those who have talked with it go by their team at
    /// that time, and all others by today's.
    pub(in crate::api) fn hide_other_teams(&self, subject: &Subject, events: &mut [api::Event]) {
        let Some(visible) = self.visible.filter(|visible| visible.is_limited_to_teams()) else {
            return;
        };
        let (way, teams) = match subject {
            Subject::Live(row) => {
                let way = self.machine.way_of(row, self.now);
                let teams = self.machine.teams_of(row, &way);
                (way, teams)
            }
            Subject::Ended(row) => {
                let record = self.machine.record_of(row);
                (record.way, record.teams)
            }
        };
        let is_shown = |text: &str| match text.parse() {
            Ok(_) if way.has_agent(text) => {
                visible.agents_of(&way, &teams).any(|shown| shown == text)
            }
            Ok(name) => self.agent_named(&name).is_some(),
            // It is empty, or already stands for somebody without a name.
            Err(_) => true,
        };
        for shown in events.iter_mut().flat_map(|event| [&mut event.agent, &mut event.to_agent]) {
            if !is_shown(shown) {
                OF_ANOTHER_TEAM.clone_into(shown);
            }
        }
    }
}

impl Api {
    /// Finds out what the caller's purview comes to now.
    pub(in crate::api) async fn see_anew(&mut self, tenant: TenantId) -> Result<(), Status> {
        if let Some(purview) = self.caller.purview() {
            let roster = self.rosters.current(&*self.core()?).await;
            self.visible = Some(Arc::new(roster.visible(tenant, purview)));
        }
        Ok(())
    }

    /// The same call, which sees only the team that its request names.
    pub(in crate::api) async fn narrowed(&self, tenant: &str, team: &str) -> Result<Self, Status> {
        self.narrowed_to(tenant, self.read_narrowing(tenant, team, &[]).await?.as_ref()).await
    }

    pub(in crate::api) async fn narrowed_to(
        &self,
        tenant: &str,
        asked: Option<&Purview>,
    ) -> Result<Self, Status> {
        let Some(asked) = asked else { return Ok(self.clone()) };
        let visible =
            self.rosters.current(&*self.core()?).await.visible(self.tenant(tenant).await?, asked);
        let visible = match &self.visible {
            Some(own) => visible.within(own),
            None => visible,
        };
        Ok(Self { visible: Some(Arc::new(visible)), ..self.clone() })
    }

    /// What a request wants to see only. The team need not exist any more, because the history may still have it.
    pub(in crate::api) async fn read_narrowing(
        &self,
        tenant: &str,
        team: &str,
        queues: &[String],
    ) -> Result<Option<Purview>, Status> {
        let team = name_if_any("team", team)?;
        if let Some(team) = team
            .as_ref()
            .filter(|team| self.visible.as_ref().is_some_and(|own| !own.has_team(Some(team))))
        {
            return Err(refused(Rejection::TeamMustExist(team.clone())));
        }
        let reads_history = matches!(
            self.rule.name.as_str(),
            "Statistics.Report"
                | "Contacts.Search"
                | "Recordings.List"
                | "Forms.ListAnswers"
                | "Forms.Report"
                | "Reviews.List"
                | "Reviews.Quality"
        );
        let purview =
            Purview { teams: team.into_iter().collect(), queues: names("queue", queues)? };
        if !reads_history {
            self.must_have_all(tenant, &Purview { queues: BTreeSet::new(), ..purview.clone() })
                .await?;
        }
        Ok((purview != Purview::default()).then_some(purview))
    }

    /// The purview of a grant.
    pub(in crate::api) async fn read_purview(
        &self,
        tenant: &str,
        teams: &[String],
        queues: &[String],
    ) -> Result<Option<Purview>, Status> {
        let purview = Purview { teams: names("team", teams)?, queues: names("queue", queues)? };
        self.must_have_all(tenant, &purview).await?;
        Ok((purview != Purview::default()).then_some(purview))
    }

    async fn must_have_all(&self, tenant: &str, purview: &Purview) -> Result<(), Status> {
        if *purview == Purview::default() {
            return Ok(());
        }
        let tenant = self.tenant(tenant).await?;
        let missing = |machine: &Machine| {
            let state = machine.queue();
            let team = purview.teams.iter().find(|name| !state.has_team(tenant, name));
            let queue =
                purview.queues.iter().find(|name| state.queue_named(tenant, name).is_none());
            team.cloned()
                .map(Rejection::TeamMustExist)
                .or(queue.cloned().map(Rejection::QueueMustExist))
        };
        if self.read(0, missing).await?.1.is_none() {
            return Ok(());
        }
        // It may have been added a moment ago, at another node.
        let (_, missing) = self.read(api::Consistency::Linearizable.into(), missing).await?;
        missing.map_or(Ok(()), |missing| Err(refused(missing)))
    }
}

fn names(what: &str, texts: &[String]) -> Result<BTreeSet<Name>, Status> {
    if texts.len() > PURVIEW_NAMES_MAX {
        return Err(Status::invalid_argument(format!("name at most {PURVIEW_NAMES_MAX} {what}s")));
    }
    texts.iter().map(|text| name(what, text)).collect()
}
