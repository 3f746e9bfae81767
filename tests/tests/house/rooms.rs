//! The rooms of `crates/cluster` keep their tables to themselves, and form no cycle.
//!
//! All rooms are methods of one `Machine`, so the compiler cannot tell who reaches into whom.

use std::collections::BTreeMap;

use super::{
    cycles::{Sources, sources_in},
    imports::{self, tokens},
};

/// Each may import and change only those before it.
const ROOMS: [&str; 7] = ["access", "calls", "drills", "outgoing", "recording", "visits", "alone"];
/// What the code calls a `Machine`.
const MACHINES: [&str; 5] = ["self", "machine", "copy", "real", "later"];

fn room_of(path: &str) -> Option<usize> {
    ROOMS.iter().position(|room| path.split('/').next() == Some(room))
}

/// The tokens of a file, without the `impl` blocks of other types, in which `self` is something else.
fn of_machine(text: &str) -> Vec<&str> {
    let mut all = Vec::new();
    for item in text.split("\n}\n") {
        let is_machine = item.lines().any(|line| line == "impl Machine {");
        all.extend(tokens(item).into_iter().filter(|token| is_machine || *token != "self"));
    }
    all
}

/// A table belongs to the room from which `machine.rs` imports its row.
fn rooms_of_tables(machine: &str) -> BTreeMap<&str, usize> {
    let imported = imports::names(machine);
    let table = |window: &[_]| match *window {
        [table, ":", row, "{", "alone"] => Some((table, room_of(&imported[row][1])?)),
        _ => None,
    };
    tokens(machine).windows(5).filter_map(table).collect()
}

/// The methods that change the machine.
fn rooms_of_changes(sources: &Sources) -> BTreeMap<&str, usize> {
    let mut rooms = BTreeMap::new();
    for (file, text) in sources {
        let Some(room) = room_of(file) else { continue };
        for window in of_machine(text).windows(6) {
            if let ["fn", method, "(", "&", "mut", "self"] = *window {
                rooms.insert(method, room);
            }
        }
    }
    rooms
}

fn faults(sources: &Sources) -> Vec<String> {
    let tables = rooms_of_tables(&sources["machine.rs"]);
    let changes = rooms_of_changes(sources);
    let mut faults = Vec::new();
    for (file, text) in sources {
        let own = room_of(file);
        for window in of_machine(text).windows(4).filter(|window| MACHINES.contains(&window[0])) {
            let [_, ".", name, next] = *window else { continue };
            if next == "(" && own.is_some() && changes.get(name).copied() > own {
                faults.push(format!("{file} calls {name} of a later room"));
            }
            if next != "(" && tables.get(name).is_some_and(|room| Some(*room) != own) {
                faults.push(format!("{file} touches the table {name}"));
            }
        }
    }
    for (module, targets) in imports::graph(sources) {
        let module = module.join("/");
        let Some(own) = room_of(&module) else { continue };
        let later =
            targets.iter().map(|path| path.join("/")).filter(|path| room_of(path) > Some(own));
        faults.extend(later.map(|target| format!("{module} imports {target}")));
    }
    faults
}

// Goal: no file reaches into a room, and no room depends on a later one; each kind of planted fault is found and named.
#[test]
fn rooms_keep_their_tables_and_their_order() {
    let mut sources = sources_in("crates/cluster/src");
    let advice = "use a method of the room, and put what concerns several rooms into apply/";
    assert_eq!(faults(&sources), [""; 0], "{advice}");
    sources.get_mut("calls/passed.rs").unwrap().push_str(
        "use crate::visits::Visit;\nimpl Machine {\n fn f(&mut self) { self.visits.clear(); self.end_pause(id) }\n}\n",
    );
    let expected = [
        "calls/passed.rs touches the table visits",
        "calls/passed.rs calls end_pause of a later room",
        "calls/passed imports visits",
    ];
    assert_eq!(faults(&sources), expected);
}
