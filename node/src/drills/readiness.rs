//! Whether the center would survive the loss of a site now, and what keeps a drill from starting.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use tandem_cluster::{
    calls::trunk::Health,
    drills::{Cast, Kind, Step},
    ids::{NodeId, SiteId, TenantId},
    node::Node,
};
use tandem_proto::{api::v1::ReadinessCheck, cluster::v1::InspectReply};
use tandem_routing::{
    entity::{LoginState, Site, SiteState},
    name::Name,
    reach::Newcomers,
    state::State,
};

use super::{alone, peers, rounds};
use crate::{background, cluster::consensus::Core};

/// A sentence names so many things, and counts the rest.
const NAMED_MAX: usize = 8;

/// The cluster at one moment.
#[derive(Debug)]
pub(crate) struct Survey {
    pub(super) members: Vec<Node>,
    /// What the members say of themselves, of those that answer.
    pub(super) seen: BTreeMap<NodeId, InspectReply>,
    pub(crate) sites: Vec<Site>,
    /// The sites that have not merged yet.
    away: Vec<SiteId>,
    voters: Vec<NodeId>,
    is_upgrading: bool,
    has_emergency_call: bool,
    /// The configured trunks, each with the nodes at which it works.
    trunks: Vec<(Name, Vec<NodeId>)>,
    /// The skills and queues that only one site has agents for.
    only_at: BTreeMap<SiteId, Vec<String>>,
}

fn check(topic: &str, holds: bool, text: String) -> ReadinessCheck {
    ReadinessCheck { topic: topic.to_owned(), holds, text }
}

