//! Plans whose calls are encrypted.

use tandem_routing::settings::Kind;

use super::{AGENTS, CALLERS, Features, Plan, conversations};
use crate::world::World;

/// Seeds from here on give plans with encrypted calls.
pub const FIRST_SEED: u64 = 400_000_000_000;

pub(super) fn add_to(plan: Plan) -> Plan {
    let mut plan = if plan.seed.is_multiple_of(3) { conversations::add_to(plan) } else { plan };
    plan.features.encrypted = true;
    plan
}

/// The first agent insists on encryption. The last caller and the last agent that there can be stay in clear.
pub(super) fn build(world: &mut World, features: &Features) {
    for (at, caller) in CALLERS.iter().enumerate().take(features.callers.min(CALLERS.len() - 1)) {
        world.ua(caller).tls = Some(["RTP/SAVP", "RTP/AVP"][at % 2]);
    }
    for (node, agent) in (1..).zip(&AGENTS[..features.agents.min(AGENTS.len() - 1)]) {
        world.unbind_phone(agent);
        world.ua(agent).tls = Some("RTP/SAVP");
        world.bind_phone(agent, node);
    }
    world.set(Kind::Agent, AGENTS[0], "encryption", "always".into());
}
