//! What building and testing need beside Rust: Debian packages, and RocksDB built once per machine.

use std::{
    env, fs,
    io::{self, BufRead, IsTerminal, Write},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use crate::{
    Consent, outside, rocksdb,
    run::{self, Failure},
};

/// What is being prepared for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum For {
    /// Building and running the programs.
    Programs,
    /// Also the tests.
    Tests,
    /// Also the comparison of the store with its peer.
    Peer,
    /// Also the comparison of relay and call control with their peers.
    Edge,
    /// Also counting the instructions of a node.
    Counting,
    /// Also Debian packages of the programs.
    Packages,
}

/// A Debian package, how its presence is seen, and why it is needed.
struct Package {
    name: &'static str,
    present: fn() -> bool,
    why: &'static str,
    /// Besides the programs, which everything needs.
    wanted: &'static [For],
}

const PACKAGES: &[Package] = &[
    Package {
        name: "g++",
        present: || program("g++"),
        why: "compiles RocksDB, the store under the log",
        wanted: &[For::Programs],
    },
    Package {
        name: "libclang1-14",
        present: libclang,
        why: "reads RocksDB's headers when its Rust binding is built",
        wanted: &[For::Programs],
    },
    Package {
        name: "libclang-common-14-dev",
        present: clang_headers,
        why: "has the compiler's own headers for that",
        wanted: &[For::Programs],
    },
    Package {
        name: "libopus-dev",
        present: || {
            Path::new("/usr/lib/x86_64-linux-gnu/libopus.so").exists()
                || Path::new("/usr/lib/aarch64-linux-gnu/libopus.so").exists()
        },
        why: "makes recordings compact",
        wanted: &[For::Programs],
    },
    Package {
        name: "sip-tester",
        present: || program("sipp"),
        why: "SIPp plays callers and agents in the tests",
        wanted: &[For::Tests, For::Edge],
    },
    Package {
        name: "baresip-core",
        present: || program("baresip"),
        why: "is a real softphone that answers, holds and transfers in the tests",
        wanted: &[For::Tests],
    },
    Package {
        name: KAMAILIO,
        present: || Path::new("/usr/sbin/kamailio").exists(),
        why: "is a proxy in tests and benchmarks; its own service is not needed and stays off",
        wanted: &[For::Tests, For::Edge],
    },
    Package {
        name: "kamailio-tls-modules",
        present: || Path::new("/etc/kamailio/tls.cfg").exists(),
        why: "let Kamailio play a carrier that demands TLS",
        wanted: &[For::Tests],
    },
    Package {
        name: RTPENGINE,
        present: || program("rtpengine"),
        why: "encrypts a carrier's audio in tests, and is measured beside the relay; its own service is not needed and stays off",
        wanted: &[For::Tests, For::Edge],
    },
    Package {
        name: "libsrtp2-1",
        present: || {
            Path::new("/usr/lib/x86_64-linux-gnu/libsrtp2.so.1").exists()
                || Path::new("/usr/lib/aarch64-linux-gnu/libsrtp2.so.1").exists()
        },
        why: "encrypts and decrypts for the phones in the relay's tests of SRTP",
        wanted: &[For::Tests],
    },
    Package {
        name: "sox",
        present: || program("sox"),
        why: "opens exported recordings in the tests, as a second opinion",
        wanted: &[For::Tests],
    },
    Package {
        name: "ffmpeg",
        present: || program("ffmpeg"),
        why: "decodes prompts that come as M4A, Opus or GSM in the tests",
        wanted: &[For::Tests],
    },
    Package {
        name: "libreoffice-calc-nogui",
        present: || Path::new("/usr/lib/libreoffice/program/libsclo.so").exists(),
        why: "computes exported scores again in the tests, as a second opinion",
        wanted: &[For::Tests],
    },
    Package {
        name: "tshark",
        present: || program("tshark") && program("dumpcap"),
        why: "counts in the tests what really crossed the network",
        wanted: &[For::Tests],
    },
    Package {
        name: "faketime",
        present: || {
            Path::new("/usr/lib/x86_64-linux-gnu/faketime").exists()
                || Path::new("/usr/lib/aarch64-linux-gnu/faketime").exists()
        },
        why: "gives a node another time of day in the laboratory",
        wanted: &[For::Tests],
    },
    Package {
        name: "strace",
        present: || program("strace"),
        why: "kills a node at a chosen write in the laboratory, and counts syncs",
        wanted: &[For::Tests, For::Peer],
    },
    Package {
        name: "e2fsprogs",
        present: || program("mkfs.ext4") || Path::new("/sbin/mkfs.ext4").exists(),
        why: "makes the file systems of the laboratory's disks",
        wanted: &[For::Tests],
    },
    Package {
        name: "systemd",
        present: || program("systemd-analyze"),
        why: "checks the units in deploy/",
        wanted: &[For::Tests],
    },
    Package {
        name: "nftables",
        present: || program("nft"),
        why: "puts phones behind NAT in the tests",
        wanted: &[For::Tests],
    },
    Package {
        name: "ca-certificates",
        present: || std::path::Path::new("/etc/ssl/certs/ca-certificates.crt").exists(),
        why: "has the public authorities that go into the container image",
        wanted: &[For::Tests, For::Packages],
    },
    Package {
        name: "dpkg-dev",
        present: || program("dpkg-shlibdeps"),
        why: "finds the libraries that the programs' packages depend on",
        wanted: &[For::Tests, For::Packages],
    },
    Package {
        name: PROMETHEUS,
        present: || program("prometheus") && program("promtool"),
        why: "tries the alerts and dashboards in deploy/; its own service is not needed and stays off",
        wanted: &[For::Tests],
    },
    Package {
        name: "curl",
        present: || program("curl"),
        why: "calls the API as the manual shows it, and plays a browser in the tests",
        wanted: &[For::Tests],
    },
    Package {
        name: "python3-venv",
        present: || {
            run::output(Command::new("/usr/bin/python3").args(["-c", "import ensurepip"])).is_ok()
        },
        why: "runs the manual's Python programs, and tools from PyPI that test the API",
        wanted: &[For::Tests],
    },
    Package {
        name: "npm",
        present: || program("npm") && program("node"),
        why: "installs and runs the console's checkers, and an identity provider for the tests",
        wanted: &[For::Tests],
    },
    Package {
        name: "chromium",
        present: || program("chromium"),
        why: "is the browser in the tests of the console",
        wanted: &[For::Tests],
    },
    Package {
        name: "firefox-esr",
        present: || program("firefox-esr"),
        why: "is the second browser in the tests of the browser phone",
        wanted: &[For::Tests],
    },
    Package {
        name: "pulseaudio",
        present: || program("pulseaudio"),
        why: "gives Firefox a speaker in those tests, without which it makes no sound",
        wanted: &[For::Tests],
    },
    Package {
        name: COTURN,
        present: || program("turnserver"),
        why: "is the TURN server in those tests; its own service is not needed and stays off",
        wanted: &[For::Tests],
    },
    Package {
        name: "valgrind",
        present: || program("vgdb"),
        why: "counts the instructions of a node",
        wanted: &[For::Counting],
    },
    Package {
        name: ETCD,
        present: || program("etcd"),
        why: "is measured beside the store; its own service is not needed and stays off",
        wanted: &[For::Peer],
    },
];

