//! The desk and the hosts of the pages: machines on this machine, each with a network, processes and folders of its
//! own, under the addresses and paths that the pages name. Only systemd, ssh and apt are played; see the scripts beside.

use std::{
    collections::BTreeMap,
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Command,
    thread,
};

use tandem_lab::host::{HostSpec, Lab};

use super::{
    packages::{self, BUILT, INSTALLED, program},
    page::{LOOK_EVERY, LOOKS_MAX},
    terminal::{Shown, Terminal},
};
use crate::support::programs;

/// Where the operator sits, and the hosts of the pages; their addresses stand in the pages.
pub(super) const DESK: &str = "desk";
const MACHINES: [(&str, &str); 5] = [
    (DESK, "192.0.2.2"),
    ("lon-1", "192.0.2.10"),
    ("par-1", "192.0.2.20"),
    ("ber-1", "192.0.2.30"),
    ("mad-1", "192.0.2.40"),
];
/// Where people with phones are; no machine that the pages know.
const STREET: &str = "street";
/// Amy's phone.
pub(super) const PHONE: &str = "192.0.2.101:5060";
/// The carrier of the settings in `deploy/`.
pub(super) const CARRIER: &str = "198.51.100.7:5060";

/// Folders that each machine has for itself. `/root` is the last one: the programs may have been built below it.
const OWN: [&str; 7] =
    ["/etc", "/var/backups", "/var/lib", "/var/log", "/usr/local", "/mnt", "/root"];
/// Gives a machine a `/usr` of its own, in memory above this machine's, with the packages that it has installed. The
/// disk of the tests may be of a kind that bears no overlay.
const OWN_USR: &str = "mkdir -m 0755 /run/own /run/own/usr /run/work; \
    find /var/lib/installed -name '*.deb' -exec dpkg-deb --extract {} /run/own ';'; \
    mount -t overlay usr -o lowerdir=/usr,upperdir=/run/own/usr,workdir=/run/work /usr; \
    rm -f /usr/sbin/policy-rc.d; ";
/// What users and programs need there; a copy of it all would be thousands of files.
const ETC: [&str; 9] = [
    "passwd",
    "group",
    "shadow",
    "gshadow",
    "nsswitch.conf",
    "login.defs",
    "pam.d",
    "security",
    "ld.so.cache",
];

const EVERYWHERE: [(&str, &str); 1] = [("apt-get", include_str!("apt-get"))];
const ON_HOSTS: [(&str, &str); 2] =
    [("systemctl", include_str!("systemctl")), ("journalctl", include_str!("journalctl"))];
const AT_THE_DESK: [(&str, &str); 1] = [("scp", include_str!("scp"))];

/// See the module.
pub(super) struct Center {
    /// Open ones; before the laboratory, which has their networks.
    terminals: BTreeMap<String, Terminal>,
    lab: Lab,
    dir: Option<tempfile::TempDir>,
}

impl Center {
    /// Machines that are switched off, with Linux and nothing of ours; the desk has the packages.
    pub(super) fn new() -> Self {
        let spec = |(name, address): &(&str, &str)| HostSpec::new(name, address.parse().unwrap());
        let endpoint = |spec: HostSpec, name, address: &str| {
            let address: SocketAddr = address.parse().unwrap();
            spec.endpoint(name, name, address.ip().into())
        };
        let street = endpoint(HostSpec::apart(STREET), "phone", PHONE);
        let street = endpoint(street, "carrier", CARRIER);
        let lab = Lab::new(MACHINES.iter().map(spec).chain([street]).collect(), 1).unwrap();
        let dir = tempfile::Builder::new().prefix("tandem-pages-").tempdir().unwrap();
        for (name, _) in MACHINES {
            let disk = dir.path().join(name);
            let at = |folder: &str| disk.join(folder.trim_start_matches('/'));
            let below = ["/etc/systemd/system", "/var/lib/dpkg/info", "/var/lib/installed"];
            for folder in OWN.iter().chain(&below).chain(&[BUILT, "/usr/local/bin"]) {
                fs::create_dir_all(at(folder)).unwrap();
            }
            fs::write(at("/var/lib/dpkg/status"), INSTALLED).unwrap();
            fs::write(at("/var/lib/dpkg/info/systemd.list"), "").unwrap();
            for file in ETC {
                copy(&Path::new("/etc").join(file), &at("/etc"));
            }
            let scripts = if name == DESK { &AT_THE_DESK[..] } else { &ON_HOSTS };
            for (script, text) in scripts.iter().chain(&EVERYWHERE) {
                program(&at("/usr/local/bin").join(script), text);
            }
        }
        packages::make("0.1.0-1", &dir.path().join(DESK).join("root"));
        Self { terminals: BTreeMap::new(), lab, dir: Some(dir) }
    }

