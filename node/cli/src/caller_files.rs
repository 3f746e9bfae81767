//! Files of callers as people keep them: one a line, or a table with titles and other columns.

use std::collections::BTreeMap;

use tandem_numbers::Reader;
use tandem_routing::name::Name;

use super::{CliError, output};
use tandem_node::{
    api::entry,
    lines::{self, Line},
};

/// A caller of a change, and the line of the file that names them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) line: Option<usize>,
    pub(super) caller: String,
}

/// Refuses what is no number, before anything is sent: a list is changed as a whole or not at all. An error tells the line,
/// and no number.
pub(super) fn check(place: &str, caller: &str) -> Result<(), CliError> {
    let read = entry(&Reader::default(), caller);
    read.map(|_| ())
        .map_err(|error| CliError::Local(format!("{place} {error}; nothing was changed")))
}

fn is_caller(text: &str) -> bool {
    entry(&Reader::default(), text).is_ok()
}

/// How words in titles of columns with telephone numbers begin, in small letters.
const TITLES: [&str; 7] = ["tel", "mobil", "caller", "cell", "handy", "rufnummer", "msisdn"];
/// So many lines of a table tell which columns have numbers.
const SAMPLE_LINES: usize = 10_000;
/// Lines that may stand above the names of the columns: a heading, a date.
const HEADINGS_MAX: usize = 5;

fn names_callers(title: &str) -> bool {
    let title = title.to_lowercase();
    let is_one = |word: &str| word == "ani" || TITLES.iter().any(|start| word.starts_with(start));
    title.contains("phone") || title.split(|sign: char| !sign.is_alphabetic()).any(is_one)
}

/// One caller a line; of a table the columns with the callers' numbers.
pub(super) fn one_a_line(text: &str, reader: &Reader) -> Result<Vec<Entry>, CliError> {
    let mut lines = lines::lines(text);
    let titles = drop_titles(&mut lines);
    let entry = |line: &Line, caller: String| Entry { line: Some(line.number), caller };
    if has_area_first(&lines, reader) {
        return Ok(lines
            .iter()
            .map(|line| entry(line, line.cells.iter().take(2).map(String::as_str).collect()))
            .collect());
    }
    let columns = columns_of_callers(&lines, &titles)
        .map_err(|why| CliError::Local(format!("{why}; nothing was changed")))?;
    if columns.is_empty() {
        return Ok(lines.iter().map(|line| entry(line, line.cells.concat())).collect());
    }
    let (mut entries, mut without) = (Vec::new(), 0);
    for line in &lines {
        let before = entries.len();
        let cells = columns
            .iter()
            .filter_map(|column| line.cells.get(*column))
            .filter(|cell| !cell.is_empty());
        entries.extend(cells.map(|cell| entry(line, cell.clone())));
        without += usize::from(entries.len() == before);
    }
    if without > 0 {
        output::say(&format!("{without} lines have no number in that column"));
    }
    Ok(entries)
}

/// Takes away the lines before the first caller, and returns the names of the columns.
pub(super) fn drop_titles(lines: &mut Vec<Line>) -> Vec<String> {
    drop_title(lines, |line| line.cells.iter().any(|cell| is_caller(cell)))
}

/// True for a table that has an area code, and then the rest of the number. Without a region, that is North America's.
pub(super) fn has_area_first(lines: &[Line], reader: &Reader) -> bool {
    let is_divided = |line: &&Line| match line.cells.as_slice() {
        [area, rest]
            if [area, rest].iter().all(|cell| cell.bytes().all(|digit| digit.is_ascii_digit())) =>
        {
            match reader.plan {
                Some(_) => {
                    reader.read_whole(rest).is_err()
                        && reader.read_whole(&format!("{area}{rest}")).is_ok()
                }
                None => (area.len(), rest.len()) == (3, 7),
            }
        }
        _ => false,
    };
    let sample = &lines[..lines.len().min(SAMPLE_LINES)];
    sample.iter().filter(is_divided).count() * 2 > sample.len()
}

