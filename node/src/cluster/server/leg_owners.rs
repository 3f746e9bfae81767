//! Takes a browser's request to the node that owns its leg.

use std::time::Duration;

use tandem_callcontrol::io::{BrowserRefusal, BrowserRequest, BrowserWish};
use tandem_cluster::{
    calls::line::Holder,
    ids::{LegId, NodeId},
    machine::Machine,
};
use tandem_proto::{
    api::v1::LineReply,
    cluster::v1::{TellLegRequest, tell_leg_request::Wish},
};
use tokio::time::timeout;
use tonic::Status;

use crate::{
    browsers::{call_id, lines_of, status_of},
    cluster::consensus::Core,
};

/// The browser repeats its request, by then perhaps for the leg's next owner.
const OWNER_ANSWERS_WITHIN: Duration = Duration::from_millis(1_500);

/// Passes a request to the owner of its leg. Without a known one, it is this node's: the leg may be that of an emergency call.
pub(crate) async fn tell_owner(
    core: &Core,
    holder: Holder,
    wish: Wish,
    call: &str,
    lines: Vec<String>,
) -> Result<LineReply, Status> {
    let leg = call_id(call)?;
    let request = TellLegRequest {
        holder: holder.to_string(),
        leg: leg.to_string(),
        wish: wish.into(),
        lines,
    };
    let is_here = core.browsers.emergencies.lock().iter().any(|call| call.leg == leg);
    let owner = core.view(|replica, _| owner_of(&replica.0, holder, leg));
    let Some(owner) = owner.filter(|owner| *owner != core.member.node && !is_here) else {
        return tell_leg(core, &request).await;
    };
    let (mut client, disk) = core.peer(owner)?;
    match timeout(OWNER_ANSWERS_WITHIN, client.tell_leg(core.signed(owner, disk, request))).await {
        Ok(reply) => Ok(reply?.into_inner()),
        Err(_) => {
            Err(Status::deadline_exceeded("the call's node does not answer; repeat the request"))
        }
    }
}

/// Carries a request out for a leg that this node is taken to own.
pub(super) async fn tell_leg(core: &Core, request: &TellLegRequest) -> Result<LineReply, Status> {
    let holder = request
        .holder
        .parse()
        .map_err(|_| Status::invalid_argument("that is no holder of lines"))?;
    let leg = call_id(&request.leg)?;
    let lines = core.view(|replica, _| lines_of(&replica.0, holder, &request.lines))?;
    let wish = match request.wish() {
        Wish::Ring => BrowserWish::Ring(leg),
        Wish::Take if lines.is_empty() => return Err(status_of(BrowserRefusal::NoLine)),
        Wish::Take => BrowserWish::Take(leg),
        Wish::HangUp => BrowserWish::HangUp(leg),
        Wish::Unspecified => {
            return Err(Status::unimplemented("this node does not know that wish"));
        }
    };
    core.browsers.ask(BrowserRequest { holder, lines, wish }).await
}

/// A stranger's request goes to no other node.
fn owner_of(machine: &Machine, holder: Holder, leg: LegId) -> Option<NodeId> {
    let theirs =
        machine.legs().get(&leg).filter(|row| row.line().is_some_and(|line| line.holder == holder));
    let of_emergency = || {
        let calls = machine
            .running_emergencies()
            .iter()
            .filter(|call| call.agent.is_some() && call.agent == holder.agent());
        calls.flat_map(|call| call.legs()).find(|row| row.id == leg).map(|row| row.owner)
    };
    let owner = theirs.map(|row| row.owner).or_else(of_emergency)?;
    machine.is_current_epoch(owner).then_some(owner.node)
}
