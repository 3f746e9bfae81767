//! How the cluster takes a lone site's account of one call in: whose account counts, and what becomes of the other.

use tandem_routing::{
    AgentPhone, Engaged, TakenIn,
    command::Event,
    entity::{Agent, Colleague, Contact, EndReason, Guest, QueueInterval, WorkState},
    name::Name,
    versions::SAFE_DEFAULTS_SINCE,
};

use super::{
    Contest, ContestOrigin, Counted, Evidence, Figure, Merged, Past, Rows, Step, Sums,
    contest::Leap, lane,
};
use crate::{
    calls::leg::{Control, EndCause, Leg, LegRole, Owner},
    command::Rejection,
    ids::{AgentId, ContactId, LegId, Ordinal, SiteId},
    machine::Machine,
    outgoing::Outgoing,
    recording::Recording,
};

/// What one side says of a contested contact.
#[derive(Debug, Clone, Copy)]
struct Claim {
    evidence: Evidence,
    is_live: bool,
}

impl Claim {
    /// True when the site's account replaces the majority's. The site can take a caller back from the majority, so its word
    /// is the later one if both have heard them.
    const fn beats(self, majority: Self) -> bool {
        match (self.evidence, majority.evidence) {
            (Evidence::Heard, _) => true,
            (_, Evidence::Heard) => false,
            (Evidence::Gone, _) => true,
            _ => self.is_live || !majority.is_live,
        }
    }
}

