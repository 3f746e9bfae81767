//! Calls that both a lone site and the majority know. Each side notes whether it hears the caller, and withholds its
//! figures until the merge says whose count.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::Event,
    entity::{ContactState, contact_bytes},
    name::Name,
    table::Table,
    time::ClusterTime,
    versions::SAFE_DEFAULTS_SINCE,
};

use super::{Absence, Figure, FormerStandby, Past, Sums, lane};
use crate::{
    calls::leg::{Control, EndingFrom, Leg, LegPhase, LegRole},
    command::LegEnd,
    ids::{ContactId, LegId, NodeId, Ordinal, SiteId, TenantId},
    limits::{CSEQ_LEFT_TO_A_SITE, WITHHELD_MAX},
    machine::Machine,
    recording::monitoring::CallMonitoring,
    rows::rows,
};

/// How far the numbers of a leg move ahead, beyond those of a takeover.
#[derive(Debug, Clone, Copy)]
pub(super) struct Leap {
    pub(super) epochs: u64,
    /// CSeq numbers and SDP versions.
    numbers: u32,
}

impl Leap {
    const NONE: Self = Self { epochs: 0, numbers: 0 };
    /// Leaves room for a lone site that only asks.
    const MAJORITY: Self = Self { epochs: 32, numbers: CSEQ_LEFT_TO_A_SITE };
    /// Passes the epoch with which a new copy would take the leg over.
    const SECRET: Self = Self { epochs: 1, numbers: 0 };
    /// Passes the takeovers that a replica has forgotten in a power loss, and stays below the majority.
    const FORGOTTEN: Self = Self { epochs: 0, numbers: CSEQ_LEFT_TO_A_SITE / 8 };
    /// Passes all that the majority uses for the leg.
    pub(super) const CLAIM: Self = Self { epochs: 256, numbers: 1 << 16 };
    /// Passes what the merge of another site has added, if that site has claimed the call up to three times.
    const OTHER_MERGE: Self = Self::past(3);

    /// Skips the numbers that the site's re-INVITEs have used, including one that may be in flight.
    pub(super) const fn past(claims: u32) -> Self {
        Self {
            epochs: Self::CLAIM.epochs * (claims as u64 + 1) + Self::MAJORITY.epochs,
            numbers: Self::CLAIM
                .numbers
                .saturating_mul(claims + 1)
                .saturating_add(Self::MAJORITY.numbers),
        }
    }
}

/// One side's account of a contact that the other side may have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contest {
    pub contact: ContactId,
    pub tenant: TenantId,
    /// The site that is apart.
    pub site: SiteId,
    /// At the majority, the absence that it belongs to.
    pub absence: Ordinal,
    pub evidence: Evidence,
    /// The legs that the other side may act for too.
    pub legs: Vec<LegId>,
    /// The id under which the caller came before.
    pub earlier: Option<ContactId>,
    /// How often the site has claimed the call.
    pub claims: u32,
    pub step: Step,
    /// The queues that counted it as a conversation when each try of the merge began.
    pub talks: Vec<(u32, Vec<Name>)>,
    /// What has happened to it, each with its try.
    pub withheld: Vec<(u32, Past)>,
}

/// What a side knows of a contested caller. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Evidence {
    None,
    /// Their audio or their BYE has come here.
    Heard,
    /// Their peer knows the call no more.
    Gone,
    /// They came in at another site, and only an agent's phone is left here.
    Foreign,
}

/// How far the dispute over a call has come. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    Open,
    /// The site has claimed the call since its copy opened.
    Claimed,
    /// The majority has the site's account in place of its own.
    Merged,
}

/// What the owner of a contested leg must mind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Contested {
    /// The majority has not heard the caller. Only their audio confirms them.
    UnheardByMajority,
    /// The lone site has not heard the caller. It must not move the peer either.
    UnheardAlone,
    /// This side has heard them, and must report when their audio stops.
    Heard,
}

