//! What has happened at a lone site and is over: how its copy makes facts of that, and how the cluster takes them.

use std::fmt;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    encode,
    entity::{AgentInterval, QueueInterval, SiteInterval},
    limits::{INTERVAL_MS, INTERVALS_KEPT_MS},
    name::{CallerNumber, Name},
    table::{RowChange, TableTag, Was, row_key, table_byte},
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{Consultation, Counted, EndedOutsideLeg, Evidence, MergeCommand, Rows, Worked};
use crate::{
    access::TokenDigest,
    batch::encoded_len,
    command::Rejection,
    feed::{FeedRow, Record},
    figures::{
        OpenQuarter,
        block::{self, Grain, Place, Subject},
        teams::Member,
    },
    history::shelves::{Merging, Shelf},
    ids::{AgentId, ContactId, SiteId, TenantId},
    limits::{MERGE_STEP_BYTES, MERGE_STEP_ITEMS_MAX},
    machine::{Applied, Machine},
    outgoing::OutgoingSums,
    recording::{RecordedDay, Recording},
    visits::VisitInterval,
};

const FORMAT: u8 = 1;
/// Events or figures in one fact, which must fit a step of the merge.
const PER_FACT_MAX: usize = 256;

/// A fact that the cluster takes once. Appended to, never reordered.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Past {
    /// A row of a shelf whose rows the merge takes as they are.
    History {
        key: Vec<u8>,
        value: Vec<u8>,
    },
    Events {
        utc: Option<UtcMillis>,
        records: Vec<Record>,
    },
    /// Without a quarter, they count in the running one.
    Figures {
        quarter: Option<UtcMillis>,
        figures: Vec<Figure>,
    },
    /// Ended recordings, and the figures of flows.
    Rows(Rows),
    /// An outside call has ended on this day since 1970.
    Minutes {
        tenant: TenantId,
        agent: Option<AgentId>,
        day: u64,
        lasted: Millis,
    },
    SignedOut(TokenDigest),
    /// What the majority's recording of a contested call takes of the quota.
    Recorded(RecordedDay),
    Consultation(Consultation),
    /// The queue, if any, that had counted a contested contact as offered when its account began.
    OfferedIn(Option<Name>),
    /// The majority has ended an outside call that may go on at the site.
    OutsideCall,
    /// A person wants no further calls of this tenant's campaigns.
    OptedOut {
        tenant: TenantId,
        numbers: Vec<CallerNumber>,
    },
    /// The figures of agents, from which those of their breaks and sites follow.
    Worked(Worked),
    /// The cluster has counted this of a call before the merge brought it back.
    Counted(Counted),
    /// In place of `Minutes`. It names the leg, because the cluster may have ended that too.
    LegMinutes {
        day: u64,
        ended: EndedOutsideLeg,
    },
}

/// The sums of one queue, site, agent or number. It goes by its name, as the history does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Figure {
    pub tenant: TenantId,
    pub name: String,
    pub sums: Sums,
}

/// One for each [`Subject`]. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Sums {
    Queue(QueueInterval),
    Site(SiteInterval),
    Agent(AgentInterval),
    Number(QueueInterval),
    QueuesCalls(OutgoingSums),
    AgentsCalls(OutgoingSums),
    Break(block::BreakSums),
}

/// The key of a fact in the journal. Facts stand behind all rows of the copy, in their order.
#[must_use]
pub fn fact_key(number: u64) -> Vec<u8> {
    [&u16::MAX.to_be_bytes()[..], &number.to_be_bytes()].concat()
}

impl fmt::Debug for Past {
    /// Without personal data.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Figures { figures, .. } => figures.fmt(f),
            other => write!(f, "Past({} bytes)", encoded_len(other)),
        }
    }
}

impl Past {
    fn stored(&self) -> Vec<u8> {
        let mut value = vec![FORMAT];
        encode::append(self, &mut value);
        value
    }

    /// Reads a fact of the journal; `None` if it is damaged, or of a format that this program does not know.
    #[must_use]
    pub fn read(value: &[u8]) -> Option<Self> {
        postcard::from_bytes(value.strip_prefix(&[FORMAT])?).ok()
    }

    pub(super) fn is_contact(&self) -> bool {
        matches!(self, Self::History { key, .. } if Shelf::Contacts.has(key))
    }
}

impl MergeCommand {
    /// True while a step with so many items and bytes takes another one.
    #[must_use]
    pub const fn has_room(items: usize, bytes: usize) -> bool {
        items < MERGE_STEP_ITEMS_MAX && bytes < MERGE_STEP_BYTES
    }
}

