//! `tandem contact search`, `outcome` and `erase`.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use clap::{Args, Subcommand};
use jiff::Timestamp;
use serde::Serialize;
use tandem_node::rpc::contacts_client::ContactsClient;
use tandem_proto::api::v1 as api;

use super::{
    CliError, Form, Reading,
    connect::Session,
    flow::pairs,
    moments::{self, utc_ms},
    output::{self, duration, or_dash},
    stats_cells::seconds,
};

/// Records that are shown without --limit. CSV and totals have all.
const USUAL_LIMIT: usize = 100;
const PAGE_RECORDS: u32 = 5_000;
/// How often `erase` asks whether all nodes are done.
const ASK_EVERY: Duration = Duration::from_millis(500);

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Find the records of ended contacts, the latest first, and export them.
    #[command(
        after_help = "Examples:\n  tandem contact search --from today --queue sales --outcome abandoned\n  tandem contact search --caller '+44 20 7946 0089'\n  tandem contact search --from 2026-11-01 --to 2026-11-30 --csv > november.csv\n  tandem contact search --ended-from 2026-11-01 --ended-to 2026-11-30 --all-tenants --totals"
    )]
    Search(Search),
    /// Give a live or ended contact an outcome code and a note.
    #[command(
        after_help = "Example:\n  tandem contact outcome contact_0_123 sold --note 'Wants the invoice by post.'"
    )]
    Outcome {
        /// ID of the contact, such as contact_0_123.
        id: String,
        /// One of the outcomes that its queue lists, or any code if it lists none. '' removes the code.
        code: String,
        /// Note of up to 2,000 characters. Without this option, an earlier note stays.
        #[arg(long)]
        note: Option<String>,
    },
    /// Erase a caller at every node: their number, what they typed, their voicemail and the notes about them.
    /// Times and figures stay. This cannot be undone.
    #[command(after_help = "Example:\n  tandem contact erase '+44 20 7946 0089' --yes")]
    Erase {
        /// The caller's number, or the sender of a chat, an e-mail or a task.
        caller: String,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// List the erasures that some node has not carried out yet.
    #[command(after_help = "Example:\n  tandem contact erasures")]
    Erasures {
        #[command(flatten)]
        reading: Reading,
    },
}

#[derive(Debug, Args)]
pub(super) struct Search {
    /// Only contacts that began at or after this time, in this computer's time zone: 09:00 (today), 2026-12-24,
    /// '2026-12-24 09:00', today or yesterday.
    #[arg(long, value_name = "TIME", value_parser = moments::from)]
    from: Option<Timestamp>,
    /// Only contacts that began before this time. A date without a time includes that whole day.
    #[arg(long, value_name = "TIME", value_parser = moments::to)]
    to: Option<Timestamp>,
    /// Only contacts that ended at or after this time. Exports by the end miss no contact that was still open.
    #[arg(long, value_name = "TIME", value_parser = moments::from)]
    ended_from: Option<Timestamp>,
    /// Only contacts that ended before this time. A date without a time includes that whole day.
    #[arg(long, value_name = "TIME", value_parser = moments::to)]
    ended_to: Option<Timestamp>,
    /// Only contacts that passed this queue.
    #[arg(long)]
    queue: Option<String>,
    /// Only contacts that this agent had.
    #[arg(long)]
    agent: Option<String>,
    /// Only contacts that an agent had while they were in this team, or in one below it.
    #[arg(long)]
    team: Option<String>,
    /// Only contacts with this outcome code, or with this end, as abandoned.
    #[arg(long, value_name = "CODE")]
    outcome: Option<String>,
    /// Only contacts of this direction.
    #[arg(long, value_parser = ["incoming", "outgoing", "internal", "promised"])]
    direction: Option<String>,
    /// Only this caller's contacts. This needs the right caller-numbers, and is audited.
    #[arg(long, value_name = "NUMBER")]
    caller: Option<String>,
    /// Show whole numbers, notes and the answers to forms. This needs the right caller-numbers, and is audited.
    #[arg(long)]
    show_numbers: bool,
    /// Search the contacts of all tenants.
    #[arg(long)]
    all_tenants: bool,
    /// Show at most this many records [default: 100; with --csv and --totals: all].
    #[arg(long, conflicts_with = "totals", value_parser = clap::value_parser!(u32).range(1..))]
    limit: Option<u32>,
    /// Show each tenant's contacts and billable seconds instead of the records.
    #[arg(long)]
    totals: bool,
    /// Print CSV for a spreadsheet, with times in seconds.
    #[arg(long, conflicts_with = "output")]
    csv: bool,
    #[command(flatten)]
    reading: Reading,
}

