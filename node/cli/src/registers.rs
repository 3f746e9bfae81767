//! `tandem callers load`: a regulator's register becomes part of a list.

use std::path::PathBuf;

use clap::Args;
use jiff::{Timestamp, civil::Date, tz::TimeZone};
use tandem_cluster::limits::REGISTER_PART_NUMBERS_MAX;
use tandem_node::{
    callers::register::{Earlier, Rules, Unreadable},
    rpc::{callers_client::CallersClient, sessions_client::SessionsClient},
};
use tandem_numbers::{Plan, Reader};
use tandem_proto::api::v1::{self as api, load_register_request::Step};
use tandem_routing::name::Name;
use tonic::{Code, Response};

use super::{
    CliError,
    connect::{ApiChannel, Session},
    import::{self, Importing, Understood},
    output::{self, Form},
    register_files::{self, Register},
    saved::READING_HEADING,
};

#[derive(Debug, Args)]
#[command(mut_arg("column", import::roles("number, area-code")))]
pub(super) struct Load {
    /// Name of the list.
    list: String,
    /// The register's files, or "-" for standard input. A line has one number, an area code and a number, or a row of a
    /// table.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Country by whose rules numbers without + are read, as DE [default: the tenant's dial region].
    #[arg(long, value_name = "REGION", value_parser = region, help_heading = READING_HEADING)]
    dial_region: Option<&'static Plan>,
    /// Day on which the regulator issued it, as 2026-12-01 [default: today].
    #[arg(long, value_name = "DATE", value_parser = date)]
    date: Option<Date>,
    /// Keep what was loaded into this list before. Without it, these files replace that.
    #[arg(long)]
    add: bool,
    /// Do not ask before these files replace a register that has more than twice as many numbers.
    #[arg(long)]
    yes: bool,
    /// Leave out the lines that have no number, and say how many. Without it, such a line stops the load.
    #[arg(long)]
    skip_unreadable: bool,
    #[command(flatten)]
    importing: Importing,
}

fn region(text: &str) -> Result<&'static Plan, String> {
    tandem_numbers::Plan::named(text).map_err(|error| error.to_string())
}

fn date(text: &str) -> Result<Date, String> {
    let date: Date = text
        .trim()
        .parse()
        .map_err(|_| "write the year, the month and the day, as 2026-12-01".to_owned())?;
    // A node of 0.4.0 does not check the date of a plan. The day may have begun earlier in the east.
    if date
        .yesterday()
        .is_ok_and(|before| before > TimeZone::UTC.to_datetime(Timestamp::now()).date())
    {
        return Err("the register's date is in the future".to_owned());
    }
    Ok(date)
}

/// Only a node knows of which areas a list has a register, and how much room the registers have left.
async fn check(session: &Session, begin: api::RegisterBegin) -> Result<(), CliError> {
    // A node's refusal of the name would look like that of a node of 0.4.0 below.
    begin.list.parse::<Name>().map_err(|error| CliError::Local(format!("list: {error}")))?;
    let is_whole = begin.changed_areas.is_empty();
    let request = api::LoadRegisterRequest {
        tenant: session.tenant(),
        step: Some(Step::Check(begin)),
        ..api::LoadRegisterRequest::default()
    };
    let ask = async |client: &mut CallersClient<ApiChannel>, request: api::LoadRegisterRequest| {
        match client.load_register(request).await {
            // A node of 0.4.0 does not know this step, but can load a whole register.
            Err(status) if is_whole && status.code() == Code::InvalidArgument => {
                output::say(&format!(
                    "the load may still be refused, because the node has not checked it: {}",
                    status.message()
                ));
                Ok(Response::new(api::LoadRegisterReply::default()))
            }
            reply => reply,
        }
    };
    session.look(&request, ask).await.map(drop)
}

impl Load {
    /// For a file that is too long for `callers add`.
    pub(super) fn adding(list: String, file: PathBuf, importing: Importing) -> Self {
        Self {
            list,
            files: vec![file],
            dial_region: None,
            date: None,
            add: true,
            yes: false,
            skip_unreadable: false,
            importing,
        }
    }

