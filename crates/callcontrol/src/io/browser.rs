//! What browsers ask of call control through the API, and what relays tell it of their lines.

use std::collections::BTreeMap;
use tandem_cluster::{
    calls::line::{Holder, Line, LineName},
    ids::LegId,
};
use tandem_flow::trail::Personal;
use tandem_routing::name::{CallerNumber, Name};

use super::PhoneAccount;

/// Names a browser's request until it is answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BrowserRequestId(pub u64);

/// A request of a browser. The shell has checked who `holder` is, and that all lines are theirs.
#[derive(Debug)]
pub struct BrowserRequest {
    pub holder: Holder,
    /// The lines that it has, the one that it prefers first.
    pub lines: Vec<Line>,
    pub wish: BrowserWish,
}

#[derive(Debug)]
pub enum BrowserWish {
    /// It has seen that this leg rings.
    Ring(LegId),
    /// It answers. Later it says by this that it is still there, and which lines it has.
    Take(LegId),
    /// It declines, or hangs up.
    HangUp(LegId),
    /// An agent has dialled an emergency number, for which their account has the route.
    CallForHelp { user: Name, account: Box<PhoneAccount> },
    /// A visitor calls the number of a widget, which may have so many calls at this node.
    CallNumber { call: WidgetCall, calls_max: usize },
}

/// What a visitor calls, and what the tenant's site has signed about them. Nothing else that their page says is believed.
#[derive(Debug)]
pub struct WidgetCall {
    pub called: Name,
    pub caller: CallerNumber,
    pub attributes: BTreeMap<String, Personal>,
}

impl WidgetCall {
    /// The call of a visitor of whom nothing is known.
    #[must_use]
    pub fn of_stranger(called: Name) -> Self {
        Self { called, caller: CallerNumber::default(), attributes: BTreeMap::new() }
    }
}

/// Why a browser's request was not carried out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrowserRefusal {
    /// This node has no such leg of theirs: it is over, has not arrived yet, or is another node's.
    NoSuchCall,
    /// None of the lines is connected.
    NoLine,
    /// Another node may be able to make the call.
    NotHere,
    /// The number takes no callers now.
    Closed,
    /// The widget, the queue or the tenant has as many calls as it may.
    Busy,
}

/// A leg of an emergency call in a browser, which the log may not know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EmergencyInBrowser {
    pub leg: LegId,
    pub holder: Holder,
    /// The number that was dialled. It is empty when rescuers call back.
    pub dialled: String,
    pub is_ringing: bool,
    pub lines: Vec<LineName>,
}

/// What this node's own relay says of its lines. With each connected one comes its browser's address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LineNews {
    /// These are connected, and no others.
    All(Vec<(LineName, String)>),
    Connected(LineName, String),
    Closed(LineName),
}
