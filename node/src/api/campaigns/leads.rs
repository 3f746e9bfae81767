//! Takes leads in: notes who refuses, leaves out those that may not be called, and brings the rest into the log.

use std::{collections::BTreeSet, io::Cursor, sync::Arc};

use jiff::tz::TimeZone;
use tandem_callcontrol::io::Screening;
use tandem_cluster::{
    calls::conversation::Refusal,
    campaigns::{reading::Snapshot, rules::has_consent},
    ids::TenantId,
};
use tandem_numbers::{Plan, Reader};
use tandem_proto::api::v1 as api;
use tandem_routing::{
    name::{CallerNumber, Name},
    settings::Ban,
    versions::SAFE_DEFAULTS_SINCE,
};
use tonic::Status;

use super::{
    changes::{Changing, Work},
    consents::Shortened,
    fields::{Numbered, read_all, with_zones, without_consent},
    sorting::{Fate, Matching, Outcome, Sorting},
};
use crate::{
    api::{
        Api, IMPORT_BYTES_MAX,
        files::{self, Run},
        settings::documents::aside,
    },
    calendar::time_zone,
    cluster::storage::{leads::OnDisk, registers},
    errors::reason,
    file_error::FileError,
    leads::{Hints, LEADS_PER_REQUEST_MAX, LeadFile, LeftOut, Part, Reading, Report},
    planning::DateOrder,
    view::{View, paging::Look},
};

/// The campaign that gets the leads.
pub(super) struct Intake<'a> {
    pub(super) api: &'a Api,
    /// As the request names it.
    pub(super) tenant_name: &'a str,
    pub(super) tenant: TenantId,
    pub(super) campaign: Name,
    reader: Reader,
    pub(super) run: Run,
    pub(super) matching: Matching,
    /// In a plan, the numbers of the leads that would have been added so far.
    pub(super) planned: Arc<BTreeSet<CallerNumber>>,
}

impl Api {
    pub(super) async fn take_leads(
        &self,
        asked: api::AddLeadsRequest,
    ) -> Result<api::LeadsReply, Status> {
        if asked.leads.len() > LEADS_PER_REQUEST_MAX {
            return Err(Status::invalid_argument(format!(
                "send at most {LEADS_PER_REQUEST_MAX} leads at once; none was added"
            )));
        }
        let matching = Matching::asked(asked.by_reference);
        self.intake(&asked.tenant, &asked.campaign, &asked.dial_region, matching, Run::Real)
            .await?
            .take(asked.leads)
            .await
    }

    pub(super) async fn take_file_of_leads(
        &self,
        asked: api::ImportLeadsRequest,
        run: Run,
    ) -> Result<api::LeadsReply, Status> {
        files::check_size(&asked.file, IMPORT_BYTES_MAX, "campaign import")?;
        let matching = Matching::asked(asked.by_reference);
        let mut intake =
            self.intake(&asked.tenant, &asked.campaign, &asked.dial_region, matching, run).await?;
        let saved = files::saved_as(&asked.encoding, &asked.sheet)?;
        let zone = match asked.time_zone.as_str() {
            "" => TimeZone::UTC,
            named => time_zone(named).map_err(Status::invalid_argument)?.1,
        };
        let hints = Hints {
            zone,
            dates: DateOrder::named(&asked.dates).map_err(Status::invalid_argument)?,
            columns: asked.columns,
            values: asked.values,
        };
        let unreadable = |why: FileError, added: u64| {
            reason::unreadable(
                format!("the file cannot be read: {why}; {added} leads were added"),
                &why,
            )
        };
        let bytes = asked.file;
        let open = move || {
            let text = saved.text(&bytes, IMPORT_BYTES_MAX)?;
            let mut reading = LeadFile::check(text.as_bytes(), hints.clone())?;
            if run == Run::Real
                && let Some(doubt) = reading.doubt.take()
            {
                return Err(doubt);
            }
            Ok((LeadFile::open(Cursor::new(text), hints, &reading)?, reading))
        };
        let (mut file, reading) = aside(open).await?.map_err(|why| unreadable(why, 0))?;
        let mut report = Report::default();
        loop {
            let batch;
            (batch, file, report) =
                aside(move || (file.next_batch(&mut report), file, report)).await?;
            let Some(mut batch) = batch.map_err(|why| unreadable(why, report.added()))? else {
                return Ok(report.into_reply(reading));
            };
            // A plan stores nothing, so the rows in their places would count the same changes again.
            if run == Run::Plan && batch.part != Part::Rows {
                continue;
            }
            reading.mark_shared_references(&mut batch.leads);
            let reply = intake.take(batch.leads).await?;
            if batch.part != Part::Refusals {
                report.add(reply, &batch.lines);
            }
        }
    }

    async fn intake<'a>(
        &'a self,
        tenant_name: &'a str,
        campaign: &str,
        dial_region: &str,
        matching: Matching,
        run: Run,
    ) -> Result<Intake<'a>, Status> {
        let (tenant, campaign) = self.campaign_to_change(tenant_name, campaign).await?;
        let reader = match dial_region {
            "" => self.reader(tenant_name).await?,
            region => Reader::of(
                Plan::named(region)
                    .map_err(|error| Status::invalid_argument(format!("dial_region: {error}")))?,
            ),
        };
        Ok(Intake {
            api: self,
            tenant_name,
            tenant,
            campaign,
            reader,
            run,
            matching,
            planned: Arc::default(),
        })
    }
}

