//! The judges of browsers' lines.
//!
//! A line encrypts all that it carries, with numbers of its own. So E1 holds while a browser's leg has no session but on a
//! line of that browser, and `crates/line` is tested for E2.

use std::collections::BTreeSet;

use tandem_callcontrol::io::SessionSpec;
use tandem_cluster::calls::{
    leg::{Leg, LegRole},
    line::{Holder, LineName},
};

use super::{World, relays::Session};

/// A relay is asked for a session.
pub(super) fn described(world: &mut World, spec: &SessionSpec) {
    let (leg, holder) = (spec.leg, spec.line.as_ref().map(|line| line.holder));
    let role = world.sides().find_map(|side| side.legs().get(&leg)).map(|row| row.role);
    let known = world.browsers.holders.get(&leg).copied();
    let Some(holder) = holder else {
        if known.is_some() {
            world.wrong(format!("E1: {leg} is in a browser, and gets a session without a line"));
        }
        return;
    };
    let is_another_agents = matches!(role, Some(LegRole::Agent { agent, .. } | LegRole::Supervisor { agent }) if Some(agent) != holder.agent());
    if is_another_agents || known.is_some_and(|known| known != holder) {
        world
            .wrong(format!("E1: {leg} gets a session on a line of {holder}, whose call it is not"));
    }
    world.browsers.holders.insert(leg, holder);
    world.browsers.reached.insert(match (holder, spec.epoch.0) {
        (Holder::Agent(..), 1) => "agent-in-browser",
        (Holder::Caller(_), 1) => "visitor",
        _ => "browser-taken-over",
    });
}

/// Whether the browser of this leg hears its session, and is heard.
pub(super) fn reaches_browser(world: &World, leg: &Leg, session: &Session) -> Result<(), String> {
    let (id, line) = (leg.id, session.spec.line.as_ref());
    let is_open =
        line.is_some_and(|line| world.relays.iter().any(|relay| relay.lines.contains_key(line)));
    let mut talking = world.browsers.open.values().filter(|browser| browser.call == Some(id));
    let is_used = talking.any(|browser| browser.lines.iter().any(|(own, _)| Some(own) == line));
    if !is_open || !is_used || leg.line().as_ref() != line {
        return Err(format!(
            "{id}: the session is on {line:?}, where nobody talks; the log has {:?}",
            leg.line()
        ));
    }
    Ok(())
}

/// The lines of agents that only the log has, or only a relay. There are none when all has settled.
#[must_use]
pub fn misreported(world: &World) -> Vec<String> {
    let logged: BTreeSet<LineName> =
        world.log.machine.bindings().iter().filter_map(|row| row.target.line()).collect();
    let open = world.relays.iter().flat_map(|relay| relay.lines.keys());
    let open: BTreeSet<LineName> =
        open.filter(|line| line.holder.agent().is_some()).cloned().collect();
    let only_logged =
        logged.difference(&open).map(|line| format!("{line} is in the log, and at no relay"));
    only_logged
        .chain(open.difference(&logged).map(|line| format!("{line} is not in the log")))
        .collect()
}
