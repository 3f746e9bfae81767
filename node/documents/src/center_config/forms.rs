//! Forms in documents: each flaw at its line.

use tandem_form::check::{Flaw, Place};
use tandem_routing::settings::{
    Setting, Values,
    form::{self, FIELD, GO, PAGE},
};

use super::reader::{Reader, Toml};

/// Notes what is wrong with a form whose single values were read without a problem.
pub(super) fn check(name: &str, values: &Values, toml: &Toml<'_>, reader: &mut Reader<'_>) {
    for flaw in form::flaws(values) {
        reader.problem(reader.start(place_of(&flaw, toml)), format!("form {name}: {}", flaw.text));
    }
}

/// The innermost value that a flaw is about.
fn place_of<'a>(flaw: &Flaw, form: &'a Toml<'a>) -> &'a Toml<'a> {
    let item = |outer: &'a Toml<'a>, list: &Setting, at: usize| {
        outer.get_ref().get(list.key)?.get_ref().get(at)
    };
    let part = match flaw.place {
        Place::Form => None,
        Place::Page(page) => item(form, &PAGE, page),
        Place::Field(page, at) => item(form, &PAGE, page).and_then(|page| item(page, &FIELD, at)),
        Place::Way(page, at) => item(form, &PAGE, page).and_then(|page| item(page, &GO, at)),
    };
    let part = part.unwrap_or(form);
    part.get_ref().get(flaw.key).unwrap_or(part)
}
