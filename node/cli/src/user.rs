//! `tandem user`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use tandem_node::{
    entropy::random_bytes,
    rpc::{sessions_client::SessionsClient, users_client::UsersClient},
};
use tandem_proto::api::v1 as api;

use super::{
    CliError, Connection, PAGE, Reading,
    connect::{Session, block_on},
    credential, grant, output,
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
    /// Create a user, or replace their role and rights. Teams and queues that you leave out stay. A change ends their sessions.
    #[command(
        after_help = "Examples:\n  tandem user put ada --role admin --right caller-numbers\n  tandem user put sam@acme.example --role supervisor --tenant acme\n  tandem user put amy --role agent --password-file amy.password"
    )]
    Put {
        /// Name of the user, such as an e-mail address.
        name: String,
        #[command(flatten)]
        grant: grant::Options,
        /// Lift the user's limit to teams.
        #[arg(long, conflicts_with = "team")]
        all_teams: bool,
        /// Lift the user's limit to queues.
        #[arg(long, conflicts_with = "queue")]
        all_queues: bool,
        /// File with the password, or - for standard input. Without it, the password stays as it is.
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
    },
    /// Set a user's password, or change your own. It needs at least 12 characters.
    #[command(
        after_help = "Examples:\n  tandem user password ada\n  tandem user password ada --password-file ada.password\n  tandem user password"
    )]
    Password {
        /// Name of the user, whose sessions end [default: you; this asks for your present password].
        name: Option<String>,
        /// File with the new password, or - for standard input. Without it, you are asked.
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
    },
    /// Add one-time codes to your own sign-in: this prints a key for your authenticator app, and asks for its code.
    #[command(after_help = "Example:\n  tandem user second-factor")]
    SecondFactor,
    /// Let a user sign in without a code again, as after the loss of their phone.
    #[command(after_help = "Example:\n  tandem user remove-second-factor ada")]
    RemoveSecondFactor {
        /// Name of the user.
        name: String,
    },
    /// End all sessions of a person.
    #[command(after_help = "Example:\n  tandem user logout ada")]
    Logout {
        /// Name of the user, or the name or subject of somebody who has signed on with the identity provider.
        name: String,
    },
    /// List users: all of them, or those of --tenant.
    #[command(after_help = "Example:\n  tandem user list")]
    List {
        #[command(flatten)]
        reading: Reading,
    },
    /// List who is signed in now, also through the identity provider: everybody, or the people of --tenant.
    #[command(after_help = "Example:\n  tandem user sessions")]
    Sessions {
        #[command(flatten)]
        reading: Reading,
    },
    /// Remove a user, end their sessions, and revoke the tokens that they have created.
    #[command(
        after_help = "Examples:\n  tandem user remove ada\n  tandem user remove ada --keep-tokens"
    )]
    Remove {
        /// Name of the user, or of somebody who has signed on with the identity provider.
        name: String,
        /// Let the tokens that they have created go on, until you have given the programs new ones.
        #[arg(long)]
        keep_tokens: bool,
    },
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let (form, session) = (arguments.connection.output, Session::new(&arguments.connection)?);
    let (tenant, idempotency_key) = (session.named_tenant(), session.key());
    let about = |name| api::UserRequest {
        name,
        tenant: session.named_tenant(),
        idempotency_key: session.key(),
        keep_tokens: false,
    };
    block_on(async {
        let reply = match arguments.command {
            Command::List { reading } => {
                return output::print(form, &list(&session, &reading).await?, table);
            }
            Command::Sessions { reading } => {
                return output::print(form, &sessions(&session, &reading).await?, sessions_table);
            }
            Command::Put { name, grant, all_teams, all_queues, password_file } => {
                let password =
                    password_file.map(super::agent::password).transpose()?.unwrap_or_default();
                let request = api::PutUserRequest {
                    name,
                    tenant,
                    grant: grant.grant(),
                    password,
                    idempotency_key,
                    all_teams,
                    all_queues,
                };
                let reply = session.change(&request, UsersClient::put).await?;
                if !reply.has_password {
                    let tenant = if request.tenant.is_empty() {
                        String::new()
                    } else {
                        format!(" --tenant {}", request.tenant)
                    };
                    output::say(&format!(
                        "note: {0} cannot sign in yet; give them a password with `tandem user password {0}{tenant}`",
                        request.name
                    ));
                }
                reply
            }
            Command::Password { name: Some(name), password_file } => {
                let password = credential::new_password(password_file)?;
                session
                    .change(
                        &api::SetPasswordRequest { name, password, idempotency_key, tenant },
                        UsersClient::set_password,
                    )
                    .await?
            }
            Command::Password { name: None, password_file } => {
                own_name(&session).await?;
                let password = credential::ask_secret("present password")?;
                let request = api::ChangePasswordRequest {
                    password,
                    new_password: credential::new_password(password_file)?,
                };
                session.change(&request, SessionsClient::change_password).await?
            }
            Command::SecondFactor => second_factor(&session).await?,
            Command::RemoveSecondFactor { name } => {
                session.change(&about(name), UsersClient::remove_second_factor).await?
            }
            Command::Logout { name } => {
                session.change(&about(name), UsersClient::end_sessions).await?
            }
            Command::Remove { name, keep_tokens } => {
                remove(&session, &api::UserRequest { keep_tokens, ..about(name) }).await?
            }
        };
        output::print(form, &reply, |_| "done".to_owned())
    })
}

