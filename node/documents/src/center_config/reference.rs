//! Makes `docs/settings.md` of the definitions.

use std::{fmt::Write, fs};

use tandem_routing::{
    settings::{Kind, Need, Options, Preset, Setting, Shape, Syntax},
    versions::FLOOR,
};

const HEAD: &str = "# Settings

This page lists every setting of tenants, sites, calendars, queues, numbers, agents, trunks, phones, flows, teams, campaigns and forms.

- [Configuration files](operating/configuration-as-files.md) and the API use the **key**. A key that ends in `_ms` takes milliseconds: `ring_ms = 20000`.
- [`put`, `set` and spreadsheets](operating/queues-and-agents.md) use the **option**, which takes times in seconds: `--ring 20`.
- A key with a dot is a field of the table above it. `callback.tries` is written `callback = { tries = 5 }`, or just `callback.tries = 5`.
- A setting without a default is off or empty until you give it.
- \"Since version 30\" means that the [upgrade](operating/upgrade.md) to that machine version must be finished.

The page is generated from the comments in `crates/routing/src/settings`, which are also the texts of `--help`.
";

/// Milliseconds in the largest unit that divides them.
fn time(ms: u64) -> String {
    let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "min"), (1_000, "s"), (1, "ms")];
    let unit = units.into_iter().find(|(size, _)| ms >= *size && ms.is_multiple_of(*size));
    unit.map_or_else(|| "0".to_owned(), |(size, unit)| format!("{} {unit}", ms / size))
}

fn quoted<'a>(words: impl Iterator<Item = &'a str>) -> String {
    words.map(|word| format!("`{word}`")).collect::<Vec<_>>().join(", ")
}

fn values(shape: &Shape) -> String {
    match shape {
        Shape::Flag => "true or false".to_owned(),
        Shape::Whole(0, max) if *max == u64::from(u32::MAX) => "0 or more".to_owned(),
        Shape::Whole(min, max) => format!("{min} to {max}"),
        Shape::Millis(min, max) => format!("{} to {}", time(*min), time(*max)),
        Shape::Text(max) => format!("text of up to {max} characters"),
        Shape::Written(syntax) => syntax.word().to_owned(),
        Shape::Name(kind) => kind.map_or("name", Kind::word).to_owned(),
        Shape::OneOf(["0", .., "#"]) => "key (`0` to `9`, `*`, `#`)".to_owned(),
        Shape::OneOf(["0", ..]) => "digit".to_owned(),
        Shape::OneOf(words) => quoted(words.iter().copied()),
        Shape::Requirement => "requirement".to_owned(),
        Shape::Hours => "text".to_owned(),
        Shape::Record(_) => "table".to_owned(),
        Shape::List(of @ Shape::OneOf(_), ..) => format!("list of {}", values(of)),
        Shape::List(of @ Shape::Millis(..), _, max) => {
            format!("up to {max} times of {}", values(of))
        }
        Shape::List(of, _, max) if values(of).ends_with('x') => {
            format!("up to {max} {}es", values(of))
        }
        Shape::List(Shape::Text(length), _, max) => {
            format!("up to {max} texts of up to {length} characters")
        }
        Shape::List(Shape::Written(Syntax::Digits), _, max) => format!("up to {max} numbers"),
        Shape::List(of, _, max) => format!("up to {max} {}s", values(of)),
        Shape::Map(Shape::OneOf(["voice", ..]), of, _) => format!("channel = {}", values(of)),
        Shape::Map(keys, of, max) => {
            format!("up to {max} pairs of {} = {}", values(keys), values(of))
        }
    }
}

/// Writes a setting's row and those of its fields.
fn row(page: &mut String, prefix: &str, setting: &Setting) {
    let options = match &setting.options {
        Options::One(option) => std::slice::from_ref(option),
        Options::Several(options) => options,
        Options::None | Options::PerField => &[],
    };
    let options: Vec<String> =
        options.iter().map(|option| format!("`--{}`", option.name)).collect();
    let default = match (setting.need, setting.preset, setting.shape) {
        (Need::Required, ..) => "required".to_owned(),
        (_, Preset::Unset(words), _) => words.to_owned(),
        (_, Preset::Word(word), _) => format!("`{word}`"),
        (_, Preset::On, _) => "true".to_owned(),
        (_, Preset::Whole(ms), Shape::Millis(..)) => time(ms),
        (_, Preset::Whole(whole), _) => whole.to_string(),
    };
    let fields = match setting.shape {
        Shape::Record(fields)
        | Shape::List(&Shape::Record(fields), ..)
        | Shape::Map(_, &Shape::Record(fields), _) => fields,
        _ => &[],
    };
    let mut help = setting.help.to_owned();
    for choices in fields.chunk_by(|one, next| one.need == next.need) {
        if let Need::OneFor(group) = choices[0].need {
            let keys = quoted(choices.iter().map(|field| field.key));
            write!(help, " Each table has exactly one {group}: {keys}.").unwrap();
        }
    }
    if setting.since > FLOOR {
        write!(help, " Since version {}.", setting.since).unwrap();
    }
    if let Some(former) = setting.former {
        write!(help, " Exports write its earlier key, `{former}`.").unwrap();
    }
    let key = format!("{prefix}{}", setting.key);
    writeln!(page, "|`{key}`|{}|{}|{default}|{help}|", options.join(" "), values(&setting.shape))
        .unwrap();
    fields.iter().for_each(|field| row(page, &format!("{key}."), field));
}

// Goal: the page in docs/ is the one that the definitions make.
#[test]
fn the_page_is_current() {
    let mut page = HEAD.to_owned();
    for kind in Kind::ALL {
        let head = "|key|option|values|default|meaning|\n|---|---|---|---|---|";

        writeln!(page, "\n## `[[{}]]`\n\n{head}", kind.word()).unwrap();
        kind.settings().iter().for_each(|setting| row(&mut page, "", setting));
    }
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/settings.md");
    if std::env::var_os("UPDATE").is_some() {
        fs::write(path, &page).expect("written");
    }
    let kept = fs::read_to_string(path).expect("docs/settings.md");
    assert!(kept == page, "run UPDATE=1 cargo test -p tandem-documents reference");
}
