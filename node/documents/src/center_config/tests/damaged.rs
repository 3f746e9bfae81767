//! Seeded fuzz tests of the files that people give to Tandem. None may panic, and damage leads to both verdicts.

use tandem_cluster::configuration::Document;
use tandem_routing::{
    settings::{Kind, Shape, Syntax, agent},
    time::UtcMillis,
};
use tandem_seed::{survives, text_survives};

use super::{CENTER, TENANT, center, plan, sources};
use crate::{
    calendar,
    center_config::{Prune, export, notation::notations, pack::pack, sheet::Center, text, unpack},
};

// Goal: a damaged configuration file gives a plan or problems.
#[test]
fn configuration_files() {
    let flow = r##"
        [[flow]]
        name = "main"
        step = [
          { name = "menu", menu = "welcome", keys = { 1 = "pin", "#" = "wait" }, timeout_ms = 900 },
          { name = "pin", collect = "welcome", digits_max = 4 },
          { name = "set", set = { language = "de", skill = "english>=2 and not site:lon" } },
          { name = "wait", queue = "sales" },
        ]"##;
    let state = center();
    text_survives(&format!("{CENTER}{flow}"), |text| {
        plan(&state, TENANT, &sources(&[text]), Prune::No).is_ok()
    });
}

// Goal: a damaged spreadsheet of agents gives a document or faults.
#[test]
fn spreadsheets_of_agents() {
    let center = Center::read(export(&center(), TENANT)).expect("an export");
    let sheet = "Agents, March\n\nName;Display name;Site;Queues;Skills;Skill:Welsh\r\n\
                 dan;\"O'Neil; Dan\";lon;\"sales\nsupport\";english=4;2\r\neve;Ève;Lon;Sales;;\r\n";
    text_survives(sheet, |text| center.import(text, &[]).is_ok());
}

// Goal: damaged opening hours, as sentences or as a spreadsheet, are refused or can be compiled.
#[test]
fn opening_hours() {
    let compiles = |text: &str| {
        let source = calendar::Source::parse(text);
        source.map(|source| source.compile(UtcMillis(20_780 * 86_400_000))).is_ok()
    };
    let sentences = "zone Europe/Berlin # the office\nmon-fri 09:00-12:30, 1:30pm-5pm; sat 22:00-02:00\n\
                     12-25 closed; 2026-12-30..2027-01-02 closed\n2027-07-01..2027-08-31 mon-thu 08:00-14:00";
    text_survives(sentences, compiles);
    let sheet = "Day;From;To\nMonday;09:00;17:30\n2026-12-24;09:00;12:00\n2026-12-25;closed;\n";
    text_survives(sheet, |text| compiles(&format!("zone UTC\n{}", calendar::sentences(text))));
}

// Goal: a damaged value of a setting, from the API or an option, is read or refused.
#[test]
fn values_of_settings() {
    for (shape, sample) in [
        (Shape::Requirement, "a >= 5 and (b or team != red) and not site:lon"),
        (Shape::Written(Syntax::Host), "[2001:db8::1]:5060"),
        (Shape::Written(Syntax::Network), "192.0.2.0/24"),
        (Shape::Written(Syntax::Url), "https://crm.example.net:8443/a?b"),
    ] {
        text_survives(sample, |it| shape.check(&it.into()).is_ok());
    }
    text_survives("{ sales = { level = 2 } }", |it| text::read(&agent::TIERS, it).is_ok());
    for (kind, option, sample) in [
        (Kind::Queue, "step", "20.5:english>=2!"),
        (Kind::Queue, "overflow", "waited:20=other"),
        (Kind::Agent, "tier", "sales=2:1"),
    ] {
        let form = notations(kind).into_iter().find(|it| it.option.name == option).expect(option);
        text_survives(sample, |it| form.read(it).is_ok());
    }
}

// Goal: damaged text in another encoding, and a damaged kept document, are read or refused.
#[test]
fn encodings_and_kept_documents() {
    let wide: Vec<u8> = "\u{feff}Müller;1\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    survives(&wide, |bytes| tandem_common::text::decode(bytes).is_ok());
    let kept = pack(TENANT, CENTER).expect("small");
    survives(&kept.bytes, |it| unpack(&Document { tenant: TENANT, bytes: it.to_vec() }).is_some());
}
