//! `tandem site`.

use std::time::Duration;

use clap::{Args, Subcommand};
use tandem_proto::api::v1::{
    ListSitesReply, ListSitesRequest, ServeAloneRequest, SetSiteCapRequest, SetSiteStateRequest,
    SetSiteWeightRequest, Site, SiteChangedReply, preview_change_request::Change,
};
use tandem_routing::settings::SiteEntry;

use super::{
    CliError, Connection, Consistency, Form, Reading,
    connect::{Session, block_on},
    options::Set,
    output, settings, warnings,
};
use tandem_node::rpc::sites_client::SitesClient;

/// How often a drain is looked at.
const LOOK_EVERY: Duration = Duration::from_millis(500);

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List sites and their load.
    #[command(after_help = "Example:\n  tandem site list --output json")]
    List {
        #[command(flatten)]
        reading: Reading,
    },
    /// Reopen a drained or closed site: its agents get new contacts, and its trunks accept new
    /// callers.
    #[command(after_help = "Example:\n  tandem site open lon")]
    Open {
        /// Name of the site.
        site: String,
    },
    /// Stop offering contacts to a site's agents. Conversations continue, and other sites serve the
    /// waiting contacts.
    #[command(
        after_help = "Examples:\n  tandem site drain lon\n  tandem site drain lon --wait      (until nobody rings or talks there)"
    )]
    Drain {
        /// Name of the site.
        site: String,
        /// Wait until the site's agents have finished their contacts, and show how many remain.
        #[arg(long)]
        wait: bool,
    },
    /// Drain a site, and make its trunks refuse new callers with SIP status 503, so that carriers
    /// send them elsewhere.
    #[command(after_help = "Example:\n  tandem site close lon")]
    Close {
        /// Name of the site.
        site: String,
    },
    /// Tell a standby that is cut off to serve its site alone now, also if it was stopped in order,
    /// or the site is drained or closed. Send this to the standby.
    #[command(after_help = "Example:\n  tandem site serve-alone lon --node 192.0.2.10:7200")]
    ServeAlone {
        /// Name of the site. It must have --when-cut-off serve.
        site: String,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Limit how many contacts a site's agents have at once, ringing or talking. While the site is
    /// at its cap, other sites serve the callers who prefer it.
    #[command(after_help = "Examples:\n  tandem site cap lon 200\n  tandem site cap lon none")]
    Cap {
        /// Name of the site.
        site: String,
        /// Maximum number of contacts, or "none" to remove the cap.
        #[arg(value_name = "CONTACTS|none", value_parser = cap)]
        contacts_max: Cap,
    },
    /// Change some settings of a site; the others stay.
    #[command(after_help = "Example:\n  tandem site set lon --weight 50 --reset contacts-max")]
    Set {
        /// Name of the site.
        name: String,
        #[command(flatten)]
        settings: Set<SiteEntry>,
    },
    /// Set a site's share of the contacts in queues with --site-choice weighted.
    #[command(after_help = "Example:\n  tandem site weight lon 50")]
    Weight {
        /// Name of the site.
        site: String,
        /// New weight, from 0 to 100. With 0, the site's agents get no contacts from any queue.
        weight: u32,
    },
}

/// How many contacts at once; `None`: no cap.
#[derive(Debug, Clone, Copy)]
struct Cap(Option<u32>);

