//! Headers that pass between the legs of a contact, and what an agent's phone displays.
//!
//! | header | passes in | RFC |
//! |---|---|---|
//! | P-Asserted-Identity | INVITE | 3325 |
//! | Diversion | INVITE | 5806 |
//! | History-Info, Privacy | INVITE, 2xx | 7044, 3323 |
//! | User-to-User, Session-ID | INVITE, 2xx, BYE | 7433, 7989 |
//!
//! Phones and untrusted trunks are outside the trust domain. We take no asserted identity from them, and give them
//! nothing for which privacy was asked.

use tandem_cluster::{
    leg::Transport,
    limits::{PASSED_BYTES_MAX, PASSED_HEADERS_MAX},
    passed::{PassedHeader, PassedIn, PassedName},
    signalling::Shown,
};
use tandem_sip::{
    identity::{self, Presentation, Trust},
    message::{DisplayName, HeaderName, Headers, Request},
    text::SipText,
};

use super::{Kind, Leg, facts::Fact};
use crate::{core::Core, limits::UDP_REQUEST_BYTES_MAX, trunks::TrunkState};

use PassedName::{AssertedIdentity, Diversion, HistoryInfo, Privacy, SessionId, UserToUser};

/// The values of Privacy that concern these headers.
const PRIVACIES: [&str; 4] = ["id", "user", "header", "history"];
/// RFC 7989 section 5: the UUID of an endpoint that is not known yet.
const NIL_UUID: &str = "00000000000000000000000000000000";

fn header_name(name: PassedName) -> HeaderName {
    match name {
        Privacy => HeaderName::Privacy,
        SessionId => HeaderName::SessionId,
        AssertedIdentity => HeaderName::PAssertedIdentity,
        UserToUser => HeaderName::UserToUser,
        Diversion => HeaderName::Diversion,
        HistoryInfo => HeaderName::HistoryInfo,
    }
}

/// What passes from a caller's INVITE.
pub(crate) fn of_invite(invite: &Request, trust: Trust) -> Vec<PassedHeader> {
    let names = [SessionId, AssertedIdentity, UserToUser, Diversion, HistoryInfo];
    let names = names.into_iter().filter(|it| *it != AssertedIdentity || trust == Trust::Trusted);
    let mut privacy = privacy_of(&invite.headers);
    // An anonymous From withholds the number too, and the next hop does not see that From.
    if invite.headers.has(&HeaderName::PAssertedIdentity)
        && !privacy.contains(&"id")
        && identity::caller(invite, trust).presentation == Presentation::Restricted
    {
        privacy.insert(0, "id");
    }
    collect(&invite.headers, &privacy, names)
}

fn privacy_of(headers: &Headers) -> Vec<&'static str> {
    let values = headers.all(&HeaderName::Privacy).map(SipText::as_bytes);
    let asked: Vec<&[u8]> = values.flat_map(|it| it.split(|byte| b";,".contains(byte))).collect();
    let is_asked =
        |word: &&str| asked.iter().any(|it| it.trim_ascii().eq_ignore_ascii_case(word.as_bytes()));
    PRIVACIES.into_iter().filter(is_asked).collect()
}

/// Takes each header with all its lines or not at all, while they fit. Privacy comes first, so it always does.
fn collect(
    headers: &Headers,
    privacy: &[&str],
    names: impl IntoIterator<Item = PassedName>,
) -> Vec<PassedHeader> {
    let mut passed = Vec::new();
    if !privacy.is_empty() {
        passed.push(PassedHeader { name: Privacy, value: privacy.join(";") });
    }
    for name in names {
        let line = |it: &SipText| Some(PassedHeader { name, value: it.to_str()?.to_owned() });
        let lines: Option<Vec<_>> = headers.all(&header_name(name)).map(line).collect();
        let before = passed.len();
        passed.extend(lines.unwrap_or_default());
        let bytes: usize = passed.iter().map(|header| header.value.len()).sum();
        if bytes > PASSED_BYTES_MAX || passed.len() > PASSED_HEADERS_MAX {
            passed.truncate(before);
        }
    }
    passed
}

/// True when a peer outside the trust domain must not get any line of this header.
fn is_private(name: PassedName, passed: &[PassedHeader]) -> bool {
    let values = |name| passed.iter().filter(move |it| it.name == name).map(|it| &it.value);
    let asks =
        |words: &[&str]| values(Privacy).any(|it| it.split(';').any(|it| words.contains(&it)));
    // `;privacy=full` in Diversion, `?Privacy=history` in History-Info.
    let marks = |value: &String| {
        let value = value.to_ascii_lowercase().replace([' ', '\t', '"'], "");
        let mut marks = value.split("privacy=").skip(1);
        marks.any(|rest| !rest.starts_with("off") && !rest.starts_with("none"))
    };
    match name {
        AssertedIdentity => asks(&["id", "user", "header"]),
        // Both name who forwarded the call, so a mark in one hides the other too.
        Diversion | HistoryInfo => {
            asks(&["history", "header"]) || values(Diversion).chain(values(HistoryInfo)).any(marks)
        }
        Privacy | SessionId | UserToUser => false,
    }
}

