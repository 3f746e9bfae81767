//! What this node did for each leg, in memory, for `tandem trace` and for a collector.
//!
//! A step has no field that could hold a header, a body or a pressed key, so no number or password can get into a trace.
//! Memory is bounded: `STEPS_MAX` for each leg that is open here, and for the last `trace_legs` that ended.

mod step;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    hash::{BuildHasher, RandomState},
    sync::OnceLock,
    time::{Instant, SystemTime, UNIX_EPOCH},
};

use parking_lot::Mutex;
use tandem_callcontrol::leg_named_in;
use tandem_cluster::{
    calls::leg::{Leg, LegRole},
    ids::{ContactId, LegId},
};
use tandem_routing::{
    entity::{Contact, EndReason},
    ids::QueueId,
    time::ClusterTime,
};
use tokio::sync::mpsc;

pub(crate) use step::{Direction, Session, Sip, What};

use crate::metrics::SPANS;

/// Steps in the trace of one leg.
/// At the limit: the first half and the latest are kept.
pub(crate) const STEPS_MAX: usize = 64;
/// INVITEs that have no leg in the log yet, or never get one,
const EARLY_MAX: usize = 4_096;
/// and the steps of each.
const EARLY_STEPS_MAX: usize = 8;

/// This machine's clock.
pub(crate) fn utc_us() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_micros()).unwrap_or(u64::MAX)
}

#[derive(Debug, Clone)]
pub(crate) struct Step {
    pub(crate) utc_us: u64,
    pub(crate) what: What,
}

/// One leg's story at this node.
#[derive(Debug, Clone)]
pub(crate) struct LegTrace {
    pub(crate) contact: ContactId,
    pub(crate) leg: LegId,
    pub(crate) role: LegRole,
    /// `None` until we invite its phone.
    call: Option<CallKey>,
    ended: Option<Instant>,
    pub(crate) steps: Vec<Step>,
    /// Steps that were taken out of the middle.
    pub(crate) left_out: u32,
}

impl LegTrace {
    fn push(&mut self, what: What) {
        if self.steps.len() >= STEPS_MAX {
            self.steps.remove(STEPS_MAX / 2);
            self.left_out = self.left_out.saturating_add(1);
        }
        // Most traces have about ten steps, and doubling would leave a third of their memory unused.
        if self.steps.len() == self.steps.capacity() {
            self.steps.reserve_exact(2);
        }
        self.steps.push(Step { utc_us: utc_us(), what });
    }

    /// What its relay was last told.
    pub(crate) fn session(&self) -> Option<&Session> {
        self.steps.iter().rev().find_map(|step| match &step.what {
            What::Session(session) => Some(&**session),
            _ => None,
        })
    }
}

/// What is over, for whoever exports it.
#[derive(Debug)]
pub(crate) enum Finished {
    Leg(LegId),
    Contact(EndedContact),
}

/// What a collector is told of a contact.
#[derive(Debug)]
pub(crate) struct EndedContact {
    pub(crate) id: ContactId,
    pub(crate) queue: QueueId,
    pub(crate) admitted: ClusterTime,
    pub(crate) reason: EndReason,
}

/// Stands for a Call-ID, which may hold a caller's number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct CallKey(u64);

/// See the module.
#[derive(Debug)]
pub struct Traces {
    ended_max: usize,
    keys: RandomState,
    tables: Mutex<Tables>,
    exporter: OnceLock<mpsc::Sender<(Instant, Finished)>>,
}

#[derive(Debug)]
struct Tables {
    legs: BTreeMap<LegId, LegTrace>,
    by_call: BTreeMap<CallKey, LegId>,
    by_contact: BTreeSet<(ContactId, LegId)>,
    /// The oldest first.
    ended: VecDeque<LegId>,
    early: BTreeMap<CallKey, Vec<Step>>,
    early_order: VecDeque<CallKey>,
    /// No leg that ended later has been forgotten.
    whole_since: Instant,
}

impl Traces {
    /// Keeps so many legs that ended; with 0 nothing is traced.
    pub(crate) fn new(ended_max: usize) -> Self {
        let tables = Tables {
            legs: BTreeMap::new(),
            by_call: BTreeMap::new(),
            by_contact: BTreeSet::new(),
            ended: VecDeque::new(),
            early: BTreeMap::new(),
            early_order: VecDeque::new(),
            whole_since: Instant::now(),
        };
        let (keys, exporter) = (RandomState::new(), OnceLock::new());
        Self { ended_max, keys, tables: Mutex::new(tables), exporter }
    }