/// What follows when a caller is confirmed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Proof {
    Stands,
    /// The legs have new numbers, with which the peers are asked once more.
    IsClaimed,
}

rows! {
    Contest by ContactId: |row| (row.tenant, row.contact), |id| contact_bytes(*id);
}

impl Contest {
    /// True while its side has never heard the caller, and no site is known to have.
    pub(super) fn is_unheard(&self) -> bool {
        self.evidence == Evidence::None && self.claims == 0
    }

    pub(super) fn has_ended_recording(&self) -> bool {
        self.withheld.iter().any(|(_, fact)| matches!(fact, Past::Rows(_)))
    }
}

impl Leg {
    /// True when both ends have the dialog, and the log wants it to go on.
    pub(super) fn stands(&self) -> bool {
        self.phase == LegPhase::Active && !self.is_unanswered_caller()
    }

    /// True while a takeover is under way that has begun at this time or later.
    fn is_asked_since(&self, time: ClusterTime) -> bool {
        matches!(self.control, Control::Recovering { since } if since >= time)
    }
}

impl Machine {
    #[must_use]
    pub fn contests(&self) -> &Table<Contest> {
        &self.contests
    }

    /// True when the running command has brought this call from a lone site. Its legs are new only to this side.
    pub(crate) fn is_being_merged(&self, contact: ContactId) -> bool {
        self.contests.get(&contact).is_some_and(|row| row.step == Step::Merged)
            && self.contests.changed().any(|(id, _)| *id == contact)
    }

    pub(crate) fn contested(&self, leg: &Leg) -> Option<Contested> {
        let row = self.contests.get(&leg.contact).filter(|row| row.legs.contains(&leg.id))?;
        match (row.evidence, self.is_alone()) {
            (Evidence::Heard, _) => Some(Contested::Heard),
            (_, false) => Some(Contested::UnheardByMajority),
            (_, true) => Some(Contested::UnheardAlone),
        }
    }

    /// True while this side does not hear a caller whom the other side may have.
    pub(crate) fn is_in_doubt(&self, contact: ContactId) -> bool {
        self.contests.contains(&contact)
            && self
                .line_of(contact)
                .and_then(|leg| self.contested(leg))
                .is_some_and(|how| how != Contested::Heard)
    }

    /// True when a site would keep this leg if it were cut off now, and the leg's numbers leave it no room yet.
    pub(crate) fn may_be_kept_alone(&self, leg: &Leg) -> bool {
        !self.standbys.is_empty()
            && self.contested(leg).is_none()
            && self.site_of_audio(leg).is_some_and(|site| self.standby_of(site).is_some())
    }

    /// True when another side may have a leg that is gone here, so this node must not hang it up.
    #[must_use]
    pub fn may_live_elsewhere(&self, node: NodeId, leg: LegId) -> bool {
        // The majority may never have had a leg that this node's standby has taken over.
        self.nodes().get(&node).is_some_and(|row| self.absence_of(row.site).is_some())
            || self.former_standbys.contains(&node)
            || self
                .contests
                .iter()
                .any(|row| row.evidence != Evidence::Heard && row.legs.contains(&leg))
    }

    /// The site of the relay that has a leg's audio.
    pub(super) fn site_of_audio(&self, leg: &Leg) -> Option<SiteId> {
        self.node_of_relay(&leg.media()?.relay).map(|node| node.site)
    }

    pub(super) fn put_contest(&mut self, row: Contest) {
        self.queue.withhold(row.contact);
        self.note_origin(&row);
        self.contests.insert(row);
    }

    /// An account that begins now.
    pub(super) fn new_contest(
        &self,
        (contact, tenant): (ContactId, TenantId),
        site: SiteId,
        evidence: Evidence,
    ) -> Contest {
        Contest {
            contact,
            tenant,
            site,
            absence: self.absence_of(site).map(|absence| absence.id).unwrap_or_default(),
            evidence,
            legs: Vec::new(),
            earlier: None,
            claims: 0,
            step: Step::Open,
            talks: vec![(self.tries(), self.talks_of(contact))],
            withheld: self.opening_notes(contact, self.tries()),
        }
    }

