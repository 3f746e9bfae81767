//! The refusals that an import or a change of the list `opted-out` brings, and those that an import meets (invariant K3).
//!
//! A person whom a campaign has enters the list `opted-out`. Any other who has refused is noted on the disk,
//! because an export can have more of them than the lists take. They enter the list when an import brings them again.

use std::collections::BTreeSet;

use tandem_cluster::{
    access::AccessRejection,
    audit::{Note, Thing, Verdict},
    campaigns::{CampaignCommand, reading::Disk, stored::Stored},
    command::{Command, Rejection},
    ids::TenantId,
};
use tandem_proto::api::v1 as api;
use tandem_routing::{
    command::{Command as QueueCommand, ListSpec, Rejection as QueueRejection},
    entity::Matches,
    limits::LIST_CHANGES_MAX,
    name::{CallerNumber, Name},
    settings::{Value, campaign::OPTED_OUT},
};
use tonic::Status;

use super::{
    fields::Numbered,
    leads::Intake,
    sorting::{Earlier, Matching},
};
use crate::{
    api::{Api, files::Run},
    cluster::{
        consensus::Then,
        storage::{
            GROUP, Store,
            leads::{OnDisk, leads_with},
        },
    },
    errors::rejections::outcome,
    leads::{LeftOut, Report, as_its_consent, is_bare_no},
    view::View,
};

/// The numbers of some people, as far as a node knows them.
pub(super) struct KnownNumbers {
    pub(super) numbers: BTreeSet<CallerNumber>,
    /// False while the node is still fetching leads that may have more.
    pub(super) is_complete: bool,
}

pub(super) fn may_lack_numbers() -> Status {
    Status::unavailable(
        "the opt-out holds, but this node is still fetching its history, and may lack the person's other numbers; repeat \
         it at another node, or later",
    )
}

/// The people whom a change of a list opts out. A prefix is no person.
fn refusing_in(change: &ListSpec) -> BTreeSet<CallerNumber> {
    if change.list.as_str() != OPTED_OUT {
        return BTreeSet::new();
    }
    let whole = change.add.iter().filter(|(_, matches)| **matches == Matches::Exactly);
    whole.map(|(number, _)| number).filter(|number| number.is_dialable()).cloned().collect()
}

/// True when a change only opts people out, so that it needs no room in the lists.
pub(in crate::api) fn only_opts_out(change: &ListSpec) -> bool {
    !change.add.is_empty()
        && change.remove.is_empty()
        && refusing_in(change).len() == change.add.len()
}

impl Api {
    /// Changes a list. A person who enters `opted-out` does so with all their numbers, also when the lists are full.
    pub(in crate::api) async fn change_list(
        &self,
        tenant: TenantId,
        change: ListSpec,
        idempotency_key: String,
    ) -> Result<(), Status> {
        let people = refusing_in(&change);
        let needs_no_room = only_opts_out(&change);
        let command = QueueCommand::ChangeList { tenant, change };
        let can_note = self.core()?.view(|replica, _| replica.0.has_campaign_guards());
        if people.is_empty() || !can_note {
            return self.change(command, idempotency_key).await.map(drop);
        }
        let result = self.send(Command::Queue(command), idempotency_key, self.within()).await?;
        let is_full = matches!(
            result,
            Ok(Err(Rejection::Queue(QueueRejection::LimitReached { .. })
                | Rejection::Access(AccessRejection::ShareMustHaveRoom { .. })))
        );
        if is_full && needs_no_room {
            let added = [("added", Value::Whole(people.len() as u64))];
            let things = vec![Thing::named("list", OPTED_OUT, added)];
            self.note_first(Note { tenant, verdict: Verdict::Done, things }).await?;
        } else {
            outcome(result)?;
        }
        let known = self.numbers_of_leads(tenant, people.iter().cloned().collect()).await?;
        self.opt_out(tenant, &known.numbers).await?;
        if is_full {
            self.note_new_refusals(tenant, people).await?;
        }
        if known.is_complete { Ok(()) } else { Err(may_lack_numbers()) }
    }

    async fn opt_out(
        &self,
        tenant: TenantId,
        numbers: &BTreeSet<CallerNumber>,
    ) -> Result<(), Status> {
        self.propose_in_parts(numbers, |numbers| CampaignCommand::OptOut {
            tenant,
            contact: None,
            numbers,
        })
        .await
    }

