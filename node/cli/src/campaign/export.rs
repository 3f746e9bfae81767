//! `campaign export`: every attempt, page by page.

use clap::Args;
use jiff::Timestamp;
use tandem_node::{leads::zone_named, rpc::campaigns_client::CampaignsClient};
use tandem_proto::api::v1 as api;

use crate::{
    CliError,
    connect::Session,
    moments,
    output::{self, Form},
};

const HEAD: [&str; 21] = [
    "attempt",
    "lead",
    "began",
    "local_time",
    "number",
    "name",
    "reference",
    "time_zone",
    "consent_source",
    "consent_ends",
    "try",
    "mode",
    "shown_number",
    "ring_s",
    "lasted_s",
    "result",
    "opted_out",
    "agent",
    "contact",
    "message",
    "outcome",
];

#[derive(Debug, Args)]
pub(super) struct Export {
    /// Name of the campaign.
    campaign: String,
    /// Only attempts from this day or time on, as 2027-01-01.
    #[arg(long, value_name = "TIME", value_parser = moments::from)]
    from: Option<Timestamp>,
    /// Only attempts up to the end of this day, or up to this time.
    #[arg(long, value_name = "TIME", value_parser = moments::to)]
    to: Option<Timestamp>,
}

impl Export {
    pub(super) async fn run(self, session: &Session, form: Form) -> Result<(), CliError> {
        let mut request = api::ListAttemptsRequest {
            campaign: self.campaign,
            from_utc_ms: moments::utc_ms(self.from),
            to_utc_ms: moments::utc_ms(self.to),
            page_token: String::new(),
            tenant: session.tenant(),
        };
        let mut all = api::ListAttemptsReply::default();
        loop {
            let page = session.look(&request, CampaignsClient::list_attempts).await?;
            match form {
                Form::Json => all.attempts.extend(page.attempts),
                Form::Table if request.page_token.is_empty() => {
                    // Excel reads UTF-8 only behind this mark, and a later page may have any name.
                    output::write_csv(
                        "\u{feff}",
                        std::iter::once(HEAD.map(str::to_owned).to_vec())
                            .chain(page.attempts.into_iter().map(cells)),
                    )?;
                }
                Form::Table => output::write_csv("", page.attempts.into_iter().map(cells))?,
            }
            if page.next_page_token.is_empty() {
                return output::print(form, &all, |_| String::new());
            }
            request.page_token = page.next_page_token;
        }
    }
}

fn cells(row: api::CampaignAttempt) -> Vec<String> {
    let moment = |utc_ms: u64| {
        Timestamp::from_millisecond(utc_ms.cast_signed()).ok().filter(|at| at.as_millisecond() > 0)
    };
    let in_utc = |utc_ms| moment(utc_ms).map(|at| format!("{at:.3}")).unwrap_or_default();
    let local = moment(row.began_utc_ms)
        .zip(zone_named(&row.time_zone).ok())
        .map(|(at, (_, zone))| zone.to_datetime(at).strftime("%F %T").to_string());
    let seconds = |ms: u64| format!("{}.{:03}", ms / 1_000, ms % 1_000);
    vec![
        row.id.to_string(),
        row.lead.to_string(),
        in_utc(row.began_utc_ms),
        local.unwrap_or_default(),
        row.number,
        row.name,
        row.reference,
        row.time_zone,
        row.consent_source,
        in_utc(row.consent_ends_utc_ms),
        row.try_number.to_string(),
        row.mode,
        row.shown_number,
        seconds(row.ring_ms),
        seconds(row.lasted_ms),
        row.result,
        row.has_opted_out.to_string(),
        row.agent,
        row.contact,
        row.message.join(" "),
        row.outcome,
    ]
}
