//! What `tandem staffing` prints.

use clap::ValueEnum;
use tandem_proto::api::v1::{self as api, AgentsFor, StaffingPeriod, StaffingReply};

use super::{Clock, amount, number, percent};
use crate::{CliError, output};

const KINDS_SHOWN: usize = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum By {
    Quarter,
    Hour,
    Queue,
    Skill,
    Site,
}

impl By {
    const fn title(self) -> &'static str {
        match self {
            Self::Quarter | Self::Hour => "time",
            Self::Queue => "queue",
            Self::Skill => "skill",
            Self::Site => "site",
        }
    }

    /// Each row with its name, or with its time as `time` shows it.
    fn rows(
        self,
        reply: &StaffingReply,
        time: fn(&Clock, u64) -> String,
    ) -> Vec<(String, &StaffingPeriod)> {
        let rows = match self {
            Self::Quarter => &reply.quarters,
            Self::Hour => &reply.hours,
            Self::Queue => &reply.by_queue,
            Self::Skill => &reply.by_skill,
            Self::Site => &reply.by_site,
        };
        let clock = Clock::of(&reply.time_zone);
        let label = |row: &StaffingPeriod| {
            if row.name.is_empty() { time(&clock, row.start_utc_ms) } else { row.name.clone() }
        };
        rows.iter().map(|row| (label(row), row)).collect()
    }

    /// For people: without the times in which nothing happens, and with a row for all.
    fn busy_rows(self, reply: &StaffingReply) -> impl Iterator<Item = (String, &StaffingPeriod)> {
        let is_busy =
            |row: &StaffingPeriod| !row.name.is_empty() || row.needed > 0.0 || row.scheduled > 0.0;
        let rows = self.rows(reply, Clock::minute).into_iter().filter(move |(_, row)| is_busy(row));
        rows.chain(reply.total.iter().map(|total| ("(all)".to_owned(), total)))
    }
}

fn with_range(row: &StaffingPeriod) -> String {
    match row.service_level_low.zip(row.service_level_high) {
        Some((low, high)) => format!("{} ({low:.0}-{high:.0})", percent(row.service_level)),
        None => percent(row.service_level),
    }
}

pub(super) fn need(reply: &StaffingReply, by: By) -> String {
    let cells = |(label, row): (String, &StaffingPeriod)| {
        let [offered, needed, scheduled, lacking] =
            [row.offered, row.needed, row.scheduled, row.lacking_hours].map(amount);
        let came = row.service_level_came.map(|came| percent(Some(came))).unwrap_or_default();
        [label, offered, needed, scheduled, lacking, with_range(row), percent(row.abandoned), came]
    };
    let head = [
        by.title(),
        "offered",
        "needed",
        "scheduled",
        "hours lacking",
        "service level",
        "hang up",
        "came",
    ];
    format!(
        "The target is {:.0} %. Times are those of {}, and agents those of each row's worst quarter.\n\n{}",
        reply.target_percent,
        reply.time_zone,
        output::table_without_empty_end(head, by.busy_rows(reply).map(cells))
    )
}

pub(super) fn need_as_csv(reply: &StaffingReply, by: By) -> Result<(), CliError> {
    let cells = |(label, row): (String, &StaffingPeriod)| {
        let amounts = [
            row.offered,
            row.needed,
            row.scheduled,
            row.needed_hours,
            row.scheduled_hours,
            row.lacking_hours,
        ];
        let shares = [
            row.service_level,
            row.service_level_low,
            row.service_level_high,
            row.abandoned,
            row.service_level_came,
        ];
        [label].into_iter().chain(amounts.map(Some).into_iter().chain(shares).map(number)).collect()
    };
    let head = "offered needed scheduled needed_hours scheduled_hours lacking_hours service_level low high abandoned came";
    let head = [by.title()].into_iter().chain(head.split(' ')).map(str::to_owned).collect();
    output::write_csv(
        "",
        [head].into_iter().chain(by.rows(reply, Clock::for_programs).into_iter().map(cells)),
    )
}

fn more(row: &StaffingPeriod) -> Vec<String> {
    row.more_agents.iter().map(|(site, agents)| format!("{agents} in {site}")).collect()
}

fn kinds(all: &[AgentsFor]) -> String {
    let line = |kind: &AgentsFor| {
        let skills = match kind.skills.as_slice() {
            [] => String::new(),
            [one] => format!(", with the skill {one}"),
            several => format!(", with the skills {}", several.join(", ")),
        };
        format!("\n  {} for {}{skills}", kind.agents, kind.queues.join(", "))
    };
    let rest: u32 = all.iter().skip(KINDS_SHOWN).map(|kind| kind.agents).sum();
    let rest = (rest > 0).then(|| format!("\n  {rest} for other queues; --output json lists them"));
    all.iter().take(KINDS_SHOWN).map(line).chain(rest).collect()
}

