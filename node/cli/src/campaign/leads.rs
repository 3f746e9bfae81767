//! `campaign import` and `campaign add`. A file is read here and sent in parts, so its size costs no node any memory.

use std::{path::PathBuf, time::Duration};

use clap::Args;
use jiff::{Timestamp, tz::TimeZone};
use tandem_node::{
    api::IMPORT_BYTES_MAX,
    leads::{Hints, LeadFile, LeftOut, Part, REMARKS_MAX, Reading, Report},
    planning::DateOrder,
    rpc::campaigns_client::CampaignsClient,
    saved,
};
use tandem_proto::api::v1 as api;

use crate::{
    CliError,
    connect::Session,
    import::{self, Importing},
    moments,
    output::{self, Form},
    saved::READING_HEADING,
};

/// A node takes one part of a file within this time.
const PART_WITHIN: Duration = Duration::from_secs(60);
/// A file of leads that the command line reads, and the text of a workbook's sheet.
/// At the limit: refused.
const FILE_BYTES_MAX: usize = 1024 * 1024 * 1024;
/// Lines that are named for each reason. `--output json` has more.
const REMARKS_SHOWN: usize = 10;

#[derive(Debug, Args)]
#[command(mut_arg(
    "column",
    import::roles(
        "number, country-code, name, first-name, last-name, reference, zone, consent, consent-ends, do-not-call, attribute"
    )
))]
pub(super) struct Import {
    /// Name of the campaign.
    campaign: String,
    /// The file, or - for standard input.
    file: PathBuf,
    /// Country by whose rules numbers without + are read, as DE [default: the tenant's dial region].
    #[arg(long, value_name = "REGION", help_heading = READING_HEADING)]
    dial_region: Option<String>,
    /// How a date such as 03/04/2028 is meant, if the file leaves that open.
    #[arg(long, value_name = "ORDER", value_parser = ["day-first", "month-first"], help_heading = READING_HEADING)]
    dates: Option<String>,
    /// What a cell means that is not understood. In a column of consents: consent, refusal or no-consent. In a do-not-call
    /// column or as a status: do-not-call (an opt-out), may-be-called or left-out (no opt-out). A value that ends in * stands
    /// for all unknown ones that begin like it, but may-be-called takes only whole values.
    #[arg(long, value_name = "MEANING=VALUE", help_heading = READING_HEADING)]
    value: Vec<String>,
    /// Let a row correct the earlier lead with its reference, although they share neither the name nor a number.
    #[arg(long)]
    by_reference: bool,
    #[command(flatten)]
    importing: Importing,
}

#[derive(Debug, Args)]
pub(super) struct Add {
    /// Name of the campaign.
    campaign: String,
    /// The person's numbers, which are tried in turn.
    #[arg(required = true)]
    numbers: Vec<String>,
    /// The person's name.
    #[arg(long)]
    name: Option<String>,
    /// What your own systems call this person.
    #[arg(long)]
    reference: Option<String>,
    /// Correct the earlier lead with this reference, although it has neither this name nor one of these numbers.
    #[arg(long, requires = "reference")]
    by_reference: bool,
    /// Their time zone, as America/Chicago [default: the campaign's zones].
    #[arg(long)]
    zone: Option<String>,
    /// Where they have agreed to be called.
    #[arg(long, value_name = "SOURCE")]
    consent: Option<String>,
    /// When that consent ends, as 2028-01-01.
    #[arg(long, value_name = "TIME", value_parser = moments::from)]
    consent_ends: Option<Timestamp>,
    /// Something that the agent sees, and that a flow can use.
    #[arg(long, value_name = "TITLE=VALUE", value_parser = attribute)]
    attribute: Vec<api::LeadAttribute>,
}

fn attribute(text: &str) -> Result<api::LeadAttribute, String> {
    let (title, value) = text.split_once('=').ok_or("write it as TITLE=VALUE")?;
    Ok(api::LeadAttribute { title: title.to_owned(), value: value.to_owned() })
}

impl Add {
    pub(super) async fn run(self, session: &Session, form: Form) -> Result<(), CliError> {
        let lead = api::Lead {
            numbers: self.numbers,
            name: self.name.unwrap_or_default(),
            reference: self.reference.unwrap_or_default(),
            time_zone: self.zone.unwrap_or_default(),
            consent_source: self.consent.unwrap_or_default(),
            consent_ends_utc_ms: self
                .consent_ends
                .map_or(0, |ends| moments::utc_ms(Some(ends)).max(1)),
            attributes: self.attribute,
            ..api::Lead::default()
        };
        let request = api::AddLeadsRequest {
            campaign: self.campaign,
            leads: vec![lead],
            dial_region: String::new(),
            by_reference: self.by_reference,
            tenant: session.tenant(),
        };
        let reply = session.change(&request, CampaignsClient::add_leads).await?;
        let remarks: Vec<String> =
            reply.remarks.iter().map(|remark| format!("the lead {}", remark.text)).collect();
        if reply.added + reply.corrected == 0 {
            return Err(CliError::Refused(format!("{}; it was not added", remarks.join("; "))));
        }
        remarks.iter().for_each(|remark| output::say(remark));
        output::print(form, &reply, |reply| {
            if reply.added > 0 { "added" } else { "corrected" }.to_owned()
        })
    }
}

