//! `tandem forecast`, `tandem staffing` and `tandem shift`, and what they share.

pub(super) mod forecast;
mod import;
pub(super) mod shift;
pub(super) mod staffing;
mod staffing_tables;

use clap::Args;
use jiff::{Timestamp, tz::TimeZone};
use prost::Message;
use tandem_node::{calendar::time_zone, rpc::planning_client::PlanningClient};
use tandem_proto::api::v1 as api;
use tonic::{Response, Status};

pub(super) use self::staffing_tables::safest_hour;
use crate::{
    CliError,
    connect::{ApiChannel, Session},
    output,
};

#[derive(Debug, Args)]
struct Days {
    /// First day: a date, today, tomorrow, yesterday, or a weekday from today on [default: today].
    #[arg(long, value_name = "DAY")]
    from: Option<String>,
    /// Number of days.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    days: u32,
    /// Time zone of the days, as Europe/London [default: the queue's, or the tenant's].
    #[arg(long)]
    zone: Option<String>,
}

/// A request and a reply of a call that may take longer than one request.
trait Paged {
    fn token(&mut self) -> &mut String;
}

macro_rules! paged {
    ($field:ident: $($message:ident),+) => {$(
        impl Paged for api::$message {
            fn token(&mut self) -> &mut String {
                &mut self.$field
            }
        }
    )+};
}
paged!(page_token: ForecastRequest, StaffingRequest, AdviceRequest, ShiftsRequest);
paged!(next_page_token: ForecastReply, StaffingReply, Advice, ShiftsReply, AdherenceReply);

async fn until_done<R: Paged + Clone + Message, T: Paged>(
    session: &Session,
    mut request: R,
    call: impl AsyncFn(&mut PlanningClient<ApiChannel>, R) -> Result<Response<T>, Status> + Copy,
) -> Result<T, CliError> {
    /// Requests after which the person at the terminal hears that the work goes on.
    const QUIET_REQUESTS: u32 = 5;
    let mut requests = 0;
    loop {
        let mut reply = session.look(&request, call).await?;
        if reply.token().is_empty() {
            return Ok(reply);
        }
        std::mem::swap(request.token(), reply.token());
        requests += 1;
        if requests == QUIET_REQUESTS {
            output::say("The node is still working on this. Ctrl-C gives it up.");
        }
    }
}

pub(super) async fn advice(
    session: &Session,
    zone: Option<String>,
) -> Result<api::Advice, CliError> {
    let request =
        api::AdviceRequest { time_zone: zone.unwrap_or_default(), page_token: String::new() };
    until_done(session, request, PlanningClient::advise).await
}

async fn overview(session: &Session) -> Result<api::PlanningOverview, CliError> {
    let request = api::GetPlanningRequest {
        consistency: api::Consistency::Linearizable.into(),
        tenant: session.tenant(),
    };
    session.look(&request, PlanningClient::get).await
}

/// This machine's time zone; empty if it has no name that a node knows.
fn own_zone() -> String {
    TimeZone::system()
        .iana_name()
        .and_then(|name| time_zone(name).ok())
        .map(|(name, _)| name)
        .unwrap_or_default()
}

fn say_notes(notes: &[String]) {
    notes.iter().for_each(|note| output::say(&format!("Note: {}", output::printable(note))));
}

/// Shows times in the zone of a reply.
struct Clock(TimeZone);

impl Clock {
    fn of(zone: &str) -> Self {
        Self(time_zone(zone).map_or(TimeZone::UTC, |(_, zone)| zone))
    }

    fn show(&self, utc_ms: u64, form: &str) -> String {
        let at = Timestamp::from_millisecond(utc_ms.cast_signed()).unwrap_or(Timestamp::MAX);
        at.to_zoned_datetime(self.0.clone()).strftime(form).to_string()
    }

    fn day(&self, utc_ms: u64) -> String {
        self.show(utc_ms, "%a %Y-%m-%d")
    }

    fn minute(&self, utc_ms: u64) -> String {
        self.show(utc_ms, "%a %Y-%m-%d %H:%M")
    }

    /// With the offset, because clocks repeat an hour when summer time ends.
    fn for_programs(&self, utc_ms: u64) -> String {
        self.show(utc_ms, "%Y-%m-%dT%H:%M:%S%:z")
    }
}

/// For a table: small amounts keep one decimal.
fn amount(value: f64) -> String {
    if value < 100.0 && (value * 10.0).round() % 10.0 != 0.0 {
        format!("{value:.1}")
    } else {
        format!("{value:.0}")
    }
}

fn percent(value: Option<f64>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| format!("{value:.0} %"))
}

/// For CSV.
fn number(value: Option<f64>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}