    /// The queues that have counted a conversation of this contact, and have yet to count its end.
    pub(super) fn talks_of(&self, contact: ContactId) -> Vec<Name> {
        let row = self.queue.contacts().get(&contact);
        let own = row
            .filter(|row| matches!(row.state, ContactState::Connected { .. }) && !row.is_placed());
        let queue = own.and_then(|row| self.queue.queues().get(&row.queue));
        queue.map(|row| row.name.clone()).into_iter().collect()
    }

    /// The majority is about to take a leg over. It is contested if its caller's audio passes a site that is away.
    pub(crate) fn contest(&mut self, leg: Leg, events: &mut Vec<Event>) -> Leg {
        let has_standbys = !self.standbys.is_empty();
        let Some(site) = has_standbys.then(|| self.site_of_audio(&leg)).flatten() else {
            return leg;
        };
        if self.absence_of(site).is_none() {
            // A standby that has not heard the end of its merge opens its copy again, with all the calls that it has given back.
            let may_be_in_a_copy = self.standby_of(self.site_of(leg.owner)) == Some(leg.owner.node);
            if self.standby_of(site).is_some() || may_be_in_a_copy {
                // The site may be alone and asking already, if there has been no leader to notice that.
                self.leap(leg.id, Leap { epochs: 0, ..Leap::MAJORITY });
            }
            return leg;
        }
        if self.contests.get(&leg.contact).is_some_and(|row| !self.is_running(row)) {
            self.settle_contest(leg.contact, events);
        }
        let is_there =
            |other: &&Leg| other.role == LegRole::Caller && self.site_of_audio(other) == Some(site);
        let new = self
            .legs_of(leg.contact)
            .find(is_there)
            .filter(|caller| self.is_live(caller.contact))
            .map(|caller| {
                let is_held =
                    caller.control == Control::Held && self.is_current_epoch(caller.owner);
                self.new_contest(
                    (leg.contact, leg.tenant),
                    site,
                    if is_held { Evidence::Heard } else { Evidence::None },
                )
            });
        if let Some(mut row) = self.contests.get(&leg.contact).cloned().or(new) {
            let is_same_side = self.is_with_standby(&row, site);
            // An owner at the site may go on with the numbers of the last leap.
            if is_same_side && row.legs.contains(&leg.id) && self.site_of(leg.owner) != site {
                return leg;
            }
            if leg.role == LegRole::Caller {
                // Their audio may have passed another site before, which is away too. Their other legs here need a leap again.
                let since = self.absence_of(site).map(|absence| absence.since).unwrap_or_default();
                let is_due = |other: &Leg| {
                    let has_leapt =
                        self.is_current_epoch(other.owner) && other.is_asked_since(since);
                    self.site_of_audio(other) == Some(site) && !has_leapt
                };
                row.legs.retain(|it| is_same_side || !self.legs().get(it).is_some_and(is_due));
                let absence = self.absence_of(site).map_or(row.absence, |absence| absence.id);
                row = Contest { site, absence, evidence: Evidence::None, step: Step::Open, ..row };
            }
            row.legs.retain(|it| *it != leg.id);
            // What the log has ended before is hung up by both sides.
            row.legs.extend(leg.stands().then_some(leg.id));
            self.put_contest(row);
        }
        self.leap(leg.id, Leap::MAJORITY);
        leg
    }

