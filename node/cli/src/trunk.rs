//! `tandem trunk`.

use std::{path::PathBuf, time::Duration};

use clap::{Args, Subcommand};
use tandem_proto::api::v1::{
    ListTrunksReply, ListTrunksRequest, RemoveTrunkRequest, SetTrunkPasswordRequest,
    TestTrunkReply, TestTrunkRequest, Trunk, TrunkFinding,
};
use tandem_routing::settings::{Kind, TrunkEntry, trunk};

use super::{
    CliError, Connection, Reading,
    agent::password,
    connect::{Session, block_on},
    options::{Put, Set},
    output::{self, or_dash},
    settings::{self, done},
};
use tandem_node::{rpc::trunks_client::TrunksClient, trunk_tests::TEST_WITHIN};

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List the cluster's trunks with their calls, health and registration. Trunks defined in a
    /// node's settings file are not listed.
    #[command(after_help = "Example:\n  tandem trunk list")]
    List {
        #[command(flatten)]
        reading: Reading,
    },
    /// Create a trunk, or replace all its settings. Settings that you omit get their defaults.
    #[command(
        after_help = "Examples:\n  tandem trunk put carrier --host 192.0.2.1 --accept-from 192.0.2.0/24 --outbound\n  tandem trunk put backup --host sip.example.net --user 4930123 --register --outbound --order 2"
    )]
    Put {
        /// Name of the trunk.
        name: String,
        #[command(flatten)]
        settings: Put<TrunkEntry>,
    },
    /// Change some settings of a trunk; the others stay.
    #[command(
        after_help = "Examples:\n  tandem trunk set carrier --host 192.0.2.2 --host -192.0.2.1\n  tandem trunk set carrier --calls-max 120 --reset outbound\n\nA repeatable option adds one item. Put - before its value to remove the item."
    )]
    Set {
        /// Name of the trunk.
        name: String,
        #[command(flatten)]
        settings: Set<TrunkEntry>,
    },
    /// Show all settings of a trunk.
    #[command(after_help = "Example:\n  tandem trunk show carrier")]
    Show {
        /// Name of the trunk.
        name: String,
        #[command(flatten)]
        reading: Reading,
    },
    /// Set the password of a trunk's account at the carrier.
    #[command(
        after_help = "Example:\n  printf %s \"$SECRET\" | tandem trunk password carrier --file -"
    )]
    Password {
        /// Name of the trunk.
        name: String,
        /// File with the password, "-" for standard input.
        #[arg(long)]
        file: PathBuf,
    },
    /// Check a trunk's DNS names, addresses and registration from each node, and say what to change. Exits with 1 if a
    /// check fails.
    #[command(
        after_help = "Examples:\n  tandem trunk test carrier\n  tandem trunk test carrier +442079460089"
    )]
    Test {
        /// Name of the trunk.
        name: String,
        /// Also call this number from each node in turn. Each call is cancelled as soon as it rings.
        number: Option<String>,
        /// Number that these calls show, if the trunk has no --shown-number. Use one of the center's numbers
        /// [default: the trunk's user].
        #[arg(long, value_name = "NUMBER", requires = "number")]
        from: Option<String>,
    },
    /// Remove a trunk and its password.
    #[command(after_help = "Example:\n  tandem trunk remove carrier")]
    Remove {
        /// Name of the trunk.
        name: String,
    },
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let form = arguments.connection.output;
    let session = Session::new(&arguments.connection)?;
    block_on(async {
        match arguments.command {
            Command::List { reading } => {
                let request = ListTrunksRequest { consistency: reading.consistency.into() };
                let reply = session.look(&request, TrunksClient::list).await?;
                output::print(form, &reply, table)
            }
            Command::Put { name, settings } => settings::put(&session, form, name, &settings).await,
            Command::Set { name, settings } => settings::set(&session, form, name, &settings).await,
            Command::Show { name, reading } => {
                settings::show(&session, form, (Kind::Trunk, name), reading).await
            }
            Command::Password { name, file } => {
                let (password, idempotency_key) = (password(file)?, session.key());
                let request = SetTrunkPasswordRequest { name, password, idempotency_key };
                let reply = session.change(&request, TrunksClient::set_password).await?;
                output::print(form, &reply, |_| "done".to_owned())
            }
            Command::Test { name, number, from } => {
                let (number, shown_number) = (number.unwrap_or_default(), from.unwrap_or_default());
                let request = TestTrunkRequest { name, number, shown_number, node: String::new() };
                let reply = test(session.clone(), request).await?;
                output::print(form, &reply, findings)?;
                match reply.findings.iter().filter(|finding| finding.verdict == "failed").count() {
                    0 => Ok(()),
                    failed => Err(CliError::Refused(format!("{failed} of the checks failed"))),
                }
            }
            Command::Remove { name } => {
                let request = RemoveTrunkRequest { name, idempotency_key: session.key() };
                let reply = session.change(&request, TrunksClient::remove).await?;
                output::print(form, &reply, done)
            }
        }
    })
}