impl Machine {
    pub(super) fn take_call(
        &mut self,
        standby: Owner,
        merged: Merged,
        rows: &Rows,
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        let site = self.site_of(standby);
        let Some(mut theirs) = rows.one::<Contest>()? else { return Ok(()) };
        if theirs.evidence == Evidence::Foreign {
            // The site may have hung up a phone that the majority had taken over, and ended its session.
            let has_inherited = rows.one::<ContestOrigin>()?.is_some();
            self.overrule(&theirs, theirs.contact, events);
            if has_inherited && self.header().machine_version >= SAFE_DEFAULTS_SINCE {
                self.count_inherited_claim(theirs.contact);
            }
            return Ok(());
        }
        let (id, legs, contact) = (theirs.contact, rows.all::<Leg>()?, rows.one::<Contact>()?);
        let readable = |(_, fact): &(u32, Past)| {
            if let Past::Rows(rows) = fact { rows.all::<Recording>().map(drop) } else { Ok(()) }
        };
        theirs.withheld.iter().try_for_each(readable)?;
        if self.contests.get(&id).is_some_and(|row| !self.is_running(row)) {
            self.settle_contest(id, events);
        }
        let is_outgoing = rows.one::<Outgoing>()?.is_some();
        let origin = rows.one()?;
        let has_inherited = origin.is_some();
        if let Some(origin) = origin {
            self.drop_counted_inheritance(&mut theirs, origin);
        }
        // The caller may have gone on under another id here.
        let caller = legs.iter().find(|leg| leg.role == LegRole::Caller && leg.stands());
        let rival = caller.and_then(|leg| self.legs().get(&leg.id)).map_or(id, |leg| leg.contact);
        let is_new = merged.is_new(site, id);
        let claim =
            Claim { evidence: theirs.evidence, is_live: contact.is_some() || caller.is_some() };
        // Otherwise the cluster has ended and counted it, before it knew that the site was away.
        let is_open = is_new || claim.evidence == Evidence::Heard && claim.is_live;
        let our_claim = self.claim_to(rival, site);
        // The call has ended at the site, and an earlier try has counted its figures. Taking it again would erase ours.
        let is_spent = !claim.is_live
            && merged.tries > 0
            && (theirs.withheld.iter().all(|(of, _)| *of < merged.tries)
                || self.was_decided_when_over(&theirs, merged));
        if is_spent {
            self.add_later_facts(&theirs, merged);
        }
        let has_queued_only_here = contact.is_none() && self.has_queued_only_here(&theirs);
        let knows_less =
            has_queued_only_here && !claim.is_live && claim.evidence != Evidence::Heard
                || !claim.is_live && self.has_left_work_only_here(&theirs)
                || !claim.is_live && self.may_go_on_elsewhere(&theirs)
                || caller.is_some_and(|leg| self.is_outdated(&theirs, leg))
                || claim.evidence != Evidence::Heard
                    && rows.one()?.is_some_and(|visit| self.has_longer_voicemail(&visit));
        let wins = !is_spent && !knows_less && our_claim.map_or(is_open, |ours| claim.beats(ours));
        if !wins {
            self.drop_consultations(&theirs, merged);
            self.overrule(&theirs, rival, events);
            if has_inherited {
                self.count_inherited_claim(rival);
            }
            return Ok(());
        }
        if has_queued_only_here {
            self.count_ended_contact(id);
        }
        let ours = self.contests.get(&id).cloned();
        let recording = self.recordings().get(&id).filter(|row| !row.is_ended()).cloned();
        let mut account = self.account_of(&theirs, merged, ours.as_ref(), is_new);
        self.join_consultations(&mut account, merged);
        let is_aligned = self.align_offered(&mut account, merged);
        if !is_aligned
            && our_claim.is_none()
            && !is_new
            && let Some(queue) =
                contact.as_ref().and_then(|row| self.queue.queues().get(&row.queue))
        {
            // It will end a second time, so it counts as having come a second time.
            let again = Sums::Queue(QueueInterval { offered: 1, ..<_>::default() });
            account
                .withheld
                .push((0, self.dated(vec![Figure::new(theirs.tenant, &queue.name, again)])));
        }
        // An outgoing call is in no queue's figures, so only its absence shows that the cluster has counted its end.
        let has_ended_here = ours.as_ref().map_or(our_claim.is_none(), Contest::has_counted_call);
        if has_ended_here && !is_new && is_outgoing && self.minds_counted_ends() {
            account.note_counted(Counted::Call);
        }
        self.put_contest(account.clone());
        // An earlier call of this step may have taken its agent. What follows from that would hang up the agent that it has now.
        events.retain(
            |event| !matches!(event, Event::ContactRequeued { contact, .. } if *contact == id),
        );
        self.forget_call(id, events);
        if caller.is_none() {
            self.end_later_contacts(&theirs, events);
        }
        let standing = legs.iter().filter(|leg| leg.stands()).map(|leg| leg.id).collect();
        let stale =
            self.replace_legs((standby, merged.stint), (&theirs, ours.as_ref()), legs, events);
        self.withhold_figures();
        (account.site, account.absence) =
            (site, self.absence_of(site).map(|absence| absence.id).unwrap_or_default());
        if theirs.is_unheard()
            && ours.as_ref().is_some_and(Contest::is_unheard)
            && (self.sites_apart() > 1 || !self.former_standbys.is_empty())
        {
            // A third side may have the caller, so the contest must outlast this merge.
            (account.evidence, account.legs) = (Evidence::None, standing);
        }
        self.put_contest(account);
        self.take_rows_of_call(rows)?;
        self.pause_merged_caller(id, events);

        self.remove_surplus_parts(id);
        if let Some(recording) = recording
            && !theirs.has_ended_recording()
        {
            self.keep_recording(recording);
        }
        if let Some(contact) = contact {
            self.take_contact(standby, contact, rows, events)?;
        }
        if rival != id && self.queue.contacts().contains(&rival) {
            self.end_contact(rival, EndReason::LegLost, events);
        } else if rival != id {
            // A flow had them under that id. Its next step would take their leg away again.
            self.close_conversation(rival, events);
            self.end_legs(rival, EndCause::PeerLost);
            self.follow_visit(rival, events);
        }
        for leg in
            stale.into_iter().filter_map(|leg| self.legs().get(&leg).cloned()).collect::<Vec<_>>()
        {
            self.hand_over(&leg, standby, events);
        }
        self.overrule_other_contacts(&theirs, events);
        Ok(())
    }

    /// True when an earlier try has chosen between our account and this one, whose call was over by then. An answer that an
    /// agent has saved there since does not reopen that decision, because the site's figures of the end are gone.
    fn was_decided_when_over(&self, theirs: &Contest, merged: Merged) -> bool {
        self.minds_counted_ends()
            && theirs.talks.iter().all(|(of, _)| *of < merged.tries)
            && self.contests.contains(&theirs.contact)
    }

    /// Adds such answers to an account that a merge has brought, and that still waits for another site.
    fn add_later_facts(&mut self, theirs: &Contest, merged: Merged) {
        let Some(ours) = self.contests.get(&theirs.contact).filter(|row| row.step == Step::Merged)
        else {
            return;
        };
        // A try that has broken off may have added them already.
        let is_new =
            |noted: &&(u32, Past)| noted.0 >= merged.tries && !ours.withheld.contains(noted);
        let later: Vec<_> = theirs.withheld.iter().filter(is_new).cloned().collect();
        if !later.is_empty() {
            self.contests.update(&theirs.contact, |row| row.withheld.extend(later));
        }
    }

