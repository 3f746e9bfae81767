//! `tandem login`, `logout` and `whoami`.

use std::path::PathBuf;

use clap::Args;
use tandem_node::rpc::sessions_client::SessionsClient;
use tandem_proto::api::v1 as api;

use super::{
    CliError, Connection,
    connect::{Session, block_on},
    credential::{self, SessionFile},
    events::clock,
    grant, output,
};

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// Name of the user. A user who is limited to a tenant also gives --tenant.
    #[arg(required_unless_present = "sso")]
    name: Option<String>,
    /// File with the password. Without it, you are asked.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Sign on with the identity provider, in a browser on any machine.
    #[arg(long, conflicts_with_all = ["name", "password_file"])]
    sso: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) fn login(arguments: Arguments) -> Result<(), CliError> {
    let session = Session::anonymous(&arguments.connection)?;
    let file = file_of(&session)?;
    let reply = block_on(async {
        match arguments.name {
            Some(name) => sign_in(&session, name, arguments.password_file).await,
            None => sign_on(&session, &file).await,
        }
    })?;
    file.write(&reply.token)?;
    if credential::given_token() != Ok(None) {
        output::say("note: TANDEM_TOKEN is set, and counts before this session");
    }
    output::print(arguments.connection.output, &reply.identity.unwrap_or_default(), describe)
}

fn file_of(session: &Session) -> Result<SessionFile, CliError> {
    session.file().ok_or_else(|| {
        CliError::Local("a session has no place here: set HOME or XDG_STATE_HOME".to_owned())
    })
}

async fn sign_in(
    session: &Session,
    name: String,
    file: Option<PathBuf>,
) -> Result<api::SignInReply, CliError> {
    let password = credential::password(file)?;
    let mut request =
        api::SignInRequest { name, password, code: String::new(), tenant: session.named_tenant() };
    let reply = session.change(&request, SessionsClient::sign_in).await?;
    if !reply.needs_code {
        return Ok(reply);
    }
    request.code = credential::ask("one-time code")?;
    session.change(&request, SessionsClient::sign_in).await
}

async fn sign_on(session: &Session, file: &SessionFile) -> Result<api::SignInReply, CliError> {
    let request = api::BeginSignOnRequest { asks_again: file.has_signed_out(), ..<_>::default() };
    let begun = session.look(&request, SessionsClient::begin_sign_on).await?;
    output::say(&format!(
        "Open this address in a browser, and sign on:\n{}",
        output::printable(&begun.url)
    ));
    let request = api::FinishSignOnRequest {
        ticket: begun.ticket,
        code: credential::ask("code that the browser shows")?,
    };
    session.change(&request, SessionsClient::finish_sign_on).await
}

/// The file goes first: the operator's certificate must count again, also when no node answers.
pub(super) fn logout(connection: &Connection) -> Result<(), CliError> {
    let session = Session::anonymous(connection)?;
    let file = file_of(&session)?;
    let Some(token) = file.read()? else {
        output::say("note: nobody is signed in here");
        return Ok(());
    };
    file.remove()?;
    let session = session.showing(&token)?;
    let reply = match block_on(session.change(&api::SignOutRequest {}, SessionsClient::sign_out)) {
        // It has ended already.
        Ok(_) | Err(CliError::Security(_)) => api::SignOutReply {},
        Err(error) => {
            output::say(
                "note: the session is gone from this machine, but the cluster has not heard of it; `tandem user logout` ends it there",
            );
            return Err(error);
        }
    };
    output::print(connection.output, &reply, |_| "done".to_owned())
}

pub(super) fn whoami(connection: &Connection) -> Result<(), CliError> {
    let session = Session::new(connection)?;
    let identity = block_on(session.look(&api::WhoAmIRequest {}, SessionsClient::who_am_i))?;
    output::print(connection.output, &identity, describe)
}

fn describe(identity: &api::Identity) -> String {
    let [role, tenant, rights] = grant::cells(&identity.tenant, identity.grant.as_ref());
    let until =
        if identity.expires_utc_ms == 0 { "-".to_owned() } else { clock(identity.expires_utc_ms) };
    output::table(
        ["who", "role", "tenant", "rights", "until"],
        [[identity.name.clone(), role, tenant, rights, until]],
    )
}