async fn test(mut session: Session, request: TestTrunkRequest) -> Result<TestTrunkReply, CliError> {
    // A node that keeps silent gets only its share of the time.
    session.allow(
        (TEST_WITHIN + Duration::from_secs(5))
            .saturating_mul(session.nodes().len().try_into().unwrap_or(1)),
    );
    let without_call = TestTrunkRequest { number: String::new(), ..request.clone() };
    let checked = session.look(&without_call, TrunksClient::test).await?;
    if request.number.is_empty() {
        return Ok(checked);
    }
    while let Some(first) = session.nodes().first()
        && session.open(first).await.is_err()
        && session.skip_first()
    {}
    let mut findings = Vec::new();
    for of_node in checked.findings.chunk_by(|one, other| one.node == other.node) {
        match of_node {
            [TrunkFinding { check, .. }] if check == "node" => findings.extend_from_slice(of_node),
            [TrunkFinding { node, .. }, ..] => {
                let request = TestTrunkRequest { node: node.clone(), ..request.clone() };
                // A second try would ring the number again.
                findings.extend(session.change_once(&request, TrunksClient::test).await?.findings);
            }
            [] => {}
        }
    }
    Ok(TestTrunkReply { findings })
}

fn findings(reply: &TestTrunkReply) -> String {
    let rows = reply
        .findings
        .iter()
        .map(|row| [&row.node, &row.check, &row.verdict, &row.text].map(String::clone));
    output::table(["node", "check", "result", ""], rows)
}

fn table(reply: &ListTrunksReply) -> String {
    let rows = reply.trunks.iter().map(|row| {
        let cell = |setting| settings::cell(Kind::Trunk, &row.settings, setting);
        [
            row.name.clone(),
            or_dash(&cell(&trunk::HOSTS)),
            Some(cell(&trunk::SITES)).filter(|sites| !sites.is_empty()).unwrap_or("all".to_owned()),
            match cell(&trunk::OUTBOUND).as_str() {
                "" => "no".to_owned(),
                _ => format!("order {}, share {}", cell(&trunk::ORDER), cell(&trunk::SHARE)),
            },
            format!("{} of {}", row.calls, cell(&trunk::CALLS_MAX)),
            health(row),
            registration(row),
        ]
    });
    output::table(["trunk", "hosts", "sites", "outbound", "calls", "health", "registration"], rows)
}

fn health(trunk: &Trunk) -> String {
    match (&trunk.reached_by[..], &trunk.unreached_by[..]) {
        ([], []) => "unchecked".to_owned(),
        (_, []) => "reachable".to_owned(),
        ([], _) => "unreachable".to_owned(),
        (_, nodes) => format!("unreachable from {}", nodes.join(", ")),
    }
}

/// `refused (403) at lon-1`.
fn registration(row: &Trunk) -> String {
    let mut text = or_dash(&row.registration);
    if row.registration_status > 0 {
        text = format!("{text} ({})", row.registration_status);
    }
    if !row.registrar.is_empty() {
        text = format!("{text} at {}", row.registrar);
    }
    if row.settings.contains_key(trunk::USER.key) && !row.has_password {
        text.push_str(", no password");
    }
    text
}
