//! What a test of a trunk has found, in words that say what to change.

use std::net::SocketAddr;

use tandem_cluster::calls::trunk::Registration;
use tandem_routing::trunk::{HostName, ShownIn, Transport};
use tandem_sip::message::{HeaderName, Response, StatusCode};

use super::{Role, TrunkState};
use crate::core::Core;

const EXPLANATION_CHARS_MAX: usize = 200;

/// The result of one check at one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub check: Check,
    pub verdict: Verdict,
    pub text: String,
    /// The address that gave no answer. The node may know that a TLS handshake with it has failed.
    pub silent_at: Option<SocketAddr>,
}

/// What was checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Check {
    /// Whether the node can test the trunk at all.
    Node,
    Dns,
    Reach,
    Registration,
    Call,
}

/// How a check went.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Passed,
    /// Calls work now, or may work.
    Warning,
    Failed,
    Skipped,
}

impl Finding {
    fn new(check: Check, verdict: Verdict, text: String) -> Self {
        Self { check, verdict, text, silent_at: None }
    }

    #[must_use]
    pub fn failed(check: Check, text: String) -> Self {
        Self::new(check, Verdict::Failed, text)
    }

    pub(super) fn skipped(check: Check, text: String) -> Self {
        Self::new(check, Verdict::Skipped, text)
    }
}

impl Core {
    /// What DNS has last said about each of a trunk's names.
    pub(super) fn findings_on_names(&self, line: &TrunkState) -> Vec<Finding> {
        if line.trunk.hosts.is_empty() {
            let text =
                "the trunk has no --host, so only the carrier can test it, by calling".to_owned();
            return vec![Finding::skipped(Check::Reach, text)];
        }
        let names = line.trunk.hosts.iter().filter(|host| matches!(host.name, HostName::Dns(_)));
        let finding = |host| {
            let found: Vec<String> =
                self.addresses(line, host).iter().map(|found| found.at.to_string()).collect();
            let (verdict, text) = match (found.join(", "), self.lookup_failure(line, host)) {
                (found, None) if found.is_empty() => (
                    Verdict::Failed,
                    format!("{host} is still being looked up; try again in a few seconds"),
                ),
                (found, Some(why)) if found.is_empty() => (
                    Verdict::Failed,
                    format!(
                        "{host} cannot be looked up: {why}. Check its spelling, and this node's name servers"
                    ),
                ),
                (found, Some(why)) => (
                    Verdict::Warning,
                    format!("{host} led to {found}, but its last lookup failed: {why}"),
                ),
                (found, None) => (Verdict::Passed, format!("{host} leads to {found}")),
            };
            Finding::new(Check::Dns, verdict, text)
        };
        let mut findings: Vec<Finding> = names.map(finding).collect();
        findings.extend(self.lacking_socket(line).map(|text| Finding::failed(Check::Node, text)));
        findings
    }
}

/// The response to OPTIONS, or its absence.
pub(super) fn of_check(line: &TrunkState, at: SocketAddr, status: Option<StatusCode>) -> Finding {
    let (verdict, text) = match status {
        Some(StatusCode::SERVICE_UNAVAILABLE) => {
            (Verdict::Failed, format!("{at} says that it is out of service (503); ask the carrier"))
        }
        Some(status) => (Verdict::Passed, format!("{at} answers OPTIONS with {}", status.code())),
        None if line.trunk.check_every.is_none() => (
            Verdict::Warning,
            format!(
                "{at} does not answer OPTIONS. The trunk's checks are off, so only a call can tell"
            ),
        ),
        None if line.trunk.transport == Transport::Tls => (
            Verdict::Failed,
            format!(
                "{at} does not answer over TLS. Check the firewall, and that this is the carrier's port for TLS"
            ),
        ),
        None => (
            Verdict::Failed,
            format!(
                "{at} does not answer, or refuses the connection. Check the port, --transport and the firewall, and that the carrier admits this \
                 node's address. If the carrier ignores OPTIONS, set --check-every 0"
            ),
        ),
    };
    Finding { check: Check::Reach, verdict, text, silent_at: status.is_none().then_some(at) }
}

