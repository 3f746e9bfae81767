//! Lists, closes and reopens the leads that a request chooses.

use std::{collections::BTreeSet, sync::Arc, time::Instant};

use prost::Message;
use tandem_cluster::{
    audit::Thing,
    campaigns::{
        CampaignId,
        attempt::AttemptResult,
        changes::{Change, LeadChange, Standing},
        lead::{Lead, LeadId, Place},
        reading::{Disk, Found, Snapshot},
        stored::Stored,
    },
    history::read::History,
};
use tandem_proto::api::v1 as api;
use tandem_raft_store::StoreError;
use tandem_routing::name::CallerNumber;
use tonic::Status;

use super::{
    changes::{Changing, Work},
    desk,
};
use crate::{
    api::Api,
    cluster::storage::{GROUP, leads::OnDisk},
    leads::LEADS_PER_REQUEST_MAX,
    view::paging::{HISTORY_PAGE_WITHIN, PAGE_BYTES_MAX, Page},
};

const STATES: [&str; 5] = ["fresh", "waiting", "in-call", "done", "closed"];
/// The leads that are looked at together. Each time, all retries of the campaign are read.
const LEADS_PER_PAGE: usize = 5_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Wish {
    Close,
    Reopen,
}

/// See `LeadChoice` in the API.
#[derive(Debug)]
struct Choice {
    ids: BTreeSet<LeadId>,
    numbers: BTreeSet<CallerNumber>,
    references: BTreeSet<String>,
    /// In lower case.
    name: String,
    states: Vec<String>,
    results: Vec<String>,
}

/// The leads of one page that a choice names, and the first lead behind them.
struct Named {
    leads: Vec<Found>,
    next: Option<LeadId>,
}

fn state_of(found: &Found) -> &'static str {
    match found.standing {
        _ if found.is_closed => "closed",
        Standing::Turn(Place::Fresh(_)) => "fresh",
        Standing::Turn(Place::Retry(_)) => "waiting",
        Standing::InAttempt(_) => "in-call",
        Standing::Done => "done",
    }
}

fn check_words(what: &str, given: &[String], known: &[&str]) -> Result<(), Status> {
    if given.iter().all(|word| known.contains(&word.as_str())) {
        return Ok(());
    }
    Err(Status::invalid_argument(format!("a {what} must be one of {}", known.join(", "))))
}

impl Choice {
    fn names_leads(&self) -> bool {
        !(self.ids.is_empty() && self.numbers.is_empty() && self.references.is_empty())
    }

    fn names(&self, id: LeadId, lead: &Lead) -> bool {
        !self.names_leads()
            || self.ids.contains(&id)
            || self.references.contains(&lead.reference)
            || lead.numbers.iter().any(|number| self.numbers.contains(number))
    }

    fn fits_name(&self, lead: &Lead) -> bool {
        self.name.is_empty() || lead.name.to_lowercase().contains(&self.name)
    }

    fn fits(&self, found: &Found) -> bool {
        let is_among =
            |words: &[String], word: &str| words.is_empty() || words.iter().any(|own| own == word);
        is_among(&self.states, state_of(found))
            && is_among(&self.results, found.last_result().map_or("", AttemptResult::word))
    }

    fn read(
        &self,
        snapshot: &Snapshot,
        disk: &OnDisk<'_>,
        first: LeadId,
        most: usize,
    ) -> Result<Named, StoreError> {
        // Several leads may have one reference, and only the latest can be looked up.
        let (leads, next) = if self.names_leads() && self.references.is_empty() {
            self.look_up(disk, snapshot.campaign.id, first, most)?
        } else {
            self.search(snapshot, disk, first, most)?
        };
        Ok(Named { leads: snapshot.find(disk, leads)?, next })
    }

    fn look_up(
        &self,
        disk: &OnDisk<'_>,
        campaign: CampaignId,
        first: LeadId,
        most: usize,
    ) -> Result<Leads, StoreError> {
        let mut ids = self.ids.clone();
        for number in &self.numbers {
            ids.extend(disk.lead_with_number(GROUP, campaign, number)?.map(|(id, _)| id));
        }
        let (mut left, mut leads) = (ids.range(first..).copied(), Vec::new());
        for id in left.by_ref().take(most) {
            leads.extend(
                disk.lead(GROUP, campaign, id)?
                    .filter(|lead| self.fits_name(lead))
                    .map(|lead| (id, lead)),
            );
        }
        Ok((leads, left.next()))
    }