    /// Notes on the disk those of these numbers that have not refused before.
    async fn note_new_refusals(
        &self,
        tenant: TenantId,
        mut numbers: BTreeSet<CallerNumber>,
    ) -> Result<(), Status> {
        let noted = self.refusals_among(tenant, numbers.iter().cloned().collect()).await?;
        numbers.retain(|number| !noted.contains(number));
        self.core()?.view(|replica, _| {
            numbers.retain(|number| !replica.0.has_opted_out(tenant, number));
        });
        self.propose_in_parts(&numbers, |numbers| CampaignCommand::NoteRefusals {
            tenant,
            numbers,
            holds: true,
        })
        .await
    }

    /// All numbers of the tenant's leads that have one of these.
    pub(super) async fn numbers_of_leads(
        &self,
        tenant: TenantId,
        numbers: Vec<CallerNumber>,
    ) -> Result<KnownNumbers, Status> {
        let campaigns = self.core()?.view(|replica, _| replica.0.campaigns_of(tenant));
        if campaigns.is_empty() {
            return Ok(KnownNumbers { numbers: BTreeSet::new(), is_complete: true });
        }
        let read = move |store: &Store| leads_with(store, &campaigns, &numbers);
        let (leads, is_fetching) = self.read_history(read).await?;
        Ok(KnownNumbers {
            numbers: leads.into_iter().flatten().collect(),
            is_complete: !is_fetching,
        })
    }

    /// Those of these numbers whose refusal is noted on the disk.
    pub(in crate::api) async fn refusals_among(
        &self,
        tenant: TenantId,
        numbers: Vec<CallerNumber>,
    ) -> Result<BTreeSet<CallerNumber>, Status> {
        let read = move |store: &Store| {
            let (disk, mut found) = (OnDisk(store), BTreeSet::new());
            for number in disk.having(numbers, |number| Stored::refusal(GROUP, tenant, number))? {
                if disk.has_refusal(GROUP, tenant, &number)? {
                    found.insert(number);
                }
            }
            Ok(found)
        };
        // A refusal that this node still lacks holds too, because the leader looks for it before each call.
        Ok(self.read_history(read).await?.0)
    }

    /// Those of these numbers that are in the list `opted-out`, or whose refusal is noted on the disk.
    pub(super) async fn opted_out_among(
        &self,
        tenant_name: &str,
        tenant: TenantId,
        numbers: Vec<CallerNumber>,
    ) -> Result<BTreeSet<CallerNumber>, Status> {
        let mut found = self.refusals_among(tenant, numbers.clone()).await?;
        let look = |view: View<'_>| {
            let listed = numbers.iter().filter(|number| view.machine.has_opted_out(tenant, number));
            Ok(Vec::from_iter(listed.cloned()))
        };
        let (_, listed) = self.look(tenant_name, 0, look).await?;
        found.extend(listed);
        Ok(found)
    }

    /// Opts out those of these numbers whose refusal is noted on the disk, and returns them.
    pub(in crate::api) async fn move_refusals_to_list(
        &self,
        tenant: TenantId,
        numbers: Vec<CallerNumber>,
    ) -> Result<BTreeSet<CallerNumber>, Status> {
        let found = self.refusals_among(tenant, numbers).await?;
        self.opt_out(tenant, &found).await?;
        self.forget_refusals(tenant, &found).await?;
        Ok(found)
    }

    /// Takes these numbers off the disk's refusals.
    pub(in crate::api) async fn forget_refusals(
        &self,
        tenant: TenantId,
        numbers: &BTreeSet<CallerNumber>,
    ) -> Result<(), Status> {
        self.propose_in_parts(numbers, |numbers| CampaignCommand::NoteRefusals {
            tenant,
            numbers,
            holds: false,
        })
        .await
    }

    /// These commands name no tenant to the audit, so the log would refuse them in the name of a tenant's own credential.
    async fn propose_in_parts(
        &self,
        numbers: &BTreeSet<CallerNumber>,
        command: impl Fn(Vec<CallerNumber>) -> CampaignCommand,
    ) -> Result<(), Status> {
        let core = self.core()?;
        for part in Vec::from_iter(numbers.iter().cloned()).chunks(LIST_CHANGES_MAX) {
            let command = command(part.to_vec()).into();
            outcome(core.decide(command, None, self.within(), Then::Forget).await)?;
        }
        Ok(())
    }
}

/// A marked row, and what the tenant's campaigns have of its person.
struct Marked {
    row: Numbered,
    /// All numbers of their earlier leads.
    numbers: BTreeSet<CallerNumber>,
    /// One of those leads is in a campaign that the importer may see.
    is_in_sight: bool,
}

