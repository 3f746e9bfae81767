//! What commands print.

use std::{
    fs,
    io::{BufRead, IsTerminal, Write},
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::Path,
};

use clap::ValueEnum;
use comfy_table::{ContentArrangement, Table, presets::NOTHING};
use serde::Serialize;

use super::CliError;
use tandem_node::lines;

/// Form of the answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub(super) enum Form {
    /// Text and tables for people.
    #[default]
    Table,
    /// One JSON document for programs.
    Json,
}

/// Prints a reply: as JSON, or as `table` says.
pub(super) fn print<T: Serialize>(
    form: Form,
    reply: &T,
    table: impl FnOnce(&T) -> String,
) -> Result<(), CliError> {
    let text = match form {
        Form::Table => table(reply).split('\n').map(printable).collect::<Vec<_>>().join("\n"),
        Form::Json => serde_json::to_string_pretty(reply)
            .map_err(|error| CliError::Local(format!("the reply cannot be written: {error}")))?,
    };
    if text.is_empty() {
        return Ok(());
    }
    match writeln!(std::io::stdout(), "{}", text.trim_end()) {
        Ok(()) => Ok(()),
        // `tandem … | head` has seen enough.
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        Err(error) => Err(CliError::Local(format!("the answer cannot be written: {error}"))),
    }
}

/// A text that cannot move the cursor or begin a line. Callers choose their own names.
pub(super) fn printable(text: &str) -> String {
    let steers = |it: char| it.is_control() && it != '\t';
    let mut shown = String::with_capacity(text.len());
    for letter in text.chars() {
        if steers(letter) { shown.extend(letter.escape_default()) } else { shown.push(letter) }
    }
    shown
}

/// Tells a person something beside the data.
pub(super) fn say(text: &str) {
    // Nobody reads it: then there is nobody to tell.
    writeln!(std::io::stderr(), "{text}").ok();
}

/// Asks the person at the terminal whether what was shown is to be done; refuses when there is none.
pub(super) fn confirm() -> Result<(), CliError> {
    let refused = |text: &str| Err(CliError::Refused(text.to_owned()));
    if !std::io::stdin().is_terminal() {
        return refused("nothing was changed: this is the plan only; add --yes to carry it out");
    }
    say("Carry this out? [y/N]");
    let mut answer = String::new();
    // What cannot be read is no yes.
    std::io::stdin().lock().read_line(&mut answer).ok();
    match answer.trim() {
        "y" | "Y" | "yes" => Ok(()),
        _ => refused("nothing was changed"),
    }
}

/// A table with a head, without lines.
pub(super) fn table<const N: usize>(
    head: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    columns(&head, rows.into_iter().map(Vec::from))
}

/// The same without its last column when no row has something in it.
pub(super) fn table_without_empty_end<const N: usize>(
    head: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let rows: Vec<[String; N]> = rows.into_iter().collect();
    let used = if rows.iter().all(|row| row[N - 1].is_empty()) { N - 1 } else { N };
    columns(&head[..used], rows.iter().map(|row| row[..used].to_vec()))
}

fn columns(head: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let mut table = Table::new();
    table.load_style(NOTHING).set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(head.iter().map(|title| title.to_uppercase()));
    for row in rows {
        table.add_row(row.iter().map(|cell| printable(cell)));
    }
    let text = table.to_string();
    let lines: Vec<&str> = text.lines().map(str::trim_end).collect();
    lines.join("\n")
}

/// Prints comma-separated values.
pub(super) fn csv<const N: usize>(
    head: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> Result<(), CliError> {
    let rows = [head.map(str::to_owned)].into_iter().chain(rows);
    write_csv("", rows.map(Vec::from))
}

/// Prints comma-separated values for a spreadsheet. Excel reads UTF-8 only behind a byte order mark.
pub(super) fn sheet(rows: Vec<Vec<String>>) -> Result<(), CliError> {
    let is_ascii = rows.iter().flatten().all(|cell| cell.is_ascii());
    write_csv(if is_ascii { "" } else { "\u{feff}" }, rows.into_iter())
}

pub(super) fn write_csv(
    mark: &str,
    rows: impl Iterator<Item = Vec<String>>,
) -> Result<(), CliError> {
    let mut writer = csv::Writer::from_writer(std::io::stdout());
    let write = || {
        std::io::stdout().write_all(mark.as_bytes())?;
        for row in rows {
            writer.write_record(row.iter().map(|cell| lines::guarded(printable(cell))))?;
        }
        writer.flush().map_err(csv::Error::from)
    };
    match write() {
        Ok(()) => Ok(()),
        Err(error) => match error.kind() {
            csv::ErrorKind::Io(io) if io.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
            _ => Err(CliError::Local(format!("the answer cannot be written: {error}"))),
        },
    }
}

/// A duration in a short form.
pub(super) fn duration(ms: u64) -> String {
    let s = ms / 1_000;
    match s {
        0..60 => format!("{s}s"),
        60..3_600 => format!("{}m{:02}s", s / 60, s % 60),
        _ => format!("{}h{:02}m", s / 3_600, s / 60 % 60),
    }
}

/// A dash instead of nothing.
pub(super) fn or_dash(text: &str) -> String {
    if text.is_empty() { "-".to_owned() } else { text.to_owned() }
}

/// Creates or empties a file for personal data, which only its owner can read.
pub(super) fn private_file(path: &Path) -> std::io::Result<fs::File> {
    let file =
        fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    // A file that was there has kept its rights. Those of a pipe or device are not ours to change.
    if file.metadata()?.is_file() {
        file.set_permissions(fs::Permissions::from_mode(0o600))?;
    }
    Ok(file)
}

/// Writes a new file that only its owner can read, and returns when it would outlast a loss of power. A file that
/// exists is left alone.
pub(super) fn write_new_private_file(path: &Path, content: &[u8]) -> std::io::Result<()> {
    let mut file = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(content)?;
    file.sync_all()?;
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    fs::File::open(folder.unwrap_or(Path::new(".")))?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: what a caller has sent makes no line of its own in a table, and reaches no terminal as a command.
    #[test]
    fn text_stays_text() {
        let shown = table(["caller"], [["Zoë\r\nx\u{1b}[2J\u{9b}".to_owned()]]);
        assert_eq!(shown.lines().last(), Some(r" Zoë\r\nx\u{1b}[2J\u{9b}"));
    }

    // Goal: durations are short and their units change at the right places.
    #[test]
    fn durations() {
        for (ms, text) in [
            (0, "0s"),
            (59_999, "59s"),
            (60_000, "1m00s"),
            (3_599_000, "59m59s"),
            (3_600_000, "1h00m"),
            (90_000_000, "25h00m"),
        ] {
            assert_eq!(duration(ms), text);
        }
    }
}
