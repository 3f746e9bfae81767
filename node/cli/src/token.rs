//! `tandem token`.

use clap::{Args, Subcommand};
use tandem_node::rpc::tokens_client::TokensClient;
use tandem_proto::api::v1 as api;

use super::{
    CliError, Connection, Reading,
    connect::{Session, block_on},
    events::clock,
    grant, output,
};

const DAY_MS: u64 = 86_400_000;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create a token for a program, and print it. It cannot be shown again.
    #[command(
        after_help = "Examples:\n  tandem token create hall --role wallboard --queue sales --days 3650 > hall.token\n  tandem token create crm --role supervisor --tenant acme --days 90"
    )]
    Create {
        /// Name of the token, under which the audit shows what it does.
        name: String,
        #[command(flatten)]
        grant: grant::Options,
        /// Days until the token expires.
        #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u64).range(1..=3_650))]
        days: u64,
    },
    /// List tokens with their ends and creators: all of them, or those of --tenant.
    #[command(after_help = "Example:\n  tandem token list")]
    List {
        #[command(flatten)]
        reading: Reading,
    },
    /// Revoke a token. Its streams of events end too.
    #[command(after_help = "Example:\n  tandem token revoke hall")]
    Revoke {
        /// Name of the token.
        name: String,
    },
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let (form, session) = (arguments.connection.output, Session::new(&arguments.connection)?);
    let tenant = session.named_tenant();
    block_on(async {
        match arguments.command {
            Command::Create { name, grant, days } => {
                let request = api::CreateTokenRequest {
                    name,
                    tenant,
                    grant: grant.grant(),
                    lasts_ms: days * DAY_MS,
                };
                let reply = session.change(&request, TokensClient::create).await?;
                output::say(&format!(
                    "note: keep this token now, because it is not shown again; it expires {}",
                    clock(reply.expires_utc_ms)
                ));
                output::print(form, &reply, |reply| reply.token.clone())
            }
            Command::List { reading } => {
                let request =
                    api::ListTokensRequest { consistency: reading.consistency.into(), tenant };
                let reply = session.look(&request, TokensClient::list).await?;
                output::print(form, &reply, |reply| table(&reply.tokens))
            }
            Command::Revoke { name } => {
                let request =
                    api::RevokeTokenRequest { name, tenant, idempotency_key: session.key() };
                output::print(form, &session.change(&request, TokensClient::revoke).await?, |_| {
                    "done".to_owned()
                })
            }
        }
    })
}

pub(super) fn table(tokens: &[api::Token]) -> String {
    let rows = tokens.iter().map(|token| {
        let [role, tenant, rights] = grant::cells(&token.tenant, token.grant.as_ref());
        let expires = clock(token.expires_utc_ms) + if token.expired { " (expired)" } else { "" };
        let creator = token.creator.clone() + if token.creator_removed { " (removed)" } else { "" };
        [token.name.clone(), role, tenant, rights, expires, creator]
    });
    output::table(["token", "role", "tenant", "rights", "expires", "created by"], rows)
}
