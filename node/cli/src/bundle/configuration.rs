//! A tenant's exported configuration without its free texts, URLs and telephone numbers.
//!
//! The shape of a setting decides, so a new setting needs no entry here.

use tandem_node::redact::{self, HIDDEN};
use tandem_routing::settings::{Kind, Setting, Shape, Syntax};
use toml::{Table, Value};

use crate::CliError;

pub(super) fn redacted(document: &str) -> Result<String, CliError> {
    // The parser's own words would quote a line.
    let mut all: Table = document.parse().map_err(|_| {
        CliError::Local(
            "this program cannot read it; use the program of the nodes' release".to_owned(),
        )
    })?;
    for (word, entries) in all.iter_mut() {
        let kind = Kind::ALL.into_iter().find(|kind| kind.word() == word.as_str());
        hide(kind.map(|kind| Shape::Record(kind.settings())), entries);
    }
    toml::to_string(&all).map_err(|error| CliError::Local(format!("it cannot be written: {error}")))
}

/// Without a shape, as for a setting of a later release, every text is hidden.
fn hide(shape: Option<Shape>, value: &mut Value) {
    match value {
        Value::Array(items) => {
            let of_item = match shape {
                Some(Shape::List(item, ..)) => Some(*item),
                // The entries of one kind.
                other => other,
            };
            items.iter_mut().for_each(|item| hide(of_item, item));
        }
        Value::Table(table) => {
            for (key, inner) in table.iter_mut() {
                let of_inner = match shape {
                    Some(Shape::Record(fields)) => {
                        Setting::find(fields, key).map(|field| field.shape)
                    }
                    Some(Shape::Map(_, item, _)) => Some(*item),
                    _ => None,
                };
                hide(of_inner, inner);
            }
        }
        // A name may be a number, as that of an outside target is.
        Value::String(text) if shape.is_some_and(is_shown) => *text = redact::text(text),
        Value::String(text) => HIDDEN.clone_into(text),
        Value::Integer(_) | Value::Float(_) | Value::Boolean(_) | Value::Datetime(_) => {}
    }
}

fn is_shown(shape: Shape) -> bool {
    match shape {
        Shape::Name(_) | Shape::OneOf(_) | Shape::Requirement | Shape::Hours => true,
        Shape::Written(syntax) => match syntax {
            Syntax::Url | Syntax::Number | Syntax::Lines => false,
            Syntax::Digits
            | Syntax::Prefix
            | Syntax::Host
            | Syntax::Origin
            | Syntax::Network
            | Syntax::Prompt
            | Syntax::Language
            | Syntax::Region
            | Syntax::Fingerprint
            | Syntax::Key => true,
        },
        Shape::Text(_)
        | Shape::Flag
        | Shape::Whole(..)
        | Shape::Millis(..)
        | Shape::List(..)
        | Shape::Map(..)
        | Shape::Record(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the rules of a center stay, and its texts, URLs and numbers go, also in steps and in unknown settings.
    #[test]
    fn only_the_rules_stay() {
        let document = r#"
            [[trunk]]
            name = "carrier"
            hosts = ["sip.carrier.example"]
            user = "sesame"
            shown_number = "+441632960001"

            [[queue]]
            name = "sales"
            strategy = "longest-idle"
            ring_ms = 15000
            record_url = "https://crm.example/sesame"
            later = ["sesame"]

            [[flow]]
            name = "main"
            step = [
                { name = "who", ask = "https://crm.example/?key=sesame", set = { attributes = { key = "sesame" } } },
                { name = "out", transfer = "+441632960002" },
            ]

            [[later]]
            name = "sesame"
        "#;
        let shown = redacted(document).expect("it is TOML");
        assert!(!shown.contains("sesame") && !shown.contains("1632960"), "{shown}");
        for kept in ["sip.carrier.example", "longest-idle", "15000", "\"who\""] {
            assert!(shown.contains(kept), "{kept} is not in {shown}");
        }
    }
}
