//! A form between the TOML of configuration files and the JSON of the API.

use serde_json::{Map, Value};
use tandem_node::center_config::nesting;
use tandem_proto::api::v1 as api;
use tandem_routing::settings::{Kind, Setting, Shape};
use toml::de::{DeTable, DeValue};

use crate::CliError;

/// The lists whose items are written as tables with a heading.
const HEADED: [&str; 2] = ["page", "field"];
/// Tables and lists inside each other. A form has six levels.
const DEPTH_MAX: usize = 16;

/// A configuration file with this form.
pub(super) fn write(form: &api::Form) -> Result<String, CliError> {
    let table: toml::Table = serde_json::from_str(&form.json)
        .map_err(|error| CliError::Local(format!("the node's form cannot be read: {error}")))?;
    let mut lines = vec![format!("# version {}", form.version)];
    add_table(&mut lines, Kind::Form.word(), Kind::Form.settings(), &table);
    Ok(lines.join("\n"))
}

/// Keys stand in the order of their definitions, which begins with the name.
fn add_table(lines: &mut Vec<String>, path: &str, settings: &[Setting], table: &toml::Table) {
    lines.push(format!("[[{path}]]"));
    let mut pairs = Vec::from_iter(table);
    let place = |key: &str| settings.iter().position(|setting| setting.key == key);
    pairs.sort_by_key(|(key, _)| (HEADED.contains(&key.as_str()), place(key)));
    for (key, value) in pairs {
        match (place(key).map(|at| settings[at].shape), value.as_array()) {
            (Some(Shape::List(Shape::Record(inner), ..)), Some(items))
                if HEADED.contains(&key.as_str()) =>
            {
                for item in items.iter().filter_map(toml::Value::as_table) {
                    lines.push(String::new());
                    add_table(lines, &format!("{path}.{key}"), inner, item);
                }
            }
            _ => lines.push(format!("{key} = {value}")),
        }
    }
}

/// The form of this name in configuration files, or else their only one.
pub(super) fn find(files: &[api::ConfigDocument], name: Option<&str>) -> Result<Value, CliError> {
    let mut forms = Vec::new();
    for file in files {
        let refused = |why| CliError::Refused(format!("{}: {why}", file.name));
        forms.extend(forms_in(&file.text).map_err(refused)?);
    }
    let names = Vec::from_iter(forms.iter().filter_map(|form| form["name"].as_str())).join(", ");
    let has_none = forms.is_empty();
    forms.retain(|form| name.is_none_or(|name| form["name"] == name));
    let why = match (forms.pop(), name) {
        (Some(form), _) if forms.is_empty() => return Ok(form),
        _ if has_none => "the file has no [[form]]".to_owned(),
        (Some(_), Some(name)) => format!("the form {name} stands there twice"),
        (None, Some(name)) => format!("the file has no form {name}, only {names}"),
        (_, None) => format!("the file has the forms {names}; name the one to test"),
    };
    Err(CliError::Refused(why))
}

pub(super) fn has_field(form: &Value, name: &str) -> bool {
    let pages = form["page"].as_array().into_iter().flatten();
    pages.filter_map(|page| page["field"].as_array()).flatten().any(|field| field["name"] == name)
}

fn forms_in(text: &str) -> Result<Vec<Value>, String> {
    if nesting::hold_too_much([text].into_iter()) {
        return Err("it holds too many tables or values".to_owned());
    }
    let line = |at: usize| 1 + text.bytes().take(at).filter(|byte| *byte == b'\n').count();
    let table = DeTable::parse(text).map_err(|error| {
        format!("line {}: {}", line(error.span().map_or(0, |span| span.start)), error.message())
    })?;
    let Some(forms) = table.get_ref().get(Kind::Form.word()) else { return Ok(Vec::new()) };
    match json(forms, DEPTH_MAX).map_err(|(at, why)| format!("line {}: {why}", line(at)))? {
        Value::Array(forms) => Ok(forms),
        _ => Err(format!("line {}: write [[form]], with two brackets", line(forms.span().start))),
    }
}

/// An error has the byte at which its value begins.
fn json(value: &toml::Spanned<DeValue<'_>>, depth: usize) -> Result<Value, (usize, &'static str)> {
    let unfit = |why| (value.span().start, why);
    let depth = depth.checked_sub(1).ok_or_else(|| unfit("this nests too deeply for a form"))?;
    Ok(match value.get_ref() {
        DeValue::Boolean(is) => (*is).into(),
        DeValue::String(text) => text.as_ref().into(),
        DeValue::Integer(whole) => u64::from_str_radix(whole.as_str(), whole.radix())
            .map_err(|_| unfit("a form takes only whole numbers from 0 on"))?
            .into(),
        DeValue::Float(_) | DeValue::Datetime(_) => {
            return Err(unfit("a form takes no fractions and no dates; write a text in quotes"));
        }
        DeValue::Array(items) => {
            Value::Array(items.iter().map(|item| json(item, depth)).collect::<Result<_, _>>()?)
        }
        DeValue::Table(table) => {
            let pairs = table
                .iter()
                .map(|(key, value)| Ok((key.get_ref().to_string(), json(value, depth)?)));
            Value::Object(pairs.collect::<Result<Map<_, _>, _>>()?)
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(text: &str, name: Option<&str>) -> Result<Value, String> {
        let file = api::ConfigDocument { name: "a.toml".to_owned(), text: text.to_owned() };
        find(&[file], name).map_err(|error| error.to_string())
    }

    // Goal: a form is written with a table for each page and field, and is read back the same.
    #[test]
    fn a_form_is_read_as_it_was_written() {
        let form = json!({"name": "sales", "sample_seed": 7, "page": [
            {"field": [{"choices": ["yes", "no"], "name": "wants", "required": true}], "name": "one",
             "go": [{"to": "two", "when": "wants = \"no\""}], "text": "Hello,\n\t'''you\"\"\" \\"},
            {"end": true, "name": "two"},
        ]});
        let text = write(&api::Form { json: form.to_string(), ..<_>::default() }).expect("written");
        assert!(text.contains("\n\n[[form.page.field]]\nname = \"wants\"\n"), "{text}");
        assert_eq!(found(&text, None), Ok(form));
    }

    // Goal: a file without the one form, or with what no form holds, is refused by its line, however deep it nests.
    #[test]
    fn unfit_files_are_refused() {
        let two = "[[form]]\nname = 'a'\n[[form]]\nname = 'b'\n";
        assert_eq!(found(two, Some("b")), Ok(json!({"name": "b"})));
        let key = ["a"; 40].join(".");
        let deep =
            format!("[[form]]\nx = {}1{}", format!("{{ {key} = ").repeat(40), " }".repeat(40));
        for (text, name, part) in [
            (two, None, "has the forms a, b"),
            (two, Some("c"), "no form c"),
            ("[[queue]]\nname = 'a'", None, "has no [[form]]"),
            ("[form]\nname = 'a'", None, "two brackets"),
            ("[[form]]\nname = ", None, "a.toml: line 2"),
            ("[[form]]\n\nsample_seed = -1", None, "line 3: a form takes only whole"),
            (&deep, None, "line 2: this nests too deeply"),
        ] {
            let why = found(text, name).expect_err(part);
            assert!(why.contains(part), "{why}");
        }
    }
}
