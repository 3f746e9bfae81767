//! What a bundle holds, and its text.

use serde::Serialize;

use crate::CliError;

/// The parts that were gathered, and those that were not.
#[derive(Debug, Default)]
pub(super) struct Content {
    parts: Vec<Part>,
    /// Each says what is missing, and why.
    pub(super) missing: Vec<String>,
}

#[derive(Debug)]
struct Part {
    title: String,
    text: String,
}

impl Content {
    pub(super) fn add(&mut self, title: &str, text: Result<String, CliError>) {
        match text {
            Ok(text) => self.parts.push(Part { title: title.to_owned(), text }),
            Err(why) => self.missing.push(format!("{title}: {why}")),
        }
    }

    pub(super) fn add_json<T: Serialize>(&mut self, title: &str, reply: Result<T, CliError>) {
        let text = reply.and_then(|reply| {
            serde_json::to_string_pretty(&reply)
                .map_err(|error| CliError::Local(format!("it cannot be written: {error}")))
        });
        self.add(title, text);
    }

    pub(super) fn append(&mut self, mut other: Self) {
        self.parts.append(&mut other.parts);
        self.missing.append(&mut other.missing);
    }

    /// The whole file. What is missing stands first.
    pub(super) fn text(&self, head: &str) -> String {
        let missing =
            if self.missing.is_empty() { "nothing".to_owned() } else { self.missing.join("\n") };
        let mut text = format!("{head}\n\n===== missing\n{missing}\n");
        for part in &self.parts {
            text.extend(["\n===== ", part.title.as_str(), "\n", part.text.trim_end(), "\n"]);
        }
        text
    }
}
