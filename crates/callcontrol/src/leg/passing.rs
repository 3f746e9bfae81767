//! Headers that pass between the legs of a contact, and what an agent's phone displays.
//!
//! | header | passes in | RFC |
//! |---|---|---|
//! | P-Asserted-Identity | INVITE | 3325 |
//! | Diversion | INVITE | 5806 |
//! | Max-Forwards, less one | INVITE to an outside party | 7332 |
//! | History-Info, Privacy | INVITE, 2xx | 7044, 3323 |
//! | User-to-User, Session-ID | INVITE, 2xx, BYE | 7433, 7989 |
//!
//! We take no asserted identity from phones and untrusted trunks. Only a trunk that is set to keep it private gets what
//! privacy was asked for.

use tandem_cluster::{
    calls::{
        leg::{LegRole, Transport},
        passed::{PassedHeader, PassedIn, PassedName},
    },
    limits::{PASSED_BYTES_MAX, PASSED_HEADERS_MAX},
    signalling::Shown,
};
use tandem_routing::versions::SAFE_DEFAULTS_SINCE;
use tandem_sip::{
    identity::{self, Presentation, Trust},
    limits::MAX_FORWARDS_INITIAL,
    message::{DisplayName, HeaderName, Headers, NameAddr, Request},
    text::SipText,
};

use super::{Kind, ReinviteReason, SipLeg, facts::Fact};
use crate::{
    core::Core, io::Now, limits::UDP_REQUEST_BYTES_MAX, replies::uri_of, trunks::TrunkState,
};

use PassedName::{
    AssertedIdentity, Diversion, HistoryInfo, MaxForwards, Privacy, SessionId, UserToUser,
};

/// The values of Privacy that concern these headers.
const PRIVACIES: [&str; 4] = ["id", "user", "header", "history"];
/// A display has no room for more of the caller's entries.
const ENTRIES_SHOWN_MAX: usize = 2;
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
        MaxForwards => HeaderName::MaxForwards,
    }
}

/// True for a trunk whose asserted identities are believed, and which may be told private ones (RFC 3325).
fn shares_identities(trust: Trust) -> bool {
    match trust {
        Trust::Trusted => true,
        Trust::Untrusted => false,
    }
}

/// What passes from a caller's INVITE.
pub(crate) fn of_invite(invite: &Request, trust: Trust) -> Vec<PassedHeader> {
    let names = [SessionId, AssertedIdentity, UserToUser, Diversion, HistoryInfo];
    let names = names.into_iter().filter(|it| *it != AssertedIdentity || shares_identities(trust));
    let mut privacy = privacy_of(&invite.headers);
    // An anonymous From withholds the number too, and the next hop does not see that From.
    if invite.headers.has(&HeaderName::PAssertedIdentity)
        && !privacy.contains(&"id")
        && identity::caller(invite, trust).presentation == Presentation::Restricted
    {
        privacy.insert(0, "id");
    }
    let mut first = privacy_header(&privacy);
    if let Some(hops @ ..MAX_FORWARDS_INITIAL) = invite.max_forwards {
        first.push(PassedHeader { name: MaxForwards, value: hops.to_string() });
    }
    collect(&invite.headers, first, names)
}

fn privacy_header(privacy: &[&str]) -> Vec<PassedHeader> {
    if privacy.is_empty() {
        Vec::new()
    } else {
        vec![PassedHeader { name: Privacy, value: privacy.join(";") }]
    }
}

fn privacy_of(headers: &Headers) -> Vec<&'static str> {
    let values = headers.all(&HeaderName::Privacy).map(SipText::as_bytes);
    let asked: Vec<&[u8]> = values.flat_map(|it| it.split(|byte| b";,".contains(byte))).collect();
    let is_asked =
        |word: &&str| asked.iter().any(|it| it.trim_ascii().eq_ignore_ascii_case(word.as_bytes()));
    PRIVACIES.into_iter().filter(is_asked).collect()
}