    fn search(
        &self,
        snapshot: &Snapshot,
        disk: &OnDisk<'_>,
        mut first: LeadId,
        most: usize,
    ) -> Result<Leads, StoreError> {
        let (began, mut leads) = (Instant::now(), Vec::new());
        let key = |id| Stored::lead(GROUP, snapshot.campaign.id, id);
        while first.0 < snapshot.campaign.leads {
            let end = LeadId(snapshot.campaign.leads.min(first.0 + LEADS_PER_PAGE as u64));
            for (key, value) in disk.rows(&key(first), &key(end), usize::MAX)? {
                if let Some(id) = Stored::id_of_lead(&key)
                    && let Some((_, Some(lead))) = Stored::read::<Option<Lead>>(&value)
                    && self.names(id, &lead)
                    && self.fits_name(&lead)
                {
                    if leads.len() == most {
                        return Ok((leads, Some(id)));
                    }
                    leads.push((id, lead));
                }
            }
            first = end;
            if began.elapsed() > HISTORY_PAGE_WITHIN {
                break;
            }
        }
        Ok((leads, (first.0 < snapshot.campaign.leads).then_some(first)))
    }
}

/// Some leads, and the first behind them.
type Leads = (Vec<(LeadId, Lead)>, Option<LeadId>);

/// A lead that is over is closed too, if a newer export could otherwise open it again.
fn closing(found: &Found) -> Option<LeadChange> {
    use AttemptResult::{Closed, Failed, NoConsent, NotAnswered, WrongNumber};
    let may_return =
        matches!(found.last_result(), Some(NoConsent | WrongNumber | NotAnswered | Failed));
    found.close(Closed).or_else(|| {
        let change = Change::Close(Standing::Done, Closed);
        may_return.then(|| LeadChange { id: found.id, lead: found.lead.clone(), change })
    })
}

fn shown(found: &Found, opted_out: &BTreeSet<CallerNumber>) -> api::CampaignLead {
    let has_opted_out = found.lead.numbers.iter().any(|number| opted_out.contains(number));
    api::CampaignLead {
        id: found.id.0 + 1,
        lead: Some(api::Lead { has_opted_out, ..desk::shown(&found.lead) }),
        state: state_of(found).to_owned(),
        calls: found.records.iter().filter(|record| record.try_number > 0).count() as u32,
        result: found.last_result().map_or("", AttemptResult::word).to_owned(),
        last_utc_ms: found.records.last().map_or(0, |record| record.began.0),
    }
}

impl Api {
    /// Also returns the numbers in the order of the request.
    async fn choice(
        &self,
        tenant: &str,
        asked: &api::LeadChoice,
    ) -> Result<(Arc<Choice>, Vec<CallerNumber>), Status> {
        if asked.leads.len() + asked.numbers.len() + asked.references.len() > LEADS_PER_REQUEST_MAX
        {
            return Err(Status::invalid_argument(format!(
                "name at most {LEADS_PER_REQUEST_MAX} leads at once"
            )));
        }
        if asked.leads.contains(&0) || asked.references.iter().any(|text| text.trim().is_empty()) {
            return Err(Status::invalid_argument(
                "leads are counted from 1, and a reference must not be empty",
            ));
        }
        check_words("state", &asked.states, &STATES)?;
        check_words("result", &asked.results, &AttemptResult::ALL.map(AttemptResult::word))?;
        let reader = self.reader(tenant).await?;
        let read = |(at, text): (usize, &String)| match reader.read_whole(text) {
            Ok(reading) => Ok(CallerNumber::new(reading.number.expose())),
            Err(error) => Err(Status::invalid_argument(format!("number {} {error}", at + 1))),
        };
        let numbers: Vec<CallerNumber> =
            asked.numbers.iter().enumerate().map(read).collect::<Result<_, _>>()?;
        let choice = Choice {
            ids: asked.leads.iter().map(|place| LeadId(place - 1)).collect(),
            numbers: numbers.iter().cloned().collect(),
            references: asked.references.iter().map(|text| text.trim().to_owned()).collect(),
            name: asked.name.trim().to_lowercase(),
            states: asked.states.clone(),
            results: asked.results.clone(),
        };
        Ok((Arc::new(choice), numbers))
    }

