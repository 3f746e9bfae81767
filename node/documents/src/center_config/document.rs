//! Reading documents: every problem of all of them at once, each at its place.

use std::{collections::BTreeMap, convert::identity};

use tandem_routing::{
    name::Name,
    settings::{
        AgentEntry, CalendarEntry, CampaignEntry, Entry, FlowEntry, FormEntry, Kind, NumberEntry,
        PhoneEntry, QueueEntry, SiteEntry, TeamEntry, TenantEntry, TrunkEntry, campaign::ZONES,
        flow::STEP, normal,
    },
};
use toml::de::{DeTable, DeValue};

use super::{
    Prune,
    current::Whole,
    flows, form,
    nesting::{NESTING_MAX, too_deep_at},
    reader::{Reader, Reference, Toml, unknown},
    source::{At, Texts},
};

/// What goes wrong in one document's syntax and is told; what follows is mostly a consequence.
const SYNTAX_PROBLEMS_MAX: usize = 3;

/// What documents say, as far as it could be read.
#[derive(Debug, Default)]
pub(super) struct Said {
    pub(super) tenants: Entries<TenantEntry>,
    pub(super) sites: Entries<SiteEntry>,
    pub(super) calendars: Entries<CalendarEntry>,
    pub(super) queues: Entries<QueueEntry>,
    pub(super) numbers: Entries<NumberEntry>,
    pub(super) agents: Entries<AgentEntry>,
    pub(super) trunks: Entries<TrunkEntry>,
    pub(super) phones: Entries<PhoneEntry>,
    pub(super) flows: Entries<FlowEntry>,
    pub(super) teams: Entries<TeamEntry>,
    pub(super) campaigns: Entries<CampaignEntry>,
    pub(super) forms: Entries<FormEntry>,
    /// The prompts that they name.
    pub(super) prompts: Vec<(String, At)>,
    /// Problems, in no order.
    pub(super) problems: Vec<(At, String)>,
    /// Whether all documents could be read: only then it is known what they do not speak of.
    pub(super) syntax: Syntax,
}

/// Whether documents are TOML.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Syntax {
    #[default]
    Sound,
    Broken,
}

/// Things of one kind by their names.
pub(super) type Entries<T> = BTreeMap<Name, Placed<T>>;

/// A thing, and where it stands.
#[derive(Debug)]
pub(super) struct Placed<T> {
    pub(super) entry: T,
    /// Of its table.
    pub(super) at: At,
    /// Of its keys.
    pub(super) keys: BTreeMap<String, At>,
    /// Of its steps.
    pub(super) steps: Vec<At>,
    /// What it speaks of.
    pub(super) references: Vec<Reference>,
}

/// Tables that people may look for here.
const ELSEWHERE: &[(&str, &str)] = &[
    (
        "node",
        "the settings of a node are another file; see \"Node and relay settings\" in the manual",
    ),
    (
        "list",
        "callers' numbers are personal data and have a file of their own (tandem callers export)",
    ),
    ("skill", "skills need no table: a skill exists as soon as an agent or a requirement names it"),
    ("step", "write [[flow.step]], below the [[flow]] that it belongs to"),
    ("prompt", "prompts are files: add them with tandem prompt put"),
];

/// Keys that people may try in a table, and where they belong.
fn elsewhere(kind: Kind) -> &'static [(&'static str, &'static str)] {
    match kind {
        Kind::Site => &[(
            "state",
            "a site's state is not configuration: use tandem site open, drain or close",
        )],
        Kind::Agent => &[
            (
                "password",
                "secrets do not belong in configuration files (tandem agent password NAME --file FILE)",
            ),
            ("skill", "write skills = { spanish = 7 }"),
            ("queue", "say queues = [\"sales\"]"),
            ("tier", "write tiers = { sales = { level = 2, position = 1 } }"),
        ],
        Kind::Trunk => &[
            (
                "password",
                "secrets do not belong in configuration files (tandem trunk password NAME --file FILE)",
            ),
            ("addresses", "write hosts, or accept_from for addresses that only send calls"),
            ("calls_to", "write hosts, and outbound = true"),
        ],
        Kind::Phone => &[
            (
                "password",
                "secrets do not belong in configuration files (tandem phone password NAME --file FILE)",
            ),
            ("agent", "who sits at a phone is not configuration: use tandem phone seat"),
        ],
        Kind::Team => &[
            ("agents", "each agent names their team: write team = \"NAME\" in [[agent]]"),
            ("members", "each agent names their team: write team = \"NAME\" in [[agent]]"),
        ],
        Kind::Campaign => &[
            ("leads", "leads are personal data: add them with tandem campaign import"),
            (
                "state",
                "a campaign's state is not configuration: use tandem campaign start or pause",
            ),
        ],
        Kind::Tenant | Kind::Calendar | Kind::Queue | Kind::Number | Kind::Flow | Kind::Form => &[],
    }
}

