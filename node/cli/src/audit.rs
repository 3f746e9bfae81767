//! `tandem audit`.

use clap::Args;
use jiff::Timestamp;
use tandem_node::rpc::audit_client::AuditClient;
use tandem_proto::api::v1 as api;

use super::{
    CliError, Connection, Reading,
    connect::{Session, block_on},
    events::clock,
    moments,
    output::{self, or_dash},
};

/// Without --from and --to, so much of the past is shown.
const USUAL_MS: u64 = 7 * 86_400_000;
/// Characters of a value in the table. JSON and CSV have all.
const VALUE_CHARACTERS_MAX: usize = 60;
/// Values of an added or removed thing that the table shows.
const FIELDS_SHOWN_MAX: usize = 8;
/// Records that one command holds in memory.
const RECORDS_MAX: usize = 1_000_000;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// Start of the period in this computer's time zone: 09:00 (today), 2026-12-24, '2026-12-24 09:00', today or
    /// yesterday. Or a time in UTC, as the table has it [default: seven days before its end].
    #[arg(long, value_name = "TIME", value_parser = moments::from)]
    from: Option<Timestamp>,
    /// End of the period, written like --from. A date without a time includes that whole day.
    #[arg(long, value_name = "TIME", value_parser = moments::to)]
    to: Option<Timestamp>,
    /// Show only what this person or program did: a name, or with its kind, as 'token crm'.
    #[arg(
        long,
        value_name = "NAME",
        visible_alias = "user",
        default_value = "",
        hide_default_value = true
    )]
    author: String,
    /// Show only records about this: a kind (site), a name (lon), or both (site/lon).
    #[arg(long, default_value = "", hide_default_value = true)]
    object: String,
    /// Print CSV for a spreadsheet, with one row for each changed value.
    #[arg(long, conflicts_with = "output")]
    csv: bool,
    #[command(flatten)]
    reading: Reading,
    #[command(flatten)]
    connection: Connection,
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let session = Session::new(&arguments.connection)?;
    if arguments.from.zip(arguments.to).is_some_and(|(from, to)| from >= to) {
        return Err(CliError::Refused(
            "--to is not after --from: there is nothing between".to_owned(),
        ));
    }
    // 0 would mean no end.
    let utc_ms = |at: Timestamp| u64::try_from(at.as_millisecond()).unwrap_or_default().max(1);
    let usual = || utc_ms(arguments.to.unwrap_or_else(Timestamp::now)).saturating_sub(USUAL_MS);
    let mut request = api::ListAuditRequest {
        consistency: arguments.reading.consistency.into(),
        tenant: session.named_tenant(),
        from_utc_ms: arguments.from.map_or_else(usual, utc_ms),
        to_utc_ms: arguments.to.map_or(0, utc_ms),
        author: arguments.author,
        object: arguments.object,
        ..<_>::default()
    };
    let all = block_on(async {
        let mut all = session.look(&request, AuditClient::list).await?;
        while !all.next_page_token.is_empty() {
            if all.records.len() > RECORDS_MAX {
                return Err(CliError::Refused(format!(
                    "there are more than {RECORDS_MAX} records; ask for a shorter period"
                )));
            }
            request.page_token = all.next_page_token;
            let page = session.look(&request, AuditClient::list).await?;
            all.records.extend(page.records);
            (all.next_page_token, all.incomplete) =
                (page.next_page_token, all.incomplete || page.incomplete);
        }
        Ok(all)
    })?;
    if all.incomplete {
        output::say(
            "warning: this node is still fetching records that it has missed; ask another node for all of them",
        );
    }
    if arguments.from.is_none() {
        output::say("note: this shows seven days; --from goes back further");
    }
    if arguments.csv {
        return output::sheet(sheet(&all.records));
    }
    output::print(arguments.connection.output, &all, |all| table(&all.records))
}

fn author(record: &api::AuditRecord) -> String {
    match record.author_tenant.as_str() {
        "" => record.author.clone(),
        tenant => format!("{} ({tenant})", record.author),
    }
}

fn table(records: &[api::AuditRecord]) -> String {
    let mut rows = Vec::new();
    for record in records {
        let mut head = [
            clock(record.utc_ms),
            author(record),
            or_dash(&record.source),
            record.call.clone(),
            or_dash(&record.tenant),
        ];
        let none = [api::AuditObject::default()];
        for object in if record.objects.is_empty() { &none[..] } else { &record.objects } {
            // Further objects of one record stand below its first.
            let [time, author, source, call, tenant] = std::mem::take(&mut head);
            let name = format!("{} {}", object.kind, object.name);
            rows.push([
                time,
                author,
                source,
                call,
                tenant,
                or_dash(name.trim()),
                describe(record, object),
            ]);
        }
    }
    output::table(["time", "author", "from", "call", "tenant", "object", "what"], rows)
}

fn describe(record: &api::AuditRecord, object: &api::AuditObject) -> String {
    let short = |value: &Option<String>| match value.as_deref().unwrap_or("(none)") {
        long if long.chars().count() > VALUE_CHARACTERS_MAX => {
            long.chars().take(VALUE_CHARACTERS_MAX).chain(['…']).collect()
        }
        value => value.to_owned(),
    };
    let fields = object.fields.iter().map(|field| match (&field.before, object.action.as_str()) {
        (None, _) => format!("{} {}", field.key, short(&field.after)),
        (before, "remove") => format!("{} {}", field.key, short(before)),
        (before, _) => format!("{} {} -> {}", field.key, short(before), short(&field.after)),
    });
    let mut fields: Vec<_> = fields.collect();
    // A new queue has dozens of settings, most of them defaults.
    if object.action != "change" && fields.len() > FIELDS_SHOWN_MAX {
        fields = vec![format!("{} settings, which --csv shows", fields.len())];
    }
    let fields = fields.join(", ");
    let what = match (record.outcome.as_str(), object.action.as_str()) {
        ("refused", _) => return format!("refused {}x: {}", record.count, record.reason),
        ("done", "add") => "added",
        ("done", "remove") => "removed",
        ("done", "not-compared") => "changed, among too many to compare",
        ("done", "change") if fields.is_empty() => "as it was",
        ("done", _) if !fields.is_empty() => return fields,
        (outcome, _) => outcome,
    };
    if fields.is_empty() { what.to_owned() } else { format!("{what}: {fields}") }
}

fn sheet(records: &[api::AuditRecord]) -> Vec<Vec<String>> {
    let head = "id time author author_tenant source call tenant outcome reason count kind name action key before after";
    let mut rows = vec![head.split(' ').map(str::to_owned).collect()];
    let (no_object, no_field) =
        ([api::AuditObject::default()], [api::ConfigFieldChange::default()]);
    for record in records {
        let (time, count) = (clock(record.utc_ms), record.count.to_string());
        for object in if record.objects.is_empty() { &no_object[..] } else { &record.objects } {
            for field in if object.fields.is_empty() { &no_field[..] } else { &object.fields } {
                let api::AuditRecord {
                    id,
                    author,
                    author_tenant,
                    source,
                    call,
                    tenant,
                    outcome,
                    reason,
                    ..
                } = record;
                let cells = [
                    id,
                    &time,
                    author,
                    author_tenant,
                    source,
                    call,
                    tenant,
                    outcome,
                    reason,
                    &count,
                    &object.kind,
                    &object.name,
                    &object.action,
                    &field.key,
                ];
                let values =
                    [&field.before, &field.after].map(|value| value.clone().unwrap_or_default());
                rows.push(cells.into_iter().cloned().chain(values).collect());
            }
        }
    }
    rows
}
