//! `campaign leads`, `close` and `reopen`.

use std::time::Duration;

use clap::Args;
use tandem_node::{
    leads::list::{Columns, HEAD},
    rpc::campaigns_client::CampaignsClient,
};
use tandem_proto::api::v1 as api;

use crate::{
    CliError,
    connect::Session,
    moments,
    output::{self, Form},
};

/// A node goes through all leads of a campaign within this time.
const CHANGE_WITHIN: Duration = Duration::from_secs(600);
/// A table is laid out in memory, and nobody reads a longer one.
const TABLE_ROWS_MAX: usize = 1_000;

#[derive(Debug, Args)]
struct Choice {
    /// Name of the campaign.
    campaign: String,
    /// The lead at this place in the campaign, from 1. Several of this and the next two options add up.
    #[arg(long, value_name = "PLACE")]
    lead: Vec<u64>,
    /// The lead with this number.
    #[arg(long)]
    number: Vec<String>,
    /// The leads with this reference.
    #[arg(long)]
    reference: Vec<String>,
    /// Only those whose name has this in it.
    #[arg(long, value_name = "TEXT")]
    name: Option<String>,
    /// Only those in this state.
    #[arg(long, value_parser = ["fresh", "waiting", "in-call", "done", "closed"])]
    state: Vec<String>,
    /// Only those whose last attempt had this result, as not-answered.
    #[arg(long)]
    result: Vec<String>,
}

impl Choice {
    fn asked(&self) -> api::LeadChoice {
        api::LeadChoice {
            leads: self.lead.clone(),
            numbers: self.number.clone(),
            references: self.reference.clone(),
            name: self.name.clone().unwrap_or_default(),
            states: self.state.clone(),
            results: self.result.clone(),
        }
    }
}

#[derive(Debug, Args)]
pub(super) struct List {
    #[command(flatten)]
    choice: Choice,
    /// Print all of them as CSV. The table has the first 1,000.
    #[arg(long)]
    csv: bool,
}

#[derive(Debug, Args)]
pub(super) struct Change {
    #[command(flatten)]
    choice: Choice,
    /// Say how many leads that would be, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

fn cells(row: &api::CampaignLead) -> [String; 8] {
    let lead = row.lead.clone().unwrap_or_default();
    [
        row.id.to_string(),
        lead.reference,
        lead.name,
        lead.numbers.join("; "),
        row.state.clone(),
        row.calls.to_string(),
        row.result.clone(),
        if row.last_utc_ms > 0 { moments::in_utc(row.last_utc_ms) } else { String::new() },
    ]
}

/// Prints the leads page by page. They are read twice, because the first line names the attributes of all of them.
async fn print_csv(session: &Session, mut request: api::ListLeadsRequest) -> Result<(), CliError> {
    let mut columns = Columns::default();
    loop {
        let page = session.look(&request, CampaignsClient::list_leads).await?;
        for lead in page.leads.iter().filter_map(|row| row.lead.as_ref()) {
            columns.widen(lead);
        }
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    // Excel reads UTF-8 only behind this mark.
    output::write_csv("\u{feff}", std::iter::once(columns.titles()))?;
    loop {
        let page = session.look(&request, CampaignsClient::list_leads).await?;
        let whole =
            |row: &api::CampaignLead| Some([Vec::from(cells(row)), columns.cells(row)?].concat());
        let Some(rows) = page.leads.iter().map(whole).collect::<Option<Vec<_>>>() else {
            return Err(CliError::Local(
                "a lead has got a new attribute meanwhile, so the list is not whole; repeat the command".to_owned(),
            ));
        };
        output::write_csv("", rows.into_iter())?;
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return Ok(());
        }
    }
}

impl List {
    pub(super) async fn run(self, session: &Session, form: Form) -> Result<(), CliError> {
        let mut request = api::ListLeadsRequest {
            campaign: self.choice.campaign.clone(),
            choice: Some(self.choice.asked()),
            tenant: session.tenant(),
            ..api::ListLeadsRequest::default()
        };
        if form == Form::Table && self.csv {
            return print_csv(session, request).await;
        }
        let mut all = api::ListLeadsReply::default();
        loop {
            let page = session.look(&request, CampaignsClient::list_leads).await?;
            all.leads.extend(page.leads);
            if form == Form::Table && all.leads.len() > TABLE_ROWS_MAX {
                all.leads.truncate(TABLE_ROWS_MAX);
                output::say(&format!("these are the first {TABLE_ROWS_MAX}; --csv prints all"));
                break;
            }
            if page.next_page_token.is_empty() {
                break;
            }
            request.page_token = page.next_page_token;
        }
        output::print(form, &all, |all| output::table(HEAD, all.leads.iter().map(cells)))
    }
}

impl Change {
    fn request(&self, session: &mut Session) -> api::ChangeLeadsRequest {
        session.allow(CHANGE_WITHIN);
        api::ChangeLeadsRequest {
            campaign: self.choice.campaign.clone(),
            choice: Some(self.choice.asked()),
            dry_run: self.dry_run,
            tenant: session.tenant(),
        }
    }

    pub(super) async fn close(self, mut session: Session, form: Form) -> Result<(), CliError> {
        let request = self.request(&mut session);
        let reply = session.change(&request, CampaignsClient::close_leads).await?;
        self.tell(form, &reply, "closed", "were closed or done already")
    }

    pub(super) async fn reopen(self, mut session: Session, form: Form) -> Result<(), CliError> {
        let request = self.request(&mut session);
        let reply = session.change(&request, CampaignsClient::reopen_leads).await?;
        self.tell(form, &reply, "open again", "were open already, or are in a call")
    }

    /// Fails for a lead that was not found, because a misspelt reference must not pass for a closed lead.
    fn tell(
        &self,
        form: Form,
        reply: &api::ChangeLeadsReply,
        done: &str,
        others: &str,
    ) -> Result<(), CliError> {
        output::print(form, reply, |reply| {
            let are = if self.dry_run { "would be" } else { "are" };
            match reply.chosen - reply.changed {
                0 => format!("{} leads {are} {done}", reply.changed),
                rest => format!("{} leads {are} {done}; {rest} {others}", reply.changed),
            }
        })?;
        let numbers = reply
            .unknown_numbers
            .iter()
            .map(|place| format!("the number at place {place} of --number"));
        let references =
            reply.unknown_references.iter().map(|text| format!("the reference {text:?}"));
        let places = reply.unknown_leads.iter().map(|place| format!("the place {place}"));
        let unknown: Vec<String> = numbers.chain(references).chain(places).collect();
        if unknown.is_empty() {
            return Ok(());
        }
        Err(CliError::Refused(format!(
            "no lead of {} has {}",
            self.choice.campaign,
            unknown.join(", ")
        )))
    }
}