impl Figure {
    pub(crate) fn new(tenant: TenantId, name: &Name, sums: Sums) -> Self {
        Self { tenant, name: name.to_string(), sums }
    }

    /// Its name without an agent's team; `None` for what had been removed.
    pub(super) fn plain_name(&self) -> Option<Name> {
        Member::read(&self.name).agent.parse().ok()
    }
}

/// What follows the tenant in the key of a row of the history.
pub(super) fn id_in(key: &[u8]) -> &[u8] {
    key.get(7..).unwrap_or_default()
}

fn figures_in(key: &[u8], block: &[u8]) -> Vec<Figure> {
    fn read<T: block::Sums + Clone>(block: &[u8], wrap: fn(T) -> Sums) -> Vec<Figure> {
        let mut figures = Vec::new();
        let add = |tenant, name: &str, sums: &T| {
            figures.push(Figure { tenant, name: name.into(), sums: wrap(sums.clone()) })
        };
        block::read(block, |_, _| true, add).expect("this entry has written the block");
        figures
    }
    match Subject::ALL.into_iter().find(|subject| id_in(key).first() == Some(&(*subject as u8))) {
        Some(Subject::Queue) => read(block, Sums::Queue),
        Some(Subject::Site) => read(block, Sums::Site),
        Some(Subject::Agent) => read(block, Sums::Agent),
        Some(Subject::Number) => read(block, Sums::Number),
        Some(Subject::QueuesCalls) => read(block, Sums::QueuesCalls),
        Some(Subject::AgentsCalls) => read(block, Sums::AgentsCalls),
        Some(Subject::Break) => read(block, Sums::Break),
        Some(Subject::Visit | Subject::Bill) | None => Vec::new(),
    }
}

// --- at the lone site ----------------------------------------------------------------------------

impl Machine {
    /// Keeps a fact that is in no row of the history, if this is a copy. It travels with those rows to the end of the entry.
    pub(crate) fn keep_for_merge(&mut self, fact: &Past) {
        if self.is_alone() {
            let key = row_key(self.group, TableTag::Stint, TenantId::CLUSTER, &[]);
            self.history_rows.push(RowChange { key, value: Some(fact.stored()), was: Was::Absent });
        }
    }

    pub(super) fn rows(&self) -> Rows {
        Rows::under(self.header().machine_version)
    }

    /// Turns the history and the feed of a copy's entry into rows of the journal. What the merge is sure to take stays in
    /// `history`, so that the node can show it at once.
    pub(crate) fn make_facts(&mut self, applied: &mut Applied) {
        let Some(mut stint) = self.stint().cloned() else { return };
        let mut facts = Vec::new();
        for row in std::mem::take(&mut applied.feed) {
            let row = row.value.and_then(|value| FeedRow::read(self.group, &row.key, &value));
            let FeedRow { head, records, .. } = row.expect("this entry has written the row");
            let events = |records| Past::Events { utc: head.utc, records };
            let is_contested = |record: &Record| {
                record.what.contact().is_some_and(|id| self.contests.contains(&id))
            };
            let (contested, plain): (Vec<_>, Vec<_>) = records.into_iter().partition(is_contested);
            facts.extend((!plain.is_empty()).then(|| events(plain)));
            for record in contested {
                facts.extend(self.withhold(record.what.contact(), events(vec![record])));
            }
        }
        for row in std::mem::take(&mut applied.history) {
            let (contact, made) = self.facts_of(&row);
            let is_ours =
                |id| self.contests.get(&id).is_none_or(|row| row.evidence == Evidence::Heard);
            if matches!(made[..], [Past::History { .. }]) && contact.is_none_or(is_ours) {
                applied.history.push(row);
            }
            facts.extend(made.into_iter().filter_map(|fact| self.withhold(contact, fact)));
        }
        for fact in facts {
            let (key, value) = (fact_key(stint.facts), Some(fact.stored()));
            applied.changes.push(RowChange { key, value, was: Was::Absent });
            stint.facts += 1;
            stint.contacts += u64::from(fact.is_contact());
        }
        self.stint.insert(stint);
        self.commit_tables();
    }