pub(super) fn loss(lost: &str, reply: &StaffingReply, by: By) -> String {
    let (total, clock) = (reply.total.clone().unwrap_or_default(), Clock::of(&reply.time_zone));
    let (before, after) = (percent(total.service_level_with_all), percent(total.service_level));
    let agents = |row: &StaffingPeriod| row.more_agents.values().sum::<u32>();
    let help = match reply.quarters.iter().rev().max_by_key(|row| agents(row)) {
        Some(worst) if agents(worst) > 0 => format!(
            "More agents would bring it to {}. The most are needed on {}: {}.{}",
            percent(total.service_level_with_more),
            clock.minute(worst.start_utc_ms),
            more(worst).join(" and "),
            kinds(&reply.more_agents_for),
        ),
        _ if total.service_level.is_some_and(|level| level < reply.target_percent) => {
            "No other site could take more agents.".to_owned()
        }
        _ => "No more agents are needed.".to_owned(),
    };
    let cells = |(label, row): (String, &StaffingPeriod)| {
        let [offered, needed, left] = [row.offered, row.needed, row.scheduled].map(amount);
        let (with_all, then) =
            (percent(row.service_level_with_all), percent(row.service_level_with_more));
        [
            label,
            offered,
            needed,
            left,
            with_all,
            with_range(row),
            output::or_dash(&more(row).join(", ")),
            then,
        ]
    };
    let head = [
        by.title(),
        "offered",
        "needed",
        "left",
        "with all",
        "without",
        "more agents",
        "with them",
    ];
    format!(
        "Without {lost}, the service level is {after} instead of {before}; the target is {:.0} %.\n{help}\n\n{}",
        reply.target_percent,
        output::table(head, by.busy_rows(reply).map(cells))
    )
}

pub(super) fn losses_as_csv(replies: &[(String, StaffingReply)], by: By) -> Result<(), CliError> {
    let cells = |lost: &str, (label, row): (String, &StaffingPeriod)| {
        let [offered, needed, scheduled] =
            [row.offered, row.needed, row.scheduled].map(|value| value.to_string());
        let shares = [
            row.service_level_with_all,
            row.service_level,
            row.service_level_low,
            row.service_level_high,
        ];
        let ([with_all, level, low, high], then) =
            (shares.map(number), number(row.service_level_with_more));
        let agents = row.more_agents.values().sum::<u32>().to_string();
        [
            label,
            lost.to_owned(),
            offered,
            needed,
            scheduled,
            with_all,
            level,
            low,
            high,
            agents,
            more(row).join("; "),
            then,
        ]
    };
    let head = [
        by.title(),
        "lost",
        "offered",
        "needed",
        "scheduled",
        "service_level_with_all",
        "service_level",
        "low",
        "high",
        "more_agents",
        "where",
        "service_level_with_more",
    ];
    let rows = replies.iter().flat_map(|(lost, reply)| {
        by.rows(reply, Clock::for_programs).into_iter().map(|row| cells(lost, row))
    });
    output::csv(head, rows)
}

pub(super) fn suggestion(reply: &StaffingReply) -> String {
    if reply.suggestion.is_empty() {
        return "There is no pattern for these days; add some with `tandem shift pattern`."
            .to_owned();
    }
    let cells = |row: &api::PatternCount| {
        [
            row.name.clone(),
            row.hours.replace('\n', "; "),
            row.people.to_string(),
            row.suggested.to_string(),
        ]
    };
    let mut text = output::table(
        ["pattern", "hours", "people", "suggested"],
        reply.suggestion.iter().map(cells),
    );
    if reply.unreached_hours > 0.0 {
        text +=
            &format!("\n\nNo pattern reaches {} hours of the need.", amount(reply.unreached_hours));
    }
    text
}

/// A sentence on the safest hour for the loss of a site.
pub(crate) fn safest_hour(advice: &api::Advice, site: &str) -> Option<String> {
    let hour = advice.hours.iter().find(|hour| hour.site == site)?;
    let (time, zone) = (Clock::of(&advice.time_zone).minute(hour.start_utc_ms), &advice.time_zone);
    Some(format!(
        "The safest hour begins on {time} ({zone}): {:.0} callers, of whom {:.0} would be late for it.",
        hour.offered, hour.late
    ))
}

pub(super) fn advice(reply: &api::Advice) -> String {
    let (clock, zone) = (Clock::of(&reply.time_zone), &reply.time_zone);
    let cells = |row: &api::SafeHour| {
        let drill = if row.site.is_empty() {
            "one that takes no agents".to_owned()
        } else {
            format!("loss of {}", row.site)
        };
        [
            drill,
            clock.minute(row.start_utc_ms),
            amount(row.offered),
            amount(row.late),
            percent(Some(row.service_level)),
        ]
    };
    let hour = format!("safest hour ({zone})");
    let hours = output::table(
        ["drill", &hour, "callers", "made late", "service level"],
        reply.hours.iter().map(cells),
    );
    let commands = |api::ProposedSchedule { name, hours, weights }: &api::ProposedSchedule| {
        let weights: String =
            weights.iter().map(|(site, weight)| format!(" --weight {site}={weight}")).collect();
        format!(
            "\n  tandem calendar put {name} --zone {zone} --hours '{hours}'\n  tandem rebalance schedule {name} --calendar {name}{weights}"
        )
    };
    match reply.schedules.is_empty() {
        true => format!(
            "{hours}\n\nNo schedule is proposed: no queue goes by the sites' weights, or they fit the shifts."
        ),
        false => format!(
            "{hours}\n\nThese schedules let the weights follow the shifts:{}",
            reply.schedules.iter().map(commands).collect::<String>()
        ),
    }
}