const NEXTEST_VERSION: &str = "0.9.143";
const COTURN: &str = "coturn";
const ETCD: &str = "etcd-server";
const KAMAILIO: &str = "kamailio";
const PROMETHEUS: &str = "prometheus";
const RTPENGINE: &str = "rtpengine-daemon";

/// Installs what is missing and builds RocksDB if this machine has not yet.
pub(crate) fn run(consent: Consent, wanted: For) -> Result<(), Failure> {
    install(consent, wanted)?;
    if wanted == For::Tests {
        install_nextest(consent)?;
        outside::install()?;
    }
    rocksdb::build()
}

/// Debian 12 has no package of it, so cargo builds it.
fn install_nextest(consent: Consent) -> Result<(), Failure> {
    if run::output(run::cargo_command()?.args(["nextest", "--version"])).is_ok() {
        return Ok(());
    }
    let install = ["install", "--locked", "cargo-nextest", "--version", NEXTEST_VERSION];
    run::step("install cargo-nextest, which runs the tests; it is built once for this machine");
    if consent == Consent::Ask && io::stdin().is_terminal() && !agreed(&["cargo-nextest"])? {
        let by_hand = install.join(" ");
        return Err(Failure::new(format!("nothing was installed; do it by hand: cargo {by_hand}")));
    }
    // The workspace's target folder would keep its dependencies for ever.
    run::check(run::cargo_command()?.args(install).env_remove("CARGO_TARGET_DIR"))
}

