//! Opens and closes lines at relays, within limits that are checked before a relay or the log hears of a request.

use std::{
    net::{IpAddr, Ipv6Addr},
    time::{Duration, Instant},
};

use futures_util::future::join_all;
use tandem_cluster::{
    calls::line::{Holder, LineName},
    node::RelayRecord,
};
use tandem_proto::{api::v1 as api, relay::v1 as wire};
use tokio::time::timeout;
use tonic::{Code, Status, transport::Channel};

use crate::{
    access::rates::Rate,
    api::{Api, name},
    browsers::lines_of,
    cluster::{consensus::Core, transport::Purpose},
    entropy::random_u64,
    rpc::relay_client::RelayClient,
};

/// The browser asks the next relay then.
const RELAY_ANSWERS_WITHIN: Duration = Duration::from_millis(1_500);
/// Lines that one agent opens through one node at once. After that they get one every 2 s.
/// At the limit: RESOURCE_EXHAUSTED.
const AGENTS_LINES_AT_ONCE: u32 = 60;
/// Lines that widgets open from one address through one node at once. After that they get one every 3 s.
/// At the limit: RESOURCE_EXHAUSTED.
const VISITORS_LINES_AT_ONCE: u32 = 30;
/// Calls that widgets make from one address through one node at once. After that they get one every 20 s.
/// At the limit: RESOURCE_EXHAUSTED.
const VISITORS_CALLS_AT_ONCE: u32 = 10;
/// Requests about their calls that widgets make from one address through one node at once. After that they get two a second.
/// At the limit: RESOURCE_EXHAUSTED.
const VISITORS_REQUESTS_AT_ONCE: u32 = 60;
/// Lines that all widgets together open through one node in a second.
/// At the limit: RESOURCE_EXHAUSTED.
const WIDGETS_LINES_PER_SECOND: u32 = 50;

/// How often lines are opened and widgets' calls are made.
#[derive(Debug)]
pub(in crate::api) struct LineRates {
    agents_lines: Rate<Holder>,
    visitors_lines: Rate<IpAddr>,
    visitors_calls: Rate<IpAddr>,
    visitors_requests: Rate<IpAddr>,
    widgets_lines: Rate<()>,
}

impl Default for LineRates {
    fn default() -> Self {
        let second = Duration::from_secs(1);
        Self {
            agents_lines: Rate::new(AGENTS_LINES_AT_ONCE, 2 * second),
            visitors_lines: Rate::new(VISITORS_LINES_AT_ONCE, 3 * second),
            visitors_calls: Rate::new(VISITORS_CALLS_AT_ONCE, 20 * second),
            visitors_requests: Rate::new(VISITORS_REQUESTS_AT_ONCE, second / 2),
            widgets_lines: Rate::new(WIDGETS_LINES_PER_SECOND, second / WIDGETS_LINES_PER_SECOND),
        }
    }
}

impl LineRates {
    pub(super) fn admit_agents_line(&self, holder: Holder) -> Result<(), Status> {
        admit(&self.agents_lines, holder, "this agent has opened too many lines")
    }

    pub(super) fn admit_visitors_line(&self, source: IpAddr) -> Result<(), Status> {
        admit(
            &self.visitors_lines,
            visitor_at(source),
            "too many lines were opened from this address",
        )?;
        admit(&self.widgets_lines, (), "too many visitors call at this moment")
    }

    pub(super) fn admit_visitors_request(&self, source: IpAddr) -> Result<(), Status> {
        admit(
            &self.visitors_requests,
            visitor_at(source),
            "too many requests have come from this address",
        )
    }

    pub(super) fn admit_visitors_call(&self, source: IpAddr) -> Result<(), Status> {
        admit(
            &self.visitors_calls,
            visitor_at(source),
            "too many calls have come from this address",
        )
    }
}

fn admit<K: Ord + Copy>(rate: &Rate<K>, key: K, problem: &str) -> Result<(), Status> {
    let refusal = |wait: Duration| {
        Status::resource_exhausted(format!("{problem}; try again in {} s", wait.as_secs() + 1))
    };
    rate.take(key, Instant::now()).map_err(refusal)
}

/// One household has a whole network of IPv6 addresses.
fn visitor_at(source: IpAddr) -> IpAddr {
    match source.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address => address,
    }
}

impl Api {
    pub(super) async fn open_line(
        &self,
        holder: Holder,
        relay: &str,
        offer: String,
    ) -> Result<api::OpenLineReply, Status> {
        let (core, relay) = (self.core()?, name("relay", relay)?);
        let (node, record) = core.view(|replica, _| {
            let found = replica
                .0
                .node_of_relay(&relay)
                .and_then(|node| Some((node.id, node.relay.clone()?)));
            found.ok_or_else(|| {
                Status::not_found(format!(
                    "there is no relay {relay}; choose one of those that are listed"
                ))
            })
        })?;
        let line = LineName { relay, holder, number: random_u64() }.to_string();
        let request = wire::OpenLineRequest {
            line: line.clone(),
            node: node.0,
            offer,
            is_callers: holder.agent().is_none(),
        };
        let reply =
            timeout(RELAY_ANSWERS_WITHIN, client_of(&core, &record)?.open_line(request)).await;
        // The browser leaves a node that says UNAVAILABLE, and it is only the relay that has failed.
        let silent = || {
            Status::aborted(format!("the relay {} does not answer; ask the next one", record.id))
        };
        match reply.map_err(|_| silent())? {
            Ok(reply) => Ok(api::OpenLineReply { line, answer: reply.into_inner().answer }),
            Err(refusal) => Err(match refusal.code() {
                Code::InvalidArgument | Code::FailedPrecondition | Code::ResourceExhausted => {
                    Status::new(refusal.code(), refusal.message())
                }
                _ => silent(),
            }),
        }
    }

    pub(super) async fn close_lines(
        &self,
        holder: Holder,
        names: &[String],
    ) -> Result<api::LineReply, Status> {
        let core = self.core()?;
        let lines = core.view(|replica, _| lines_of(&replica.0, holder, names))?;
        let closing = lines.iter().map(async |line| {
            let request = wire::CloseLineRequest { line: line.name.to_string() };
            let reply = timeout(RELAY_ANSWERS_WITHIN, client_of(&core, &line.relay)?.close_line(request)).await;
            let silent = format!("the relay {} does not answer; it closes the line by itself 10 s after the browser has", line.relay.id);
            reply.ok().and_then(Result::ok).ok_or_else(|| Status::aborted(silent))
        });
        join_all(closing).await.into_iter().try_for_each(|closed| closed.map(drop))?;
        Ok(api::LineReply::default())
    }
}

fn client_of(core: &Core, relay: &RelayRecord) -> Result<RelayClient<Channel>, Status> {
    let channel = core.peers.channel(&relay.control.to_string(), Purpose::Relay);
    channel.map(RelayClient::new).map_err(|error| {
        Status::internal(format!("the address of the relay {}: {error}", relay.id))
    })
}