/// Adds each header with all its lines or not at all, while they fit.
fn collect(
    headers: &Headers,
    mut passed: Vec<PassedHeader>,
    names: impl IntoIterator<Item = PassedName>,
) -> Vec<PassedHeader> {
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
        Privacy | SessionId | UserToUser | MaxForwards => false,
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

/// `+442079460001 (sales, 2:05, 4711)`. Phones cut long names at the end, so the caller comes first.
fn display_name(number: &str, shown: &Shown) -> DisplayName {
    let who = if number.is_empty() { "Anonymous" } else { number };
    let waited_s = shown.waited.0 / 1_000;
    let typed = shown.typed.iter().take(ENTRIES_SHOWN_MAX);
    let typed: String = typed.flat_map(|digits| [", ", digits.0.as_str()]).collect();
    DisplayName::new(&format!(
        "{who} ({}, {}:{:02}{typed})",
        shown.queue,
        waited_s / 60,
        waited_s % 60
    ))
}

impl Core {
    /// Adds the other side's headers to our INVITE, 2xx or BYE.
    pub(crate) fn pass_on(&self, leg: &SipLeg, headers: &mut Headers) {
        let Some(view) = leg.view.as_ref().filter(|view| !view.sip.passed.is_empty()) else {
            return;
        };
        let trunk = self.trunk_state(leg).or_else(|| self.trunks.of_node_at(leg.sip.peer.ip()));
        let gets_private =
            !leg.kind.is_a_phones() && trunk.is_some_and(|state| self.keeps_private(state));
        let passed = &view.sip.passed;
        for header in passed.iter().filter(|header| header.name != MaxForwards) {
            if (gets_private || !is_private(header.name, passed))
                && let Ok(value) = SipText::copy_of(&header.value)
            {
                headers.push(header_name(header.name), value);
            }
        }
    }

    /// True for a trunk that may get what privacy was asked for.
    fn keeps_private(&self, state: &TrunkState) -> bool {
        // Nodes of release 0.4.0 pass them to every trusted trunk of a node's own settings.
        let is_too_early = !state.is_in_log() && self.trunks.machine_version < SAFE_DEFAULTS_SINCE;
        (is_too_early || state.trunk.pass_private) && shares_identities(state.trust())
    }

    /// Completes our first INVITE of a leg.
    pub(crate) fn describe_call(&self, leg: &SipLeg, invite: &mut Request) {
        if let Some(view) = leg.view.as_ref().filter(|view| view.leg.role == LegRole::Outside) {
            let passed = view.sip.passed.iter().find(|header| header.name == MaxForwards);
            let hops = passed.and_then(|header| header.value.parse().ok());
            invite.max_forwards = Some(hops.unwrap_or(MAX_FORWARDS_INITIAL).saturating_sub(1));
            // The latest diversion stands first. Carriers count them to end a loop.
            if view.sip.is_forwarded
                && let Some(uri) = self.trunk_state(leg).and_then(|line| self.shown_uri(leg, line))
                && let Ok(value) =
                    SipText::copy_of(&format!("<{}>;reason=unconditional;counter=1", uri.expose()))
            {
                invite.headers.push(HeaderName::Diversion, value);
            }
        }
        self.pass_on(leg, &mut invite.headers);
        if matches!(leg.kind, Kind::ToTrunk(_)) {
            invite.headers.set(HeaderName::Supported, SipText::from_static("timer, 100rel"));
            invite.headers.set(super::progress::EARLY_MEDIA, SipText::from_static("supported"));
            self.show_number(leg, &mut invite.headers);
        }
        if let Some(emergency) = &leg.trunk.emergency {
            emergency.add_to(invite);
        }
        leg.offer_attended_transfer(&mut invite.headers);
        if leg.view.as_ref().is_some_and(|view| view.sip.asks_to_answer) {
            invite.headers.push(
                HeaderName::Other(SipText::from_static("Answer-Mode")),
                SipText::from_static("Auto"),
            );
            // Many phones know only this older way to ask.
            if let Ok(value) =
                SipText::copy_of(&format!("<sip:{}>;answer-after=0", self.settings.realm))
            {
                invite.headers.push(HeaderName::CallInfo, value);
            }
        }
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

    /// Begins a re-INVITE for a phone that has to learn who is on the line now.
    pub(crate) fn update_display(&mut self, now: Now, leg: &mut SipLeg) {
        let is_outdated = leg.view.as_ref().is_some_and(|view| view.sip.connected.is_some());
        if is_outdated && !leg.sip.has_named_caller && leg.sip.wanted.is_none() {
            leg.sip.wanted = Some(ReinviteReason::Display);
            self.next_exchange(now, leg);
        }
    }

    /// Names that caller in a re-INVITE (RFC 5876 section 3.1).
    pub(crate) fn name_caller(&self, leg: &mut SipLeg, headers: &mut Headers) {
        if let Some((caller, shown)) =
            leg.view.as_ref().and_then(|view| view.sip.connected.as_deref())
        {
            headers.push_address(
                HeaderName::PAssertedIdentity,
                &self.address_of_caller(caller.expose(), Some(shown)),
            );
            leg.sip.has_named_caller = true;
        }
    }

    /// A caller as an agent's phone is to display them. An empty number is withheld.
    pub(crate) fn address_of_caller(&self, number: &str, shown: Option<&Shown>) -> NameAddr {
        let (uri, plain) = match number {
            "" => (uri_of("anonymous", "anonymous.invalid"), Some(DisplayName::new("Anonymous"))),
            _ => (uri_of(number, &self.settings.realm), None),
        };
        let mut address = NameAddr::from_uri(uri);
        address.display = shown.map(|shown| display_name(number, shown)).or(plain);
        address
    }

    /// Tells the log the headers of an agent's answer, if they can still reach the caller in our 200.
    pub(crate) fn pass_answer(&mut self, leg: &mut SipLeg, headers: &Headers) {
        if leg.view.as_ref().is_some_and(|view| view.sip.caller_is_unanswered) {
            let names = [SessionId, UserToUser, HistoryInfo];
            leg.trunk.of_answer = collect(headers, privacy_header(&privacy_of(headers)), names);
            if !leg.trunk.of_answer.is_empty() {
                self.tell(leg, Fact::Passes(PassedIn::Answer));
            }
        }
    }

    /// Tells the log the headers of the peer's BYE, before it learns of the BYE itself.
    pub(crate) fn pass_bye(&mut self, leg: &mut SipLeg, headers: &Headers) {
        if leg.is_established() {
            leg.trunk.of_bye = collect(headers, Vec::new(), [SessionId, UserToUser]);
            if !leg.trunk.of_bye.is_empty() {
                self.tell(leg, Fact::Passes(PassedIn::Bye));
            }
        }
    }
}