/// Installs the Debian packages that are missing.
pub(crate) fn install(consent: Consent, wanted: For) -> Result<(), Failure> {
    let missing: Vec<&Package> = PACKAGES
        .iter()
        .filter(|package| [For::Programs, wanted].iter().any(|it| package.wanted.contains(it)))
        .filter(|package| !(package.present)())
        .collect();
    if missing.is_empty() {
        return Ok(());
    }
    run::step("install missing packages");
    for package in &missing {
        println!("   {:<24} {}", package.name, package.why);
    }
    let names: Vec<&str> = missing.iter().map(|package| package.name).collect();
    let by_hand = format!("apt-get install {}", names.join(" "));
    if !program("apt-get") {
        return Err(Failure::new(format!(
            "this is no Debian: install what corresponds to `{by_hand}`, then run this again"
        )));
    }
    if consent == Consent::Ask && io::stdin().is_terminal() && !agreed(&names)? {
        return Err(Failure::new(format!("nothing was installed; do it by hand: {by_hand}")));
    }
    apt(&["update", "-qq"])?;
    apt(&[&["install", "-y", "-qq", "--no-install-recommends"], names.as_slice()].concat())?;
    if names.contains(&ETCD) {
        quiet_service("etcd")?;
    }
    for service in [COTURN, KAMAILIO, PROMETHEUS, RTPENGINE] {
        if names.contains(&service) {
            quiet_service(service)?;
        }
    }
    let still: Vec<&str> =
        missing.iter().filter(|package| !(package.present)()).map(|package| package.name).collect();
    if still.is_empty() {
        return Ok(());
    }
    Err(Failure::new(format!("{} are installed and still not found", still.join(", "))))
}

fn agreed(names: &[&str]) -> Result<bool, Failure> {
    print!("   install {} now? [Y/n] ", names.join(" "));
    io::stdout().flush().map_err(Failure::new)?;
    let mut answer = String::new();
    io::stdin().lock().read_line(&mut answer).map_err(Failure::new)?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "" | "y" | "yes"))
}

fn apt(arguments: &[&str]) -> Result<(), Failure> {
    let mut command = as_root("apt-get")?;
    command.args(arguments).stdout(Stdio::null());
    run::check(&mut command)
}

/// A package may start its service as it is installed, and at every start of the machine from then on: only
/// the program was wanted.
fn quiet_service(name: &str) -> Result<(), Failure> {
    let mut command = if Path::new("/run/systemd/system").exists() {
        let mut command = as_root("systemctl")?;
        command.args(["--quiet", "disable", "--now", name]);
        command
    } else if Path::new("/etc/init.d").join(name).exists() {
        let mut command = as_root("service")?;
        command.args([name, "stop"]).stdout(Stdio::null());
        command
    } else {
        return Ok(());
    };
    run::check(&mut command)
}

/// A program that needs root, which asks nothing.
fn as_root(wanted: &str) -> Result<Command, Failure> {
    let root = Command::new("id").arg("-u").output().is_ok_and(|id| id.stdout == b"0\n");
    if root {
        let mut command = Command::new(wanted);
        command.env("DEBIAN_FRONTEND", "noninteractive");
        return Ok(command);
    }
    if !program("sudo") {
        return Err(Failure::new(format!("{wanted} needs root, and there is no sudo")));
    }
    let mut command = Command::new("sudo");
    command.args(["DEBIAN_FRONTEND=noninteractive", wanted]);
    Ok(command)
}

fn program(name: &str) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path).any(|folder| folder.join(name).exists())
}

/// A libclang of any version where the Rust binding looks for one.
fn libclang() -> bool {
    if env::var_os("LIBCLANG_PATH").is_some() {
        return true;
    }
    let here = |folder: &Path| any_in(folder, is_libclang);
    let fixed =
        ["/usr/lib/x86_64-linux-gnu", "/usr/lib/aarch64-linux-gnu", "/usr/lib64", "/usr/local/lib"];
    fixed.iter().any(|folder| here(Path::new(folder)))
        || llvm_folders().iter().any(|folder| here(&folder.join("lib")))
}

/// The C interface, of any version. `libclang-cpp.so.14` is another library (clang-sys, which looks for
/// it, leaves that one out too) and comes alone with Mesa's drivers, for example.
fn is_libclang(name: &str) -> bool {
    (name.starts_with("libclang.so") || name.starts_with("libclang-"))
        && name.contains(".so")
        && !name.contains("-cpp.")
}

fn clang_headers() -> bool {
    llvm_folders().iter().any(|folder| folder.join("lib/clang").exists())
        || Path::new("/usr/lib/clang").exists()
}

fn llvm_folders() -> Vec<PathBuf> {
    let entries = fs::read_dir("/usr/lib").into_iter().flatten().flatten();
    entries
        .map(|entry| entry.path())
        .filter(|path| {
            path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("llvm-"))
        })
        .collect()
}

fn any_in(folder: &Path, is: impl Fn(&str) -> bool) -> bool {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.into_iter().any(|entry| is(&entry.file_name().to_string_lossy()))
}

#[cfg(test)]
mod tests {
    use super::is_libclang;

    // Goal: only what bindgen can load counts as libclang; a machine with the C++ library alone still
    // gets the package.
    #[test]
    fn which_library_is_libclang() {
        for name in ["libclang.so", "libclang-14.so.1", "libclang.so.13", "libclang-14.so"] {
            assert!(is_libclang(name), "{name}");
        }
        for name in ["libclang-cpp.so.14", "libclang-cpp.so", "libclang.a", "libLLVM-14.so"] {
            assert!(!is_libclang(name), "{name}");
        }
    }
}