/// Leaves out passed headers, the least important first, until an INVITE fits into a datagram that no router splits.
pub(crate) fn fit_into_datagram(invite: &mut Request, transport: Transport) {
    for name in [HistoryInfo, Diversion, UserToUser].map(header_name) {
        if transport == Transport::Udp
            && invite.headers.has(&name)
            && invite.to_bytes().len() > UDP_REQUEST_BYTES_MAX
        {
            invite.headers.remove(&name);
        }
    }
}

/// Answers an INVITE's Session-ID in our own name, unless the other side's has passed.
pub(crate) fn answer_session_id(headers: &mut Headers, invite: &Request) {
    if headers.has(&HeaderName::SessionId) {
        return;
    }
    let theirs = invite.headers.first(&HeaderName::SessionId).and_then(SipText::to_str);
    let Some(theirs) = theirs else { return };
    let ours = match theirs.split_once(';') {
        Some((uuid, rest)) if rest.contains("remote") => {
            format!("{NIL_UUID};remote={}", uuid.trim())
        }
        // A peer of RFC 7329 expects its own value.
        _ => theirs.to_owned(),
    };
    if let Ok(ours) = SipText::copy_of(&ours) {
        headers.push(HeaderName::SessionId, ours);
    }
}

/// `+442079460001 (sales, 2:05)`. Phones cut long names at the end, so the caller comes first.
pub(crate) fn display_name(number: &str, shown: &Shown) -> DisplayName {
    let who = if number.is_empty() { "Anonymous" } else { number };
    let waited_s = shown.waited.0 / 1_000;
    DisplayName::new(&format!("{who} ({}, {}:{:02})", shown.queue, waited_s / 60, waited_s % 60))
}

impl Core {
    /// Adds the other side's headers to our INVITE, 2xx or BYE.
    pub(crate) fn pass_on(&self, leg: &Leg, headers: &mut Headers) {
        let Some(view) = leg.view.as_ref().filter(|view| !view.sip.passed.is_empty()) else {
            return;
        };
        let trust = match leg.kind {
            Kind::Caller(_) | Kind::CalledBack(_) => {
                let own = || self.settings.trunk_of(leg.sip.peer.ip()).map(|(_, it)| it.trust);
                self.trunk_state(leg).map(TrunkState::trust).or_else(own)
            }
            _ => None,
        };
        let passed = &view.sip.passed;
        for header in passed {
            if (trust == Some(Trust::Trusted) || !is_private(header.name, passed))
                && let Ok(value) = SipText::copy_of(&header.value)
            {
                headers.push(header_name(header.name), value);
            }
        }
    }

    /// Completes our first INVITE of a leg.
    pub(crate) fn describe_call(&self, leg: &Leg, invite: &mut Request) {
        self.pass_on(leg, &mut invite.headers);
        if matches!(leg.kind, Kind::CalledBack(_)) {
            invite.headers.set(HeaderName::Supported, SipText::from_static("timer, 100rel"));
        }
        leg.offer_attended_transfer(&mut invite.headers);
        let Some(shown) = leg.view.as_ref().and_then(|view| view.sip.shown.as_ref()) else {
            return;
        };
        if let Some(Ok(alert_info)) = shown.alert_info.as_deref().map(SipText::copy_of) {
            invite.headers.push(HeaderName::AlertInfo, alert_info);
        }
        // Many phones display the asserted name in place of the one in From.
        let name = HeaderName::PAssertedIdentity;
        let asserted = invite.headers.addresses(&name).unwrap_or_default();
        invite.headers.remove(&name);
        for mut address in asserted {
            address.display.clone_from(&invite.from.display);
            invite.headers.push_address(name.clone(), &address);
        }
    }

    /// Tells the log the headers of an agent's answer, if they can still reach the caller in our 200.
    pub(crate) fn pass_answer(&mut self, leg: &mut Leg, headers: &Headers) {
        if leg.view.as_ref().is_some_and(|view| view.sip.caller_is_unanswered) {
            let names = [SessionId, UserToUser, HistoryInfo];
            leg.trunk.of_answer = collect(headers, &privacy_of(headers), names);
            if !leg.trunk.of_answer.is_empty() {
                self.tell(leg, Fact::Passes(PassedIn::Answer));
            }
        }
    }

    /// Tells the log the headers of the peer's BYE, before it learns of the BYE itself.
    pub(crate) fn pass_bye(&mut self, leg: &mut Leg, headers: &Headers) {
        if leg.is_established() && self.trunks.are_in_force() {
            leg.trunk.of_bye = collect(headers, &[], [SessionId, UserToUser]);
            if !leg.trunk.of_bye.is_empty() {
                self.tell(leg, Fact::Passes(PassedIn::Bye));
            }
        }
    }
}
