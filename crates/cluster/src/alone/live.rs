//! What a lone site still has when its copy closes: phones, calls and agents, and how the cluster takes them in.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    AgentPhone, Engaged, Listening, TakenIn,
    command::{Command as QueueCommand, Event},
    entity::{
        Agent, Colleague, Contact, EndReason, Guest, LoginState, Offer, QueueInterval, WorkState,
    },
    name::Name,
    table::Row,
    versions::{
        MERGED_CALLERS_SINCE, MERGED_COURSE_SINCE, MERGED_FEATURES_SINCE, REVIVED_LEGS_SINCE,
    },
};

use super::{
    Closing, Contest, Evidence, Figure, MergeCommand, Merged, Past, Rows, Step, Sums, lane,
};
use crate::{
    batch::encoded_len,
    calls::{
        binding::Binding,
        leg::{Control, EndCause, Leg, LegRole, Owner},
        phone::Seat,
    },
    command::Rejection,
    ids::{AgentId, ContactId, LegId, Ordinal, SiteId},
    machine::Machine,
    recording::{
        Recording,
        monitoring::{CallMonitoring, Consent},
    },
    visits::RecordedPart,
};

/// A call takes about as long to apply as so many facts.
const ITEMS_PER_CALL: usize = 16;

/// Rows that the cluster takes in together. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Part {
    /// A binding, and whether the standby can use it as it is.
    Phone { rows: Rows, is_standbys: bool },
    /// The site's account of a contact, with all its rows and the agents who have it.
    Call(Rows),
    /// A piece of a voicemail that no store has taken.
    Voicemail(Rows),
    /// An agent without a call.
    Agent(Rows),
}

// --- at the lone site ----------------------------------------------------------------------------

impl Machine {
    /// The commands that give the cluster all that a closed copy has. Facts go before them.
    #[must_use]
    pub fn live_steps(&self) -> Vec<MergeCommand> {
        let Some(stint) = self.stint() else { return Vec::new() };
        let phone = |row: &Binding| Part::Phone {
            rows: self.rows().with([row]),
            is_standbys: row.target.edge == stint.owner,
        };
        // What is over frees agents, and who has waited longest must be in line when the next agent is free.
        let mut contests: Vec<&Contest> = self.contests.iter().collect();
        contests.sort_by_key(|row| {
            self.queue.contacts().get(&row.contact).map(|it| (it.is_waiting(), it.wait_key()))
        });
        let calls = contests.into_iter().map(|row| Part::Call(self.rows_of_call(row)));
        let voicemail = self.recorded().iter().map(|row| Part::Voicemail(self.rows().with([row])));
        let free =
            self.queue.agents().iter().filter(|row| !row.has_call() && !self.queue.is_away(row.id));
        let agents = free.map(|row| Part::Agent(self.with_agent(self.rows(), row)));
        let (mut steps, mut parts, mut size) = (Vec::new(), Vec::new(), (0, 0));
        for part in self.bindings().iter().map(phone).chain(calls).chain(voicemail).chain(agents) {
            if !MergeCommand::has_room(size.0, size.1) {
                steps.push(MergeCommand::Live {
                    stint: stint.id,
                    parts: std::mem::take(&mut parts),
                });
                size = (0, 0);
            }
            let items =
                if matches!(part, Part::Call(_)) { ITEMS_PER_CALL } else { ITEMS_PER_CALL / 4 };
            size = (size.0 + items, size.1 + encoded_len(&part));
            parts.push(part);
        }
        let closing = Closing {
            stint: stint.id,
            tries: stint.tries + 1,
            next: self.queue.counters().ordinal.next(),
        };
        steps.extend([
            MergeCommand::Live { stint: stint.id, parts },
            MergeCommand::Back(Some(closing)),
        ]);
        steps
    }

    fn with_agent(&self, rows: Rows, agent: &Agent) -> Rows {
        rows.with([agent])
            .with(self.bindings_of(agent.id))
            .with(self.seats_of(agent.id).filter_map(|phone| self.seats().get(&phone)))
    }