    /// All files are read before anything is sent. The earlier load protects until this one is whole.
    pub(super) async fn run(self, session: &Session, form: Form) -> Result<(), CliError> {
        let known = super::callers::known_lists(session).await?;
        let reader = Reader {
            plan: self.dial_region.or(Plan::of_region(&known.dial_region)),
            ..Reader::default()
        };
        let unreadable =
            if self.skip_unreadable { Unreadable::IsSkipped } else { Unreadable::Stops };
        let before = known.lists.iter().find(|list| list.name == self.list);
        let before = before.map_or(0, |list| list.registered);
        let rules = Rules {
            reader,
            unreadable,
            saved: self.importing.saved_as(),
            columns: self.importing.column.clone(),
            earlier: Earlier::of(before, self.add),
        };
        let Register { numbers, notes, changed_areas } = register_files::read(&self.files, &rules)?;
        let understood = Understood { notes, values: Vec::new() };
        let date =
            self.date.unwrap_or_else(|| TimeZone::system().to_datetime(Timestamp::now()).date());
        let midnight = TimeZone::UTC.to_timestamp(date.to_datetime(jiff::civil::Time::midnight()));
        let date_utc_ms = midnight.ok().and_then(|at| u64::try_from(at.as_millisecond()).ok());
        let date_utc_ms = date_utc_ms
            .ok_or_else(|| CliError::Local("--date is before 1970; check its year".to_owned()))?;
        let read_as = rules
            .reader
            .plan
            .map(|plan| format!("; those without + were read as numbers of {plan}"));
        let read_as = read_as.unwrap_or_default();
        let begin = api::RegisterBegin {
            list: self.list.clone(),
            date_utc_ms,
            changed_areas: Vec::from_iter(changed_areas),
            numbers: numbers.len() as u64,
        };
        if self.importing.dry_run {
            check(session, begin).await?;
            let removed = if self.add { 0 } else { before };
            let mut details = vec![format!(
                "{} numbers of {date} would be loaded into {}{read_as}",
                numbers.len(),
                self.list
            )];
            if removed > 0 {
                details.push(format!(
                    "they would replace all {before} of its register; --add keeps those"
                ));
            }
            details.extend(rules.earlier.caveat().map(str::to_owned));
            let added = numbers.len() as u64;
            let plan =
                import::Plan { understood, details, added, removed, ..import::Plan::default() };
            plan.print(form, "numbers")?;
            return self.warn_if_unused(session, &known).await;
        }
        understood.say();
        let doubt = rules.earlier.doubt(&self.list, before, numbers.len());
        if let Some(doubt) = doubt.filter(|_| !self.yes) {
            output::say(&format!("{doubt}; --add keeps them"));
            output::confirm()?;
        }
        let step = async |load, step, key: &str| {
            let (tenant, idempotency_key) = (session.tenant(), format!("{}/{key}", session.key()));
            let request =
                api::LoadRegisterRequest { tenant, idempotency_key, load, step: Some(step) };
            session.change(&request, CallersClient::load_register).await
        };
        let begun = step(0, Step::Begin(begin), "begin").await?;
        let mut after = 0;
        for part in numbers.chunks(REGISTER_PART_NUMBERS_MAX) {
            let sent = step(
                begun.load,
                Step::Part(api::RegisterPart { after, numbers: part.to_vec() }),
                "part",
            )
            .await;
            sent.inspect_err(|_| {
                output::say(
                    "the load has broken off, and the list is as before: repeat the command",
                )
            })?;
            after = part.last().copied().unwrap_or(after);
        }
        let reply = step(
            begun.load,
            Step::Finish(api::RegisterFinish { keep_earlier: self.add }),
            "finish",
        )
        .await?;
        output::say(&format!(
            "{} numbers of {date} are loaded into {}{read_as}",
            numbers.len(),
            self.list
        ));
        self.warn_if_unused(session, &known).await?;
        output::print(form, &reply, |_| "done".to_owned())
    }

    async fn warn_if_unused(
        &self,
        session: &Session,
        known: &api::ListCallerListsReply,
    ) -> Result<(), CliError> {
        if !known.lists.iter().any(|list| list.name == self.list && list.do_not_call) {
            let own = session.look(&api::WhoAmIRequest {}, SessionsClient::who_am_i).await?.tenant;
            let who = if own.is_empty() { "you run" } else { "the cluster's administrator runs" };
            let tenant = [own, session.tenant()].into_iter().find(|name| !name.is_empty());
            output::say(&format!(
                "they protect nobody until {who} `tandem tenant set {} --do-not-call-list +{}`",
                tenant.as_deref().unwrap_or("default"),
                self.list
            ));
        }
        Ok(())
    }
}