#[derive(Debug, Default, Serialize)]
struct Total {
    contacts: u64,
    answered: u64,
    billable_s: u64,
}

pub(super) async fn run(session: &Session, form: Form, command: Command) -> Result<(), CliError> {
    let (tenant, idempotency_key) = (session.tenant(), session.key());
    match command {
        Command::Search(asked) => search(session, form, asked).await,
        Command::Outcome { id, code, note } => {
            let request = api::SetOutcomeRequest {
                added_note: String::new(),
                id,
                code: Some(code),
                note,
                agent: String::new(),
                idempotency_key,
                tenant,
            };
            output::print(
                form,
                &session.change(&request, ContactsClient::set_outcome).await?,
                |_| "done".to_owned(),
            )
        }
        Command::Erase { caller, yes } => {
            if !yes {
                output::say(
                    "This erases the caller at every node, and cannot be undone. Recordings under a legal hold stay.",
                );
                output::confirm()?;
            }
            let reply = session
                .change(
                    &api::EraseCallerRequest { caller, idempotency_key, tenant },
                    ContactsClient::erase,
                )
                .await?;
            if !reply.lists.is_empty() {
                output::say(&format!(
                    "note: the caller stays in the lists {}, so that an opt-out or a refusal still holds; `tandem callers remove` takes them out",
                    reply.lists.join(", ")
                ));
            }
            if !reply.held_recordings.is_empty() {
                output::say(&format!(
                    "note: the recordings of {} stay, under a legal hold; `tandem recording hold --lift` ends it",
                    reply.held_recordings.join(", ")
                ));
            }
            // A node of release 0.4.0 names nothing but lists.
            if reply.more_may_be_held || reply.not_reached.is_empty() {
                output::say(
                    "note: recordings under a legal hold stay, and not all were searched for one; `tandem recording list --held` shows them",
                );
            }
            output::say(
                "note: earlier backups have the caller until they expire, and an archive until the next `tandem recording archive`; exports, archived recordings that have expired in the cluster, registers and the list of emergency calls are not changed",
            );
            if !reply.other_numbers.is_empty() {
                output::say(&format!(
                    "note: this person's leads also have {}. The campaigns' calls to them are erased too. Other calls with those numbers stay, because others may share them; erase each that is this person's alone",
                    reply.other_numbers.join(", ")
                ));
            }
            if reply.had_records == Some(false) {
                let text = format!(
                    "tenant {} has no record of this caller; check --tenant and the spelling, as +441632960555. Whatever else is stored under this spelling is erased",
                    reply.tenant
                );
                return output::print(form, &reply, |_| text);
            }
            let until = Instant::now() + session.patience();
            while !erasures(session, api::Consistency::Linearizable.into())
                .await?
                .erasures
                .is_empty()
            {
                if Instant::now() > until {
                    let text = "accepted; a node or a storage that is down or busy erases the caller later, and `tandem contact erasures` shows which";
                    return output::print(form, &reply, |_| text.to_owned());
                }
                tokio::time::sleep(ASK_EVERY).await;
            }
            output::print(form, &reply, |reply| match reply.other_numbers.as_slice() {
                [] => "erased at every node".to_owned(),
                others => {
                    format!(
                        "this number and its leads are erased; other calls with {} are not",
                        others.join(", ")
                    )
                }
            })
        }
        Command::Erasures { reading } => {
            output::print(form, &erasures(session, reading.consistency.into()).await?, |reply| {
                let rows = reply.erasures.iter().map(|row| {
                    let storages = row.storages_behind.iter().map(|name| format!("storage:{name}"));
                    let behind: Vec<_> = row.nodes_behind.iter().cloned().chain(storages).collect();
                    [row.id.to_string(), duration(row.ago_ms), or_dash(&behind.join(" "))]
                });
                output::table(["erasure", "asked ago", "not done at"], rows)
            })
        }
    }
}

async fn erasures(session: &Session, consistency: i32) -> Result<api::ListErasuresReply, CliError> {
    session
        .look(
            &api::ListErasuresRequest { consistency, tenant: session.tenant() },
            ContactsClient::list_erasures,
        )
        .await
}