    pub(crate) fn is_on(&self) -> bool {
        self.ended_max > 0
    }

    /// Tells what is over from now on, as far as there is room.
    pub(crate) fn tell(&self, exporter: mpsc::Sender<(Instant, Finished)>) {
        self.exporter.get_or_init(|| exporter);
    }

    fn export(&self, finished: impl FnOnce() -> Finished) {
        let Some(exporter) = self.exporter.get() else { return };
        if exporter.try_send((Instant::now(), finished())).is_err() {
            SPANS.count(&["dropped"]);
        }
    }

    pub(crate) fn contact_ended(&self, contact: &Contact, reason: EndReason) {
        let Contact { id, queue, admitted, .. } = *contact;
        self.export(|| Finished::Contact(EndedContact { id, queue, admitted, reason }));
    }

    /// This node acts for a leg from now on.
    pub(crate) fn open(&self, leg: &Leg) {
        let call_id = leg.dialog().map(|dialog| dialog.call_id);
        self.open_as(leg.id, leg.contact, leg.role, call_id.as_deref().map(str::as_bytes));
    }

    fn open_as(&self, leg: LegId, contact: ContactId, role: LegRole, call_id: Option<&[u8]>) {
        let call = call_id.map(|call_id| CallKey(self.keys.hash_one(call_id)));
        let mut tables = self.tables.lock();
        if tables.legs.contains_key(&leg) {
            return;
        }
        let steps = call.and_then(|call| tables.early.remove(&call)).unwrap_or_default();
        tables.by_call.extend(call.map(|call| (call, leg)));
        tables.by_contact.insert((contact, leg));
        let trace = LegTrace { contact, leg, role, call, ended: None, steps, left_out: 0 };
        tables.legs.insert(leg, trace);
    }

    /// The log has forgotten a leg. Its last messages may still come.
    pub(crate) fn close(&self, leg: LegId) {
        let mut tables = self.tables.lock();
        let Some(trace) = tables.legs.get_mut(&leg).filter(|it| it.ended.is_none()) else { return };
        trace.ended = Some(Instant::now());
        tables.ended.push_back(leg);
        if tables.ended.len() > self.ended_max {
            tables.forget_oldest();
        }
        drop(tables);
        self.export(|| Finished::Leg(leg));
    }

    /// A message came or went.
    pub(crate) fn message(&self, call_id: &[u8], sip: Sip) {
        if !self.is_on() || sip.method == "REGISTER" {
            return;
        }
        let call = CallKey(self.keys.hash_one(call_id));
        let tables = &mut *self.tables.lock();
        if sip.direction == Direction::Out && sip.status.is_none() {
            tables.learn_call(call, call_id);
        }
        let is_invite =
            sip.direction == Direction::In && sip.method == "INVITE" && sip.status.is_none();
        let trace = tables.by_call.get(&call).and_then(|leg| tables.legs.get_mut(leg));
        // Some callers use a Call-ID again for their next call.
        let is_new = |trace: &LegTrace| is_invite && trace.ended.is_some();
        if !tables.early.contains_key(&call)
            && let Some(trace) = trace.filter(|trace| !is_new(trace))
        {
            return trace.push(What::Sip(sip));
        }
        if is_invite && !tables.early.contains_key(&call) {
            if tables.early_order.len() >= EARLY_MAX
                && let Some(oldest) = tables.early_order.pop_front()
            {
                tables.early.remove(&oldest);
            }
            tables.early_order.push_back(call);
            tables.early.insert(call, Vec::new());
        }
        if let Some(steps) = tables.early.get_mut(&call).filter(|it| it.len() < EARLY_STEPS_MAX) {
            steps.push(Step { utc_us: utc_us(), what: What::Sip(sip) });
        }
    }

    /// Something happened to a leg, if it is one that is traced. A relay that is told the same again is no step.
    pub(crate) fn step(&self, leg: LegId, what: impl FnOnce() -> What) {
        let mut tables = self.tables.lock();
        let Some(trace) = tables.legs.get_mut(&leg) else { return };
        match what() {
            What::Session(session) if trace.session() == Some(&*session) => {}
            what => trace.push(what),
        }
    }

