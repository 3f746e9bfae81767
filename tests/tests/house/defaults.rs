//! A default never changes, because an upgraded center must behave as before. Clusters run `main`, so a default
//! counts as released as soon as it is there.

use std::{collections::BTreeMap, fs};

use clap::CommandFactory;
use serde_json::Value;
use tandem_common::config::TelemetryConfig;
use tandem_routing::settings::{Kind, Preset, Setting, Shape};

use crate::root;

const KEPT: &str = "tests/tests/house/defaults.txt";
const HEAD: &str = "# Every released default. `UPDATE=1 cargo test --workspace --test house defaults` adds new ones.\n";

/// The settings of a node and its relay that have no default.
const REQUIRED: &str = r#"
node = { id = 1, name = "lon-1", site = "lon", region = "eu-west", data_dir = "/node" }
cluster = { listen = "192.0.2.10:7100" }
api = { listen = "192.0.2.10:7200" }
sip = { udp = ["192.0.2.10:5060"], trunk = [{ name = "carrier", addresses = ["192.0.2.7"] }] }
security = { cluster_key = "/cluster.key" }
tls = { ca = "/ca.pem", cert = "/node.pem", key = "/node.key", relay_cert = "/relay.pem", relay_key = "/relay.key" }

[relay]
id = "lon-1"
cluster = "center"
media_address = "192.0.2.10"
control = "192.0.2.10:7300"
link = "192.0.2.10:7301"
data_dir = "/relay"
"#;

/// Values by the name of their setting or option.
type Defaults = BTreeMap<String, String>;

fn of_center(place: &str, shape: &Shape, defaults: &mut Defaults) {
    match shape {
        Shape::Record(settings) => {
            for Setting { key, former, preset, shape, .. } in *settings {
                let place = format!("{place}.{}", former.unwrap_or(key));
                of_center(&place, shape, defaults);
                let value = match preset {
                    Preset::Unset(_) => Value::Null,
                    Preset::Whole(whole) => (*whole).into(),
                    Preset::Word(word) => (*word).into(),
                };
                defaults.insert(place, value.to_string());
            }
        }
        Shape::List(item, ..) | Shape::Map(_, item, _) => of_center(place, item, defaults),
        _ => {}
    }
}

/// What a program has `read` where its file has not `given` anything.
fn of_file(place: &str, read: &Value, given: &Value, defaults: &mut Defaults) {
    match (read, given) {
        (Value::Object(table), _) => {
            for (key, value) in table {
                of_file(&format!("{place}.{key}"), value, &given[key], defaults);
            }
        }
        (_, Value::Null) => _ = defaults.insert(place.to_owned(), read.to_string()),
        (Value::Array(_), _) => of_file(place, &read[0], &given[0], defaults),
        _ => {}
    }
}

fn of_command(place: &str, command: &clap::Command, defaults: &mut Defaults) {
    for argument in command.get_arguments() {
        let values: Vec<_> =
            argument.get_default_values().iter().map(|value| value.to_str().unwrap()).collect();
        if !values.is_empty() {
            let name = argument
                .get_long()
                .map_or(argument.get_id().to_string(), |long| format!("--{long}"));
            defaults.insert(format!("{place} {name}"), format!("{:?}", values.join(",")));
        }
    }
    for below in command.get_subcommands() {
        of_command(&format!("{place} {}", below.get_name()), below, defaults);
    }
}

fn of_today() -> Defaults {
    let mut defaults = Defaults::new();
    for kind in Kind::ALL {
        of_center(
            &format!("center.{}", kind.word()),
            &Shape::Record(kind.settings()),
            &mut defaults,
        );
    }
    let given: Value = toml::from_str(REQUIRED).unwrap();
    let node = tandem_node::node_config::parse(REQUIRED).unwrap();
    of_file("node", &serde_json::to_value(&node).unwrap(), &given, &mut defaults);
    // These are filled in only where they are used.
    for (key, value) in [
        ("node.backup_dir", node.node.backup_dir().display().to_string()),
        ("telemetry.listen", TelemetryConfig::NODE_DEFAULT.to_string()),
        ("telemetry.relay_listen", TelemetryConfig::RELAY_DEFAULT.to_string()),
    ] {
        defaults.insert(format!("node.{key}"), format!("{value:?}"));
    }
    let relay = tandem_media_relay::config::parse(REQUIRED).unwrap();
    of_file("relay", &serde_json::to_value(relay).unwrap(), &given, &mut defaults);
    of_command("tandem", &tandem_cli::Arguments::command(), &mut defaults);
    defaults
}

// Goal: the settings of a center, of a node and of a relay, and the options of the command line, have the defaults
// with which they were released. `UPDATE=1` records a new default, and never another value of a known one.
#[test]
fn no_released_default_changes() {
    let (file, today) = (root().join(KEPT), of_today());
    let text = fs::read_to_string(&file).unwrap();
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let kept: BTreeMap<_, _> = lines.map(|line| line.split_once(" = ").unwrap()).collect();
    let mut changed = Vec::new();
    for (name, was) in &kept {
        let is = today.get(*name).map_or("gone", String::as_str);
        if is != *was {
            changed.push(format!("{name} was {was}, and is {is}"));
        }
    }
    assert!(
        changed.is_empty(),
        "keep these defaults, and offer the new behavior by a setting:\n{}",
        changed.join("\n")
    );

    if std::env::var_os("UPDATE").is_some() {
        let lines: Vec<_> =
            today.iter().map(|(name, value)| format!("{name} = {value}\n")).collect();
        fs::write(file, HEAD.to_owned() + &lines.concat()).unwrap();
        return;
    }
    let new: Vec<_> = today.keys().filter(|name| !kept.contains_key(name.as_str())).collect();
    assert!(
        new.is_empty(),
        "{KEPT} lacks {new:?}; if a center behaves as before with these defaults, run this test with UPDATE=1"
    );
}
