//! `tandem staffing`.

use clap::{Args, Subcommand, value_parser};
use serde_json::json;
use tandem_node::rpc::planning_client::PlanningClient;
use tandem_planning::erlang::Load;
use tandem_proto::api::v1 as api;

use super::{
    Days, advice, say_notes,
    staffing_tables::{self as tables, By},
    until_done,
};
use crate::{
    CliError, Connection,
    connect::{Session, block_on},
    output::{self, Form},
};

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show the agents that the forecast needs beside those that the shifts bring, and the service level to expect.
    #[command(
        after_help = "Examples:\n  tandem staffing show --from monday\n  tandem staffing show --from monday --days 7 --by skill\n  tandem staffing show --queue sales --site lon --csv"
    )]
    Show {
        #[command(flatten)]
        days: Days,
        #[command(flatten)]
        choice: Choice,
        /// Only this site's part of the agents.
        #[arg(long)]
        site: Option<String>,
        #[command(flatten)]
        rows: Rows,
        /// Leave the service level out, which is quicker.
        #[arg(long)]
        need_only: bool,
    },
    /// Show the service level that would remain without a site, and how many more agents would hold it.
    #[command(
        after_help = "Examples:\n  tandem staffing without par --from monday --at lon\n  tandem staffing without --from tomorrow --csv"
    )]
    Without {
        /// Sites that are lost together [default: each in turn].
        #[arg(value_name = "SITE")]
        lost: Vec<String>,
        /// Site of the further agents [default: all that are left].
        #[arg(long, value_name = "SITE")]
        at: Option<String>,
        #[command(flatten)]
        days: Days,
        #[command(flatten)]
        choice: Choice,
        #[command(flatten)]
        rows: Rows,
    },
    /// Suggest how many people of each shift pattern would cover a week's need.
    #[command(after_help = "Example:\n  tandem staffing suggest --from monday --skill french")]
    Suggest {
        /// First day: a date, today, tomorrow, or a weekday from today on [default: today].
        #[arg(long, value_name = "DAY")]
        from: Option<String>,
        /// Number of days.
        #[arg(long, value_name = "N", default_value_t = 7, value_parser = value_parser!(u32).range(1..))]
        days: u32,
        #[command(flatten)]
        choice: Choice,
        /// Only this site's part of the need.
        #[arg(long)]
        site: Option<String>,
    },
    /// Name the safest hour of the next seven days for each drill, and propose weights that follow the shifts. Changes nothing.
    #[command(after_help = "Example:\n  tandem staffing advise")]
    Advise {
        /// Time zone of the hours [default: the default tenant's].
        #[arg(long)]
        zone: Option<String>,
    },
    /// Work out the agents for one load by Erlang A, or by Erlang C without --patience. This needs no cluster.
    #[command(
        after_help = "Example:\n  tandem staffing calculate --contacts 100 --minutes 30 --handling 180 --patience 120"
    )]
    Calculate(Calculation),
}

#[derive(Debug, Args)]
struct Choice {
    /// Only this queue.
    #[arg(long)]
    queue: Option<String>,
    /// Only the queues that ask for this skill.
    #[arg(long)]
    skill: Option<String>,
    /// The queues of all tenants.
    #[arg(long, conflicts_with = "queue")]
    all_tenants: bool,
}

#[derive(Debug, Args)]
struct Rows {
    /// What a row stands for [default: hour; with --csv: quarter].
    #[arg(long, value_enum)]
    by: Option<By>,
    /// Print CSV for a spreadsheet.
    #[arg(long)]
    csv: bool,
}

#[derive(Debug, Args)]
struct Calculation {
    /// Contacts that come in --minutes.
    #[arg(long, value_name = "N", value_parser = above_zero)]
    contacts: f64,
    /// Length of that time.
    #[arg(long, value_name = "N", default_value_t = 15.0, value_parser = above_zero)]
    minutes: f64,
    /// Mean of talk and wrap-up.
    #[arg(long, value_name = "SECONDS", value_parser = above_zero)]
    handling: f64,
    /// Mean time after which a waiting caller hangs up.
    #[arg(long, value_name = "SECONDS", value_parser = value_parser!(u32).range(1..=86_400))]
    patience: Option<u32>,
    /// A caller who waits no longer is answered in time.
    #[arg(long, value_name = "SECONDS", default_value_t = 20)]
    answer_within: u32,
    /// Share of all callers who should be answered in time.
    #[arg(long, value_name = "PERCENT", default_value_t = 80, value_parser = value_parser!(u32).range(1..=99))]
    service_level: u32,
    /// Share of the scheduled time that is lost.
    #[arg(long, value_name = "PERCENT", default_value_t = 0, value_parser = value_parser!(u32).range(..=90))]
    absence: u32,
    /// Show what so many agents at work achieve, instead of finding their number.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(..=1_000_000))]
    agents: Option<u32>,
}

fn above_zero(text: &str) -> Result<f64, String> {
    let number = text.parse().ok().filter(|number| (1e-6..=1e7).contains(number));
    number.ok_or_else(|| "give a number above 0, and up to 10000000".to_owned())
}

impl Rows {
    fn by(&self) -> By {
        self.by.unwrap_or(if self.csv { By::Quarter } else { By::Hour })
    }
}

