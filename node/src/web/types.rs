//! Makes `console/api.d.ts` of the descriptors, so that TypeScript checks the console against the API.

use std::{fmt::Write, fs};

use prost_reflect::{DescriptorPool, FieldDescriptor, Kind};

use crate::access::rules::{PACKAGE, RULES};

fn type_of(field: &FieldDescriptor) -> String {
    let one = match field.kind() {
        Kind::Message(entry) if field.is_map() => {
            return format!("Record<string, {}>", type_of(&entry.map_entry_value_field()));
        }
        Kind::Message(message) => message.name().to_owned(),
        Kind::Enum(words) => format!(
            "({})",
            words
                .values()
                .map(|value| format!("{:?}", value.name()))
                .collect::<Vec<_>>()
                .join(" | ")
        ),
        Kind::Bool => "boolean".to_owned(),
        Kind::String | Kind::Bytes => "string".to_owned(),
        _ => "number".to_owned(),
    };
    if field.is_list() { one + "[]" } else { one }
}

// Goal: the console's types are those of the API.
#[test]
fn the_types_are_current() {
    let mut text =
        "// Generated from api.proto by `UPDATE=1 cargo test -p tandem-node types`.\n".to_owned();
    let pool = DescriptorPool::decode(tandem_proto::DESCRIPTORS).unwrap();
    for message in pool
        .all_messages()
        .filter(|message| message.package_name() == PACKAGE && !message.is_map_entry())
    {
        let field = |field: FieldDescriptor| {
            format!(
                " {}{}: {};",
                field.name(),
                if field.supports_presence() { "?" } else { "" },
                type_of(&field)
            )
        };
        writeln!(
            text,
            "export interface {} {{{} }}",
            message.name(),
            message.fields().map(field).collect::<String>()
        )
        .unwrap();
    }
    text.push_str("export interface Calls {\n");
    for rule in RULES.values() {
        writeln!(
            text,
            "  {:?}: [{}, {}];",
            rule.name,
            rule.method.input().name(),
            rule.method.output().name()
        )
        .unwrap();
    }
    text.push_str("}\n");
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../console/api.d.ts");
    if std::env::var_os("UPDATE").is_some() {
        fs::write(path, &text).unwrap();
    }
    assert!(
        fs::read_to_string(path).unwrap() == text,
        "run UPDATE=1 cargo test -p tandem-node types"
    );
}
