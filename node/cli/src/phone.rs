//! `tandem phone`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use tandem_proto::api::v1::{
    ListPhonesReply, ListPhonesRequest, RemovePhoneRequest, SeatRequest, SetPasswordRequest,
};
use tandem_routing::settings::{Kind, PhoneEntry, phone::DISPLAY_NAME};

use super::{
    CliError, Connection, PAGE, Reading,
    agent::password,
    connect::{Session, block_on},
    options::{Put, Set},
    output::{self, or_dash},
    passwords::{self, Holders},
    settings::{self, done},
};
use tandem_node::rpc::phones_client::PhonesClient;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List shared phones and who sits at them. For agents' own phones, use `tandem agent list`.
    #[command(after_help = "Example:\n  tandem phone list")]
    List {
        #[command(flatten)]
        reading: Reading,
    },
    /// Create a shared phone, or replace all its settings. Settings that you omit get their
    /// defaults.
    #[command(
        after_help = "Example:\n  tandem phone put desk-12 --site lon --address '1 Mill Lane, London, 2nd floor'"
    )]
    Put {
        /// Name of the phone, which is also its SIP user name. Phones of a tenant other than
        /// "default" register as TENANT+NAME.
        name: String,
        #[command(flatten)]
        settings: Put<PhoneEntry>,
    },
    /// Change some settings of a phone; the others stay.
    #[command(after_help = "Example:\n  tandem phone set desk-12 --display-name 'Desk 12'")]
    Set {
        /// Name of the phone.
        name: String,
        #[command(flatten)]
        settings: Set<PhoneEntry>,
    },
    /// Show all settings of a phone.
    #[command(after_help = "Example:\n  tandem phone show desk-12")]
    Show {
        /// Name of the phone.
        name: String,
        #[command(flatten)]
        reading: Reading,
    },
    /// Set the password with which a phone registers.
    #[command(
        after_help = "Example:\n  printf %s \"$SECRET\" | tandem phone password desk-12 --file -"
    )]
    Password {
        /// Name of the phone.
        name: String,
        /// File with the password, "-" for standard input.
        #[arg(long)]
        file: PathBuf,
    },
    /// Set the passwords of many shared phones from a CSV file, or generate them into one.
    #[command(
        after_help = "Examples:\n  tandem phone passwords --generate desks.csv   (for all phones that have none)\n  tandem phone passwords --file desks.csv\n\nA file, in which other columns are skipped:\n  name,password\n  desk-12,k7mq2xw9hbt4c6rdz3fa"
    )]
    Passwords(passwords::Arguments),
    /// Seat an agent at a phone, replacing whoever sat there. This logs nobody in or out.
    #[command(
        after_help = "Examples:\n  tandem phone seat desk-12 amy\n  tandem phone seat desk-12 --nobody"
    )]
    Seat {
        /// Name of the phone.
        phone: String,
        /// Name of the agent to seat at the phone.
        #[arg(required_unless_present = "nobody", value_parser = clap::builder::NonEmptyStringValueParser::new())]
        agent: Option<String>,
        /// Leave the phone without an agent.
        #[arg(long, conflicts_with = "agent")]
        nobody: bool,
    },
    /// Remove a phone and its password.
    #[command(after_help = "Example:\n  tandem phone remove desk-12")]
    Remove {
        /// Name of the phone.
        name: String,
    },
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let form = arguments.connection.output;
    let session = Session::new(&arguments.connection)?;
    let (idempotency_key, tenant) = (session.key(), session.tenant());
    block_on(async {
        match arguments.command {
            Command::List { reading } => {
                output::print(form, &list(&session, reading).await?, table)
            }
            Command::Put { name, settings } => settings::put(&session, form, name, &settings).await,
            Command::Set { name, settings } => settings::set(&session, form, name, &settings).await,
            Command::Show { name, reading } => {
                settings::show(&session, form, (Kind::Phone, name), reading).await
            }
            Command::Password { name, file } => {
                let request =
                    SetPasswordRequest { name, password: password(file)?, idempotency_key, tenant };
                let reply = session.change(&request, PhonesClient::set_password).await?;
                output::print(form, &reply, |_| "done".to_owned())
            }
            Command::Passwords(arguments) => {
                passwords::run(&session, form, Holders::SharedPhones, &arguments).await
            }
            Command::Seat { phone, agent, .. } => {
                let request = SeatRequest {
                    phone,
                    agent: agent.unwrap_or_default(),
                    idempotency_key,
                    tenant,
                };
                let reply = session.change(&request, PhonesClient::seat).await?;
                output::print(form, &reply, |_| "done".to_owned())
            }
            Command::Remove { name } => {
                let request = RemovePhoneRequest { name, idempotency_key, tenant };
                let reply = session.change(&request, PhonesClient::remove).await?;
                output::print(form, &reply, done)
            }
        }
    })
}

pub(super) async fn list(session: &Session, reading: Reading) -> Result<ListPhonesReply, CliError> {
    let mut request = ListPhonesRequest {
        consistency: reading.consistency.into(),
        tenant: session.tenant(),
        page_size: PAGE,
        page_token: String::new(),
    };
    let mut whole = ListPhonesReply::default();
    loop {
        let page = session.look(&request, PhonesClient::list).await?;
        whole.as_of = whole.as_of.or(page.as_of);
        whole.phones.extend(page.phones);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return Ok(whole);
        }
    }
}

fn table(reply: &ListPhonesReply) -> String {
    let rows = reply.phones.iter().map(|row| {
        [
            row.name.clone(),
            row.site.clone(),
            or_dash(&row.agent),
            match (row.sources.join(" "), row.has_password) {
                (sources, _) if !sources.is_empty() => format!("from {sources}"),
                (_, true) => "no".to_owned(),
                (_, false) => "no (it has no password)".to_owned(),
            },
            row.settings.get(DISPLAY_NAME.key).cloned().unwrap_or_default(),
        ]
    });
    output::table_without_empty_end(["phone", "site", "agent", "registered", "display name"], rows)
}