/// Of a larger file only the first error of syntax is told: each byte can be one, and each takes memory.
const ALL_ERRORS_BYTES_MAX: usize = 256 * 1024;

/// Reads documents.
pub(super) fn read(texts: &Texts<'_>) -> Said {
    let mut said = Said::default();
    for (file, source) in texts.sources.iter().enumerate() {
        if let Some(byte) = too_deep_at(&source.text) {
            let text = format!(
                "tables, lists and dotted keys nest more than {NESTING_MAX} deep here; look for brackets that are \
                 not closed"
            );
            said.problems.push((At { file, byte }, text));
            said.syntax = Syntax::Broken;
            continue;
        }
        let errors = match DeTable::parse(&source.text) {
            Ok(document) => {
                read_one(texts, file, document.get_ref(), &mut said);
                continue;
            }
            Err(first) if source.text.len() > ALL_ERRORS_BYTES_MAX => vec![first],
            Err(_) => DeTable::parse_recoverable(&source.text).1,
        };
        said.syntax = Syntax::Broken;
        if let Some((byte, key)) = bare_phone_key(&source.text) {
            let text = format!("this is no TOML: write the key in quotes, as \"{key}\"");
            said.problems.push((At { file, byte }, text));
            continue;
        }
        let place = |error: &toml::de::Error| error.span().map_or(0, |span| span.start);
        let mut errors: Vec<_> = errors.iter().map(|e| (place(e), e.message())).collect();
        errors.sort_unstable();
        errors.dedup_by_key(|(byte, _)| *byte);
        for (byte, message) in errors.into_iter().take(SYNTAX_PROBLEMS_MAX) {
            said.problems.push((At { file, byte }, format!("this is no TOML: {message}")));
        }
    }
    said
}

/// A `#` or `*` that stands as a key without quotes. The parser takes `#` for a comment, and blames the lines below.
fn bare_phone_key(text: &str) -> Option<(usize, &str)> {
    text.match_indices(['#', '*']).find(|(at, _)| {
        let (before, after) = (&text[..*at], &text[at + 1..]);
        before.trim_end_matches(' ').ends_with(['{', ',', '.'])
            && after
                .trim_start_matches(' ')
                .strip_prefix('=')
                .is_some_and(|it| it.trim_start_matches(' ').starts_with(['"', '\'']))
    })
}

fn read_one(texts: &Texts<'_>, file: usize, document: &DeTable<'_>, said: &mut Said) {
    let mut reader =
        Reader { texts, file, problems: Vec::new(), references: Vec::new(), prompts: Vec::new() };
    for (table, value) in document {
        if reader.has_had_enough() {
            break;
        }
        let at = reader.at(table.span().start);
        let word = table.get_ref().as_ref();
        let Some(kind) = Kind::ALL.into_iter().find(|kind| kind.word() == word) else {
            reader.problem(at, unknown("table", word, &Kind::ALL.map(Kind::word), ELSEWHERE));
            continue;
        };
        let DeValue::Array(rows) = value.get_ref() else {
            reader.problem(at, format!("write [[{word}]] with two brackets: there may be several"));
            continue;
        };
        for row in rows.iter() {
            let reader = &mut reader;
            if reader.has_had_enough() {
                break;
            }
            match kind {
                Kind::Tenant => read_row(row, reader, &mut said.tenants, identity),
                Kind::Site => read_row(row, reader, &mut said.sites, identity),
                Kind::Calendar => read_row(row, reader, &mut said.calendars, identity),
                Kind::Queue => read_row(row, reader, &mut said.queues, QueueEntry::canonical),
                Kind::Number => read_row(row, reader, &mut said.numbers, NumberEntry::canonical),
                Kind::Agent => read_row(row, reader, &mut said.agents, identity),
                Kind::Trunk => read_row(row, reader, &mut said.trunks, identity),
                Kind::Phone => read_row(row, reader, &mut said.phones, identity),
                Kind::Flow => read_row(row, reader, &mut said.flows, identity),
                Kind::Team => read_row(row, reader, &mut said.teams, identity),
                Kind::Campaign => read_row(row, reader, &mut said.campaigns, identity),
                Kind::Form => read_row(row, reader, &mut said.forms, identity),
            }
        }
    }
    if reader.has_had_enough() {
        // What the unread rest defines must not count as missing.
        said.syntax = Syntax::Broken;
    }
    said.problems.append(&mut reader.problems);
    said.prompts.append(&mut reader.prompts);
}

