//! What each drill does, what real callers may notice of it, and what it leaves untested.

use tandem_cluster::{
    drills::{Kind, Step},
    machine::Machine,
    node::Node,
};

/// The lease that the usual targets fit.
const USUAL_LEASE_MS: u64 = 2_000;

pub(crate) const fn about(kind: Kind) -> &'static str {
    match kind {
        Kind::LeaderMove => "The leader hands its role to another node.",
        Kind::NodeCrash => "A node's process is killed, and its supervisor must restart it.",
        Kind::NodeFreeze => "A node's process stands still, and then goes on.",
        Kind::RelayCrash => "A relay's process is killed, and must be restarted.",
        Kind::SiteDrain => "A site's agents get no new calls, and then get them again.",
        Kind::SiteLoss => "A site's nodes and relays are killed, and answer nobody for a while.",
        Kind::SiteIsolate => "A site loses its connections to all other sites.",
        Kind::LinkLoss => "Two sites lose their connections to each other.",
        Kind::Restore => "A node's latest backup is restored aside, and compared.",
        Kind::Observe => "A person causes a fault at a site, and Tandem judges it.",
    }
}

/// Names the phones that cannot call for help while the step's nodes are down (G2).
pub(crate) fn phones_without_help(machine: &Machine, step: &Step) -> Option<String> {
    let struck =
        if step.kind.stops_processes() { machine.cast_of(step).struck } else { return None };
    let phones: Vec<String> =
        machine.phones_only_at(&struck).iter().map(ToString::to_string).collect();
    (!phones.is_empty()).then(|| {
        format!(
            "These phones are registered at no other node, and may not reach an emergency number meanwhile: {}. A schedule \
             runs this only with --accept-risks.",
            super::readiness::listed(&phones)
        )
    })
}

/// What real callers may notice, whatever the step's targets are.
pub(crate) fn notice(machine: &Machine, step: &Step, lease_ms: u64) -> String {
    let of_callers =
        notice_of_callers(step, lease_ms, super::alone::standby_at(machine, step.site.as_ref()));
    [of_callers].into_iter().chain(phones_without_help(machine, step)).collect::<Vec<_>>().join(" ")
}

fn notice_of_callers(step: &Step, lease_ms: u64, standby: Option<&Node>) -> String {
    let [site, other] =
        [&step.site, &step.other].map(|site| site.as_ref().map_or("", |site| site.as_str()));
    let node = step.node.as_ref().map_or("", |node| node.as_str());
    let silence_ms =
        Step::usual(step.kind).targets.silence.0 + lease_ms.saturating_sub(USUAL_LEASE_MS);
    let silence = format!("up to {} s of silence", silence_ms.div_ceil(1_000));
    let ringing = "A phone that rings may stop, and its caller then goes to another agent.";
    let unrung = if standby.is_some() {
        format!(
            " Agents whose phones stay registered at {site} get no calls from other sites until it has merged."
        )
    } else {
        String::new()
    };
    let lost = format!(
        "Calls at {site} have {silence}, and then go on at another site. {ringing} A call is lost if its carrier or phone \
         can reach only {site}.{unrung}"
    );
    match step.kind {
        Kind::LeaderMove => {
            "New callers may be answered a moment later. Conversations are not touched.".to_owned()
        }
        Kind::NodeCrash | Kind::NodeFreeze => format!(
            "Conversations go on without a pause. New callers at {node} are answered when their carrier tries another node. \
             {ringing}{unrung}"
        ),
        Kind::RelayCrash => format!(
            "Calls at {node} have {silence}, or more if nothing restarts the relay. New callers there may be sent to another node."
        ),
        Kind::SiteDrain => format!(
            "Callers wait longer for {} s, because the agents at {site} get no new calls. Conversations are not touched.",
            step.hold.0 / 1_000
        ),
        Kind::SiteLoss | Kind::SiteIsolate => match standby {
            Some(Node { name, .. }) if step.kind == Kind::SiteIsolate => format!(
                "Calls at {site} may have {silence}. After a few seconds, {name} serves the callers there alone. {ringing} \
                 A conversation is lost if one end can reach only {site}, and the other end only other sites.{unrung}"
            ),
            _ => lost,
        },
        Kind::LinkLoss => format!("Calls at {site} and {other} may have {silence}. {ringing}"),
        Kind::Restore => format!("Nothing. {node} needs room for a second copy of its backup."),
        Kind::Observe => {
            format!("That depends on what you do. This is what switching {site} off does. {lost}")
        }
    }
}

pub(super) fn no_evidence(kind: Kind) -> String {
    let cause = match kind {
        Kind::Observe => {
            " No node of the site was declared lost, and no relay was restarted, while the drill waited."
        }
        Kind::NodeCrash | Kind::NodeFreeze | Kind::SiteLoss | Kind::SiteIsolate => {
            " A node is declared lost only after its lease, so the hold may be too short."
        }
        _ => "",
    };
    format!("Nothing shows that the fault has happened, so the drill proves nothing.{cause}")
}

pub(super) fn not_tested(kind: Kind) -> Vec<String> {
    let peers = "Whether real carriers and phones turn to another node. Test phones do, and real callers count as lost only \
                 when the cluster ends their call.";
    let agents = "The loss of the site's agents. In this drill, they stay at work.";
    let all: &[&str] = match kind {
        Kind::LeaderMove => &["The sudden loss of the leader."],
        Kind::NodeCrash | Kind::NodeFreeze | Kind::RelayCrash => {
            &["The loss of a host or its disk.", peers]
        }
        Kind::SiteDrain => &["The loss of the site's nodes, relays or trunks."],
        Kind::SiteLoss => {
            &["The loss of power, hosts or disks. This drill ends only processes.", agents, peers]
        }
        Kind::SiteIsolate | Kind::LinkLoss => &[
            "A real cut of the network. In this drill, Tandem holds its own packets back.",
            agents,
            peers,
        ],
        Kind::Restore => &[
            "Starting a cluster on the restored data, and serving calls with it.",
            "Copies of backups on other machines.",
        ],
        Kind::Observe => {
            &["Whether the fault was the one that was meant. Tandem sees only its effects.", peers]
        }
    };
    all.iter().map(|&text| text.to_owned()).collect()
}