fn request(
    session: &Session,
    Days { from, days, zone }: Days,
    choice: Choice,
    site: Option<String>,
) -> api::StaffingRequest {
    let [from, time_zone, queue, skill, site] =
        [from, zone, choice.queue, choice.skill, site].map(Option::unwrap_or_default);
    let (all_tenants, tenant) = (choice.all_tenants, session.tenant());
    api::StaffingRequest {
        from,
        days,
        time_zone,
        queue,
        skill,
        site,
        all_tenants,
        tenant,
        ..<_>::default()
    }
}

pub(crate) fn run(Arguments { command, connection }: Arguments) -> Result<(), CliError> {
    let form = connection.output;
    let staffing = async |session: &Session, request| {
        until_done(session, request, PlanningClient::staffing).await
    };
    block_on(async {
        match command {
            Command::Calculate(calculation) => calculate(&calculation, form),
            Command::Show { days, choice, site, rows, need_only } => {
                let session = Session::new(&connection)?;
                let reply = staffing(
                    &session,
                    api::StaffingRequest { need_only, ..request(&session, days, choice, site) },
                )
                .await?;
                say_notes(&reply.notes);
                if rows.csv {
                    return tables::need_as_csv(&reply, rows.by());
                }
                output::print(form, &reply, |reply| tables::need(reply, rows.by()))
            }
            Command::Suggest { from, days, choice, site } => {
                let (session, days) = (Session::new(&connection)?, Days { from, days, zone: None });
                let reply = staffing(
                    &session,
                    api::StaffingRequest {
                        need_only: true,
                        ..request(&session, days, choice, site)
                    },
                )
                .await?;
                say_notes(&reply.notes);
                output::print(form, &reply, tables::suggestion)
            }
            Command::Advise { zone } => {
                let reply = advice(&Session::new(&connection)?, zone).await?;
                say_notes(&reply.notes);
                output::print(form, &reply, tables::advice)
            }
            Command::Without { lost, at, days, choice, rows } => {
                let session = Session::new(&connection)?;
                let asked = api::StaffingRequest {
                    help_at: at.unwrap_or_default(),
                    ..request(&session, days, choice, None)
                };
                let mut losses = vec![lost];
                if losses[0].is_empty() {
                    let sites = staffing(
                        &session,
                        api::StaffingRequest { need_only: true, ..asked.clone() },
                    )
                    .await?
                    .by_site;
                    losses = sites
                        .into_iter()
                        .filter(|site| site.name != asked.help_at)
                        .map(|site| vec![site.name])
                        .collect();
                }
                let mut replies = Vec::new();
                for lost_sites in losses {
                    let name = lost_sites.join(" and ");
                    replies.push((
                        name,
                        staffing(&session, api::StaffingRequest { lost_sites, ..asked.clone() })
                            .await?,
                    ));
                }
                let Some((_, first)) = replies.first() else {
                    return Err(CliError::Refused("no site has agents for these queues; add agents, or `tandem shift pattern --staff`".to_owned()));
                };
                say_notes(&first.notes);
                if rows.csv {
                    return tables::losses_as_csv(&replies, rows.by());
                }
                let as_json: Vec<_> = replies
                    .iter()
                    .map(|(lost, staffing)| json!({"lost": lost, "staffing": staffing}))
                    .collect();
                output::print(form, &json!({"losses": as_json}), |_| {
                    replies
                        .iter()
                        .map(|(lost, reply)| tables::loss(lost, reply, rows.by()))
                        .collect::<Vec<_>>()
                        .join("\n\n")
                })
            }
        }
    })
}

fn calculate(asked: &Calculation, form: Form) -> Result<(), CliError> {
    const ERLANGS_MAX: f64 = 100_000.0;
    const CONTACTS_PER_S_MAX: f64 = 1_000.0;
    let load = Load {
        contacts_per_s: asked.contacts / (60.0 * asked.minutes),
        handling_s: asked.handling,
        patience_s: asked.patience.map(f64::from),
        within_s: asked.answer_within.into(),
    };
    if load.erlangs() > ERLANGS_MAX || load.contacts_per_s > CONTACTS_PER_S_MAX {
        return Err(CliError::Refused(format!(
            "this load would keep more than {ERLANGS_MAX} agents busy, or has more than {CONTACTS_PER_S_MAX} contacts a second; check --contacts and --minutes"
        )));
    }
    let agents =
        asked.agents.unwrap_or_else(|| load.agents_for(f64::from(asked.service_level) / 100.0));
    let (service, scheduled) = (load.service(agents), (agents * 100).div_ceil(100 - asked.absence));
    let occupancy = (load.erlangs() * (1.0 - service.abandoned) / f64::from(agents)).min(1.0);
    let shares = [service.in_time, service.waiting, service.abandoned, occupancy]
        .map(|share| (share * 1e6).round() / 1e4);
    let [service_level, waiting, abandoned, occupancy] = shares;
    let result = json!({
        "agents": agents, "scheduled": scheduled, "erlangs": load.erlangs(), "service_level": service_level,
        "waiting": waiting, "abandoned": abandoned, "occupancy": occupancy,
    });
    output::print(form, &result, |_| {
        let [level, waiting, abandoned, occupancy] = shares.map(|share| format!("{share:.1} %"));
        let head = ["agents", "with absence", "service level", "must wait", "hang up", "occupancy"];
        output::table(
            head,
            [[agents.to_string(), scheduled.to_string(), level, waiting, abandoned, occupancy]],
        )
    })
}
