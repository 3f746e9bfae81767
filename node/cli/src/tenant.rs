//! `tandem tenant`.

use clap::{Args, Subcommand};
use tandem_proto::api::v1::{
    ListTenantsReply, ListTenantsRequest, PutTenantRequest, RemoveTenantRequest,
    preview_change_request::Change,
};
use tandem_routing::settings::{Entry, Kind, SettingsSpec, TenantEntry, Values};

use super::{
    CliError, Connection, Reading,
    connect::{Session, block_on},
    options::{Put, Set},
    output, settings, warnings,
};
use tandem_node::{center_config::wire::Wire, rpc::tenants_client::TenantsClient};

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create a tenant, or replace all its settings. Quotas that you omit are unlimited.
    #[command(
        after_help = "Examples:\n  tandem tenant put acme --queues 20 --numbers 50 --agents 200 --contacts 500\n  tandem queue list --tenant acme      (everything else takes --tenant, or TANDEM_TENANT)"
    )]
    Put {
        /// Name of the tenant.
        name: String,
        #[command(flatten)]
        settings: Put<TenantEntry>,
    },
    /// Change some settings of a tenant; the others stay.
    #[command(
        after_help = "Examples:\n  tandem tenant set acme --agents 300 --reset contacts\n  tandem tenant set default --break-reason 1=lunch --break-reason 2=training"
    )]
    Set {
        /// Name of the tenant.
        name: String,
        #[command(flatten)]
        settings: Set<TenantEntry>,
    },
    /// Show all settings of a tenant.
    #[command(after_help = "Example:\n  tandem tenant show default")]
    Show {
        /// Name of the tenant.
        name: String,
        #[command(flatten)]
        reading: Reading,
    },
    /// List tenants with their usage and quotas.
    #[command(after_help = "Example:\n  tandem tenant list")]
    List {
        #[command(flatten)]
        reading: Reading,
    },
    /// Remove a tenant that owns nothing.
    #[command(after_help = "Example:\n  tandem tenant remove acme")]
    Remove {
        /// Name of the tenant.
        name: String,
    },
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let form = arguments.connection.output;
    let session = Session::new(&arguments.connection)?;
    let key = session.key();
    block_on(async {
        match arguments.command {
            Command::Set { name, settings } => settings::set(&session, form, name, &settings).await,
            Command::Show { name, reading } => {
                settings::show(&session, form, (Kind::Tenant, name), reading).await
            }
            Command::Put { name, settings } => {
                let (values, extras) = settings.values()?;
                let all = TenantEntry::of_values(&values).map(|entry| {
                    let given = SettingsSpec::extras(&Values::new(), &entry).changes;
                    [SettingsSpec::put(&entry).changes, given].concat()
                });
                let all = all.unwrap_or_default();
                // Without extras it is the call that nodes of every release know.
                if !extras.is_empty() {
                    return settings::create::<TenantEntry>(&session, form, name, &all).await;
                }
                let tried = settings::request(&session, Kind::Tenant, name.clone(), &all);
                let changes = warnings::warn(&session, Change::ChangeSettings(tried)).await?;
                let quotas = Some(Wire::of_values(values));
                let request = PutTenantRequest { name, quotas, idempotency_key: key };
                let reply = session.change(&request, TenantsClient::put).await?;
                settings::tell_removed::<TenantEntry>(&changes);
                output::print(form, &reply, |_| "done".to_owned())
            }
            Command::List { reading } => {
                let request = ListTenantsRequest { consistency: reading.consistency.into() };
                let reply = session.look(&request, TenantsClient::list).await?;
                output::print(form, &reply, table)
            }
            Command::Remove { name } => {
                let request = RemoveTenantRequest { name, idempotency_key: key };
                let reply = session.change(&request, TenantsClient::remove).await?;
                output::print(form, &reply, |_| "done".to_owned())
            }
        }
    })
}

fn table(reply: &ListTenantsReply) -> String {
    let of = |has: u32, may: Option<u32>| match may {
        Some(may) => format!("{has} of {may}"),
        None => has.to_string(),
    };
    let rows = reply.tenants.iter().map(|tenant| {
        let quotas = tenant.quotas.unwrap_or_default();
        [
            tenant.name.clone(),
            of(tenant.queues, quotas.queues),
            of(tenant.numbers, quotas.numbers),
            of(tenant.agents, quotas.agents),
            of(tenant.contacts, quotas.contacts),
        ]
    });
    output::table(["tenant", "queues", "numbers", "agents", "contacts"], rows)
}
