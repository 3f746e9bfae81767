//! `tandem campaign`.

mod choice;
mod export;
mod leads;
mod progress;

use clap::{Args, Subcommand};
use tandem_node::rpc::campaigns_client::CampaignsClient;
use tandem_proto::api::v1 as api;
use tandem_routing::settings::{CampaignEntry, Kind};

use super::{
    CliError, Connection, Reading,
    connect::{Session, block_on},
    options::{Put, Set},
    output,
    settings::{self, done},
};

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List campaigns, with their progress.
    #[command(after_help = "Example:\n  tandem campaign list")]
    List {
        #[command(flatten)]
        reading: Reading,
    },
    /// Create a campaign, or replace its settings. Its leads and counts stay, and so do omitted rules of consent, registers,
    /// tries and abandoned calls. A new one is paused.
    #[command(
        after_help = "Examples:\n  tandem campaign put renewals --queue sales\n  tandem campaign put spring --queue sales --mode predictive --hours daytime --needs-consent"
    )]
    Put {
        /// Name of the campaign.
        name: String,
        #[command(flatten)]
        settings: Put<CampaignEntry>,
    },
    /// Change some settings of a campaign; the others stay.
    #[command(after_help = "Example:\n  tandem campaign set renewals --keep-free 2")]
    Set {
        /// Name of the campaign.
        name: String,
        #[command(flatten)]
        settings: Set<CampaignEntry>,
    },
    /// Show a campaign's progress, results and abandoned calls, and why it calls nobody.
    #[command(
        after_help = "Examples:\n  tandem campaign show renewals\n  tandem campaign show renewals --settings"
    )]
    Show {
        /// Name of the campaign.
        name: String,
        /// Show its settings instead.
        #[arg(long)]
        settings: bool,
        #[command(flatten)]
        reading: Reading,
    },
    /// Add the leads of a spreadsheet, and correct those that it has by their reference. An import can be repeated.
    #[command(
        after_help = "Examples:\n  tandem campaign import renewals leads.csv\n  tandem campaign import renewals leads.csv --dial-region GB --column number=Home"
    )]
    Import(leads::Import),
    /// Add one lead.
    #[command(
        after_help = "Example:\n  tandem campaign add renewals +442079460123 --name 'Ann Doe' --consent 'web form'"
    )]
    Add(leads::Add),
    /// List leads, with their states and last results.
    #[command(
        after_help = "Examples:\n  tandem campaign leads renewals --name doe\n  tandem campaign leads renewals --result wrong-number --csv"
    )]
    Leads(choice::List),
    /// Take leads out of this campaign. Other campaigns may still call them.
    #[command(after_help = "Example:\n  tandem campaign close renewals --reference 1041")]
    Close(choice::Change),
    /// Call leads again that are closed, or have had their last try.
    #[command(after_help = "Example:\n  tandem campaign reopen renewals --result failed")]
    Reopen(choice::Change),
    /// Begin to call, or go on after a pause. The campaign needs --hours or --any-time.
    #[command(after_help = "Example:\n  tandem campaign start renewals")]
    Start {
        /// Name of the campaign.
        name: String,
    },
    /// Call nobody else. Calls that ring or talk go on.
    #[command(after_help = "Example:\n  tandem campaign pause renewals")]
    Pause {
        /// Name of the campaign.
        name: String,
    },
    /// Decide for an agent about the lead on their desk.
    #[command(after_help = "Example:\n  tandem campaign decide amy call")]
    Decide {
        /// Name of the agent.
        agent: String,
        /// `call` or `skip` a preview, leave the message on a `machine`, or note the person's `opt-out`.
        #[arg(value_parser = ["call", "skip", "machine", "opt-out"])]
        decision: String,
        /// For an opt-out, another contact of the agent, running or ended [default: the lead on the desk].
        #[arg(long)]
        contact: Option<String>,
    },
    /// Print every attempt as CSV, also of a campaign that has been removed.
    #[command(
        after_help = "Example:\n  tandem campaign export renewals --from 2027-01-01 > attempts.csv"
    )]
    Export(export::Export),
    /// Remove a paused or finished campaign, with its leads. Its attempts stay.
    #[command(after_help = "Example:\n  tandem campaign remove renewals")]
    Remove {
        /// Name of the campaign.
        name: String,
    },
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let (form, session) = (arguments.connection.output, Session::new(&arguments.connection)?);
    let (tenant, idempotency_key) = (session.tenant(), session.key());
    let about = |campaign| api::CampaignRequest {
        campaign,
        idempotency_key: idempotency_key.clone(),
        tenant: tenant.clone(),
    };
    let list = async |campaign, reading: Reading| {
        let request = api::ListCampaignsRequest {
            consistency: reading.consistency.into(),
            tenant: tenant.clone(),
            campaign,
        };
        session.look(&request, CampaignsClient::list).await
    };
    block_on(async {
        match arguments.command {
            Command::List { reading } => {
                output::print(form, &list(String::new(), reading).await?, progress::table)
            }
            Command::Put { name, settings } => settings::put(&session, form, name, &settings).await,
            Command::Set { name, settings } => settings::set(&session, form, name, &settings).await,
            Command::Show { name, settings: true, reading } => {
                settings::show(&session, form, (Kind::Campaign, name), reading).await
            }
            Command::Show { name, settings: false, reading } => {
                let campaign = list(name, reading).await?.campaigns.pop().unwrap_or_default();
                output::print(form, &campaign, progress::details)
            }
            Command::Import(import) => import.run(session.clone(), form).await,
            Command::Add(add) => add.run(&session, form).await,
            Command::Leads(list) => list.run(&session, form).await,
            Command::Close(change) => change.close(session.clone(), form).await,
            Command::Reopen(change) => change.reopen(session.clone(), form).await,
            Command::Start { name } => output::print(
                form,
                &session.change(&about(name), CampaignsClient::start).await?,
                progress::state,
            ),
            Command::Pause { name } => output::print(
                form,
                &session.change(&about(name), CampaignsClient::pause).await?,
                progress::state,
            ),
            Command::Decide { agent, decision, contact } => {
                let request = api::DecideLeadRequest {
                    agent,
                    contact: contact.unwrap_or_default(),
                    decision,
                    idempotency_key: session.key(),
                    tenant: session.tenant(),
                };
                output::print(form, &session.change(&request, CampaignsClient::decide).await?, done)
            }
            Command::Export(export) => export.run(&session, form).await,
            Command::Remove { name } => output::print(
                form,
                &session.change(&about(name), CampaignsClient::remove).await?,
                done,
            ),
        }
    })
}