    /// An agent who is the caller of this contact may be ready here, and would be offered their own call.
    fn pause_merged_caller(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let standing = self.callers_leg(id).filter(|leg| leg.stands());
        if let Some(agent) = standing.and_then(|leg| self.agent_on(leg)) {
            self.queue.pause_as_caller(agent, events);
        }
    }

    /// Ends what a flow has made of a caller here, under another id, while the site had them. Otherwise a caller who has hung
    /// up there would stay in line.
    fn end_later_contacts(&mut self, theirs: &Contest, events: &mut Vec<Event>) {
        if theirs.evidence == Evidence::None {
            return;
        }
        let is_unheard = |leg: &&Leg| {
            leg.role == LegRole::Caller
                && self
                    .contests
                    .get(&leg.contact)
                    .is_some_and(|row| row.earlier.is_some() && row.evidence == Evidence::None)
        };
        let later = theirs.legs.iter().filter_map(|leg| self.legs().get(leg)).filter(is_unheard);
        for (leg, contact) in later.map(|leg| (leg.id, leg.contact)).collect::<Vec<_>>() {
            self.drop_leg(leg);
            self.close_conversation(contact, events);
            self.end_legs(contact, EndCause::PeerLost);
            if self.queue.contacts().contains(&contact) {
                self.end_contact(contact, EndReason::LegLost, events);
            }
        }
    }

    /// What the majority says of a contact; `None` if it has neither the contact nor an account of it.
    fn claim_to(&self, id: ContactId, site: SiteId) -> Option<Claim> {
        let line = self.line_of(id);
        let is_live = self.is_live(id);
        // The merge of another site may just have brought the caller, and their peer is still being asked.
        let is_elsewhere = |leg: &Leg| self.site_of_audio(leg).is_some_and(|it| it != site);
        let is_ours = line.is_none_or(|leg| {
            leg.control == Control::Held && self.is_current_epoch(leg.owner) || is_elsewhere(leg)
        });
        let uncontested = is_live.then_some(if is_ours { Evidence::Heard } else { Evidence::None });
        self.contests
            .get(&id)
            .map(|row| row.evidence)
            .or(uncontested)
            .map(|evidence| Claim { evidence, is_live })
    }

    /// The site's account, without what an earlier try has counted.
    ///
    /// The copy may have lacked the last entries before the cut. A conversation that only the majority had counted then has
    /// broken off, and one that only the site had has begun anew.
    fn account_of(
        &self,
        theirs: &Contest,
        merged: Merged,
        ours: Option<&Contest>,
        is_new: bool,
    ) -> Contest {
        let first = |row: &Contest, tries| {
            row.talks.iter().find(|(of, _)| *of >= tries).map(|(_, talks)| talks.clone())
        };
        let mut begun = first(theirs, merged.tries).unwrap_or_default();
        let counted = match ours {
            Some(ours) => first(ours, 0).unwrap_or_default(),
            None if is_new => begun.clone(),
            None => self.talks_of(theirs.contact),
        };
        let mut broken = counted.clone();
        broken.retain(|queue| {
            begun.iter().position(|it| it == queue).map(|at| begun.remove(at)).is_none()
        });
        let figure = |queue: &Name, sums| Figure::new(theirs.tenant, queue, Sums::Queue(sums));
        let broken = broken
            .iter()
            .map(|queue| figure(queue, QueueInterval { requeued: 1, ..<_>::default() }));
        let begun = begun
            .iter()
            .map(|queue| figure(queue, QueueInterval { answered: 1, ..<_>::default() }));
        let mut withheld: Vec<_> =
            theirs.withheld.iter().filter(|(of, _)| *of >= merged.tries).cloned().collect();
        withheld.push((0, self.dated(broken.chain(begun).collect())));
        let (legs, talks) = (Vec::new(), vec![(0, counted)]);
        Contest {
            evidence: Evidence::Heard,
            legs,
            earlier: None,
            claims: 0,
            step: Step::Merged,
            talks,
            withheld,
            ..*theirs
        }
    }