    /// Contests a leg that keeps its owner, if its audio passes a site that has been away since then. True if it has.
    pub(super) fn contest_in_place(
        &mut self,
        id: LegId,
        (site, since): (SiteId, ClusterTime),
        events: &mut Vec<Event>,
    ) -> bool {
        let is_due = |leg: &&Leg| {
            let is_contested = self.contests.get(&leg.contact).is_some_and(|row| {
                self.is_with_standby(row, site) && self.is_running(row) && row.legs.contains(&id)
            });

            self.is_current_epoch(leg.owner)
                && !is_contested
                && !leg.is_asked_since(since)
                && self.site_of_audio(leg) == Some(site)
        };
        let Some(leg) = self.legs().get(&id).filter(is_due).cloned() else { return false };
        self.contest(leg, events);
        self.ask_again(id, Leap::NONE, events);
        true
    }

    /// True until this side has ended a contact, and its caller's line.
    pub(super) fn is_live(&self, id: ContactId) -> bool {
        self.queue.contacts().contains(&id)
            || self.line_of(id).is_some_and(|leg| !matches!(leg.phase, LegPhase::Ending { .. }))
    }

    /// True while the absence lasts to which a contest of the majority belongs.
    pub(super) fn is_running(&self, row: &Contest) -> bool {
        self.absence_of(row.site).is_some_and(|absence| absence.id == row.absence)
            || self.is_with_former_standby(row)
    }

    fn is_with_former_standby(&self, row: &Contest) -> bool {
        let is_its =
            |former: &FormerStandby| former.site == row.site && former.absence.id == row.absence;
        self.former_standbys.iter().any(is_its)
            && self.absence_of(row.site).is_none_or(|absence| absence.id != row.absence)
    }

    /// True when the other side of a contest is this site's standby. A former standby is a side of its own.
    fn is_with_standby(&self, row: &Contest, site: SiteId) -> bool {
        row.site == site && !self.is_with_former_standby(row)
    }

    /// Moves a leg of the site past the numbers that the majority has used for it, before it ended the leg.
    pub(super) fn pass_own_numbers(&mut self, leg: LegId, site: SiteId) {
        // The majority leaps once more for each further site that is away.
        let leaps = Leap::CLAIM.epochs / Leap::MAJORITY.epochs;
        (0..leaps).for_each(|_| self.leap(leg, Leap::MAJORITY));
        if self.header().machine_version >= SAFE_DEFAULTS_SINCE {
            // Each of these may have moved the leg past that site's claims, or brought it back as this one does.
            for _ in 0..self.merges_missed_by(site) {
                self.leap(leg, Leap::OTHER_MERGE);
            }
        }
    }

    /// How many stints of other sites the cluster has taken in while this site was away.
    fn merges_missed_by(&self, site: SiteId) -> usize {
        let since = self.absence_of(site).map(|absence| absence.since).unwrap_or_default();
        let others = self.standbys.iter().filter(|other| other.site != site);
        others.flat_map(|other| &other.merged).filter(|merged| merged.at >= since).count()
    }

    /// Takes the majority's contests out of a new copy. A replica that has heard of its own site's absence has the numbers that
    /// the majority has leapt to, and the site must ask and answer with lower ones.
    pub(super) fn leave_contests(&mut self, site: SiteId) -> Vec<Contest> {
        let own = self.contests.iter().filter(|row| self.is_with_standby(row, site));
        let is_majoritys =
            |id: &LegId| self.legs().get(id).is_some_and(|leg| self.site_of(leg.owner) != site);
        // A leg that has gone on under another contact is in two contests, and has leapt once.
        for leg in BTreeSet::from_iter(own.flat_map(|row| row.legs.clone()).filter(is_majoritys)) {
            self.update_leg(leg, |row| {
                if let Some(mut dialog) = row.dialog() {
                    dialog.local_cseq_reserved =
                        dialog.local_cseq_reserved.saturating_sub(Leap::MAJORITY.numbers);
                    dialog.sdp_version_reserved =
                        dialog.sdp_version_reserved.saturating_sub(Leap::MAJORITY.numbers.into());
                    row.records.set_dialog(&dialog);
                }
            });
        }
        // The majority is about to count the others.
        let running = self.contests.iter().filter(|row| self.is_running(row));
        let left =
            running.map(|row| Contest { legs: self.ending_in_doubt(row, site), ..row.clone() });
        let left = left.collect();
        self.contests.clear();
        self.name_those_apart();
        left
    }