    /// What a row of the history comes to, and the contact on whose contest that depends.
    fn facts_of(&self, RowChange { key, value, .. }: &RowChange) -> (Option<ContactId>, Vec<Past>) {
        let Some(value) = value else { return (None, Vec::new()) };
        if table_byte(key) == Some(TableTag::Stint as u8) {
            return (None, Past::read(value).into_iter().collect());
        }
        let shelf = Shelf::of(key).expect("each row of the history lies on a shelf");
        let contact = shelf.contact_in(self.group, key);
        let history = |value| vec![Past::History { key: key.clone(), value }];
        match shelf.merge() {
            Merging::Unwritten | Merging::Copied | Merging::CopiedInLane => {
                (None, history(value.clone()))
            }
            Merging::Shortened(shorten)
                if value.len() > MERGE_STEP_BYTES
                    && let Some(shorter) = shorten(value) =>
            {
                (contact, history(shorter))
            }
            Merging::WithContact | Merging::Shortened(_) => (contact, history(value.clone())),
            Merging::AsRecordings => {
                let recording = contact.and_then(|id| self.recordings().get(&id));
                (contact, vec![Past::Rows(self.rows().with(recording))])
            }
            Merging::AsFigures => {
                let quarter = Place::begins_of(self.group, key);
                let fact = |some: &[Figure]| Past::Figures { quarter, figures: some.to_vec() };
                (None, figures_in(key, value).chunks(PER_FACT_MAX).map(fact).collect())
            }
            Merging::AsEvents => unreachable!("an entry has its events apart from the other rows"),
        }
    }

    /// Makes facts of all figures so far, and begins anew.
    pub(super) fn give_figures_away(&mut self) {
        self.queue.count_agents_times();
        if let Some(open) = self.open_quarter() {
            self.write_quarter(open.start, open.begins, self.now());
        }
        let visits: Vec<&VisitInterval> = self.visit_intervals().iter().collect();
        let fact = |some: &[&VisitInterval]| Past::Rows(self.rows().with(some.iter().copied()));
        for fact in visits.chunks(PER_FACT_MAX).map(fact).collect::<Vec<_>>() {
            self.keep_for_merge(&fact);
        }
        self.forget_figures();
    }

    pub(super) fn forget_figures(&mut self) {
        self.keep_hour_before();
        self.queue.forget_figures();
        self.forget_figures_of_numbers_and_teams();
        self.forget_outgoing_figures();
        self.forget_visit_figures();
    }

    pub(super) fn dated(&self, figures: Vec<Figure>) -> Past {
        Past::Figures { quarter: self.open_quarter().map(|open| open.begins), figures }
    }
}

// --- in the cluster ------------------------------------------------------------------------------

impl Machine {
    pub(super) fn take_past(&mut self, site: SiteId, fact: &Past) -> Result<(), Rejection> {
        match fact {
            Past::History { key, value } => {
                self.history_rows.push(RowChange {
                    key: key.clone(),
                    value: Some(value.clone()),
                    was: Was::Present,
                });
            }
            Past::Events { utc, records } => {
                records.iter().for_each(|record| self.feed.push_dated(record, *utc))
            }
            Past::Figures { quarter, figures } => self.take_figures(site, *quarter, figures),
            Past::Rows(rows) => {
                let (recordings, visits) = (rows.all::<Recording>()?, rows.all::<VisitInterval>()?);
                for row in recordings {
                    self.take_ended_recording(row);
                }
                visits.into_iter().for_each(|row| self.add_visits(row));
            }
            &Past::Minutes { tenant, agent, day, lasted } if day == self.today() => {
                self.charge(tenant, agent, lasted)
            }
            &Past::LegMinutes { day, ended } if day == self.today() => self.charge_rest(ended),
            Past::Minutes { .. }
            | Past::LegMinutes { .. }
            | Past::OfferedIn(_)
            | Past::OutsideCall
            | Past::Counted(_) => {}
            Past::Worked(worked) => self.take_worked(site, worked),
            Past::Consultation(noted) => self.take_figures(site, None, noted.figure().as_slice()),
            Past::Recorded(day) => self.count_recorded(day.clone()),
            Past::SignedOut(session) => self.remove_token(*session),
            Past::OptedOut { tenant, numbers } => self.list_as_opted_out(*tenant, numbers),
        }
        Ok(())
    }

