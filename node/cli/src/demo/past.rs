//! Makes up the last 30 days of the demo's center, and writes their figures and records into the stopped nodes' stores.

use std::{collections::BTreeMap, path::Path};

use anyhow::{Context, Result, bail};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use tandem_cluster::{
    figures::{
        block::{BreakSums, Grain, Place, Subject, Sums},
        refusals::SiteSums,
        teams::Member,
    },
    history::{
        EndedContact,
        outcome::Outcome,
        record::{Record, Talk, Teams, Way},
    },
    ids::{ContactId, GroupId, OfferNumber, Ordinal, TenantId},
};
use tandem_node::cluster::replica::Replica;
use tandem_raft_store::{
    DirectoryState, Expected, NoObserver, Options, Row, Start, Store, StoreHandle, survey,
};
use tandem_routing::{
    entity::{
        AgentInterval, Channel, Contact, ContactState, EndReason, QueueInterval, SiteInterval,
    },
    name::{CallerNumber, Name},
    state::State,
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{
    past_forms::PastForms,
    sites::{self, SITES},
    staff::{self, Agent},
};

const DAYS: u64 = 30;
const GROUP: GroupId = GroupId(0);
const TENANT: TenantId = TenantId::DEFAULT;
/// Calls in each hour of a working day, by UTC. A day of the weekend has half as many.
const CALLS_BY_HOUR: [u64; 24] =
    [2, 1, 1, 1, 2, 4, 10, 22, 38, 46, 42, 32, 28, 36, 38, 32, 26, 18, 12, 8, 6, 4, 3, 2];
const CUSTOMERS: u64 = 100;
/// Each caller wants one of these queues, and has called this number.
const WANTED: [(&str, &str); 7] = [
    ("sales", "8001"),
    ("sales", "8001"),
    ("support", "8002"),
    ("support", "8002"),
    ("support", "8000"),
    ("billing", "8000"),
    ("returns", "8000"),
];

/// Each is drawn as often as it stands here.
const BREAKS: [&str; 5] = ["lunch", "lunch", "break", "break", "training"];
const OUTCOMES: [&str; 6] = ["solved", "solved", "solved", "follow-up", "follow-up", "complaint"];

/// No contact may have come yet, and the nodes must be stopped. The past ends before `now`'s quarter of an hour.
pub(super) async fn write(place: &sites::Place, now: UtcMillis) -> Result<()> {
    let mut rows = Vec::new();
    for site in SITES {
        let store = open(&place.data_of(site))?;
        if rows.is_empty() {
            rows = store.read(|replica, _| make_up(replica.0.queue(), now))?;
        }
        store.history_import(rows.clone()).await?;
        store.close().await?;
    }
    Ok(())
}

fn open(data: &Path) -> Result<StoreHandle<Replica>> {
    let DirectoryState::Node(found) = survey(data)? else {
        bail!("{} has no data", data.display())
    };
    let start =
        Start::Resume(Expected { cluster: found.identity.cluster, node: found.identity.node });
    // The store's next call fails with the same cause.
    Ok(Store::open::<Replica>(&Options::new(data, start, |_| {}), NoObserver)?.handle)
}

fn make_up(state: &State, now: UtcMillis) -> Result<Vec<Row>> {
    let (quarter_ms, day_ms) = (Grain::Quarter.ms(), Grain::Day.ms());
    let mut past = Past {
        state,
        agents: staff::agents(),
        dice: ChaCha8Rng::seed_from_u64(1),
        contacts: 0,
        forms: PastForms::new(state, now)?,
        rows: Vec::new(),
    };
    for quarter in (now.0 / day_ms).saturating_sub(DAYS) * (day_ms / quarter_ms)..now.0 / quarter_ms
    {
        let begins = quarter * quarter_ms;
        // The first day of 1970 was a Thursday.
        let is_weekend = matches!(begins / day_ms % 7, 2 | 3);
        let hour = begins % day_ms / Grain::Hour.ms();
        let of_hour = CALLS_BY_HOUR[usize::try_from(hour)?];
        // Each of many customers calls by chance.
        let one_in = CUSTOMERS * if is_weekend { 8 } else { 4 };
        let calls = (0..CUSTOMERS).filter(|_| past.below(one_in) < of_hour).count() as u64;
        let mut sums = Quarter { on_shift: staff::on_shift(hour, is_weekend), ..<_>::default() };
        for at in 0..calls {
            let began = UtcMillis(begins + (at * quarter_ms + past.below(quarter_ms)) / calls);
            past.call(began, calls, &mut sums)?;
        }
        past.wait_for_calls(&mut sums)?;
        let Quarter { queues, numbers, agents, breaks, sites, .. } = sums;
        let all = [
            blocks(Subject::Queue, begins, queues),
            blocks(Subject::Number, begins, numbers),
            blocks(Subject::Agent, begins, agents),
            blocks(Subject::Break, begins, breaks),
            blocks(Subject::Site, begins, sites),
        ];
        past.rows.extend(all.into_iter().flatten());
    }
    past.rows.extend(past.forms.into_rows());
    Ok(past.rows)
}

fn blocks<T: Sums>(subject: Subject, begins: u64, sums: BTreeMap<String, T>) -> Vec<Row> {
    let (names, sums): (Vec<_>, Vec<_>) = sums.into_iter().unzip();
    let owner = if subject == Subject::Site { TenantId::CLUSTER } else { TENANT };
    let entries = names.iter().zip(sums).map(|(name, sums)| (owner, name.as_str(), sums));
    Place::first(subject, Grain::Quarter, UtcMillis(begins)).blocks(GROUP, ClusterTime(0), entries)
}

#[derive(Default)]
struct Quarter {
    /// Places among the agents.
    on_shift: Vec<usize>,
    queues: BTreeMap<String, QueueInterval>,
    numbers: BTreeMap<String, QueueInterval>,
    agents: BTreeMap<String, AgentInterval>,
    breaks: BTreeMap<String, BreakSums>,
    sites: BTreeMap<String, SiteSums>,
}

struct Past<'a> {
    state: &'a State,
    agents: Vec<Agent>,
    dice: ChaCha8Rng,
    contacts: u64,
    forms: PastForms,
    rows: Vec<Row>,
}