async fn remove(
    session: &Session,
    request: &api::UserRequest,
) -> Result<api::UserChangedReply, CliError> {
    let reply = session.change(request, UsersClient::remove).await?;
    if !reply.tokens.is_empty() {
        let fate = if request.keep_tokens {
            "warning: this user has created the tokens below, which still work, and may have kept copies; give their \
             programs new tokens, and end these with `tandem token revoke`"
        } else {
            "note: this user has created the tokens below, which are now revoked; give their programs new ones with \
             `tandem token create`"
        };
        output::say(&format!("{fate}\n{}", super::token::table(&reply.tokens)));
    }
    Ok(reply)
}

/// Refuses before anything is typed, unless a user has signed in.
async fn own_name(session: &Session) -> Result<String, CliError> {
    let api::Identity { name: who, tenant, .. } =
        session.look(&api::WhoAmIRequest {}, SessionsClient::who_am_i).await?;
    // Two tenants may each have a user of this name.
    let own = who
        .strip_prefix("user ")
        .map(|name| if tenant.is_empty() { name.to_owned() } else { format!("{name} ({tenant})") });
    own.ok_or_else(|| {
        CliError::Refused(format!(
            "you act as {who}, which has no password here; sign in with `tandem login NAME` first"
        ))
    })
}

async fn second_factor(session: &Session) -> Result<api::UserChangedReply, CliError> {
    let name = own_name(session).await?;
    let password = credential::ask_secret("password")?;
    let key = totp_rs::Secret::from(random_bytes::<20>()).to_base32();
    output::say(&format!(
        "Give your authenticator app this key, or this address:\n  {key}\n  otpauth://totp/Tandem:{}?secret={key}&issuer=Tandem",
        utf8_percent_encode(&name, NON_ALPHANUMERIC)
    ));
    let request = api::SetSecondFactorRequest {
        password,
        key,
        code: credential::ask("code that the app shows")?,
    };
    session.change(&request, SessionsClient::set_second_factor).await
}

fn first_page(session: &Session, reading: &Reading) -> api::ListUsersRequest {
    api::ListUsersRequest {
        consistency: reading.consistency.into(),
        tenant: session.named_tenant(),
        page_size: PAGE,
        page_token: String::new(),
    }
}

async fn sessions(
    session: &Session,
    reading: &Reading,
) -> Result<api::ListSessionsReply, CliError> {
    let mut request = first_page(session, reading);
    let mut all = session.look(&request, UsersClient::list_sessions).await?;
    while !all.next_page_token.is_empty() {
        request.page_token = all.next_page_token;
        let page = session.look(&request, UsersClient::list_sessions).await?;
        all.sessions.extend(page.sessions);
        all.next_page_token = page.next_page_token;
    }
    all.sessions
        .sort_by_cached_key(|open| (open.tenant.clone(), open.name.clone(), open.expires_utc_ms));
    Ok(all)
}

fn sessions_table(reply: &api::ListSessionsReply) -> String {
    let rows = reply.sessions.iter().map(|open| {
        let [role, tenant, rights] = grant::cells(&open.tenant, open.grant.as_ref());
        [
            open.name.clone(),
            open.way.clone(),
            role,
            tenant,
            rights,
            super::moments::in_utc(open.expires_utc_ms),
        ]
    });
    output::table(["who", "by", "role", "tenant", "rights", "until"], rows)
}

async fn list(session: &Session, reading: &Reading) -> Result<api::ListUsersReply, CliError> {
    let mut request = first_page(session, reading);
    let mut all = session.look(&request, UsersClient::list).await?;
    while !all.next_page_token.is_empty() {
        request.page_token = all.next_page_token;
        let page = session.look(&request, UsersClient::list).await?;
        all.users.extend(page.users);
        all.next_page_token = page.next_page_token;
    }
    Ok(all)
}

fn table(reply: &api::ListUsersReply) -> String {
    let rows = reply.users.iter().map(|user| {
        let [role, tenant, rights] = grant::cells(&user.tenant, user.grant.as_ref());
        let sign_in = match (user.has_password, user.has_second_factor) {
            (false, _) => "no password",
            (true, false) => "password",
            (true, true) if user.is_locked => "locked by wrong codes",
            (true, true) => "password and code",
        };
        [user.name.clone(), role, tenant, rights, sign_in.to_owned(), user.sessions.to_string()]
    });
    output::table(["user", "role", "tenant", "rights", "sign-in", "sessions"], rows)
}