    pub(super) async fn page_of_leads(
        &self,
        asked: api::ListLeadsRequest,
    ) -> Result<api::ListLeadsReply, Status> {
        let (tenant, campaign) = self.campaign_to_change(&asked.tenant, &asked.campaign).await?;
        let (choice, _) = self.choice(&asked.tenant, &asked.choice.unwrap_or_default()).await?;
        let first = Page::asked(0, &asked.page_token, |token| token.parse::<u64>().ok())?.from;
        let size = if asked.page_size == 0 { LEADS_PER_PAGE } else { asked.page_size as usize };
        // Only the state and the result can make a page shorter.
        let most = if choice.states.is_empty() && choice.results.is_empty() {
            size
        } else {
            LEADS_PER_PAGE
        };
        self.note_reading(
            tenant,
            Thing::named("campaign", &campaign, [("leads", "listed".into())]),
        )
        .await?;
        let read = {
            let (choice, first) = (Arc::clone(&choice), LeadId(first.unwrap_or(0)));
            move |snapshot: &Snapshot, disk: &OnDisk<'_>| {
                choice.read(snapshot, disk, first, most.min(LEADS_PER_PAGE))
            }
        };
        let (_, Named { leads, mut next }) =
            self.read_leads(&asked.tenant, &campaign, read).await?;
        let numbers = leads.iter().flat_map(|found| found.lead.numbers.clone()).collect();
        let opted_out = self.opted_out_among(&asked.tenant, tenant, numbers).await?;
        let (mut page, mut bytes) = (Vec::new(), 0);
        for found in leads.iter().filter(|found| choice.fits(found)) {
            if page.len() == size || bytes > PAGE_BYTES_MAX / 2 {
                next = Some(found.id);
                break;
            }
            let lead = shown(found, &opted_out);
            bytes += lead.encoded_len();
            page.push(lead);
        }
        Ok(api::ListLeadsReply {
            leads: page,
            next_page_token: next.map(|id| id.0.to_string()).unwrap_or_default(),
        })
    }

    pub(super) async fn change_chosen_leads(
        &self,
        asked: api::ChangeLeadsRequest,
        wish: Wish,
    ) -> Result<api::ChangeLeadsReply, Status> {
        let (tenant, campaign) = self.campaign_to_change(&asked.tenant, &asked.campaign).await?;
        let wanted = asked.choice.unwrap_or_default();
        let (choice, numbers) = self.choice(&asked.tenant, &wanted).await?;
        if !choice.names_leads()
            && choice.name.is_empty()
            && choice.states.is_empty()
            && choice.results.is_empty()
        {
            return Err(Status::invalid_argument(
                "no lead is chosen; name them by their places, numbers, references, states or results",
            ));
        }
        let what = if wish == Wish::Close { "closed_leads" } else { "reopened_leads" };
        let mut changing = Changing::begin(self, &asked.tenant, tenant, &campaign, what).await;
        let mut reply = api::ChangeLeadsReply::default();
        let (mut ids, mut own_numbers, mut references) =
            (choice.ids.clone(), choice.numbers.clone(), choice.references.clone());
        let mut next = Some(LeadId(0));
        while let Some(first) = next {
            let read = {
                let choice = Arc::clone(&choice);
                move |snapshot: &Snapshot, disk: &OnDisk<'_>| {
                    choice.read(snapshot, disk, first, LEADS_PER_PAGE)
                }
            };
            let (snapshot, mut named) = changing.read(read).await?;
            if !snapshot.can_change {
                return Err(Status::failed_precondition(
                    "leads can be closed and reopened once the upgrade has finished; see `tandem cluster status`",
                ));
            }
            for found in &named.leads {
                ids.remove(&found.id);
                references.remove(&found.lead.reference);
                found.lead.numbers.iter().for_each(|number| _ = own_numbers.remove(number));
            }
            named.leads.retain(|found| choice.fits(found));
            let change = |found: &Found| match wish {
                Wish::Close => Work::of(closing(found)),
                Wish::Reopen => Work::of(found.reopen()),
            };
            let work: Vec<Work> = named.leads.iter().map(change).collect();
            let changes: Vec<u64> = work.iter().map(|work| work.changes.len() as u64).collect();
            let done =
                if asked.dry_run { work.len() } else { changing.propose(&snapshot, work).await? };
            reply.chosen += done as u64;
            reply.changed += changes[..done].iter().sum::<u64>();
            next = named.leads.get(done).map(|found| found.id).or(named.next);
        }
        let unknown = (1..).zip(numbers).filter(|(_, number)| own_numbers.contains(number));
        reply.unknown_numbers = unknown.map(|(place, _)| place).collect();
        reply.unknown_references = references.into_iter().collect();
        reply.unknown_leads = ids.into_iter().map(|id| id.0 + 1).collect();
        Ok(reply)
    }
}