impl Past<'_> {
    fn below(&mut self, end: u64) -> u64 {
        self.dice.next_u64() % end
    }

    fn one_of<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.dice.next_u32() as usize % all.len()]
    }

    /// Those who have a shift are ready for the rest of the quarter. Now and then one is not.
    fn wait_for_calls(&mut self, quarter: &mut Quarter) -> Result<()> {
        for place in &quarter.on_shift {
            if self.below(20) == 0 {
                continue;
            }
            let agent = &self.agents[*place];
            let member = Member::of(&agent.name.parse()?, Some(&agent.team().parse()?)).to_string();
            let sums = quarter.agents.entry(member).or_default();
            let used = [sums.talk, sums.wrap_up, sums.ringing, sums.available, sums.not_ready];
            let available =
                Millis(Grain::Quarter.ms().saturating_sub(used.iter().map(|it| it.0).sum()));
            sums.available += available;
            quarter.sites.entry(SITES[agent.site].to_owned()).or_default().staff.available +=
                available;
        }
        Ok(())
    }

    /// The more calls a quarter has, the longer they wait.
    fn call(&mut self, began: UtcMillis, calls: u64, quarter: &mut Quarter) -> Result<()> {
        let (queue, number) = self.one_of(&WANTED);
        let is_able = |agent: &&Agent| agent.queues().any(|own| own == queue);
        let on_shift = quarter.on_shift.iter().map(|place| &self.agents[*place]);
        let mut able: Vec<_> = on_shift.filter(is_able).cloned().collect();
        if able.is_empty() {
            able.extend(self.agents.iter().filter(is_able).cloned());
        }
        let agent = &able[self.dice.next_u32() as usize % able.len()];
        let is_held_up = self.below(40) < calls;
        let waited = Millis(3_000 + self.below(if is_held_up { 150_000 } else { 12_000 }));
        let is_answered = self.below(400_000) > waited.0;
        let (talk, wrap_up, ringing) = (
            Millis(90_000 + self.below(420_000)),
            Millis(5_000 + self.below(50_000)),
            Millis(2_500),
        );
        let (name, team, site): (Name, Name, Name) =
            (agent.name.parse()?, agent.team().parse()?, SITES[agent.site].parse()?);
        let row = self.state.queue_named(TENANT, &queue.parse()?).context("a queue is missing")?;

        let mut sums = QueueInterval { offered: 1, ..<_>::default() };
        let (mut way, mut teams) =
            (Way { queues: vec![row.name.clone()], talks: Vec::new() }, Teams::default());
        let (mut state, mut lasted, mut reason) =
            (ContactState::Queued, waited, EndReason::Abandoned);
        if is_answered {
            sums = QueueInterval { offers: 1, handled: 1, talk, wrap_up, ..sums };
            sums.count_answer(waited, ringing, row.rules.answer_within);
            let (available, not_ready) = (Millis(self.below(200_000)), Millis(self.below(80_000)));
            let worked = AgentInterval {
                offers: 1,
                answered: 1,
                talk,
                wrap_up,
                ringing,
                available,
                not_ready,
                ..<_>::default()
            };
            let member = Member::of(&name, Some(&team));
            quarter.agents.entry(member.to_string()).or_default().add(&worked);
            let why = self.one_of(&BREAKS);
            quarter.breaks.entry(format!("{why}/{member}")).or_default().time += not_ready;
            let staff = SiteInterval {
                answered: 1,
                talk,
                wrap_up,
                ringing,
                available,
                not_ready,
                ..<_>::default()
            };
            quarter.sites.entry(site.to_string()).or_default().add(&SiteSums { staff, refused: 0 });
            let agent = self.state.agent_named(TENANT, &name).context("an agent is missing")?.id;
            state = ContactState::Connected {
                agent,
                offer: OfferNumber(0),
                since: ClusterTime(waited.0),
            };
            (lasted, reason) = (Millis(waited.0 + talk.0), EndReason::CallerHungUp);
            way.talks.push(Talk { agent: Some(name), lasted: talk });
            teams.of_talks.push(Some(team));
        } else {
            sums.count_end_of_wait(reason, waited, row.rules.answer_within);
        }
        quarter.queues.entry(queue.to_owned()).or_default().add(&sums);
        quarter.numbers.entry(number.to_owned()).or_default().add(&sums);

        // Records are found in the order of their ids. The nodes have set the lowest ones aside for legs, so no contact has them.
        self.contacts += 1;
        if self.contacts >= self.state.counters().ordinal.0 {
            bail!("the past has more contacts than there are free ids; this is a bug in Tandem");
        }
        let (ingress, arrival) =
            (self.state.site_named(&site).context("a site is missing")?.id, ClusterTime(0));
        let contact = Contact {
            id: ContactId { group: GROUP, ordinal: Ordinal(self.contacts) },
            tenant: TENANT,
            queue: row.id,
            requirement: row.requirement.clone(),
            own_requirement: row.requirement.clone(),
            caller: CallerNumber::new(&format!("+441632960{:03}", self.below(1_000))),
            called: number.parse()?,
            channel: Channel::Voice,
            state,
            ingress,
            serving: ingress,
            arrival,
            admitted: arrival,
            entered: arrival,
            effective_arrival_ms: 0,
            priority: 0,
            came_as: 1,
            offers: is_answered.into(),
            stage: <_>::default(),
            talked: Millis(0),
            widen_at: None,
            wait_until: None,
            hold_until: None,
            left_by: None,
            last_offer: None,
            stage_at: None,
            placed: None,
            preferred: None,
            decision: None,
            via: None,
            callback: None,
            on_hold: None,
            visited: Vec::new(),
            failed_offers: Vec::new(),
            ringing: Vec::new(),
            also: Vec::new(),
        };
        if is_answered {
            let code = Some(self.one_of(&OUTCOMES).parse()?);
            let outcome =
                Outcome { contact: contact.id, tenant: TENANT, code, note: String::new() };
            self.rows
                .push((Outcome::key(GROUP, contact.id), outcome.stored(ClusterTime(lasted.0))));
        }
        let record = Record {
            began,
            ended: UtcMillis(began.0 + lasted.0),
            site: Some(site),
            way,
            is_erased: false,
            outgoing: None,
            teams,
        };
        self.forms.add_call(contact.id, &record);
        let stored =
            EndedContact { contact, reason, ended: ClusterTime(lasted.0), record: Some(record) }
                .stored(GROUP);
        self.rows.extend(stored.value.map(|value| (stored.key, value)));
        Ok(())
    }
}
