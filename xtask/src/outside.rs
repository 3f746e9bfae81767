//! Other people's programs that the tests put beside ours, and that Debian 12 has no package of. They come from PyPI,
//! npm and conda-forge, into the cache that is kept between clones.

use std::{fs, os::unix::fs::symlink, path::Path, process::Command};

use crate::{
    root,
    run::{self, Failure},
};

/// They take mail, check the OpenAPI description, send requests that are made from it, and verify webhooks.
const PYTHON: &[&str] = &[
    "aiosmtpd==1.4.6",
    "openapi-spec-validator==0.9.0",
    "schemathesis==4.32.5",
    "standardwebhooks==1.4.2",
];
/// Newer versions of the first two need a newer Node.js than Debian 12 has.
const NODE: &[&str] = &[
    // An identity provider.
    "oidc-provider@8.8.1",
    // They drive a browser, and check a page for barriers.
    "playwright-core@1.56.1",
    "axe-core@4.14.1",
    // They check the console's types, format and lints.
    "typescript@5.9.3",
    "@biomejs/biome@2.6.12",
    // The console's libraries, for their types.
    "preact@11.3.0",
    "htm@3.1.1",
];

/// An S3 server, for the long tests of storages.
const SEAWEEDFS: &[&str] = &["seaweedfs=4.18"];

/// Installs the servers of the long tests.
pub(crate) fn install_servers() -> Result<(), Failure> {
    keep(&run::cache_dir()?.join("seaweedfs"), SEAWEEDFS, |folder| {
        // micromamba takes no folder that it has not made itself.
        fs::remove_dir(folder)
            .map_err(|error| Failure::new(format!("{}: {error}", folder.display())))?;
        let create = ["create", "--quiet", "--yes", "--channel", "conda-forge", "--prefix"];
        run::check(Command::new("micromamba").args(create).arg(folder).args(SEAWEEDFS)).map_err(|why| {
            Failure::new(format!("the tests of storages need SeaweedFS from conda-forge, so install micromamba ({})", why.message))
        })
    })
}

/// Installs what is missing, or is there in another version.
pub(crate) fn install() -> Result<(), Failure> {
    let cache = run::cache_dir()?;
    keep(&cache.join("python"), PYTHON, |folder| {
        run::check(Command::new("/usr/bin/python3").args(["-m", "venv"]).arg(folder))?;
        let quietly = ["install", "--quiet", "--disable-pip-version-check"];
        run::check(Command::new(folder.join("bin/pip")).args(quietly).args(PYTHON))
    })?;
    keep(&cache.join("node"), NODE, |folder| {
        let quietly =
            ["install", "--silent", "--ignore-scripts", "--no-audit", "--no-fund", "--prefix"];
        run::check(Command::new("npm").args(quietly).arg(folder).args(NODE))
    })?;
    // TypeScript and Node.js look for packages beside the sources.
    let (link, packages) = (root().join("console/node_modules"), cache.join("node/node_modules"));
    if fs::read_link(&link).is_ok_and(|to| to == packages) {
        return Ok(());
    }
    // There may be none.
    fs::remove_file(&link).ok();
    symlink(packages, &link)
        .map_err(|error| Failure::new(format!("{} cannot be made: {error}", link.display())))
}

/// Runs one of the console's checkers.
pub(crate) fn in_console(program: &str, arguments: &[&str]) -> Result<(), Failure> {
    let console = root().join("console");
    run::check(
        Command::new(console.join("node_modules/.bin").join(program))
            .args(arguments)
            .current_dir(console),
    )
}

/// The list in the folder is written last, so an installation that broke off is done again.
fn keep(
    folder: &Path,
    packages: &[&str],
    fill: impl FnOnce(&Path) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let (list, wanted) = (folder.join("installed"), packages.join(" "));
    if fs::read_to_string(&list).is_ok_and(|found| found == wanted) {
        return Ok(());
    }
    run::step(&format!("install {wanted} for the tests, into {}", folder.display()));
    let failed = |error| Failure::new(format!("{} cannot be written: {error}", folder.display()));
    if folder.exists() {
        fs::remove_dir_all(folder).map_err(failed)?;
    }
    fs::create_dir_all(folder).map_err(failed)?;
    fill(folder)?;
    fs::write(list, wanted).map_err(failed)
}