async fn search(session: &Session, form: Form, asked: Search) -> Result<(), CliError> {
    for (from, to, name) in
        [(asked.from, asked.to, ""), (asked.ended_from, asked.ended_to, "ended-")]
    {
        if from.zip(to).is_some_and(|(from, to)| from >= to) {
            return Err(CliError::Refused(format!(
                "--{name}to is not after --{name}from: there is nothing between"
            )));
        }
    }
    let numbers =
        if asked.show_numbers { api::CallerNumbers::Shown } else { api::CallerNumbers::Hidden };
    let mut request = api::SearchContactsRequest {
        team: asked.team.unwrap_or_default(),
        consistency: asked.reading.consistency.into(),
        tenant: session.tenant(),
        all_tenants: asked.all_tenants,
        from_utc_ms: utc_ms(asked.from),
        to_utc_ms: asked.to.map_or(0, |to| utc_ms(Some(to)).max(1)),
        ended_from_utc_ms: utc_ms(asked.ended_from),
        ended_to_utc_ms: asked.ended_to.map_or(0, |to| utc_ms(Some(to)).max(1)),
        queue: asked.queue.unwrap_or_default(),
        agent: asked.agent.unwrap_or_default(),
        outcome: asked.outcome.unwrap_or_default(),
        caller: asked.caller.unwrap_or_default(),
        direction: asked.direction.unwrap_or_default(),
        caller_numbers: numbers.into(),
        ..<_>::default()
    };
    let usual = if asked.csv || asked.totals { usize::MAX } else { USUAL_LIMIT };
    let mut left = asked.limit.map_or(usual, |limit| limit as usize);
    let (mut all, mut totals) =
        (api::SearchContactsReply::default(), BTreeMap::<String, Total>::new());
    if asked.totals && request.ended_from_utc_ms > 0 {
        let of_figures =
            api::SearchContactsRequest { expired_totals: true, page_size: 1, ..request.clone() };
        let reply = session.look(&of_figures, ContactsClient::search).await?;
        request.ended_from_utc_ms = request.ended_from_utc_ms.max(reply.expired_until_utc_ms);
        for api::TenantTotal { tenant, contacts, answered, billable_s } in reply.expired_totals {
            totals.insert(tenant, Total { contacts, answered, billable_s });
        }
    }
    // A month has millions of records, so CSV is written page by page.
    let mut head = Some(COLUMNS.map(str::to_owned));
    let mut has_records = false;
    while left > 0 {
        request.page_size = PAGE_RECORDS.min(u32::try_from(left).unwrap_or(u32::MAX));
        let page = session.look(&request, ContactsClient::search).await?;
        left = left.saturating_sub(page.records.len());
        has_records |= !page.records.is_empty();
        all.kept_from_utc_ms = page.kept_from_utc_ms;
        if asked.totals {
            check_total(&request, &page)?;
        }
        if asked.totals {
            for record in page.records {
                let total = totals.entry(record.tenant).or_default();
                total.contacts += 1;
                total.answered += u64::from(!record.agents.is_empty());
                total.billable_s += record.billable_s;
            }
        } else if asked.csv {
            // Excel reads notes and masked numbers as UTF-8 only behind a byte order mark.
            let mark = if head.is_some() { "\u{feff}" } else { "" };
            output::write_csv(
                mark,
                head.take().into_iter().chain(page.records.into_iter().map(cells)).map(Vec::from),
            )?;
        } else {
            all.records.extend(page.records);
        }
        (all.as_of, all.incomplete) = (all.as_of.or(page.as_of), all.incomplete || page.incomplete);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    if !has_records {
        note_names(&request);
    }
    if all.incomplete {
        output::say(
            "warning: this node is still fetching records that it has missed; ask another node for all of them",
        );
    }
    if (1..all.kept_from_utc_ms).contains(&first_end_ms(&request)) {
        output::say(&format!("warning: {}", expired(all.kept_from_utc_ms)));
    }
    if !request.page_token.is_empty() && asked.limit.is_none() {
        output::say(&format!(
            "note: these are the latest {USUAL_LIMIT}; --limit and --csv give more"
        ));
    }
    let head = ["tenant", "contacts", "answered", "billable_s"];
    let rows = || {
        totals.iter().map(|(tenant, sum)| {
            [
                tenant.clone(),
                sum.contacts.to_string(),
                sum.answered.to_string(),
                sum.billable_s.to_string(),
            ]
        })
    };
    match (asked.totals, asked.csv) {
        (true, true) => output::csv(head, rows()),
        (true, false) => output::print(form, &totals, |_| output::table(head, rows())),
        (false, true) => Ok(()),
        (false, false) => output::print(
            form,
            &api::SearchContactsReply { next_page_token: request.page_token, ..all },
            table,
        ),
    }
}

/// Records outlast their queues, agents and teams, so a name that the center does not have cannot be refused.
fn note_names(request: &api::SearchContactsRequest) {
    let names = [
        ("queue", &request.queue),
        ("agent", &request.agent),
        ("team", &request.team),
        ("outcome", &request.outcome),
    ];
    let given = names.iter().filter(|(_, name)| !name.is_empty());
    let options: Vec<String> = given.map(|(option, name)| format!("--{option} {name}")).collect();
    if !options.is_empty() {
        output::say(&format!("note: no record fits; check the names in {}", options.join(" ")));
    }
}

/// No contact that a search asks for has ended before this.
fn first_end_ms(request: &api::SearchContactsRequest) -> u64 {
    request.from_utc_ms.max(request.ended_from_utc_ms)
}

fn expired(kept_from_utc_ms: u64) -> String {
    format!("records that ended before {} have expired (history_days)", time(kept_from_utc_ms))
}

/// A total goes into a bill, so it is whole or it fails.
fn check_total(
    request: &api::SearchContactsRequest,
    page: &api::SearchContactsReply,
) -> Result<(), CliError> {
    if page.incomplete {
        return Err(CliError::Unavailable(
            "this node is still fetching records that it has missed, so its total would be too low; ask another node"
                .to_owned(),
        ));
    }
    if first_end_ms(request) < page.kept_from_utc_ms {
        return Err(CliError::Refused(format!(
            "{}, so this total would be too low; give a later --ended-from. The figures stand in for those days only \
             if they have them, and if --ended-from and --ended-to are the only filters",
            expired(page.kept_from_utc_ms)
        )));
    }
    Ok(())
}

pub(super) fn time(utc_ms: u64) -> String {
    moments::local(utc_ms)
        .map(|at| at.strftime("%Y-%m-%d %H:%M:%S").to_string())
        .unwrap_or_default()
}

fn table(reply: &api::SearchContactsReply) -> String {
    let rows = reply.records.iter().map(|row| {
        [
            row.id.clone(),
            time(row.began_utc_ms),
            or_dash(&row.caller),
            row.queues.join(" > "),
            or_dash(&row.agents.join(" > ")),
            duration(row.waited_ms),
            duration(row.talked_ms),
            if row.result.is_empty() {
                row.end_reason.clone()
            } else {
                format!("{}, {}", row.direction, row.result)
            },
            or_dash(&row.outcome),
            [row.note.clone(), pairs(row.answers.iter())].join(" ").trim().to_owned(),
        ]
    });
    let has_answers = reply.records.iter().any(|row| !row.answers.is_empty());
    output::table_without_empty_end(
        [
            "contact",
            "began",
            "caller",
            "queues",
            "agents",
            "waited",
            "talked",
            "end",
            "outcome",
            if has_answers { "note and answers" } else { "note" },
        ],
        rows,
    )
}

const COLUMNS: [&str; 22] = [
    "contact",
    "tenant",
    "began",
    "ended",
    "channel",
    "caller",
    "called",
    "site",
    "queues",
    "agents",
    "waited_s",
    "talked_s",
    "billable_s",
    "end",
    "outcome",
    "note",
    "direction",
    "result",
    "placed_by",
    "began_utc",
    "ended_utc",
    "answers",
];

fn cells(row: api::ContactRecord) -> [String; 22] {
    [
        row.id,
        row.tenant,
        time(row.began_utc_ms),
        time(row.ended_utc_ms),
        row.channel,
        row.caller,
        row.called,
        row.site,
        row.queues.join(" > "),
        row.agents.join(" > "),
        seconds(Some(row.waited_ms)),
        seconds(Some(row.talked_ms)),
        row.billable_s.to_string(),
        row.end_reason,
        row.outcome,
        row.note,
        row.direction,
        row.result,
        row.placed_by,
        moments::in_utc(row.began_utc_ms),
        moments::in_utc(row.ended_utc_ms),
        pairs(row.answers.iter()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a total that would lack records fails, whether they have expired or are still being fetched.
    #[test]
    fn a_total_is_whole_or_fails() {
        for (ended_from_utc_ms, kept_from_utc_ms, incomplete, code) in [
            (0, 0, false, 0),
            (5_000, 5_000, false, 0),
            (4_999, 5_000, false, 1),
            (0, 5_000, false, 1),
            (5_000, 5_000, true, 9),
        ] {
            let request = api::SearchContactsRequest { ended_from_utc_ms, ..Default::default() };
            let page =
                api::SearchContactsReply { kept_from_utc_ms, incomplete, ..Default::default() };
            let found = check_total(&request, &page).err().map_or(0, |error| error.code());
            assert_eq!(found, code, "{request:?} {page:?}");
        }
    }
}