fn read_row<T: Entry>(
    value: &Toml<'_>,
    reader: &mut Reader<'_>,
    entries: &mut Entries<T>,
    canonical: fn(T) -> T,
) {
    reader.references.clear();
    let problems = reader.problems.len();
    let values = form::record(T::KIND.settings(), elsewhere(T::KIND), value, reader);
    let Some(entry) = values.and_then(|values| T::of_values(&values)).map(canonical) else {
        return;
    };
    let references = std::mem::take(&mut reader.references);
    let DeValue::Table(table) = value.get_ref() else { return };
    let keys: BTreeMap<String, At> =
        table.iter().map(|(key, value)| (key.get_ref().to_string(), reader.start(value))).collect();
    // One without a name that can be read was noted.
    let Some(named_at) = keys.get(T::KIND.named_by()).copied() else { return };
    let said = table.iter().find(|(key, _)| key.get_ref() == T::KIND.named_by());
    if said.and_then(|(_, value)| value.get_ref().as_str()) != Some(entry.name().as_str()) {
        return;
    }
    let at = reader.start(value);
    let (kind, name) = (T::KIND.word(), entry.name().clone());
    if let Some(first) = entries.get(&name) {
        let first = reader.texts.place(first.at).map(|place| format!(", first at {place}"));
        let text = format!("{kind} {name} is configured twice{}", first.unwrap_or_default());
        reader.problem(named_at, text);
        return;
    }
    // The settings of a trunk or a campaign depend on each other. After another problem, a value may be missing that was said.
    if matches!(T::KIND, Kind::Trunk | Kind::Campaign)
        && reader.problems.len() == problems
        && let Err(fault) = normal(T::KIND, &entry.values())
    {
        reader.problem(at, format!("{kind} {name}: {fault}"));
    }
    if T::KIND == Kind::Campaign
        && let Some(Err(fault)) = entry.extras().get(ZONES.key).map(crate::leads::check_zones)
    {
        reader.problem(keys.get(ZONES.key).copied().unwrap_or(at), fault);
    }
    if T::KIND == Kind::Form && reader.problems.len() == problems {
        super::forms::check(name.as_str(), &entry.values(), value, reader);
    }
    if T::KIND == Kind::Flow && reader.problems.len() == problems {
        flows::check(name.as_str(), &entry.values(), value, reader);
    }
    let steps = value.get_ref().get(STEP.key).and_then(|steps| steps.get_ref().as_array());
    let steps = steps.iter().flat_map(|steps| steps.iter()).map(|it| reader.start(it)).collect();
    entries.insert(name, Placed { entry, at, keys, steps, references });
}

impl Said {
    /// Notes everything that documents speak of and that will not be there.
    pub(super) fn check_references(&mut self, current: &Whole, prune: Prune) {
        let missing = |reference: &&Reference, unchanged: bool| {
            let Reference { kind, name, .. } = reference;
            let here = match kind {
                Kind::Tenant => self.tenants.contains_key(name),
                Kind::Site => self.sites.contains_key(name),
                Kind::Calendar => self.calendars.contains_key(name),
                Kind::Queue => self.queues.contains_key(name),
                Kind::Number => self.numbers.contains_key(name),
                Kind::Agent => self.agents.contains_key(name),
                Kind::Trunk => self.trunks.contains_key(name),
                Kind::Phone => self.phones.contains_key(name),
                Kind::Flow => self.flows.contains_key(name),
                Kind::Team => self.teams.contains_key(name),
                Kind::Campaign => self.campaigns.contains_key(name),
                Kind::Form => self.forms.contains_key(name),
            };
            let there = current.has(*kind, name);
            let stays = there && (prune == Prune::No || *kind == Kind::Site);
            // What the cluster has may speak of an agent who was removed since, and stay so.
            !(here || stays || unchanged && !there)
        };
        let word = |reference: &Reference| {
            let (kind, name) = (reference.kind.word(), &reference.name);
            let text = if current.has(reference.kind, name) {
                format!("{kind} {name} is in no document, so --prune removes it")
            } else {
                format!("there is no {kind} {name}, neither in the documents nor in the cluster")
            };
            (reference.at, text)
        };
        let mut found = Vec::new();
        macro_rules! look {
            ($kind:ident) => {
                for (name, row) in &self.$kind {
                    let unchanged = current.$kind.get(name) == Some(&row.entry);
                    let missing = row.references.iter().filter(|one| missing(one, unchanged));
                    found.extend(missing.map(word).take(super::PROBLEMS_FOUND_MAX - found.len()));
                }
            };
        }
        look!(tenants);
        look!(sites);
        look!(queues);
        look!(numbers);
        look!(agents);
        look!(trunks);
        look!(phones);
        look!(flows);
        look!(teams);
        look!(campaigns);
        look!(forms);
        self.problems.append(&mut found);
    }
}