/// There are none if the lines are no table. Account numbers and dates look like callers as well: the titles decide, then how
/// the numbers begin.
pub(super) fn columns_of_callers(lines: &[Line], titles: &[String]) -> Result<Vec<usize>, String> {
    let columns = lines.iter().map(|line| line.cells.len()).max().unwrap_or_default();
    if columns < 2 {
        return Ok(Vec::new());
    }
    let lines = &lines[..lines.len().min(SAMPLE_LINES)];
    let cells = |column: usize| {
        let cells = lines.iter().filter_map(move |line| line.cells.get(column));
        cells.filter(|cell| !cell.is_empty())
    };
    let title = |column: usize| titles.get(column).cloned().unwrap_or_default();
    let callers = |column: &usize| cells(*column).filter(|cell| is_caller(cell)).count();
    let mut found: Vec<usize> =
        (0..columns).filter(|column| callers(column) * 2 > cells(*column).count()).collect();
    let is_titled = |column: &usize| names_callers(&title(*column));
    if found.is_empty() {
        // Its cells say what is wrong with them.
        found = (0..columns).filter(is_titled).collect();
    }
    let is_written_out = |column: &usize| cells(*column).all(|cell| cell.starts_with('+'));
    let those = |fits: &dyn Fn(&usize) -> bool| {
        found.iter().copied().filter(|column| fits(column)).collect::<Vec<_>>()
    };
    let chosen = match (those(&|_| true), those(&is_titled), those(&is_written_out)) {
        // A column with such a title may be empty in the sample.
        (_, titled, _) if !titled.is_empty() => (0..columns)
            .filter(|column| {
                titled.contains(column) || is_titled(column) && cells(*column).next().is_none()
            })
            .collect(),
        (one, ..) | (.., one) if one.len() == 1 => one,
        (all, ..) if all.is_empty() => {
            return Err("no column of this table has telephone numbers".to_owned());
        }
        (all, ..) => {
            let all: Vec<String> = all.iter().map(|column| (column + 1).to_string()).collect();
            return Err(format!(
                "columns {} may all be telephone numbers: leave only the callers' in the file. If they are an area code and a number, check the dial region",
                all.join(", ")
            ));
        }
    };
    let name = |column: &usize| match title(*column).as_str() {
        "" => (column + 1).to_string(),
        title => format!("{} ({title})", column + 1),
    };
    output::say(&format!(
        "callers are taken from column {}",
        chosen.iter().map(name).collect::<Vec<_>>().join(" and ")
    ));
    Ok(chosen)
}

/// A line before the first caller may name the columns, and a heading may stand above it; returns the names.
fn drop_title(lines: &mut Vec<Line>, fits: impl Fn(&Line) -> bool) -> Vec<String> {
    // Where no number can be read, the title still tells which column to complain of.
    let Some(first) = lines.iter().position(fits).or(lines.len().checked_sub(1)) else {
        return Vec::new();
    };
    let cells = |line: &Line| line.cells.iter().filter(|cell| !cell.is_empty()).count();
    let has_digits = |line: &Line| line.cells.concat().contains(|sign: char| sign.is_ascii_digit());
    // A heading is one text that begins with a word; a number that cannot be read does not.
    let is_heading =
        |line: &Line| cells(line) == 1 && line.cells.concat().starts_with(char::is_alphabetic);
    let is_title = |line: &Line| {
        !has_digits(line) && (cells(line) > 1 || line.cells.iter().any(|cell| names_callers(cell)))
    };
    let before = lines.get(..first).unwrap_or_default();
    let headings = before.iter().take(HEADINGS_MAX).take_while(|line| is_heading(line)).count();
    let title = before.iter().take(headings + 1).rposition(is_title);
    let title = title.or_else(|| before.first().filter(|line| !has_digits(line)).map(|_| 0));
    let Some(title) = title.and_then(|at| lines.drain(..=at).next_back()) else {
        return Vec::new();
    };
    output::say(&format!("line {} is taken for the title: callers stand below it", title.number));
    title.cells
}