    /// A quarter that is over is in the history already, so it gets a further block there.
    pub(super) fn take_figures(
        &mut self,
        site: SiteId,
        quarter: Option<UtcMillis>,
        figures: &[Figure],
    ) {
        let Some((begins, open)) =
            quarter.zip(self.open_quarter()).filter(|(begins, open)| *begins < open.begins)
        else {
            return figures.iter().for_each(|figure| self.count_now(figure));
        };
        let (start, is_kept) = self.interval_of_past(begins, open);
        if is_kept {
            figures.iter().for_each(|figure| self.count_in_state(start, figure));
        }
        let ordinal = self.queue.reserve_ordinals(1);
        for subject in Subject::ALL {
            let place = Place { subject, grain: Grain::Quarter, begins, start };
            for (mut key, value) in self.blocks_of(place, figures) {
                let part = key.split_off(place.key(self.group).len());
                key.extend(ordinal.0.to_be_bytes().into_iter().chain(part));
                self.history_rows.push(RowChange { key, value: Some(value), was: Was::Present });
            }
        }
        self.standbys.update(&site, |row| {
            row.late_figures =
                Some((ordinal, row.late_figures.map_or(begins, |(_, first)| first.min(begins))));
        });
    }

    /// The interval of a quarter that is over, and whether the state keeps figures of it.
    pub(super) fn interval_of_past(
        &self,
        begins: UtcMillis,
        open: OpenQuarter,
    ) -> (ClusterTime, bool) {
        let ago_ms = open.begins.0 - begins.0;
        let moment = match (self.queue.clock_set_at(), self.queue.first_moment_of(begins)) {
            (Some(_), Some(moment)) => moment,
            _ => open.start + Millis(INTERVAL_MS / 2) - Millis(ago_ms),
        };
        let start = self.queue.interval_at(moment);
        // The state has no interval for a quarter that the cluster's clock has skipped.
        let is_skipped =
            self.queue.clock_set_at().is_some() && self.queue.quarter_of(start) != Some(begins);
        (start, ago_ms < INTERVALS_KEPT_MS && start < open.start && !is_skipped)
    }

    fn blocks_of(&self, place: Place, figures: &[Figure]) -> Vec<(Vec<u8>, Vec<u8>)> {
        macro_rules! blocks {
            ($variant:ident) => {
                place.blocks(
                    self.group,
                    self.now(),
                    figures.iter().filter_map(|it| match &it.sums {
                        Sums::$variant(sums) => {
                            Some((it.tenant, it.name.as_str(), sums.to_owned()))
                        }
                        _ => None,
                    }),
                )
            };
        }
        match place.subject {
            Subject::Queue => blocks!(Queue),
            Subject::Site => blocks!(Site),
            Subject::Agent => blocks!(Agent),
            Subject::Number => blocks!(Number),
            Subject::QueuesCalls => blocks!(QueuesCalls),
            Subject::AgentsCalls => blocks!(AgentsCalls),
            Subject::Break => blocks!(Break),
            Subject::Visit | Subject::Bill => Vec::new(),
        }
    }

    /// Counts a figure in the running interval.
    pub(super) fn count_now(&mut self, figure: &Figure) {
        let tenant = figure.tenant;
        match (&figure.sums, figure.plain_name()) {
            // Its name begins with the reason, which may be empty.
            (Sums::Break(sums), _) => {
                self.queue.add_to_break(tenant, figure.name.clone(), sums.time)
            }
            (_, None) => {}
            (Sums::Number(sums), Some(name)) => self.count_number(tenant, &name, sums),
            (Sums::QueuesCalls(sums), _) => {
                self.count_outgoing(Subject::QueuesCalls, tenant, &figure.name, sums)
            }
            (Sums::AgentsCalls(sums), _) => {
                self.count_outgoing(Subject::AgentsCalls, tenant, &figure.name, sums)
            }
            (Sums::Agent(sums), _) => {
                self.keep_team_of_merged(tenant, Member::read(&figure.name), sums);
                self.count_in_state(self.queue.interval(), figure);
            }
            (Sums::Queue(_) | Sums::Site(_), _) => {
                self.count_in_state(self.queue.interval(), figure)
            }
        }
    }

    /// Adds a figure to the intervals that the state keeps for two days. It has none for what was removed.
    fn count_in_state(&mut self, start: ClusterTime, figure: &Figure) {
        let (tenant, Some(name)) = (figure.tenant, figure.plain_name()) else { return };
        match &figure.sums {
            Sums::Queue(sums)
                if let Some(id) = self.queue.queue_named(tenant, &name).map(|row| row.id) =>
            {
                self.queue.add_to_queue(start, id, sums);
            }
            Sums::Site(sums) if let Some(id) = self.queue.site_named(&name).map(|row| row.id) => {
                self.queue.add_to_site(start, id, sums);
            }
            Sums::Agent(sums)
                if let Some(id) = self.queue.agent_named(tenant, &name).map(|row| row.id) =>
            {
                self.queue.add_to_agent(start, id, sums);
            }
            _ => {}
        }
    }
}
