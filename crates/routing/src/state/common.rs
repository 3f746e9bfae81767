//! What many rows have in common: a contact has what it asks for, and the name that it called, from the row of the
//! number. Rows that are read from disk each come with copies of their own, and are brought together again here.
//! That saves memory, and classes of contacts are found by where a requirement lies (`index::queue_lines`).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, de::DeserializeOwned};

use crate::{
    entity::{
        Callback, Channel, Contact, ContactState, Decision, Entry, FailedOffer, Number, Preferred,
        Queue,
    },
    ids::{AgentId, ContactId, OfferNumber, QueueId, SiteId, TenantId},
    name::{CallerNumber, Name},
    requirement::SharedRequirement,
    rules::Stage,
    time::{ClusterTime, Millis},
};

/// The version of contacts' rows that [`Common::read_contact`] reads. A new one belongs there as well, beside the old: else
/// a node that starts with a million old rows takes much longer.
pub(super) const READ_TOGETHER: u8 = 2;

#[cfg(not(feature = "next"))]
const _: () = assert!(READ_TOGETHER == <Contact as crate::table::Row>::VERSION);

/// What rows that were read so far have in common.
#[derive(Debug, Clone, Default)]
pub(super) struct Common {
    requirements: BTreeSet<SharedRequirement>,
    names: BTreeSet<Name>,
    /// Of the contact that was read last in each queue.
    latest: BTreeMap<QueueId, LatestContact>,
}

#[derive(Debug, Clone, Default)]
struct LatestContact {
    /// `requirement` and `own_requirement`.
    requirements: Latest<(SharedRequirement, SharedRequirement)>,
    called: Latest<Name>,
}

impl Common {
    pub(super) fn queue(&mut self, queue: &mut Queue) {
        let steps = queue.rules.steps.iter().map(|step| step.requirement.clone());
        self.requirements.extend(steps);
        share(&mut self.requirements, &mut queue.requirement);
    }

    pub(super) fn number(&mut self, number: &mut Number) {
        share(&mut self.names, &mut number.number);
        share(&mut self.requirements, &mut number.requirement);
    }

    /// Reads a contact's row, and the bytes behind it: as it is derived for [`Contact`], but that what the one before
    /// it had as well is not read again. A start reads a million of them.
    pub(super) fn read_contact<'a>(
        &mut self,
        row: &'a [u8],
    ) -> postcard::Result<(Contact, &'a [u8])> {
        let (Front { id, tenant, queue }, row) = postcard::take_from_bytes(row)?;
        let (requirements, names) = (&mut self.requirements, &mut self.names);
        let latest = self.latest.entry(queue).or_default();
        let ((requirement, own_requirement), row) =
            latest.requirements.read(row, |(requirement, own)| {
                share(requirements, requirement);
                share(requirements, own);
            })?;
        let (middle, row) = postcard::take_from_bytes::<Middle>(row)?;
        let (called, row) = latest.called.read(row, |called| share(names, called))?;
        let (mut back, row) = postcard::take_from_bytes::<Back>(row)?;
        back.also.iter_mut().for_each(|entry| share(requirements, &mut entry.requirement));
        let contact = Contact {
            id,
            tenant,
            queue,
            requirement,
            own_requirement,
            priority: middle.priority,
            effective_arrival_ms: middle.effective_arrival_ms,
            arrival: middle.arrival,
            admitted: middle.admitted,
            ingress: middle.ingress,
            serving: middle.serving,
            widen_at: middle.widen_at,
            wait_until: middle.wait_until,
            hold_until: middle.hold_until,
            left_by: middle.left_by,
            caller: middle.caller,
            called,
            state: back.state,
            last_offer: back.last_offer,
            offers: back.offers,
            stage: back.stage,
            stage_at: back.stage_at,
            placed: back.placed,
            preferred: back.preferred,
            decision: back.decision,
            entered: back.entered,
            visited: back.visited,
            failed_offers: back.failed_offers,
            ringing: back.ringing,
            came_as: back.came_as,
            also: back.also,
            via: back.via,
            talked: back.talked,
            channel: back.channel,
            callback: back.callback,
            on_hold: back.on_hold,
        };
        Ok((contact, row))
    }

    /// The same for a contact that was read in another way.
    pub(super) fn contact(&mut self, contact: &mut Contact) {
        share(&mut self.names, &mut contact.called);
        share(&mut self.requirements, &mut contact.requirement);
        share(&mut self.requirements, &mut contact.own_requirement);
        let others = contact.also.iter_mut().map(|entry| &mut entry.requirement);
        others.for_each(|requirement| share(&mut self.requirements, requirement));
    }
}

