//! `tandem demo`, as a newcomer meets it.

use std::{
    fs,
    io::{BufRead, BufReader},
    os::unix::{fs::PermissionsExt, process::CommandExt},
    path::Path,
    process::{Command, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};

use crate::{
    access::said,
    support::{Spawned, programs},
};

const NOBODY: u32 = 65_534;

// Goal: the one program runs the demo without root. Its console runs and stops a drill, and Ctrl-C leaves nothing behind.
#[test]
fn a_newcomer_watches_a_city_fail() {
    let dir = tempfile::tempdir().unwrap();
    let (program, own) = (dir.path().join("tandem"), dir.path().join("tmp"));
    let built = programs().join("tandem");
    fs::hard_link(&built, &program).or_else(|_| fs::copy(&built, &program).map(drop)).unwrap();
    fs::create_dir(&own).unwrap();
    for folder in [dir.path(), &own] {
        fs::set_permissions(folder, fs::Permissions::from_mode(0o777)).unwrap();
    }
    let mut command = Command::new(&program);
    command.arg("demo").env_clear().env("TMPDIR", &own).current_dir(&own).uid(NOBODY).gid(NOBODY);
    let mut demo = Spawned(command.stdout(Stdio::piped()).spawn().unwrap());
    let mut lines = BufReader::new(demo.0.stdout.take().unwrap()).lines().map(Result::unwrap);
    let mut after = |start: &str| {
        lines.find_map(|line| Some(line.strip_prefix(start)?.trim().to_owned())).expect(start)
    };
    println!("the first call: {}", after("The first caller reached an agent"));
    let (console, password) = (after("Console:"), after("Password:"));

    let mut node = Command::new("node");
    node.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("../console/tests/drills.mjs"))
        .current_dir(dir.path());
    let played = node
        .env("CONSOLE", console.trim_end_matches("/#/drills"))
        .env("PASSWORD", password)
        .output()
        .unwrap();
    assert!(played.status.success(), "{}", said(&played));

    kill_process(Pid::from_child(&demo.0), Signal::INT).unwrap();
    assert!(demo.0.wait().unwrap().success());
    assert_eq!(fs::read_dir(&own).unwrap().count(), 0);
    let is_its = |process: &fs::DirEntry| {
        fs::read_link(process.path().join("exe")).is_ok_and(|exe| exe == program)
    };
    assert!(!fs::read_dir("/proc").unwrap().flatten().any(|process| is_its(&process)));
}