    /// The legs that the majority wants to end but must not hang up, because a side other than this site may have their
    /// caller. This site's copy must not hang them up either (I1).
    fn ending_in_doubt(&self, row: &Contest, site: SiteId) -> Vec<LegId> {
        if self.is_with_standby(row, site) || row.evidence == Evidence::Heard {
            return Vec::new();
        }
        let is_ending = |id: &LegId| {
            self.legs().get(id).is_some_and(|leg| matches!(leg.phase, LegPhase::Ending { .. }))
        };
        row.legs.iter().copied().filter(is_ending).collect()
    }

    /// A node that has restarted may have used numbers from entries that its replica has yet to apply again.
    pub(super) fn pass_forgotten_numbers(&mut self) {
        for leg in self.legs().iter().map(|leg| leg.id).collect::<Vec<_>>() {
            self.leap(leg, Leap::FORGOTTEN);
        }
    }

    fn leap(&mut self, leg: LegId, by: Leap) {
        self.update_leg(leg, |row| {
            row.epoch.0 += by.epochs;
            if let Some(mut dialog) = row.dialog() {
                dialog.local_cseq_reserved = dialog.local_cseq_reserved.saturating_add(by.numbers);
                dialog.sdp_version_reserved =
                    dialog.sdp_version_reserved.saturating_add(by.numbers.into());
                row.records.set_dialog(&dialog);
            }
        });
    }

    /// Gives a leg higher numbers, and has its peer asked with them.
    pub(super) fn ask_again(&mut self, id: LegId, by: Leap, events: &mut Vec<Event>) {
        let has_dialog = |leg: &&Leg| {
            leg.stands() || matches!(leg.phase, LegPhase::Ending { from: EndingFrom::Active, .. })
        };
        let Some(leg) = self.legs().get(&id).filter(has_dialog).cloned() else { return };
        self.leap(id, by);
        self.hand_over(&leg, leg.owner, events);
    }

    /// A standby may go alone before it hears of a `collect` that the running command has begun, and would pass the digits on. So if
    /// another node has the caller at that site's relay, the leg gets an epoch by which the relay refuses such a copy.
    pub(crate) fn fence_new_secret(&mut self, contact: ContactId, events: &mut Vec<Event>) {
        let collects = |row: Option<&CallMonitoring>| row.is_some_and(|row| row.collects);
        if !collects(self.monitorings().get(&contact))
            || !self.monitorings().changed().any(|(id, before)| *id == contact && !collects(before))
        {
            return;
        }
        let Some(leg) = self.line_of(contact) else { return };
        let standby = self.site_of_audio(leg).and_then(|site| self.standby_of(site));
        let has_leapt = self
            .legs()
            .changed()
            .any(|(id, before)| *id == leg.id && before.is_none_or(|row| row.epoch != leg.epoch));
        if standby.is_some_and(|node| node != leg.owner.node) && !has_leapt {
            self.ask_again(leg.id, Leap::SECRET, events);
        }
    }

    fn set_evidence(&mut self, contact: ContactId, evidence: Evidence) {
        let mut next = Some(contact);
        while let Some(contact) = next {
            next = self
                .contests
                .update(&contact, |row| {
                    row.evidence = evidence;
                    row.earlier
                })
                .flatten();
        }
    }

