//! The packages that the pages install: the real ones, around scripts that start the built programs. Those are too
//! large to be packed and copied about.

use std::{fs, os::unix::fs::PermissionsExt, path::Path, process::Command};

use crate::support::{built, programs};

/// Where the built programs are on each machine.
pub(super) const BUILT: &str = "/usr/local/lib/tandem";

/// All that dpkg knows of a machine at first: what the packages depend on.
pub(super) const INSTALLED: &str = "Package: systemd\nStatus: install ok installed\nVersion: 252\n\
                                    Architecture: all\nMaintainer: nobody\nDescription: played\n";

/// Writes both packages into a folder, as `cargo xtask package` does.
pub(super) fn make(version: &str, out: &Path) {
    let (folder, scripts) = (programs(), tempfile::tempdir().unwrap());
    for name in ["tandem", "tandem-relay"] {
        // They are asked for their manual pages here, and run on the machines.
        let text = format!(
            "#!/bin/sh\n[ -d {BUILT} ] && exec {BUILT}/{name} \"$@\"\nexec '{}/{name}' \"$@\"\n",
            folder.display()
        );
        program(&scripts.path().join(name), &text);
    }
    let mut xtask = Command::new(built().join("xtask"));
    xtask.args(["package", "--yes", "--version", version]);
    xtask.arg("--programs").arg(scripts.path()).arg("--out").arg(out);
    // It takes the folder above for the repository.
    let made = xtask.env("CARGO_MANIFEST_DIR", env!("CARGO_MANIFEST_DIR")).output();
    let made = made.expect("xtask is not built: run the tests with `cargo xtask test`");
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
}

pub(super) fn program(path: &Path, text: &str) {
    fs::write(path, text).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}