pub(super) fn of_registration(line: &TrunkState) -> Option<Finding> {
    line.trunk.register_s?;
    let (verdict, text) = match (line.account.state, line.listing.role) {
        (Registration::Registered, _) => (Verdict::Passed, "this node is registered".to_owned()),
        (Registration::None, Role::Registrar) => (
            Verdict::Failed,
            "the carrier has not answered REGISTER yet; try again in a few seconds".to_owned(),
        ),
        (Registration::None, _) => (Verdict::Skipped, "another node registers".to_owned()),
        (Registration::Unanswered, _) => (
            Verdict::Failed,
            "no address answers REGISTER; check --host, --transport and the firewall".to_owned(),
        ),
        (Registration::Refused { status }, _) => {
            let advice = match status {
                401 | 407 => credentials_advice(line),
                403 => {
                    "check --user and the password, and that the carrier admits this node's address"
                        .to_owned()
                }
                404 => {
                    "the carrier does not know the account; check --user and --domain".to_owned()
                }
                423 => "the carrier wants a longer --register-for".to_owned(),
                _ => "the node tries again; if this lasts, ask the carrier".to_owned(),
            };
            (Verdict::Failed, format!("the carrier refuses REGISTER with {status}: {advice}"))
        }
    };
    Some(Finding::new(Check::Registration, verdict, text))
}

fn credentials_advice(line: &TrunkState) -> String {
    let name = &line.trunk.name;
    match (&line.trunk.user, line.has_password()) {
        (None, _) => {
            format!("it wants an account; set --user, and then `tandem trunk password {name}`")
        }
        (_, false) => format!("it wants a password; set it with `tandem trunk password {name}`"),
        (_, true) => format!(
            "the password is wrong (`tandem trunk password {name}`), or goes with another name than the user \
             (--auth-user). If both are right, this node's log says what else the carrier wants"
        ),
    }
}

/// The first response to the test's INVITE that says how it went, or its absence.
pub(super) fn of_call(line: &TrunkState, at: SocketAddr, response: Option<&Response>) -> Finding {
    let code = response.map(|response| response.status.code());
    let mut verdict = Verdict::Failed;
    let mut says = |result, text: &str| {
        verdict = result;
        text.to_owned()
    };
    let meaning = match code {
        None => "nothing rings; check the number, and that the carrier admits this node's address".to_owned(),
        Some(183) => says(Verdict::Passed, "the carrier has taken the call, which is cancelled now"),
        Some(..200) => says(Verdict::Passed, "it rang, and is cancelled now"),
        Some(200..300) => says(Verdict::Passed, "it was answered, and is hung up now"),
        Some(300..=302) => says(Verdict::Warning, "calls follow this redirect only to the same number, at a --host or --accept-from"),
        Some(480 | 486 | 600 | 603) => says(Verdict::Warning, "the number is busy, off or declines; try another"),
        Some(401 | 407) if line.has_password() && line.trunk.shown_in == ShownIn::From => format!(
            "if the carrier wants the account in From, set --shown-in p-preferred-identity. Otherwise {}",
            credentials_advice(line)
        ),
        Some(401 | 407) => credentials_advice(line),
        Some(403) => "the carrier refuses this node's address or the number shown. Set --shown-number to one of the \
                      account's numbers; if it wants the account in From, set --shown-in p-preferred-identity".to_owned(),
        Some(404 | 410 | 484 | 485 | 604) => "the carrier does not know this number; check it, and --numbers-out".to_owned(),
        Some(415 | 488 | 606) => "the carrier wants other audio. If it wants SRTP, set --transport tls --encryption always. Otherwise ask it to allow G.711".to_owned(),
        Some(500..600) => "the carrier has a fault, or no free channel; try again, or ask it".to_owned(),
        Some(_) => "ask the carrier what this means".to_owned(),
    };
    let mut text = match code {
        Some(code) => format!("{at} answers {code}: {meaning}"),
        None => format!("at {at}, {meaning}"),
    };
    // Carriers explain refusals in these headers. They are the carrier's text, so the terminal escapes it.
    let explanation = [HeaderName::Warning, HeaderName::Reason]
        .iter()
        .find_map(|name| response?.headers.first(name)?.to_str());
    if let (Verdict::Failed, Some(explanation)) = (verdict, explanation) {
        text = format!(
            "{text}. It says: {}",
            explanation.chars().take(EXPLANATION_CHARS_MAX).collect::<String>()
        );
    }
    if verdict == Verdict::Failed
        && line.trunk.register_s.is_some()
        && line.listing.role != Role::Registrar
    {
        verdict = Verdict::Warning;
        text.push_str(". The carrier may take calls only from the node that is registered, and only that one calls");
    }
    if verdict == Verdict::Passed && !line.trunk.outbound {
        verdict = Verdict::Warning;
        text.push_str(". Callbacks and transfers use this trunk only with --outbound");
    }
    Finding::new(Check::Call, verdict, text)
}