/// The callers of each list in what `export` printed, or in a table of lists and callers. An error tells the line, and no number.
pub(super) fn by_list(text: &str) -> Result<BTreeMap<String, Vec<Entry>>, CliError> {
    let pair = |line: &Line| {
        let mut cells = line.cells.iter().filter(|cell| !cell.is_empty());
        let (first, second) = match (cells.next()?, cells.next()) {
            (first, Some(second)) => (first.as_str(), second.as_str()),
            (one, None) => one.split_once(char::is_whitespace)?,
        };
        let is_turned = line.cells.len() > 1 && is_caller(first) && !is_caller(second);
        let (list, caller) = if is_turned { (second, first) } else { (first, second) };
        Some((list.to_owned(), caller.trim().to_owned()))
    };
    let mut lines = lines::lines(text);
    drop_title(&mut lines, |line| pair(line).is_some_and(|(_, caller)| is_caller(&caller)));
    let mut lists: BTreeMap<String, Vec<Entry>> = BTreeMap::new();
    for line in &lines {
        let Some((list, caller)) = pair(line) else {
            return Err(CliError::Local(format!(
                "line {} names no list and caller: write annoying +442079460089",
                line.number
            )));
        };
        list.parse::<Name>().map_err(|_| {
            CliError::Local(format!(
                "line {} does not begin with the name of a list; nothing was changed",
                line.number
            ))
        })?;
        check(&format!("line {}", line.number), &caller)?;
        lists.entry(list).or_default().push(Entry { line: Some(line.number), caller });
    }
    Ok(lists)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(entries: &[Entry]) -> Vec<(usize, &str)> {
        entries.iter().map(|entry| (entry.line.unwrap_or_default(), &*entry.caller)).collect()
    }

    // Goal: what is exported is read by lists, and so is a table; a line that says less is told by its number, not by what it
    // says.
    #[test]
    fn exported_lists_are_read() {
        for text in [
            "# kept\npests +4499*\n\n  vip\t+44 20 7946\npests +4488\n".replace('\t', " "),
            "list;number\npests;+4499*\n\nvip;\"+44 20 7946\"\npests;+4488\n".to_owned(),
            ";number;list\n;+4499*;pests\n\n;+44 20 7946;vip\n;+4488;pests\n".to_owned(),
        ] {
            let lists = by_list(&text).unwrap();
            assert_eq!(shown(&lists["pests"]), [(2, "+4499*"), (5, "+4488")], "{text}");
            assert_eq!(shown(&lists["vip"]), [(4, "+44 20 7946")]);
        }
        let refused = by_list("pests +4499\n+4930123456\n").unwrap_err().to_string();
        assert!(refused.contains("line 2") && !refused.contains("4930123456"), "{refused}");
        let refused = by_list("aa +441\nbb +442\nbb n/a\ncc +443\n").unwrap_err().to_string();
        assert!(refused.contains("line 3") && refused.contains("nothing was changed"), "{refused}");
        assert!(by_list("\n# nobody\n").unwrap().is_empty());
    }

    // Goal: one caller a line, or a table with other columns and a title; the error names the file's own line.
    #[test]
    fn files_of_callers() {
        let one_a_line = |text: &str| one_a_line(text, &Reader::default());
        let plain = one_a_line("\n+441\n# no\n+442\n").unwrap();
        assert_eq!(shown(&plain), [(2, "+441"), (4, "+442")]);
        for separator in [",", ";", "\t"] {
            let table =
                "name,phone,city\n\"Ann\",+441,York\n,,\nBob,+442,\n".replace(',', separator);
            assert_eq!(shown(&one_a_line(&table).unwrap()), [(2, "+441"), (4, "+442")]);
        }
        for (table, expected) in [
            ("Customer No;Phone;City\n1000234;+441;York\n1000235;+442;Leeds", "+441 +442"),
            ("Name;Account;Phone\nAnn;1000234;020 7946 0089\nBob;1000235;", "020 7946 0089"),
            ("Since\tCaller\n2026-12-01\t+441", "+441"),
            ("Name;Mobile\nAnn;\nBob;+441", "+441"),
            ("Blocked, as of 2026-12-01;\n;\nName;Phone\nAnn;+441", "+441"),
            ("Blocked callers\n\nPhone\n+441", "+441"),
            ("Organisation;Hotel;Tel.\n1000234;1000236;020 7946 0089", "020 7946 0089"),
            ("1000234,+441\n1000235,+442", "+441 +442"),
        ] {
            let found = one_a_line(table).unwrap();
            let callers: Vec<&str> = found.iter().map(|entry| entry.caller.as_str()).collect();
            assert_eq!(callers.join(" "), expected, "{table}");
        }
        let bad = one_a_line("Name;Phone\nAnn;unknown\nBob;+442").unwrap();
        assert_eq!(shown(&bad), [(2, "unknown"), (3, "+442")], "the line is told");
        let spoiled = one_a_line("Name;Phone\nAnn;4.42079E+11").unwrap();
        assert_eq!(shown(&spoiled), [(2, "4.42079E+11")], "the line is told");
        let titled = one_a_line("Name;Phone;Mobile\nAnn;+441;+442").unwrap();
        assert_eq!(shown(&titled), [(2, "+441"), (2, "+442")]);
        let both = one_a_line("Ann;+441;+442").unwrap_err().to_string();
        assert!(both.contains("columns 2, 3"), "{both}");
        let mut many: Vec<String> = (0..1_500).map(|n| format!("+44207000{n:04}")).collect();
        many[1_202] = "n/a".to_owned();
        let refused = one_a_line(&many.join("\n")).unwrap();
        let error = refused
            .iter()
            .find_map(|entry| check(&format!("line {}", entry.line.unwrap()), &entry.caller).err())
            .unwrap();
        assert!(error.to_string().contains("line 1203"), "{error}");
    }

    // Goal: a damaged list of callers is read or refused.
    #[test]
    fn damaged_input() {
        let sample = "list;number\npests;+4499*\nvip;\"+44 20 7946\"\n";
        tandem_seed::survives_damage(sample.as_ref(), |bytes| {
            one_a_line(&String::from_utf8_lossy(bytes), &Reader::default()).is_ok()
                & by_list(&String::from_utf8_lossy(bytes)).is_ok()
        });
    }
}
