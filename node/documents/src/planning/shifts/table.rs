//! The two shapes of a table of shifts: a row for each shift, or a row for each agent and a column for each day.

use super::{
    Entries, People,
    meanings::{CANCELLED, Meanings, TIME_OFF, is_blank, is_one_of},
    rows::{Row, Rows, Written, no_time},
};
use crate::{
    file_error::{FileError, Needs, Question},
    lines::{self, Line},
    planning::{
        Reading,
        columns::{Choice, Head, IGNORE, Lack, Role, cell, plain},
        quoted,
        times::{Spelling, Spelt},
    },
};

const AGENT: Role = Role {
    word: "agent",
    titles: "agent agentname name employee person user login mitarbeiter member teammember employeename",
};
const DATE: Role = Role { word: "date", titles: "date day startdate datum" };
const END_DATE: Role = Role { word: "end-date", titles: "enddate" };
const START: Role =
    Role { word: "start", titles: "start from starttime begin shiftstart beginn von" };
const END: Role = Role { word: "end", titles: "end to endtime until shiftend finish ende bis" };
const ACTIVITY: Role = Role { word: "activity", titles: "activity aktivität tätigkeit" };
const STATUS: Role = Role { word: "status", titles: "status shiftstatus" };
const BREAK: Role = Role {
    word: "break",
    titles: "break breaks unpaidbreak breakminutes breakmin breakmins breaklength breakduration mealbreak pause pausenminuten",
};
const ZONE: Role = Role { word: "zone", titles: "timezone tz zeitzone" };
const ROLES: [Role; 9] = [AGENT, DATE, END_DATE, START, END, ACTIVITY, STATUS, BREAK, ZONE];
/// A column whose title is a date.
const DAY: Role = Role { word: "day", titles: "" };

pub(super) fn read(
    text: &str,
    people: &People,
    meanings: &mut Meanings,
    reading: &Reading,
) -> Result<Entries, FileError> {
    let choices = Choice::one_for_each(&reading.columns, &ROLES)?;
    let lines = lines::table(text);
    let is_list = |head: &Head<'_>| {
        head.column(START).and(head.column(END)).is_some()
            && (head.column(AGENT).is_some() || people.only.is_some())
    };
    let is_grid = |head: &Head<'_>| head.column(AGENT).is_some() && !days(head).is_empty();
    let lack = Lack {
        cause: "no row names the columns agent, start and end",
        advice: "name them with --column agent=TITLE, start=TITLE and end=TITLE. The file needs a row such as agent,date,start,end above its shifts",
        roles: &[AGENT, START, END],
    };
    // A heading such as "Employee, 2027-01-11" may stand above a list.
    let (head, lines) = Head::find(&lines, &choices, is_list, lack)
        .or_else(|_| Head::find(&lines, &choices, is_grid, lack))?;
    let mut rows = Rows::new(people, meanings, reading);
    let used = if is_list(&head) {
        read_list(&head, &lines, &mut rows, reading)?
    } else {
        read_grid(&head, &lines, &mut rows, reading)?
    };
    Ok(rows.finish(head.account(&used)?))
}

/// Returns the columns that count.
fn read_list(
    head: &Head<'_>,
    lines: &[&Line],
    rows: &mut Rows<'_>,
    reading: &Reading,
) -> Result<Vec<(Role, usize)>, FileError> {
    let used = head.columns(&ROLES);
    check_the_others(head, &used, lines)?;
    let [agent, date, end_date, start, end, activity, status, pause, zone] =
        ROLES.map(|role| head.column(role));
    // The times are read twice, because they would take more memory than the whole table.
    let times = |line| times_in(line, [date, end_date, start, end]);
    let mut has_date_times = false;
    let readable = lines.iter().filter_map(|line| times(line).ok()).inspect(|[.., start, end]| {
        has_date_times |=
            [start, end].iter().any(|(_, spelt)| spelt.has_date() && spelt.seconds.is_some());
    });
    let spelling = Spelling::of_column(readable.flatten(), reading.dates)?;
    for line in lines {
        let [day, (_, last_day), start, end] = times(line)?;
        let row = Row {
            line: line.number,
            agent: agent.map(|_| cell(line, agent)),
            day,
            last_day,
            start,
            end,
            has_date_times,
            activity: cell(line, activity),
            status: cell(line, status),
            pause: cell(line, pause),
            pause_title: cell(head.line, pause),
            zone: cell(line, zone),
        };
        rows.add(&row, spelling)?;
    }
    Ok(used)
}