pub(crate) fn listed(names: &[String]) -> String {
    let named = names.iter().take(NAMED_MAX).map(String::as_str).collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(NAMED_MAX) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

impl Survey {
    pub(crate) async fn take(core: &Core) -> Result<Self> {
        let (mut survey, rows) = core.store.read(|replica, _| {
            let (machine, state) = (&replica.0, replica.0.queue());
            let members: Vec<Node> =
                machine.nodes().iter().filter(|node| node.is_member()).cloned().collect();
            let trunks = state.trunks().map(|trunk| {
                let works = |node: &&Node| {
                    let report = machine.trunk_report(node.id, &trunk.name);
                    machine.uses(node, trunk)
                        && report.is_none_or(|it| it.health != Health::Unreachable)
                };
                (trunk.name.clone(), members.iter().filter(works).map(|node| node.id).collect())
            });
            let sites = state.sites().iter().map(|site| site.id);
            let version = machine.header().machine_version;
            let survey = Self {
                trunks: trunks.collect(),
                has_emergency_call: machine.has_emergency_call(),
                is_upgrading: machine.is_converting()
                    || members.iter().any(|node| node.supports != version),
                members,
                seen: BTreeMap::new(),
                sites: state.sites().iter().cloned().collect(),
                away: sites.filter(|site| alone::is_away(machine, *site)).collect(),
                voters: Vec::new(),
                only_at: BTreeMap::new(),
            };
            (survey, state.rows())
        });
        let only_at =
            background::runtime().spawn_blocking(move || only_at_one_site(&rows.into_state()));
        survey.voters = core.voters();
        survey.seen =
            peers::inspect(core, &survey.up().map(|node| node.id).collect::<Vec<_>>()).await;
        survey.only_at = only_at.await?;
        survey.is_upgrading |=
            survey.seen.values().map(|seen| &seen.release).collect::<BTreeSet<_>>().len() > 1;
        Ok(survey)
    }

    pub(super) fn up(&self) -> impl Iterator<Item = &Node> {
        self.members.iter().filter(|node| node.is_up())
    }

    pub(super) fn name_of(&self, node: NodeId) -> String {
        self.members
            .iter()
            .find(|row| row.id == node)
            .map_or_else(|| node.to_string(), |row| row.name.to_string())
    }

    pub(crate) fn has_nodes(&self, site: &Site) -> bool {
        self.members.iter().any(|node| node.site == site.id)
    }

    pub(super) fn has_trunk(&self, node: NodeId) -> bool {
        self.seen.get(&node).is_some_and(|seen| seen.own_trunks > 0)
            || self.trunks.iter().any(|(_, at)| at.contains(&node))
    }

    /// Settings that differ between nodes and must not.
    pub(crate) fn faults(&self) -> Vec<String> {
        let sharing = |own: &InspectReply| {
            self.seen.values().filter(|it| it.key_check == own.key_check).count()
        };
        let odd = self.seen.iter().filter(|(_, own)| sharing(own) * 2 <= self.seen.len());
        let fault = |(node, _): (&NodeId, _)| {
            format!(
                "{} has another cluster key or SIP realm than the other nodes, so phones cannot register there. Correct \
                 [security] cluster_key or [sip] realm, and restart it.",
                self.name_of(*node)
            )
        };
        odd.map(fault).collect()
    }

    /// Two nodes outside a site whose relays have no link. Their audio goes through a third relay, which may be that site's.
    pub(super) fn unlinked_outside(&self, site: Option<&Name>) -> Option<[&Name; 2]> {
        let site = self.site(site)?.id;
        let answers = |node: &&Node| {
            self.seen.get(&node.id).is_some_and(|it| !it.relay_incarnation.is_empty())
        };
        let outside = || self.up().filter(|node| node.site != site).filter(answers);
        outside().find_map(|node| {
            let down = &self.seen.get(&node.id)?.links_down;
            let is_down = |other: &&Node| {
                other.relay.as_ref().is_some_and(|relay| down.contains(&relay.id.to_string()))
            };
            Some([&node.name, &outside().find(is_down)?.name])
        })
    }

    fn voters_without(&self, is_lost: impl Fn(&Node) -> bool) -> ReadinessCheck {
        let left =
            self.up().filter(|node| self.voters.contains(&node.id) && !is_lost(node)).count();
        let (all, needed) = (self.voters.len(), self.voters.len() / 2 + 1);
        check(
            "voters",
            left >= needed,
            format!("{left} of {all} voters would be left, and {needed} are needed."),
        )
    }

    /// What the loss of a site would leave. The voters come first.
    pub(crate) fn of_site(&self, site: &Site) -> Vec<ReadinessCheck> {
        let is_left = |id: &NodeId| self.up().any(|node| node.id == *id && node.site != site.id);
        let (name, left) =
            (&site.name, || self.seen.iter().filter(|(id, _)| is_left(id)).map(|(_, seen)| seen));

        let only_here =
            self.trunks.iter().filter(|(_, at)| !at.is_empty() && !at.iter().any(is_left));
        let only_here: Vec<String> = only_here.map(|(trunk, _)| trunk.to_string()).collect();
        let is_one_left = left().any(|seen| seen.own_trunks > 0)
            || self.trunks.iter().any(|(_, at)| at.iter().any(is_left));
        let is_one_here =
            self.seen.values().any(|seen| seen.own_trunks > 0) || !only_here.is_empty();
        let trunks = match (is_one_left, is_one_here) {
            _ if !only_here.is_empty() => check(
                "trunks",
                false,
                format!("These trunks work only at {name}: {}.", listed(&only_here)),
            ),
            (true, _) => check("trunks", true, "Other sites take the carriers' calls.".to_owned()),
            (false, true) => check("trunks", false, format!("Only {name} has a trunk.")),
            (false, false) => check("trunks", true, "There is no trunk yet.".to_owned()),
        };

        let sessions: u64 = self.seen.values().map(|seen| u64::from(seen.sessions)).sum();
        let room: u64 = left().map(|seen| u64::from(seen.sessions_max)).sum();
        let relays = match self.unlinked_outside(Some(name)) {
            Some([one, other]) => check(
                "relays",
                false,
                format!(
                    "The relays of {one} and {other} have no link. A firewall may block [relay] link between them."
                ),
            ),
            None => check(
                "relays",
                room > 0 && sessions <= room,
                format!(
                    "The other relays have room for {room} legs, and there are {sessions} now."
                ),
            ),
        };

        let skills = match self.only_at.get(&site.id) {
            Some(only) => {
                check("skills", false, format!("Only {name} has agents for {}.", listed(only)))
            }
            None => check(
                "skills",
                true,
                "Other sites have agents for all of its skills and queues.".to_owned(),
            ),
        };
        let mut checks =
            vec![self.voters_without(|node| node.site == site.id), trunks, relays, skills];
        checks.extend(self.faults().into_iter().map(|fault| check("keys", false, fault)));
        checks
    }

    pub(crate) fn site(&self, name: Option<&Name>) -> Option<&Site> {
        self.sites.iter().find(|site| Some(&site.name) == name)
    }

    /// What keeps a step from starting, unless it accepts risks.
    pub(crate) fn risks(&self, step: &Step) -> Vec<String> {
        let topics: &[&str] = match step.kind {
            Kind::SiteLoss | Kind::SiteIsolate | Kind::Observe => &["trunks", "relays", "skills"],
            Kind::SiteDrain => &["skills"],
            _ => &[],
        };
        let checks = self.site(step.site.as_ref()).into_iter().flat_map(|site| self.of_site(site));
        checks
            .filter(|check| !check.holds && topics.contains(&&*check.topic))
            .map(|check| check.text)
            .collect()
    }

    /// What keeps a step from starting in any case.
    pub(crate) fn obstacles(
        &self,
        step: &Step,
        cast: &Cast,
        runner: Option<NodeId>,
    ) -> Vec<String> {
        let mut found = Vec::new();
        for node in &self.members {
            let is_needed = cast.struck.contains(&node.id)
                || step.kind == Kind::LinkLoss && cast.cut_off.contains(&node.id);
            if is_needed
                && !self
                    .seen
                    .get(&node.id)
                    .is_some_and(|seen| seen.takes_calls || step.kind == Kind::Restore)
            {
                found.push(format!(
                    "{} takes no calls now. `tandem cluster status` says why.",
                    node.name
                ));
            } else if is_needed && node.is_draining() {
                found.push(format!("{} is drained for maintenance.", node.name));
            }
        }
        if step.kind == Kind::Restore {
            return found;
        }
        if self.has_emergency_call || self.seen.values().any(|seen| seen.has_emergency_call) {
            found.push("An emergency call is under way. `tandem dial emergencies` shows when it has ended.".to_owned());
        }
        if self.is_upgrading {
            found.push("An upgrade is under way. Finish it first.".to_owned());
        }
        let sites = [&step.site, &step.other].map(|site| self.site(site.as_ref()));
        for site in sites.into_iter().flatten().filter(|site| self.away.contains(&site.id)) {
            found.push(format!(
                "The site {} has not merged yet. `tandem cluster status` shows when it has.",
                site.name
            ));
        }
        let spare = self.up().map(|node| node.id).find(|node| self.voters.contains(node));
        let far_end = self.site(step.other.as_ref()).map(|site| site.id);
        let mut voters = vec![
            self.voters_without(|node| Some(node.id) == spare),
            self.voters_without(|node| Some(node.site) == far_end),
        ];
        if !matches!(step.kind, Kind::RelayCrash | Kind::SiteDrain) {
            voters.push(self.voters_without(|node| cast.struck.contains(&node.id)));
        }
        let lacking = voters.into_iter().find(|check| !check.holds);
        found.extend(lacking.map(|check| format!("There is no spare voter: {}", check.text)));
        let is_inside = |node: NodeId| {
            cast.struck.contains(&node)
                || step.kind == Kind::LinkLoss && cast.cut_off.contains(&node)
        };
        if runner.is_none_or(is_inside) {
            found.push("No node outside the fault is up that could judge it.".to_owned());
        }
        let drained = step.drains();
        if let Some(site) = self.site(drained).filter(|site| site.state != SiteState::Open) {
            found.push(format!("The site {} is not open.", site.name));
        }
        if rounds::home_of_test_agents(self.sites.iter(), drained).is_none() {
            found.push(format!("The {}, and that the drill does not drain.", rounds::NO_HOME));
        }
        found
    }
}

/// For a queue, those count who are at work now, or all if nobody is.
fn only_at_one_site(state: &State) -> BTreeMap<SiteId, Vec<String>> {
    let newcomers = Newcomers::of(state);
    let (mut skills, mut queues) =
        (BTreeMap::<_, BTreeSet<SiteId>>::new(), BTreeMap::<_, [BTreeSet<SiteId>; 2]>::new());
    for agent in state.agents().iter().filter(|agent| agent.tenant != TenantId::TESTS) {
        for skill in agent.skills.keys() {
            skills.entry(*skill).or_default().insert(agent.site);
        }
        for queue in
            agent.queues.iter().filter(|queue| newcomers.may_come_to(state, agent, **queue))
        {
            let [at_work, all] = queues.entry(*queue).or_default();
            at_work.extend((agent.login != LoginState::LoggedOut).then_some(agent.site));
            all.insert(agent.site);
        }
    }
    let mut only_at: BTreeMap<SiteId, Vec<String>> = BTreeMap::new();
    let mut note = |sites: &BTreeSet<SiteId>, kind: &str, (tenant, name): (TenantId, &Name)| {
        if sites.len() == 1
            && let Some(site) = sites.first()
        {
            let owner = state.tenants().get(&tenant).filter(|_| tenant != TenantId::DEFAULT);
            let owner = owner.map(|row| format!(" of {}", row.name)).unwrap_or_default();
            only_at.entry(*site).or_default().push(format!("the {kind} {name}{owner}"));
        }
    };
    for (row, sites) in
        skills.iter().filter_map(|(id, sites)| Some((state.skills().get(id)?, sites)))
    {
        note(sites, "skill", (row.tenant, &row.name));
    }
    for (row, [at_work, all]) in
        queues.iter().filter_map(|(id, sites)| Some((state.queues().get(id)?, sites)))
    {
        note(if at_work.is_empty() { all } else { at_work }, "queue", (row.tenant, &row.name));
    }
    only_at
}