/// [`Contact`] up to its requirements.
#[derive(Deserialize)]
struct Front {
    id: ContactId,
    tenant: TenantId,
    queue: QueueId,
}

/// From there to what was called.
#[derive(Deserialize)]
struct Middle {
    priority: u8,
    effective_arrival_ms: i64,
    arrival: ClusterTime,
    admitted: ClusterTime,
    ingress: SiteId,
    serving: SiteId,
    widen_at: Option<ClusterTime>,
    wait_until: Option<ClusterTime>,
    hold_until: Option<ClusterTime>,
    left_by: Option<AgentId>,
    caller: CallerNumber,
}

/// The rest.
#[derive(Deserialize)]
struct Back {
    state: ContactState,
    last_offer: Option<(OfferNumber, AgentId)>,
    offers: u32,
    stage: Stage,
    stage_at: Option<ClusterTime>,
    placed: Option<i64>,
    preferred: Option<Preferred>,
    decision: Option<Arc<Decision>>,
    entered: ClusterTime,
    visited: Vec<QueueId>,
    failed_offers: Vec<FailedOffer>,
    ringing: Vec<(OfferNumber, AgentId)>,
    came_as: u32,
    also: Vec<Entry>,
    via: Option<QueueId>,
    talked: Millis,
    channel: Channel,
    callback: Option<Box<Callback>>,
    on_hold: Option<ClusterTime>,
}

/// A value that was read, and the bytes that it was read from.
#[derive(Debug, Clone)]
struct Latest<T>(Option<(Box<[u8]>, T)>);

impl<T> Default for Latest<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T: Clone + DeserializeOwned> Latest<T> {
    /// Reads the value in front, and the bytes behind it. Where the same bytes stand as the last time it is the same value:
    /// reading looks at no byte behind its end.
    fn read<'a>(
        &mut self,
        from: &'a [u8],
        prepare: impl FnOnce(&mut T),
    ) -> postcard::Result<(T, &'a [u8])> {
        if let Some((bytes, value)) = &self.0
            && let Some(behind) = from.strip_prefix(&bytes[..])
        {
            return Ok((value.clone(), behind));
        }
        let (mut value, behind) = postcard::take_from_bytes::<T>(from)?;
        prepare(&mut value);
        let (bytes, _) = from.split_at(from.len() - behind.len());
        self.0 = Some((bytes.into(), value.clone()));
        Ok((value, behind))
    }
}

/// Replaces a value by the equal one that is known, if there is one.
fn share<T: Ord + Clone>(known: &mut BTreeSet<T>, value: &mut T) {
    match known.get(value) {
        Some(same) => value.clone_from(same),
        None => _ = known.insert(value.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        digest::Digest,
        ids::GroupId,
        state::State,
        table::{encode_row, table_byte},
        test_center::Center,
    };

    // Goal: a contact is read the same whatever was read before it, and a cut row not at all.
    #[test]
    fn what_came_before_changes_no_contact() {
        let mut center = Center::small();
        center.run("call a; call b; call a");
        let mut common = Common::default();
        let contacts: Vec<&Contact> = center.state.contacts().iter().collect();
        for contact in contacts.iter().chain(contacts.iter().rev()) {
            let row = encode_row(*contact);
            let body = &row[1..];
            assert_eq!(
                common.read_contact(&[body, &[7]].concat()),
                Ok(((*contact).clone(), &[7][..]))
            );
            for end in 0..body.len() {
                assert!(common.clone().read_contact(&body[..end]).is_err(), "cut at {end}");
            }
        }
    }

    // Goal: contacts that were read from disk share their number's requirement, as they did before.
    #[test]
    fn loaded_contacts_share_a_requirement() {
        let mut center = Center::small();
        center.run("call a; call b");
        let (mut loaded, mut digest) = (State::default(), Digest::default());
        for (key, value) in center.state.stored_rows(GroupId(0)) {
            loaded.load_row(table_byte(&key).unwrap(), &key, &value, &mut digest).unwrap().unwrap();
        }
        for state in [&center.state, &loaded] {
            assert_eq!(state.contacts().len(), 2);
            for contact in state.contacts().iter() {
                let number = state.numbers().get(&contact.called).unwrap();
                assert!(contact.own_requirement.is_same(&number.requirement), "{contact:?}");
                assert!(std::ptr::eq(contact.called.as_str(), number.number.as_str()));
            }
        }
    }
}