    /// Types a line at a machine, which is switched on for that; nothing when the command goes on in the next line.
    pub(super) fn enter(&mut self, machine: &str, line: &str) -> Option<Shown> {
        if !self.terminals.contains_key(machine) {
            let host = self.lab.host(machine).unwrap();
            let console = self.path(machine, "console.log");
            let terminal = Terminal::open(host, &self.furnish(machine), &console);
            self.terminals.insert(machine.to_owned(), terminal);
        }
        self.terminals.get_mut(machine).unwrap().enter(line)
    }

    /// The same for a whole command that must end well; what it shows.
    pub(super) fn enter_well(&mut self, machine: &str, line: &str) -> String {
        let shown = self.enter(machine, line).unwrap();
        assert_eq!(shown.code, 0, "{machine}$ {line}\n{}", shown.text);
        shown.text
    }

    /// The same, again and again until it shows something.
    pub(super) fn enter_until(&mut self, machine: &str, line: &str, text: &str) {
        let mut shown = String::new();
        for _ in 0..LOOKS_MAX {
            shown = self.enter_well(machine, line);
            if shown.contains(text) {
                return;
            }
            thread::sleep(LOOK_EVERY);
        }
        panic!("{machine}$ {line} does not show {text} but\n{shown}");
    }

    /// The network of the people with phones.
    pub(super) fn street(&self) -> PathBuf {
        self.lab.host(STREET).unwrap().namespace_path()
    }

    /// The hosts that are on.
    pub(super) fn hosts(&self) -> Vec<String> {
        self.terminals.keys().filter(|name| *name != DESK).cloned().collect()
    }

    /// The power of a host fails.
    pub(super) fn power_off(&mut self, host: &str) {
        self.terminals.remove(host).unwrap();
    }

    /// A path of a machine's own folders, as seen from here.
    pub(super) fn path(&self, machine: &str, path: &str) -> PathBuf {
        let dir = self.dir.as_ref().unwrap().path();
        dir.join(machine).join(path.trim_start_matches('/'))
    }

    /// What the first process of a machine does.
    fn furnish(&self, machine: &str) -> String {
        let bind = |from: &Path, to: &str| format!("mount --bind '{}' {to}; ", from.display());
        let mut script = "mount -t tmpfs run /run; ".to_owned();
        if machine != DESK {
            // By this, packages see that systemd runs.
            script.push_str("mkdir -p /run/systemd/system; ");
        }
        for folder in OWN {
            if folder == "/usr/local" {
                script.push_str(OWN_USR);
            }
            let own = match (machine, folder) {
                // It reaches the others' disks: for `scp`.
                (DESK, "/mnt") => self.dir.as_ref().unwrap().path().to_owned(),
                _ => self.path(machine, folder),
            };
            script.push_str(&bind(&own, folder));
            if folder == "/usr/local" {
                script.push_str(&bind(&programs(), BUILT));
            }
        }
        script
    }
}

impl Drop for Center {
    fn drop(&mut self) {
        if std::thread::panicking()
            && let Some(dir) = self.dir.take()
        {
            eprintln!("the machines' disks are kept in {}", dir.keep().display());
        }
    }
}

fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("-a").args([from, to]).status().unwrap();
    assert!(copied.success(), "{} cannot be copied", from.display());
}