    /// A caller is confirmed. The owner of a contested leg reports that only when it hears them.
    pub(crate) fn caller_is_heard(&mut self, contact: ContactId, events: &mut Vec<Event>) -> Proof {
        let Some(row) = self.contests.get(&contact).filter(|row| row.evidence != Evidence::Foreign)
        else {
            return Proof::Stands;
        };
        let is_due = self.is_alone() && row.step == Step::Open;
        let stands = |id: &LegId| self.legs().get(id).is_some_and(Leg::stands);
        let legs: Vec<LegId> = row.legs.iter().copied().filter(|id| is_due && stands(id)).collect();
        self.set_evidence(contact, Evidence::Heard);
        if legs.is_empty() {
            return Proof::Stands;
        }
        self.contests
            .update(&contact, |row| (row.step, row.claims) = (Step::Claimed, row.claims + 1));
        legs.into_iter().for_each(|leg| self.ask_again(leg, Leap::CLAIM, events));
        Proof::IsClaimed
    }

    /// The audio of a caller has stopped, so the other side may have moved them.
    pub(crate) fn doubt_again(&mut self, id: LegId, events: &mut Vec<Event>) {
        let is_heard = |leg: &&Leg| leg.stands() && self.contested(leg) == Some(Contested::Heard);
        let Some(contact) = self.legs().get(&id).filter(is_heard).map(|leg| leg.contact) else {
            return;
        };
        let since = self.now();
        self.set_evidence(contact, Evidence::None);
        self.update_leg(id, |leg| {
            // A deserted caller keeps their deadline.
            if !matches!(leg.control, Control::Deserted { .. }) {
                leg.control = Control::Recovering { since };
            }
        });
        self.queue.unconfirm(contact, events);
    }

    /// Notes what the end of a leg says about who had its caller.
    pub(crate) fn note_end(&mut self, leg: &Leg, how: LegEnd) {
        let Some(row) = self
            .contests
            .get(&leg.contact)
            .filter(|row| leg.role == LegRole::Caller && row.evidence != Evidence::Foreign)
        else {
            return;
        };
        let evidence = match (how, row.evidence) {
            (LegEnd::PeerHungUp, _) => Evidence::Heard,
            (LegEnd::PeerGone, Evidence::None) => Evidence::Gone,
            (LegEnd::PeerSilent, _) if self.is_alone() => Evidence::None,
            _ => return,
        };
        self.set_evidence(leg.contact, evidence);
    }

    /// A contested caller goes on under another id.
    pub(crate) fn pass_contest_on(&mut self, from: ContactId, to: ContactId) {
        if let Some(row) =
            self.contests.get(&from).filter(|row| row.contact != to && !self.contests.contains(&to))
        {
            let new = self.new_contest((to, row.tenant), row.site, row.evidence);
            let (legs, earlier) = (row.legs.clone(), Some(from));
            self.put_contest(Contest {
                legs,
                earlier,
                absence: row.absence,
                claims: row.claims,
                step: row.step,
                ..new
            });
        }
    }

    /// Keeps a fact for the merge to decide on. It is handed back if its contact is not contested.
    pub(super) fn withhold(&mut self, contact: Option<ContactId>, fact: Past) -> Option<Past> {
        let has_room = |id: &ContactId| {
            self.contests.get(id).is_some_and(|row| row.withheld.len() < WITHHELD_MAX)
        };
        let Some(contact) = contact.filter(has_room) else { return Some(fact) };
        let tries = self.tries();
        self.contests.update(&contact, |row| row.withheld.push((tries, fact)));
        None
    }

    /// Counts a figure of one contact, unless it is contested.
    pub(crate) fn count_of(&mut self, contact: ContactId, figure: Figure) {
        if !self.contests.contains(&contact) {
            if let Some(figure) = self.uncounted(contact, figure) {
                self.count_now(&figure);
            }
            return;
        }
        if let Some(Past::Figures { figures, .. }) =
            self.withhold(Some(contact), self.dated(vec![figure]))
        {
            figures.iter().for_each(|figure| self.count_now(figure));
        }
    }