    pub(crate) fn of_leg(&self, leg: LegId) -> Option<LegTrace> {
        self.tables.lock().legs.get(&leg).cloned()
    }

    /// A contact's first legs, and since when nothing has been forgotten.
    pub(crate) fn legs_of(&self, contact: ContactId, most: usize) -> (Vec<LegId>, Instant) {
        let tables = self.tables.lock();
        let own = tables.by_contact.range((contact, LegId::default())..);
        let legs = own.take_while(|(of, _)| *of == contact).map(|(_, leg)| *leg);
        (legs.take(most).collect(), tables.whole_since)
    }
}

impl Tables {
    /// The Call-ID of our own INVITE names its leg.
    fn learn_call(&mut self, call: CallKey, call_id: &[u8]) {
        let trace = leg_named_in(call_id).and_then(|leg| self.legs.get_mut(&leg));
        if let Some(trace) = trace.filter(|trace| trace.call.is_none()) {
            trace.call = Some(call);
            self.by_call.insert(call, trace.leg);
        }
    }

    fn forget_oldest(&mut self) {
        let Some(trace) = self.ended.pop_front().and_then(|leg| self.legs.remove(&leg)) else {
            return;
        };
        self.by_contact.remove(&(trace.contact, trace.leg));
        if let Some(call) = trace.call.filter(|call| self.by_call.get(call) == Some(&trace.leg)) {
            self.by_call.remove(&call);
        }
        self.whole_since = trace.ended.unwrap_or(self.whole_since);
    }
}

#[cfg(test)]
mod tests {
    use tandem_cluster::ids::{GroupId, Ordinal};
    use tandem_sip::transaction::Transport;

    use super::*;

    fn request(method: &'static str, cseq: u32) -> Sip {
        Sip {
            direction: Direction::In,
            transport: Transport::Udp,
            peer: ([192, 0, 2, 1], 5060).into(),
            method,
            status: None,
            cseq,
            has_body: false,
        }
    }

    fn call(traces: &Traces, n: u64, call_id: &str) -> (LegId, ContactId) {
        let (group, ordinal) = (GroupId(0), Ordinal(n));
        let (leg, contact) = (LegId { group, ordinal }, ContactId { group, ordinal });
        traces.message(call_id.as_bytes(), request("INVITE", 1));
        traces.open_as(leg, contact, LegRole::Caller, Some(call_id.as_bytes()));
        (leg, contact)
    }

    fn numbers(traces: &Traces, leg: LegId) -> Vec<u32> {
        let steps = traces.of_leg(leg).expect("traced").steps;
        steps
            .iter()
            .filter_map(|step| if let What::Sip(sip) = &step.what { Some(sip.cseq) } else { None })
            .collect()
    }

    // Goal: a long call keeps its beginning and its end, whatever floods and other calls come meanwhile; every table ends at its
    // limit; a Call-ID that is used again begins another story.
    #[test]
    fn memory_is_bounded() {
        let traces = Traces::new(10);
        let (long, contact) = call(&traces, 1, "long");
        for n in 2..3 * EARLY_MAX as u64 {
            traces.message(format!("refused {n}").as_bytes(), request("INVITE", 1));
            traces.message(b"long", request("UPDATE", n as u32));
            traces.close(call(&traces, n, &n.to_string()).0);
        }
        let kept = numbers(&traces, long);
        assert_eq!(
            (kept.len(), kept[0], kept[STEPS_MAX - 1]),
            (STEPS_MAX, 1, 3 * EARLY_MAX as u32 - 1)
        );
        assert_eq!(traces.legs_of(contact, 9).0, [long]);
        {
            let tables = traces.tables.lock();
            assert_eq!([tables.legs.len(), tables.by_call.len(), tables.by_contact.len()], [11; 3]);
            assert!(tables.early.len() <= EARLY_MAX && tables.early_order.len() == EARLY_MAX);
        }
        traces.close(long);
        let (again, _) = call(&traces, 1_000_000, "long");
        traces.message(b"long", request("BYE", 2));
        assert_eq!((numbers(&traces, again), numbers(&traces, long)), (vec![1, 2], kept));
    }
}
