//! This host's test phones and their lines, and the round of test calls that it makes once a minute.

use std::{
    net::{SocketAddr, UdpSocket},
    sync::Arc,
    time::Duration,
};

use anyhow::{Context, Result};
use tandem_callcontrol::{
    credential_context, credential_secret,
    test_calls::{PROOF_HEADER, secret_of},
};
use tandem_cluster::{
    calls::leg::Transport,
    drills,
    drills::{Carrier, DrillCommand, TEST_NUMBERS},
    ids::{NodeId, TenantId},
    node::Node,
    seal,
};
use tandem_drill::{
    phones::{Door, Line, Phones, Setup},
    round::{self, Trip},
};
use tandem_proto::api::v1 as api;
use tandem_routing::{
    entity::{Site, SiteState},
    name::Name,
};

use super::{Drills, alone, encryption, peers, propose};
use crate::{
    cluster::consensus::Core,
    entropy::random_bytes,
    metrics::{TEST_CALL_CONNECT, TEST_CALL_FAILING, TEST_CALLS},
    ticks,
};

const ROUND_EVERY: Duration = Duration::from_secs(60);
/// So that the first round comes soon after test calls are switched on.
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// Makes a round once a minute while test calls are on, except during a drill.
pub(super) async fn keep(drills: Arc<Drills>) {
    let core = drills.membership.until_member().await;
    let (mut looks, mut last) = (ticks::every(LOOK_EVERY), None::<tokio::time::Instant>);
    let mut failing: Vec<String> = Vec::new();
    loop {
        let now = looks.tick().await;
        let (are_on, is_drill) = core.store.read(|replica, _| {
            (replica.0.test_calls().is_some(), replica.0.running_drill().is_some())
        });
        if are_on
            && (is_drill
                || !core.lease.is_held()
                || last.is_some_and(|last| now - last < ROUND_EVERY))
        {
            continue;
        }
        last = are_on.then_some(now);
        let calls = if are_on { drills.make_round(&core).await } else { Vec::new() };
        // What is no longer called no longer fails.
        for to in failing.drain(..).filter(|to| calls.iter().all(|call| call.to != *to)) {
            TEST_CALL_FAILING.gauge(&[&to]).set(0);
        }
        for api::TestCall { to, connected_ms, problem, .. } in calls {
            let has_failed = !problem.is_empty();
            TEST_CALLS.add(&[&to, "ok"], (!has_failed).into());
            TEST_CALLS.add(&[&to, "failed"], has_failed.into());
            TEST_CALL_FAILING.gauge(&[&to]).set(u8::from(has_failed));
            if let Some(ms) = connected_ms {
                TEST_CALL_CONNECT.gauge(&[&to]).set(Duration::from_millis(ms));
            }
            if has_failed {
                tracing::warn!(to, problem, "a test call has failed");
                failing.push(to);
            }
        }
    }
}

/// The nodes that should take a call now, with the addresses that they advertise. A site that is away has none:
/// it would not know test lines that are opened now.
pub(super) fn doors(core: &Core) -> Vec<(NodeId, Door)> {
    core.store.read(|replica, _| {
        let door = |node: &Node| {
            let site = replica.0.queue().sites().get(&node.site)?;
            let at = &node.sip.iter().find(|sip| sip.transport == Transport::Udp)?.at;
            let door = Door {
                node: node.name.to_string(),
                sip: SocketAddr::new(at.address.parse().ok()?, at.port),
                keeps_phones: false,
            };
            let is_open = site.state != SiteState::Closed && !alone::is_away(&replica.0, site.id);
            (node.is_up() && !node.is_draining() && is_open).then_some((node.id, door))
        };
        replica.0.nodes().iter().filter_map(door).collect()
    })
}

/// Why test calls cannot be made.
pub(super) const NO_HOME: &str =
    "test agents need a site that is open, has a weight and has no cap";

/// The site to which test agents belong, wherever their phones register. Under a cap they would take the places of real
/// agents, or get no call.
pub(super) fn home_of_test_agents<'a>(
    mut sites: impl Iterator<Item = &'a Site>,
    avoided: Option<&Name>,
) -> Option<Name> {
    let fits = |site: &&Site| {
        site.may_get_contacts() && site.contacts_max.is_none() && Some(&site.name) != avoided
    };
    sites.find(fits).map(|site| site.name.clone())
}

pub(super) fn names<'a>(lines: impl IntoIterator<Item = &'a Line>) -> Result<Vec<Name>> {
    lines.into_iter().map(|line| Ok(line.name.parse()?)).collect()
}