    /// Takes what the queue has not counted in the running command.
    pub(crate) fn withhold_figures(&mut self) {
        for (contact, sums) in self.queue.take_withheld() {
            let queue =
                crate::feed::latest(self.queue.queues(), &sums.queue).map(|row| row.name.clone());
            if let Some(queue) = queue {
                self.count_of(contact, Figure::new(sums.tenant, &queue, Sums::Queue(sums)));
            }
        }
    }

    /// Ends a contest at the majority, unless another site may still have the caller. Its account counts, and peers that are
    /// still in doubt are asked again.
    pub(super) fn settle_contest(&mut self, contact: ContactId, events: &mut Vec<Event>) {
        self.withhold_figures();
        let Some(row) = self.contests.get(&contact).cloned() else { return };
        let leap = if let Some((site, absence)) = self.other_claimant(&row) {
            self.put_contest(Contest { site, absence, ..row.clone() });
            Leap::NONE
        } else if let Some((site, absence)) = self.unfinished_merge_of(&row) {
            self.put_contest(Contest { site, absence, claims: 0, step: Step::Open, ..row.clone() });
            Leap::past(row.claims)
        } else {
            self.count_account(&row);
            Leap::past(row.claims)
        };
        // Its owner may have given the leg up at the relay's fence, and the site may have raised the peer's CSeq.
        let is_sure = row.evidence == Evidence::Heard && row.claims == 0;
        let is_due = |id: &LegId| {
            self.legs().get(id).is_some_and(|leg| {
                leg.contact == contact && (!is_sure || leg.control != Control::Held)
            })
        };
        for leg in row.legs.iter().copied().filter(is_due).collect::<Vec<_>>() {
            self.ask_again(leg, leap, events);
        }
    }

    /// Removes an account, and counts what it has withheld.
    pub(super) fn count_account(&mut self, row: &Contest) {
        self.contests.remove(&row.contact);
        self.contest_origins.remove(&row.contact);
        self.queue.stop_withholding(row.contact);
        self.keep_counted_ends(row);
        for (_, fact) in &row.withheld {
            let Some(fact) = self.uncounted_fact(row.contact, fact) else { continue };
            let taken = self.take_past(row.site, &fact);
            debug_assert!(taken.is_ok(), "the step that brought it has read it");
        }
    }

    /// The other site whose merge has brought this call or one of its consultations and then broken off, and its absence. Its
    /// next try would take them for new ones, and count them again, if this account were gone.
    fn unfinished_merge_of(&self, row: &Contest) -> Option<(SiteId, Ordinal)> {
        self.standbys.iter().filter(|other| other.site != row.site).find_map(|other| {
            let has_brought = other.merged.last()?.is_new(other.site, row.contact)
                || self.minds_counted_ends() && row.has_consultation_from(other.site);
            has_brought.then_some((other.site, other.absence?.id))
        })
    }

    /// Another side that may have a caller whom neither the majority nor this site has heard, and its absence. The majority
    /// may have tried in vain to move their audio from there.
    fn other_claimant(&self, row: &Contest) -> Option<(SiteId, Ordinal)> {
        let first = row.earlier.unwrap_or(row.contact).ordinal;
        let arrival = self.queue.contacts().get(&row.contact).map(|contact| contact.arrival);
        let may_know = |site, absence: &Absence| {
            // A merge that has broken off has brought it from there.
            let is_its_own = lane(site).contains(&first.0);
            absence.is_standby_out
                && (is_its_own
                    || first < absence.id
                    || arrival.is_some_and(|at| at <= absence.since))
        };
        let others = self.standbys.iter().filter(|other| other.site != row.site);
        others
            .filter_map(|other| Some((other.site, other.absence?)))
            .chain(self.former_standbys.iter().map(|former| (former.site, former.absence)))
            .find(|(site, absence)| row.is_unheard() && may_know(*site, absence))
            .map(|(site, absence)| (site, absence.id))
    }
}