fn times_in(line: &Line, columns: [Option<usize>; 4]) -> Result<[Written<'_>; 4], String> {
    let read = |column, spell: fn(&str) -> Option<Spelt>| match cell(line, column) {
        // Rosters write "off" in place of the times.
        text if text == "-" || is_one_of(TIME_OFF, &plain(text)) => Ok((text, Spelt::default())),
        text => spell(text).map(|spelt| (text, spelt)).ok_or_else(|| no_time(line.number, text)),
    };
    let [date, end_date, start, end] = columns;
    Ok([
        read(date, Spelt::read)?,
        read(end_date, Spelt::read)?,
        read(start, Spelt::read)?,
        read(end, Spelt::read_end)?,
    ])
}

/// Leave or a cancellation in a column with an unknown title would be taken for work.
fn check_the_others(
    head: &Head<'_>,
    used: &[(Role, usize)],
    lines: &[&Line],
) -> Result<(), FileError> {
    let has_activity = head.column(ACTIVITY).is_some();
    for at in head.others(used).into_iter().filter(|at| !head.is_chosen(*at)) {
        let is_flag = is_one_of(CANCELLED, &plain(cell(head.line, Some(at))));
        for line in lines {
            let text = cell(line, Some(at));
            let word = plain(text);
            let is_set = is_flag && !is_blank(text) && !is_one_of("no n false 0 nein", &word);
            let role = if is_set || is_one_of(CANCELLED, &word) {
                STATUS
            } else if !has_activity && is_one_of(TIME_OFF, &word) {
                ACTIVITY
            } else {
                continue;
            };
            let title = head.title(at);
            let cause = format!("line {} has {} in the column {title}", line.number, quoted(text));
            let question = head.ask_about(at, cause).line(line.number).value(text);
            return Err(question.choices([role.word, IGNORE]).advise(&format!(
    "name that with --column {}={title}, or with --column ignore={title} if the line is work", role.word
)));
        }
    }
    Ok(())
}

/// The columns whose title is a date.
fn days<'a>(head: &Head<'a>) -> Vec<(usize, Written<'a>)> {
    let day = |(at, title): (usize, &'a String)| {
        let spelt = Spelt::read(title).filter(|spelt| spelt.has_date())?;
        (spelt.seconds.unwrap_or(0) == 0 && !head.is_chosen(at))
            .then_some((at, (title.as_str(), spelt)))
    };
    head.line.cells.iter().enumerate().filter_map(day).collect()
}

/// Returns the columns that count.
fn read_grid(
    head: &Head<'_>,
    lines: &[&Line],
    rows: &mut Rows<'_>,
    reading: &Reading,
) -> Result<Vec<(Role, usize)>, FileError> {
    let days = days(head);
    let spelling = Spelling::of_column(days.iter().map(|(_, day)| *day), reading.dates)?;
    let [agent, zone] = [AGENT, ZONE].map(|role| head.column(role));
    for line in lines {
        for &(at, day) in &days {
            let text = cell(line, Some(at));
            let whole_day = Row {
                line: line.number,
                agent: Some(cell(line, agent)),
                day,
                zone: cell(line, zone),
                ..Row::default()
            };
            if matches!(text, "" | "-") {
                continue;
            }
            if let Some(shifts) = hours(text) {
                for [start, end] in shifts {
                    rows.add(&Row { start, end, ..whole_day }, spelling)?;
                }
            } else if rows.takes_a_whole_day(text) {
                rows.add(&Row { activity: text, ..whole_day }, spelling)?;
            } else {
                let cause = format!(
                    "line {} has {} in the column {}; write a shift as 08:00-16:00",
                    line.number,
                    quoted(text),
                    head.title(at)
                );
                let question = Question::new(Needs::Values, cause)
                    .line(line.number)
                    .column(cell(head.line, Some(at)))
                    .value(text);
                return Err(question
                    .choices(["time-off"])
                    .or(&format!("say --value time-off={} if it is a day off", quoted(text))));
            }
        }
    }
    let mut used = head.columns(&[AGENT, ZONE]);
    used.extend(days.iter().map(|(at, _)| (DAY, *at)));
    Ok(used)
}

/// The beginnings and ends in a cell such as `08:00-12:00, 13:00-17:00`.
fn hours(text: &str) -> Option<Vec<[Written<'_>; 2]>> {
    fn time(text: &str) -> Option<Written<'_>> {
        let spelt = Spelt::read(text)?;
        (spelt.seconds.is_some() && !spelt.has_date()).then_some((text.trim(), spelt))
    }
    let shifts = text.split([',', ';', '/', '&', '+']).map(|shift| {
        let (start, end) = shift.split_once(['-', '\u{2013}'])?;
        Some([time(start)?, time(end)?])
    });
    shifts.collect()
}
