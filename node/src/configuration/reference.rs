//! Makes `docs/settings.md` of the definitions.

use std::{fmt::Write, fs};

use tandem_routing::settings::{EXTRAS_SINCE, Kind, Need, Options, Preset, Setting, Shape};

const HEAD: &str = "# Settings

Every setting of tenants, sites, calendars, queues, numbers, agents, trunks, phones and flows. [Files](operating/configuration-as-files.md) and the API use the key, with times in milliseconds.
[`put`, `set` and spreadsheets](operating/queues-and-agents.md) use the option, with times in seconds. A key with a dot is a field of the table above it.
\"Since\" names the machine version that a setting needs. Generated from `crates/routing/src/settings`: `UPDATE=1 cargo test -p tandem-node reference`.
";

fn values(shape: &Shape) -> String {
    match shape {
        Shape::Flag => "true".to_owned(),
        Shape::Whole(0, max) if *max == u64::from(u32::MAX) => "number".to_owned(),
        Shape::Whole(min, max) | Shape::Millis(min, max) => format!("{min}-{max}"),
        Shape::Text(max) => format!("{max} characters"),
        Shape::Written(syntax) => syntax.word().to_owned(),
        Shape::Name(kind) => kind.map_or("name", Kind::word).to_owned(),
        Shape::OneOf(words) if words.iter().all(|word| word.len() == 1) => {
            format!("`{}`", words.concat())
        }
        Shape::OneOf(words) => words.join(", "),
        Shape::Requirement => "requirement".to_owned(),
        Shape::Hours => "text".to_owned(),
        Shape::Record(_) => "table".to_owned(),
        Shape::List(of @ Shape::OneOf(_), ..) => format!("[{}]", values(of)),
        Shape::List(of, _, max) => format!("[{}] ×{max}", values(of)),
        Shape::Map(Shape::OneOf(["0", .., "#"]), of, _) => format!("{{key={}}}", values(of)),
        Shape::Map(Shape::OneOf(["0", ..]), of, _) => format!("{{digit={}}}", values(of)),
        Shape::Map(Shape::OneOf(_), of, _) => format!("{{channel={}}}", values(of)),
        Shape::Map(keys, of, max) => format!("{{{}={}}} ×{max}", values(keys), values(of)),
    }
}

/// `since` is the machine version that the heading has named.
fn row(page: &mut String, prefix: &str, since: u16, setting: &Setting) {
    let options = match &setting.options {
        Options::One(option) => std::slice::from_ref(option),
        Options::Several(options) => options,
        Options::None | Options::PerField => &[],
    };
    let options: Vec<String> =
        options.iter().map(|option| format!("`--{}`", option.name)).collect();
    let default = match (setting.need, setting.preset) {
        (Need::Required, _) => "required".to_owned(),
        (Need::OneFor(question), _) => format!("one \"{question}\""),
        (_, Preset::Unset(words) | Preset::Word(words)) => words.to_owned(),
        (_, Preset::Whole(whole)) => whole.to_string(),
    };
    let mut help = setting.help_text().to_owned();
    if setting.is_extra() && setting.since > since {
        write!(help, " Since {}.", setting.since).unwrap();
    }
    if let Some(former) = setting.former {
        write!(help, " Exports write its earlier key, `{former}`.").unwrap();
    }
    let key = format!("{prefix}{}", setting.key);
    writeln!(page, "|`{key}`|{}|{}|{default}|{help}|", options.join(" "), values(&setting.shape))
        .unwrap();
    let inner = match &setting.shape {
        Shape::List(of, ..) | Shape::Map(_, of, _) => of,
        shape => shape,
    };
    if let Shape::Record(fields) = inner {
        fields.iter().for_each(|field| row(page, &format!("{key}."), since, field));
    }
}

// Goal: the page in docs/ is the one that the definitions make.
#[test]
fn the_page_is_current() {
    let mut page = HEAD.to_owned();
    for kind in Kind::ALL {
        let head = "|key|option|values|default|meaning|\n|---|---|---|---|---|";
        let since = if kind.since() > EXTRAS_SINCE { kind.since() } else { 0 };
        let note = if since > 0 { format!("Since {since}.\n\n") } else { String::new() };
        writeln!(page, "\n## `[[{}]]`\n\n{note}{head}", kind.word()).unwrap();
        kind.settings().iter().for_each(|setting| row(&mut page, "", since, setting));
    }
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/settings.md");
    if std::env::var_os("UPDATE").is_some() {
        fs::write(path, &page).expect("written");
    }
    let kept = fs::read_to_string(path).expect("docs/settings.md");
    assert!(kept == page, "run UPDATE=1 cargo test -p tandem-node reference");
}