    /// Puts the site's legs in the place of ours. Returns those whose peers may have listened to the majority, and must be
    /// asked again.
    fn replace_legs(
        &mut self,
        (standby, stint): (Owner, Ordinal),
        (theirs, ours): (&Contest, Option<&Contest>),
        legs: Vec<Leg>,
        events: &mut Vec<Event>,
    ) -> Vec<LegId> {
        let was_contested = |leg: &LegId| ours.is_some_and(|row| row.legs.contains(leg));
        for leg in self.legs_of(theirs.contact).map(|leg| leg.id).collect::<Vec<_>>() {
            if legs.iter().any(|it| it.id == leg) {
                continue;
            }
            // The site has ended those that it knew and could reach. The other phones are hung up.
            let audio = self
                .legs()
                .get(&leg)
                .filter(|row| row.role != LegRole::Caller)
                .and_then(|row| self.site_of_audio(row));
            let was_out_of_reach = audio.is_some_and(|site| site != theirs.site);
            if was_contested(&leg) || theirs.legs.contains(&leg) && !was_out_of_reach {
                self.drop_leg(leg);
                continue;
            }
            self.end_leg(leg, EndCause::PeerLost);
            // The site may have reached that relay after all. Our owner has then given the leg up at its fence, and would
            // never end it.
            if theirs.claims > 0
                && theirs.legs.contains(&leg)
                && self.header().machine_version >= SAFE_DEFAULTS_SINCE
            {
                self.ask_again(leg, Leap::past(theirs.claims), events);
            }
        }
        self.follow_internal_legs(events);
        let mut stale = Vec::new();
        for mut leg in legs {
            let known = self.legs().get(&leg.id).cloned();
            let is_overtaken = known.as_ref().is_some_and(|known| known.epoch >= leg.epoch);
            let is_older = !(stint.0..lane(self.site_of(standby)).end).contains(&leg.id.ordinal.0);
            let was_ended = known.is_none() && (is_older || was_contested(&leg.id));
            if is_overtaken
                || was_ended
                || leg.stands() && (was_contested(&leg.id) || theirs.evidence != Evidence::Heard)
            {
                stale.push(leg.id);
            }
            if let (Some(known), Some(dialog)) = (&known, leg.dialog()) {
                let mut records = known.records.clone();
                crate::calls::records::renew(&mut records, &dialog);
                leg.records.set_dialog(&records.dialog().unwrap_or(dialog));
            }
            leg.epoch = known.map_or(leg.epoch, |known| known.epoch.max(leg.epoch));
            leg.owner = standby;
            let id = leg.id;
            self.drop_leg(id);
            self.insert_leg(leg);
            // The majority may have leapt past a claim too, when it settled an earlier contest.
            if was_ended {
                self.pass_own_numbers(id, self.site_of(standby));
            }
        }
        stale
    }

    fn take_contact(
        &mut self,
        standby: Owner,
        contact: Contact,
        rows: &Rows,
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        let (id, agents) = (contact.id, rows.all::<Agent>()?);
        let engaged = Engaged {
            agents: agents.clone(),
            offers: rows.all()?,
            colleague: rows.one::<Colleague>()?,
            guests: rows.all::<Guest>()?,
        };
        agents.iter().for_each(|agent| self.free_if_unreached(agent.id, events));
        let guests = engaged.guests.iter().map(|guest| guest.0);
        let colleagues: Vec<_> = guests.chain(engaged.colleague).collect();
        let end = self.end_without_place(&contact);
        let taken = self.queue.take_in(contact, engaged, events);
        if let (TakenIn::Ended, Some(end)) = (taken, end) {
            self.count_of(id, end);
        }
        if taken != TakenIn::AsItWas {
            colleagues.iter().for_each(|colleague| self.end_consultation_with(colleague));
        }
        if taken == TakenIn::WithoutAgents {
            self.end_agent_legs(id, EndCause::PeerLost);
            self.close_conversation(id, events);
            if self.line_of(id).is_some_and(|leg| leg.control != Control::Held) {
                self.queue.unconfirm(id, events);
            }
        }
        for agent in &agents {
            if self.queue.agents().contains(&agent.id) {
                self.take_seats(standby, agent.id, rows, events)?;
            }
        }
        Ok(())
    }

    /// An agent who has a call at the site is taken from one here, unless their phone has confirmed that.
    fn free_if_unreached(&mut self, agent: AgentId, events: &mut Vec<Event>) {
        match self.queue.agents().get(&agent).map(|row| row.work.clone()) {
            Some(WorkState::Offered(offer)) => self.queue.offer_owner_lost(offer, events),
            Some(WorkState::Busy(other)) => {
                let is_theirs =
                    self.queue.contacts().get(&other).and_then(Contact::agent) == Some(agent);
                let is_held =
                    |leg: &Leg| leg.control == Control::Held && self.is_current_epoch(leg.owner);
                if is_theirs && !self.agents_leg(other).is_some_and(is_held) {
                    self.requeue(other, AgentPhone::Failed, events);
                }
            }
            _ => {}
        }
    }
}