impl Intake<'_> {
    async fn take(&mut self, asked: Vec<api::Lead>) -> Result<api::LeadsReply, Status> {
        let (reader, refuses_cards) = (self.reader.clone(), self.api.refuses_cards()?);
        let (leads, mut report) = aside(move || read_all(asked, &reader, refuses_cards)).await?;
        let (marked, mut leads): (Vec<_>, Vec<_>) =
            leads.into_iter().partition(|one| one.has_opted_out);
        self.forbid_those_who_refuse(marked, &mut leads, &mut report).await?;
        self.forbid_by_rules(&mut leads, &mut report).await?;
        if let Some(home) = self.home_of_leads().await? {
            (leads, report) = aside(move || (with_zones(leads, home, &mut report), report)).await?;
        }
        let mut changing =
            Changing::begin(self.api, self.tenant_name, self.tenant, &self.campaign, "leads").await;
        while !leads.is_empty() {
            let rows = Arc::new(leads);
            let sort = {
                let (rows, planned) = (Arc::clone(&rows), Arc::clone(&self.planned));
                let matching = self.matching;
                move |snapshot: &Snapshot, disk: &OnDisk<'_>| {
                    Sorting::new(snapshot, disk, matching, &planned).sort(&rows)
                }
            };
            let (snapshot, (mut fates, shortened)) = changing.read(sort).await?;
            let work: Vec<Work> =
                fates.iter_mut().map(|fate| std::mem::take(&mut fate.work)).collect();
            let done = match self.run {
                Run::Real => changing.propose(&snapshot, work).await?,
                Run::Plan => {
                    let added = work.into_iter().flat_map(|work| work.added);
                    Arc::make_mut(&mut self.planned).extend(added.flat_map(|lead| lead.numbers));
                    fates.len()
                }
            };
            for ((row, fate), shortened) in rows.iter().zip(fates).zip(shortened).take(done) {
                tell(&mut report, row, fate);
                tell_shortened(&mut report, row.place, shortened);
            }
            leads = rows[done..].to_vec();
        }
        Ok(report.into_reply(Reading::default()))
    }

    /// The tenant's own country, if foreign leads need a zone: the campaign has hours, and does not say where its leads are.
    async fn home_of_leads(&self) -> Result<Option<&'static Plan>, Status> {
        let look = |view: View<'_>| {
            let rules = view.campaign(&self.campaign)?;
            let needs_zones = view.machine.header().machine_version >= SAFE_DEFAULTS_SINCE
                && rules.hours.is_some()
                && rules.zones.is_empty();
            Ok(if needs_zones { view.reader(&self.api.numbers).plan } else { None })
        };
        Ok(self.api.look(self.tenant_name, 0, look).await?.1)
    }

    /// Every call is judged again when it is due. This tells the manager at once.
    async fn forbid_by_rules(
        &self,
        leads: &mut [Numbered],
        report: &mut Report,
    ) -> Result<(), Status> {
        let core = self.api.core()?;
        let numbers: Vec<&CallerNumber> = leads.iter().flat_map(|one| &one.lead.numbers).collect();
        let screened = registers::screen_all(&core, self.tenant, &numbers).await;
        let mut screened = screened
            .map_err(|error| {
                Status::unavailable(format!(
                    "this node cannot read its registers: {error}; ask another node"
                ))
            })?
            .into_iter();
        let (mut left, utc) = (leads.iter_mut(), core.utc());
        let judge = |view: View<'_>, look: &Look| {
            let rules = view.campaign(&self.campaign)?;
            let exit = view.machine.exit_of_campaign(self.tenant, rules);
            for Numbered { place, lead, refusal, has_consent_ended, forbidden, .. } in left.by_ref()
            {
                let ban = |(number, screening)| match screening {
                    Screening::Listed(list) => Some(Refusal::Banned(Ban::DoNotCall(list))),
                    Screening::Free | Screening::Unknown => {
                        view.machine.check_exit(exit, number).err()
                    }
                };
                let bans: Vec<Refusal> =
                    lead.numbers.iter().zip(screened.by_ref()).filter_map(ban).collect();
                if forbidden.is_some() {
                    continue;
                }
                if lead.numbers.iter().any(|number| view.machine.has_opted_out(self.tenant, number))
                {
                    *forbidden = Some((LeftOut::OptedOut, "has opted out".to_owned()));
                } else if !has_consent(rules, lead, utc) {
                    *has_consent_ended =
                        lead.consent_ends.is_some_and(|ends| ends.0 <= utc.0 + rules.ring.0);
                    *forbidden = Some(without_consent(refusal));
                } else if bans.len() == lead.numbers.len() {
                    *forbidden = Some((LeftOut::Barred, format!("may not be called: {}", bans[0])));
                } else {
                    for ban in bans {
                        report
                            .remark(*place, format!("has a number that will not be called: {ban}"));
                    }
                }
                if look.is_over() {
                    return Ok(None);
                }
            }
            Ok(Some(()))
        };
        self.api.survey(self.tenant_name, 0, judge).await.map(drop)
    }
}

fn tell_shortened(report: &mut Report, place: u64, all: Vec<Shortened>) {
    for shortened in all {
        if matches!(shortened, Shortened::Stored(_)) {
            report.count_corrected();
        }
        report.remark(place, shortened.text());
    }
}

fn tell(report: &mut Report, row: &Numbered, fate: Fate) {
    let place = row.place;
    match fate.outcome {
        // The row that a notice stands for is counted by itself.
        Outcome::LeftOut(_) if row.is_notice => return,
        Outcome::Closes(_) if row.is_notice => report.count_closed(),
        Outcome::Added => report.count_added(1),
        Outcome::Corrected => report.count_corrected(),
        Outcome::LeftOut(why) => return report.leave_out(place, why, fate.text),
        Outcome::Closes(why) => {
            report.count_closed();
            return report.leave_out(place, why, fate.text);
        }
    }
    if !fate.text.is_empty() {
        report.remark(place, fate.text);
    }
}