impl Intake<'_> {
    /// Notes the refusals of the `marked` rows, and forbids the other leads whose person has refused here or in an earlier file.
    pub(super) async fn forbid_those_who_refuse(
        &self,
        marked: Vec<Numbered>,
        leads: &mut [Numbered],
        report: &mut Report,
    ) -> Result<(), Status> {
        let here: BTreeSet<CallerNumber> =
            marked.iter().flat_map(|row| row.lead.numbers.clone()).collect();
        if !marked.is_empty() {
            self.note_refusals(marked, report).await?;
        }
        let numbers = leads.iter().flat_map(|row| &row.lead.numbers);
        let others = numbers.filter(|number| !here.contains(number)).cloned().collect();
        let before = match self.run {
            Run::Real => self.api.move_refusals_to_list(self.tenant, others).await?,
            Run::Plan => self.api.refusals_among(self.tenant, others).await?,
        };
        for Numbered { lead, forbidden, .. } in leads {
            let is_among =
                |numbers: &BTreeSet<_>| lead.numbers.iter().any(|number| numbers.contains(number));
            let text = if is_among(&here) {
                "has the number of a lead who is marked as not to be called"
            } else if is_among(&before) {
                "has refused by an earlier import, and is now in the list opted-out"
            } else {
                continue;
            };
            *forbidden = Some((LeftOut::OptedOut, text.to_owned()));
        }
        Ok(())
    }

    async fn note_refusals(
        &self,
        marked: Vec<Numbered>,
        report: &mut Report,
    ) -> Result<(), Status> {
        let (tenant, mut known, mut unknown) = (self.tenant, BTreeSet::new(), BTreeSet::new());
        let (marked, can_note) = self.find_marked(marked).await?;
        for Marked { row, numbers, is_in_sight } in marked {
            let (why, mut text) = match row.refusal.as_str() {
                "" => (LeftOut::OptedOut, "is marked as not to be called".to_owned()),
                refusal => (LeftOut::NoConsent, as_its_consent(refusal)),
            };
            if is_in_sight || row.lead.numbers.iter().any(|number| self.planned.contains(number)) {
                text += ", so their earlier lead opts out";
                report.count_opted_out();
            }
            if numbers.is_empty() && row.lead.numbers.is_empty() {
                text += ", but has no number and fits no lead, so it stops no call";
            }
            report.leave_out(row.place, why, text);
            if !numbers.is_empty() {
                known.extend(numbers.into_iter().chain(row.lead.numbers));
            } else if can_note && !is_bare_no(&row.refusal) {
                unknown.extend(row.lead.numbers);
            }
        }
        if self.run == Run::Plan {
            return Ok(());
        }
        self.api.opt_out(tenant, &known).await?;
        self.api.note_new_refusals(tenant, unknown).await
    }

    /// Another campaign's references may come from another system.
    fn matching_in(&self, campaign: &Name) -> Matching {
        if *campaign == self.campaign { self.matching } else { Matching::Confirmed }
    }

    /// Also says whether the cluster can note refusals on the disk yet.
    async fn find_marked(&self, rows: Vec<Numbered>) -> Result<(Vec<Marked>, bool), Status> {
        let look = |view: View<'_>| {
            let own = view.machine.campaigns().iter().filter(|row| row.tenant == self.tenant);
            let campaigns = Vec::from_iter(own.map(|row| {
                (row.id, self.matching_in(&row.name), view.campaign(&row.name).is_ok())
            }));
            Ok((campaigns, view.machine.has_campaign_guards()))
        };
        let (_, (campaigns, can_note)) =
            self.api.look(self.tenant_name, api::Consistency::Linearizable.into(), look).await?;
        let read = move |store: &Store| {
            let mut found = vec![(BTreeSet::new(), false); rows.len()];
            for (campaign, matching, is_visible) in campaigns {
                let earlier = Earlier::read(&OnDisk(store), campaign, &rows)?;
                for (row, (numbers, is_in_sight)) in rows.iter().zip(&mut found) {
                    for number in earlier.numbers_of(row, matching) {
                        numbers.insert(number.clone());
                        *is_in_sight |= is_visible;
                    }
                }
            }
            let marked = |(row, (numbers, is_in_sight))| Marked { row, numbers, is_in_sight };
            Ok(rows.into_iter().zip(found).map(marked).collect())
        };
        match self.api.read_history(read).await? {
            (marked, false) => Ok((marked, can_note)),
            (_, true) => Err(super::changes::is_fetching()),
        }
    }
}
