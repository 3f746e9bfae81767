//! `tandem host`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use tandem_node::rpc::hosts_client::HostsClient;
use tandem_proto::api::v1 as api;

use super::{
    CliError, Connection, Reading,
    connect::{Session, block_on},
    output::{self, or_dash},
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
    /// Let a tenant's ask steps and webhooks reach a host, or set the token that ask steps send there.
    #[command(
        after_help = "Examples:\n  tandem host put crm.acme.example --tenant acme\n  tandem host put crm.example.net:8443 --token-file crm.token"
    )]
    Put {
        /// Name or address of the host, with its port unless that is 443.
        host: String,
        /// File with a token for the header Authorization, or - for standard input. Without it, the token stays as it is.
        #[arg(long, value_name = "FILE")]
        token_file: Option<PathBuf>,
    },
    /// List the hosts that a tenant may reach.
    #[command(after_help = "Example:\n  tandem host list --tenant acme")]
    List {
        #[command(flatten)]
        reading: Reading,
    },
    /// Stop allowing a host that no flow or webhook uses, and delete its token.
    #[command(after_help = "Example:\n  tandem host remove crm.acme.example --tenant acme")]
    Remove {
        /// Name or address of the host, with its port unless that is 443.
        host: String,
    },
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let (form, session) = (arguments.connection.output, Session::new(&arguments.connection)?);
    let (tenant, idempotency_key) = (session.tenant(), session.key());
    block_on(async {
        let reply = match arguments.command {
            Command::Put { host, token_file } => {
                let token = token_file
                    .map(|file| super::agent::secret("token", &file))
                    .transpose()?
                    .unwrap_or_default();
                session
                    .change(
                        &api::PutHostRequest { host, token, tenant, idempotency_key },
                        HostsClient::put,
                    )
                    .await?
            }
            Command::Remove { host } => {
                session
                    .change(
                        &api::RemoveHostRequest { host, tenant, idempotency_key },
                        HostsClient::remove,
                    )
                    .await?
            }
            Command::List { reading } => {
                let request =
                    api::ListHostsRequest { consistency: reading.consistency.into(), tenant };
                return output::print(
                    form,
                    &session.look(&request, HostsClient::list).await?,
                    table,
                );
            }
        };
        output::print(form, &reply, |_| "done".to_owned())
    })
}

fn table(reply: &api::ListHostsReply) -> String {
    let row = |host: &api::Host| {
        [
            host.host.clone(),
            if host.has_token { "set" } else { "-" }.to_owned(),
            or_dash(&host.used_by.join(", ")),
        ]
    };
    output::table(["host", "token", "used by"], reply.hosts.iter().map(row))
}