fn cap(text: &str) -> Result<Cap, String> {
    if text == "none" {
        return Ok(Cap(None));
    }
    let most = text.parse().map_err(|_| format!("{text:?} is neither a number nor none"))?;
    Ok(Cap(Some(most)))
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let form = arguments.connection.output;
    let session = Session::new(&arguments.connection)?;
    block_on(async {
        match arguments.command {
            Command::List { reading } => {
                let reply = list(&session, reading.consistency).await?;
                output::print(form, &reply, table)
            }
            Command::Set { name, settings } => settings::set(&session, form, name, &settings).await,
            Command::Open { site } => set_state(&session, form, site, "open").await,
            Command::Close { site } => set_state(&session, form, site, "closed").await,
            Command::Drain { site, wait: false } => {
                set_state(&session, form, site, "draining").await
            }
            Command::Drain { site, wait: true } => {
                set_state(&session, form, site.clone(), "draining").await?;
                until_drained(&session, &site).await
            }
            Command::ServeAlone { site, yes } => {
                if !yes {
                    output::say(&format!(
                        "{site} will take callers alone. Other sites may ring the same agents until the link is back."
                    ));
                    output::confirm()?;
                }
                let request = ServeAloneRequest { site };
                let reply = session.change(&request, SitesClient::serve_alone).await?;
                output::print(form, &reply, |_| {
                    format!("{} serves alone, and merges when the link is back", request.site)
                })
            }
            Command::Cap { site, contacts_max: Cap(contacts_max) } => {
                let request =
                    SetSiteCapRequest { site, contacts_max, idempotency_key: session.key() };
                if contacts_max == Some(0) {
                    warnings::warn(&session, Change::SetSiteCap(request.clone())).await?;
                }
                let reply = session.change(&request, SitesClient::set_cap).await?;
                output::print(form, &reply, |_| "done".to_owned())
            }
            Command::Weight { site, weight } => {
                let request = SetSiteWeightRequest { site, weight, idempotency_key: session.key() };
                if weight == 0 {
                    warnings::warn(&session, Change::SetSiteWeight(request.clone())).await?;
                }
                let reply = session.change(&request, SitesClient::set_weight).await?;
                output::print(form, &reply, changed)
            }
        }
    })
}

pub(super) async fn list(
    session: &Session,
    consistency: Consistency,
) -> Result<ListSitesReply, CliError> {
    let request = ListSitesRequest { consistency: consistency.into() };
    session.look(&request, SitesClient::list).await
}

async fn set_state(
    session: &Session,
    form: Form,
    site: String,
    state: &str,
) -> Result<(), CliError> {
    let request =
        SetSiteStateRequest { site, state: state.to_owned(), idempotency_key: session.key() };
    if state != "open" {
        warnings::warn(session, Change::SetSiteState(request.clone())).await?;
    }
    let reply = session.change(&request, SitesClient::set_state).await?;
    output::print(form, &reply, changed)
}

async fn until_drained(session: &Session, name: &str) -> Result<(), CliError> {
    let mut before = None;
    loop {
        let sites = list(session, Consistency::Linearizable).await?.sites;
        let site = sites.into_iter().find(|site| site.name == name);
        let Some(Site { talking, ringing, .. }) = site else {
            return Err(CliError::Refused(format!("there is no site {name} any more")));
        };
        if before != Some((talking, ringing)) {
            output::say(&format!("{name}: {talking} talk, {ringing} ring"));
            before = Some((talking, ringing));
        }
        if talking + ringing == 0 {
            output::say(&format!("{name} is drained"));
            return Ok(());
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

fn changed(reply: &SiteChangedReply) -> String {
    let follow = if reply.more_follow { ", more follow" } else { "" };
    format!("done; {} waiting contacts prefer another site now{follow}", reply.moved)
}

fn table(reply: &ListSitesReply) -> String {
    let head = [
        "site",
        "region",
        "state",
        "weight",
        "cap",
        "logged in",
        "ready",
        "ringing",
        "talking",
        "waiting",
        "callers",
        "nodes",
        "standby",
    ];
    let rows = reply.sites.iter().map(|site| {
        [
            site.name.clone(),
            site.region.clone(),
            site.state.clone(),
            site.weight.to_string(),
            site.contacts_max.map_or_else(|| "-".to_owned(), |most| most.to_string()),
            site.agents_logged_in.to_string(),
            site.agents_ready.to_string(),
            site.ringing.to_string(),
            site.talking.to_string(),
            site.waiting.to_string(),
            site.callers.to_string(),
            site.nodes.join(" "),
            site.standby.clone(),
        ]
    });
    output::table_without_empty_end(head, rows)
}
