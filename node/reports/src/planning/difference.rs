//! What an import of shifts changes: the agents' shifts as they are, beside those that they have with it.

use std::collections::{BTreeMap, BTreeSet};

use tandem_cluster::planning::imports::{ImportSpec, Part};
use tandem_documents::planning::shifts::Roster;
use tandem_planning::spans::{Span, joined, overlap_ms, within, without};
use tandem_routing::{forecast::days::STAND_IN, name::Name};

use super::{parts::Earlier, shifts::Rostered, some_of, sources::Sources};
use crate::{error::ReportError, history::DAY_MS};

/// A file may span years, so its shifts are compared in pieces of this length, which bounds the memory.
const PIECE_MS: u64 = 56 * DAY_MS;
/// The patterns whose losses get a note each.
const SOURCES_SHOWN: usize = 10;

#[derive(Debug, Default)]
pub struct Difference {
    pub added_ms: u64,
    pub removed_ms: u64,
    pub notes: Vec<String>,
    /// Why the import must not run until somebody agrees.
    pub doubt: Option<String>,
}

/// What some agents lose, as of one pattern or of earlier imports.
#[derive(Default)]
struct Loss {
    ms: u64,
    agents: BTreeSet<Name>,
}

type ByAgent = BTreeMap<Name, Vec<Span>>;

fn by_agent(rows: &[Rostered], piece: &Span) -> ByAgent {
    let mut all = ByAgent::new();
    for row in rows.iter().filter(|row| row.agent.id != STAND_IN) {
        all.entry(row.agent.name.clone()).or_default().extend(within(&row.shifts, piece));
    }
    all.into_iter().map(|(agent, shifts)| (agent, joined(shifts))).collect()
}

/// How much of these shifts of an agent the others lack.
fn lacking_ms(agent: &Name, shifts: &[Span], others: &ByAgent) -> u64 {
    let rest = without(shifts, others.get(agent).map_or(&[], Vec::as_slice));
    rest.iter().map(|span| span.end - span.start).sum()
}

fn all_lacking_ms(these: &ByAgent, others: &ByAgent) -> u64 {
    these.iter().map(|(agent, shifts)| lacking_ms(agent, shifts, others)).sum()
}

fn named(agents: &BTreeSet<Name>) -> String {
    some_of(&Vec::from_iter(agents.iter().map(Name::to_string)))
}

fn hours(ms: u64) -> f64 {
    (ms as f64 / 36_000.0).round() / 100.0
}

/// How much of an agent's shifts goes only because the file replaces them. Time off that the file names is meant to go.
fn displaced_ms(roster: &Roster, agent: &Name, shifts: &[Span], after: &ByAgent) -> u64 {
    let Some(own) = roster.agents.get(agent) else { return 0 };
    // A file of one day that only cancels the agent's shifts says nothing of any other day.
    let is_one_day = roster.covers.end - roster.covers.start < DAY_MS + DAY_MS / 2;
    if own.is_empty() && is_one_day {
        return 0;
    }
    let time_off = match roster.breaks.get(agent) {
        Some(away) => joined(away.days.iter().chain(&away.hours).cloned().collect()),
        None => Vec::new(),
    };
    lacking_ms(agent, &without(shifts, &time_off), after)
}

/// A file that displaces more than twice the time of its own shifts is more likely overtime than a new roster.
fn doubt_about(roster: &Roster, displaced: &Loss) -> Option<String> {
    let brought_ms: u64 = roster.agents.values().flatten().map(|span| span.end - span.start).sum();
    (displaced.ms > 2 * brought_ms).then(|| {
        format!(
            "the file has {} h of shifts, and would remove {} h from {}",
            hours(brought_ms),
            hours(displaced.ms),
            named(&displaced.agents)
        )
    })
}

impl Difference {
    pub fn of(
        sources: &Sources,
        spec: &ImportSpec,
        parts: &[Part],
        roster: &Roster,
        earlier: Earlier,
    ) -> Result<Self, ReportError> {
        let mut difference = Self::default();
        let mut losses = BTreeMap::<Option<Name>, Loss>::new();
        let mut not_named = BTreeSet::new();
        let mut displaced = Loss::default();
        // A shift of the last day may last into the days after it.
        let end = spec.to.0 + 2 * DAY_MS;
        for start in (spec.from.0..end).step_by(PIECE_MS as usize) {
            let piece = start..end.min(start + PIECE_MS);
            let planned = sources.rostered_with(sources.tenant, &piece, Some((spec, parts)))?;
            let after = by_agent(&planned, &piece);
            let rows = sources.rostered(sources.tenant, &piece)?;
            let before = by_agent(&rows, &piece);
            difference.added_ms += all_lacking_ms(&after, &before);
            difference.removed_ms += all_lacking_ms(&before, &after);
            for (agent, shifts) in &before {
                let lost_ms = displaced_ms(roster, agent, shifts, &after);
                if lost_ms > 0 {
                    displaced.ms += lost_ms;
                    displaced.agents.insert(agent.clone());
                }
            }
            for row in rows.iter().filter(|row| row.agent.id != STAND_IN) {
                let agent = &row.agent.name;
                let shifts: Vec<Span> = within(&row.shifts, &piece).collect();
                let lost_ms = lacking_ms(agent, &shifts, &after);
                if lost_ms > 0 {
                    let loss = losses.entry(row.pattern.clone()).or_default();
                    loss.ms += lost_ms;
                    loss.agents.insert(agent.clone());
                }
                let is_named = roster.agents.contains_key(agent) || roster.away.contains_key(agent);
                if !is_named && row.pattern.is_none() && overlap_ms(&shifts, &roster.covers) > 0 {
                    not_named.insert(agent.clone());
                }
            }
        }
        let replaces = earlier == Earlier::Replaced && !roster.agents.is_empty();
        if replaces {
            difference.doubt = doubt_about(roster, &displaced);
        }
        difference.notes = notes_on(&losses);
        let is_replaced =
            |loss: &Loss| loss.agents.iter().any(|agent| roster.agents.contains_key(agent));
        if replaces && losses.values().any(is_replaced) {
            difference.notes.push("a file replaces all shifts of its agents from its first day to its last; to keep them, import it with --add instead".to_owned());
        }
        if replaces && !not_named.is_empty() {
            difference.notes.push(format!(
                "the shifts of earlier imports on these days stay for {}, whom the file does not name",
                named(&not_named)
            ));
        }
        difference.notes.extend(sources.notes());
        Ok(difference)
    }

    pub fn unknown(why: &str, earlier: Earlier) -> Self {
        let note = format!("what the import adds and removes is not known: {why}");
        let doubt = (earlier == Earlier::Replaced).then(|| note.clone());
        Self { notes: vec![note], doubt, ..Self::default() }
    }
}

fn notes_on(losses: &BTreeMap<Option<Name>, Loss>) -> Vec<String> {
    let note = |(pattern, loss): (&Option<Name>, &Loss)| {
        let source = match pattern {
            Some(name) => format!("the pattern {name}"),
            None => "earlier imports".to_owned(),
        };
        format!("the file removes {} h of {source} from {}", hours(loss.ms), named(&loss.agents))
    };
    let mut notes: Vec<String> = losses.iter().take(SOURCES_SHOWN).map(note).collect();
    if losses.len() > SOURCES_SHOWN {
        notes.push(format!("it removes shifts of {} more patterns", losses.len() - SOURCES_SHOWN));
    }
    notes
}