    fn rows_of_call(&self, contest: &Contest) -> Rows {
        if contest.evidence == Evidence::Foreign
            && self.header().machine_version < MERGED_COURSE_SINCE
        {
            // The older rules ask these phones again only if the majority has no contest of their contact. It has one when
            // the caller's site is away too, so the account names no contact.
            let unnamed = Contest { contact: ContactId::default(), ..contest.clone() };
            return self.rows().with([&unnamed]);
        }
        let id = &contest.contact;
        let (contact, colleague) = (self.queue.contacts().get(id), self.queue.colleagues().get(id));
        let offers: Vec<&Offer> = contact
            .iter()
            .flat_map(|row| row.current_offers())
            .filter_map(|(number, _)| self.queue.offers().get(&number))
            .collect();
        let mut rows =
            self.rows().with([contest]).with(contact).with(colleague).with(offers.iter().copied());
        rows.put(self.queue.guests_of(*id));
        let has_it = contact.and_then(Contact::agent);
        for agent in has_it
            .into_iter()
            .chain(self.queue.colleagues_of(*id).map(|row| row.agent))
            .chain(offers.iter().map(|row| row.agent))
        {
            if let Some(row) = self.queue.agents().get(&agent) {
                rows = self.with_agent(rows, row);
            }
        }
        rows.put(self.legs_of(*id));
        rows.put(self.contest_origins.get(id));
        self.send_rows_of_call(*id, &mut rows);
        rows
    }

    /// Forgets a contact that the other side has. Its legs stay, and its supervisors leave with theirs.
    pub(super) fn forget_call(&mut self, id: ContactId, events: &mut Vec<Event>) {
        self.close_conversation(id, events);
        self.queue.evict(id, events);
        self.take_recording(id);
        self.yield_rows_of_call(id);
    }

    /// Removes a leg that the other side has, and charges nobody for it.
    pub(super) fn drop_leg(&mut self, id: LegId) {
        self.waive_outside_leg(id);
        self.remove_leg(id);
    }
}