impl Drills {
    /// Opens these lines, whose agents are not ready yet, and switches their phones on.
    pub(super) async fn phones(
        &self,
        core: &Core,
        mut doors: Vec<Door>,
        lines: &[Line],
        avoided: Option<&Name>,
    ) -> Result<Phones> {
        let site = core
            .store
            .read(|replica, _| home_of_test_agents(replica.0.queue().sites().iter(), avoided));
        let (config, user_prefix) = (self.config(), format!("{}+", TenantId::TESTS_NAME));
        let tls = if core.store.read(|replica, _| replica.0.are_test_calls_encrypted()) {
            core.store.read(|replica, _| encryption::use_ports(&replica.0, &mut doors))?;
            Some(encryption::of_phones(config)?)
        } else {
            None
        };
        let realm = &config.sip.realm;
        let agent = |(name, _): &(String, usize)| {
            let user = format!("{user_prefix}{name}");
            let secret = credential_secret(&user, realm, &secret_of(&self.key, &user));
            anyhow::Ok((
                name.parse()?,
                seal::seal(&self.key, random_bytes(), &credential_context(&user, realm), &secret)?,
            ))
        };
        let line = |line: &Line| {
            anyhow::Ok(drills::Line {
                name: line.name.parse()?,
                agents: line.agents.iter().map(agent).collect::<Result<_>>()?,
            })
        };
        let opened = lines.iter().map(line).collect::<Result<_>>()?;
        let site = site.context(NO_HOME)?;
        propose(core, DrillCommand::OpenLines { site, realm: realm.clone(), lines: opened })
            .await?;
        // A node that does not know the phones yet would refuse them.
        peers::catch_up(core).await;

        let mut address = config.sip.udp.first().context("[sip] udp has no socket")?.ip();
        if address.is_unspecified()
            && let Some(door) = doors.first()
        {
            // Connecting sends nothing, and makes the system choose the address.
            let socket = UdpSocket::bind((address, 0))?;
            socket.connect(door.sip)?;
            address = socket.local_addr()?.ip();
        }
        let key = self.key.clone();
        let setup = Setup {
            host: config.node.name.clone(),
            address,
            ports: config.drill.ports()?,
            doors,
            tls,
            user_prefix,
            proof_header: PROOF_HEADER,
            secret_of: Arc::new(move |text| secret_of(&key, text)),
        };
        Phones::start(setup, lines).await
    }

    /// Calls every other node from this host. The leader also calls through the carrier, if one is set.
    pub(super) async fn make_round(&self, core: &Core) -> Vec<api::TestCall> {
        let (_turn, from) = (self.round.lock().await, &self.config().node.name);
        self.try_round(core).await.unwrap_or_else(|error| {
            let problem = format!("{from} cannot make test calls: {error:#}.");
            vec![api::TestCall {
                from: from.clone(),
                to: from.clone(),
                problem,
                connected_ms: None,
            }]
        })
    }

    async fn try_round(&self, core: &Core) -> Result<Vec<api::TestCall>> {
        let (nodes, doors): (Vec<_>, Vec<_>) = doors(core).into_iter().unzip();
        let Some(own) = nodes.iter().position(|node| *node == core.member.node) else {
            return Ok(Vec::new());
        };
        let line = |name: String| Line { agents: vec![(format!("{name}-agent"), own)], name };
        let others = (0..nodes.len()).filter(|door| *door != own || nodes.len() == 1);
        let trip = |(count, door)| Trip {
            line: line(format!("{TEST_NUMBERS}{}-{count}", core.member.node.0)),
            door,
            way_out: None,
        };
        let mut trips: Vec<Trip> = others.enumerate().map(trip).collect();
        let carrier = core.store.read(|replica, _| replica.0.test_calls()?.carrier.clone());
        if core.raft.is_leader()
            && let Some(Carrier { trunk, .. }) = carrier
        {
            let way_out = Some((Carrier::WAY_OUT.to_owned(), trunk.to_string()));
            trips.push(Trip { line: line(Carrier::LINE.to_owned()), door: own, way_out });
        }
        let lines: Vec<Line> = trips.iter().map(|trip| trip.line.clone()).collect();
        let (names, phones) = (names(&lines)?, self.phones(core, doors, &lines, None).await?);
        let made = async {
            propose(core, DrillCommand::Staff(names.clone())).await?;
            round::make(&phones, &trips).await
        };
        let made = made.await;
        phones.stop().await;
        propose(core, DrillCommand::CloseLines(names)).await?;
        let shown = made?.into_iter().map(|call| api::TestCall {
            from: call.from,
            to: call.entered_at,
            connected_ms: call.connected_ms,
            problem: call.problem.unwrap_or_default(),
        });
        Ok(shown.collect())
    }
}