impl Import {
    pub(super) async fn run(self, mut session: Session, form: Form) -> Result<(), CliError> {
        let unreadable = |why: String, added: u64| {
            CliError::Refused(format!("{}: {why}; {added} leads were added", self.file.display()))
        };
        let text = saved::read(&self.file, FILE_BYTES_MAX)
            .and_then(|bytes| self.importing.saved_as().text(&bytes, FILE_BYTES_MAX))
            .map_err(|error| unreadable(error.to_string(), 0))?;
        let dates =
            DateOrder::named(self.dates.as_deref().unwrap_or_default()).map_err(CliError::Local)?;
        let hints = Hints {
            zone: TimeZone::system(),
            dates,
            columns: self.importing.column.clone(),
            values: self.value.clone(),
        };
        let mut reading = LeadFile::check(text.as_bytes(), hints.clone())
            .map_err(|why| unreadable(why.to_string(), 0))?;
        let doubt =
            reading.doubt.take().map_or(Ok(()), |doubt| Err(unreadable(doubt.to_string(), 0)));
        session.allow(PART_WITHIN);
        if self.importing.dry_run {
            self.plan(&session, text, reading, form).await?;
            return doubt;
        }
        doubt?;
        let mut file = LeadFile::open(text.as_bytes(), hints, &reading)
            .map_err(|why| unreadable(why.to_string(), 0))?;
        let mut report = Report::default();
        while let Some(mut batch) = file
            .next_batch(&mut report)
            .map_err(|why| unreadable(why.to_string(), report.added()))?
        {
            reading.mark_shared_references(&mut batch.leads);
            let request = api::AddLeadsRequest {
                by_reference: self.by_reference,
                campaign: self.campaign.clone(),
                leads: batch.leads,
                dial_region: self.dial_region.clone().unwrap_or_default(),
                tenant: session.tenant(),
            };
            let reply = session.change(&request, CampaignsClient::add_leads).await.inspect_err(|_| {
                if report.added() > 0 {
                    output::say(&format!("the import has broken off after {} leads; repeat it, and those are left out as doubles", report.added()));
                }
            })?;
            if batch.part != Part::Refusals {
                report.add(reply, &batch.lines);
            }
        }
        let reply = report.into_reply(reading);
        output::print(form, &reply, |reply| summary(reply, ["have opted out", "are", "added"]))?;
        let has_changed = reply.added + reply.opted_out + reply.corrected + reply.closed > 0;
        if !has_changed && !reply.left_out.contains_key(LeftOut::Double.word()) {
            return Err(CliError::Refused(format!(
                "{} has no lead that may be called",
                self.file.display()
            )));
        }
        Ok(())
    }

    /// Only a node that has the whole file can count its doubles without adding them.
    async fn plan(
        &self,
        session: &Session,
        text: String,
        reading: Reading,
        form: Form,
    ) -> Result<(), CliError> {
        if text.len() > IMPORT_BYTES_MAX {
            let api::LeadsReply { notes, values, .. } = Report::default().into_reply(reading);
            import::Understood { notes, values }.say();
            return Err(CliError::Refused(format!(
                "a plan counts the leads of at most {} MiB of text; try a part of the file",
                IMPORT_BYTES_MAX >> 20
            )));
        }
        let request = api::ImportLeadsRequest {
            campaign: self.campaign.clone(),
            file: text.into_bytes().into(),
            dial_region: self.dial_region.clone().unwrap_or_default(),
            dates: self.dates.clone().unwrap_or_default(),
            columns: self.importing.column.clone(),
            values: self.value.clone(),
            by_reference: self.by_reference,
            time_zone: TimeZone::system().iana_name().unwrap_or_default().to_owned(),
            tenant: session.tenant(),
            ..api::ImportLeadsRequest::default()
        };
        let reply = session.look(&request, CampaignsClient::plan_leads).await?;
        output::print(form, &reply, |reply| {
            summary(reply, ["would opt out", "would be", "would be added; nothing was changed"])
        })
    }
}

/// The words say what becomes of earlier leads who are marked, and of the new ones.
fn summary(reply: &api::LeadsReply, [opted_out, are, added]: [&str; 3]) -> String {
    let mut lines = import::reading_lines(&reply.notes, &reply.values);
    let mut add = |reason: &str, heading: String| {
        let own: Vec<_> = reply.remarks.iter().filter(|remark| remark.reason == reason).collect();
        if !reason.is_empty() || !own.is_empty() {
            lines.push(heading);
        }
        lines.extend(
            own.iter()
                .take(REMARKS_SHOWN)
                .map(|remark| format!("  line {} {}", remark.line, remark.text)),
        );
        if own.len() > REMARKS_SHOWN {
            lines.push(format!("  and more; `--output json` names up to {REMARKS_MAX} lines"));
        }
    };
    for (reason, count) in &reply.left_out {
        add(reason, format!("{count} left out as {reason}:"));
    }
    add("", "with a remark:".to_owned());
    if reply.opted_out > 0 {
        lines.push(format!("{} earlier leads {opted_out}", reply.opted_out));
    }
    for (count, what) in [(reply.closed, "closed"), (reply.corrected, "corrected")] {
        if count > 0 {
            lines.push(format!("{count} earlier leads {are} {what}"));
        }
    }
    lines.push(format!("{} leads {added}", reply.added));
    lines.join("\n")
}