// --- in the cluster ------------------------------------------------------------------------------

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
    pub(super) fn take_live(
        &mut self,
        standby: Owner,
        merged: Merged,
        parts: &[Part],
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        let site = self.site_of(standby);
        self.note_merged(site, merged);
        if self.absence_of(site).is_none() {
            // An operator has given the site up meanwhile. Its accounts must still wait for the end of the merge.
            self.begin_absence(site, true);
        }
        self.standbys.update(&site, |row| {
            row.absence.iter_mut().for_each(|it| (it.next_agent, it.next_leg) = (None, None))
        });
        // A call takes back an earlier event of this step, and must not touch those of other commands.
        let mut of_step = Vec::new();
        let taken =
            parts.iter().try_for_each(|part| self.take_part(standby, merged, part, &mut of_step));
        events.append(&mut of_step);
        taken?;
        self.run_queue(&QueueCommand::ContinueWork, events).map(drop)
    }

    fn take_part(
        &mut self,
        standby: Owner,
        merged: Merged,
        part: &Part,
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        match part {
            Part::Phone { rows, is_standbys } => {
                let edge = is_standbys.then_some(standby);
                rows.all()?.into_iter().for_each(|row| self.take_phone(row, edge, events));
            }
            Part::Call(rows) => {
                let declined = self.declined_calls(rows)?;
                self.take_call(standby, merged, rows, events)?;
                for id in declined {
                    self.keep_refusal(id);
                }
            }
            Part::Voicemail(rows) => {
                rows.all()?.into_iter().for_each(|row| self.take_voicemail(standby, row))
            }
            Part::Agent(rows) => self.take_free_agent(standby, rows, events)?,
        }
        Ok(())
    }

    /// The ids under which either side has the caller of these rows, if they have declined the recording at either.
    fn declined_calls(&self, rows: &Rows) -> Result<Vec<ContactId>, Rejection> {
        if self.header().machine_version < MERGED_COURSE_SINCE {
            return Ok(Vec::new());
        }
        let callers = rows.all::<Leg>()?.into_iter().filter(|leg| leg.role == LegRole::Caller);
        let ours = callers.filter_map(|leg| self.legs().get(&leg.id)).map(|leg| leg.contact);
        let mut calls: Vec<_> = ours.chain(rows.one::<Contest>()?.map(|row| row.contact)).collect();
        calls.dedup();
        let has_declined =
            rows.one::<CallMonitoring>()?.is_some_and(|row| row.consent == Consent::Declined)
                || calls.iter().any(|id| self.has_declined(*id));
        Ok(if has_declined { calls } else { Vec::new() })
    }

    fn take_phone(&mut self, mut row: Binding, edge: Option<Owner>, events: &mut Vec<Event>) {
        if self.tenant_of_phone(row.phone) != Some(row.tenant) {
            return;
        }
        row.target.edge = edge.unwrap_or(row.target.edge);
        match self.bindings().get(&row.key()) {
            Some(known) if known.written > row.written => {
                return self.keep_as_earlier(row, known.target.edge);
            }
            Some(_) => {}
            None => self.make_room(row.phone, row.target.transport, events),
        }
        self.put_binding_row(row);
    }

    fn take_voicemail(&mut self, standby: Owner, row: RecordedPart) {
        // The account that counts may be another site's.
        let is_this_sites = |contest: &Contest| {
            contest.site == self.site_of(standby)
                || self.header().machine_version < MERGED_COURSE_SINCE
        };
        let is_merged = self
            .contests
            .get(&row.contact)
            .is_some_and(|contest| contest.step == Step::Merged && is_this_sites(contest));
        if is_merged || self.lacks_part(&row) {
            self.add_missing_part(row);
        }
    }

    /// The site's word counts, unless the agent has gone on to work elsewhere.
    fn take_free_agent(
        &mut self,
        standby: Owner,
        rows: &Rows,
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        let Some(theirs) = rows.one::<Agent>()? else { return Ok(()) };
        let is_there = match self.last_edge_of(theirs.id) {
            Some(edge) => {
                edge.node == standby.node
                    || self.was_cut_off(edge, standby)
                    || self.was_reached_only_there(&theirs)
            }
            None => theirs.login == LoginState::LoggedOut,
        };
        let Some(ours) = self
            .queue
            .agents()
            .get(&theirs.id)
            .filter(|row| is_there || self.queue.is_away(row.id))
        else {
            return Ok(());
        };
        if !ours.has_call() {
            self.queue.take_state_of(&theirs, events);
            self.end_pause_for_dropped_call(theirs.id, events);
        }
        self.take_seats(standby, theirs.id, rows, events)
    }

    /// The site may have kept an agent from work for a call that is over in the account that counts.
    fn end_pause_for_dropped_call(&mut self, agent: AgentId, events: &mut Vec<Event>) {
        if self.header().machine_version < MERGED_COURSE_SINCE {
            return;
        }
        if self.internal_leg_of(agent).is_none() {
            self.queue.end_listening(agent, Listening::InternalCall, events);
        }
        if self.calls_of_supervisor(agent).next().is_none() {
            self.queue.end_listening(agent, Listening::Supervising, events);
        }
        self.end_pause_for_emergency(agent, events);
    }

    /// True for a node of the standby's site that has not been with the majority since.
    fn was_cut_off(&self, edge: Owner, standby: Owner) -> bool {
        self.site_of(edge) == self.site_of(standby) && !self.is_current_epoch(edge)
    }

    /// True for an agent whose phone another site has, which is still away.
    fn is_at_another_away_site(&self, agent: AgentId, standby: Owner) -> bool {
        let Some(away) = self.away_agents.get(&agent) else { return false };
        self.minds_other_sites()
            && away.site != self.site_of(standby)
            && self.queue.agents().get(&agent).is_some_and(|row| self.has_phone_at(away.site, row))
    }

    /// Gives an agent the phones that they have at the site.
    fn take_seats(
        &mut self,
        standby: Owner,
        id: AgentId,
        rows: &Rows,
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        let (seats, bindings) = (rows.all::<Seat>()?, rows.all::<Binding>()?);
        if self.is_at_another_away_site(id, standby) {
            return Ok(());
        }

        let own: Vec<&Seat> = seats.iter().filter(|seat| seat.agent == id).collect();
        if !self.seats_of(id).eq(own.iter().map(|seat| seat.phone)) {
            self.leave_seats(id, events);
            own.into_iter().for_each(|seat| self.seat(seat.phone, Some(id), events));
        }
        let is_gone = |row: &&Binding| {
            self.was_cut_off(row.target.edge, standby)
                && bindings.iter().all(|it| it.key() != row.key())
        };
        for (phone, uri) in
            self.bindings_of(id).into_iter().filter(is_gone).map(Row::key).collect::<Vec<_>>()
        {
            self.remove_binding_row(phone, &uri, events);
        }
        self.regain_agent(id, events);
        Ok(())
    }

    fn take_call(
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
            self.overrule(&theirs, theirs.contact, events);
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
            && theirs.withheld.iter().all(|(of, _)| *of < merged.tries);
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
        self.put_contest(account.clone());
        // An earlier call of this step may have taken its agent. What follows from that would hang up the agent that it has now.
        events.retain(
            |event| !matches!(event, Event::ContactRequeued { contact, .. } if *contact == id),
        );
        self.forget_call(id, events);
        if caller.is_none() && self.header().machine_version >= MERGED_FEATURES_SINCE {
            self.end_later_contacts(&theirs, events);
        }
        let standing = legs.iter().filter(|leg| leg.stands()).map(|leg| leg.id).collect();
        let stale =
            self.replace_legs((standby, merged.stint), (&theirs, ours.as_ref()), legs, events);
        self.withhold_figures();
        (account.site, account.absence) =
            (site, self.absence_of(site).map(|absence| absence.id).unwrap_or_default());
        if self.minds_other_sites()
            && theirs.is_unheard()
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
        } else if rival != id && self.header().machine_version >= MERGED_COURSE_SINCE {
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

    /// An agent who is the caller of this contact may be ready here, and would be offered their own call.
    fn pause_merged_caller(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let standing = self.callers_leg(id).filter(|leg| leg.stands());
        if let Some(agent) = standing.and_then(|leg| self.agent_on(leg))
            && self.header().machine_version >= MERGED_CALLERS_SINCE
        {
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
        let is_elsewhere = |leg: &Leg| {
            self.minds_other_sites() && self.site_of_audio(leg).is_some_and(|it| it != site)
        };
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
            let was_out_of_reach = audio.is_some_and(|site| site != theirs.site)
                && self.header().machine_version >= MERGED_FEATURES_SINCE;
            if was_contested(&leg) || theirs.legs.contains(&leg) && !was_out_of_reach {
                self.drop_leg(leg)
            } else {
                self.end_leg(leg, EndCause::PeerLost)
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
            let (id, is_claimed) = (leg.id, theirs.step == Step::Claimed && leg.stands());
            self.drop_leg(id);
            self.insert_leg(leg);
            // The account of the caller's earlier contact has just removed the leg, with numbers that may be beyond any claim.
            let was_passed_on =
                theirs.earlier.is_some() && self.header().machine_version >= MERGED_COURSE_SINCE;
            // The majority may have leapt past the claim too, when it settled an earlier contest.
            let trusts_claim = is_claimed && self.header().machine_version < REVIVED_LEGS_SINCE;
            if was_ended && (!trusts_claim || was_passed_on) {
                self.pass_own_numbers(id);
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
