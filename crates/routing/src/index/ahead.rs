//! Who stands before a caller, and which agents work that line off.

use std::collections::BTreeSet;

use super::{
    Index,
    queue_lines::{Class, Head, LineKind},
};
use crate::{
    entity::{Channel, WaitKey},
    ids::{AgentId, QueueId, SiteId},
};

impl Index {
    /// The calls that have a place in a queue from `from` to just before `to`, in no order. Among them are those
    /// that cannot be offered now.
    pub(crate) fn calls_between(
        &self,
        queue: QueueId,
        from: WaitKey,
        to: WaitKey,
    ) -> impl Iterator<Item = WaitKey> {
        let to = to.max(from);
        let lines = [LineKind::Waiting, LineKind::Confirming].into_iter().flat_map(move |kind| {
            let heads = self.heads(queue, kind).take_while(move |head| head.key < to);
            heads.filter_map(move |head| {
                let class = self.class(head.class).filter(|it| it.channel() == Channel::Voice)?;
                class.line(kind).set(head.kept_for)
            })
        });
        let aside = self.calls_aside.range((queue, from)..(queue, to)).map(|(_, key)| *key);
        lines.flat_map(move |line| line.range(from..to).copied()).chain(aside)
    }

    /// The class of a line of waiting contacts, and its contacts.
    pub(crate) fn line_of(&self, head: &Head) -> Option<(&Class, &BTreeSet<WaitKey>)> {
        let class = self.class(head.class)?;
        Some((class, class.waiting.set(head.kept_for)?))
    }

    /// How many agents of a site are on duty for a class.
    pub(crate) fn on_duty_count(&self, class: &Class, site: SiteId) -> u32 {
        let seats = self.channel_agents(class.channel()).seats_by_site.get(site.0);
        seats.map_or(0, |seats| seats.on_duty_count(&class.filter))
    }

    /// The agents of a site who are on duty for a class. Their order is local to this process.
    pub(crate) fn on_duty(&self, class: &Class, site: SiteId) -> impl Iterator<Item = AgentId> {
        let seats = self.channel_agents(class.channel()).seats_by_site.get(site.0);
        seats.into_iter().flat_map(|seats| seats.on_duty(&class.filter))
    }
}
