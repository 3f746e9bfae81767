//! The container image: our programs, a few tools for the scripts of `deploy/container`, and the libraries of both,
//! all from this machine. No other image is under it.

use std::{collections::BTreeSet, fs, os::unix::fs::symlink, path::Path, process::Command};

use super::{
    PROGRAMS, licences,
    tree::{self, DATA, PROGRAM, Tree, at},
};
use crate::{
    root,
    run::{self, Failure},
};

const SCRIPTS: [&str; 2] = ["tandem-prepare", "tandem-found"];
/// What the scripts call, and `tar`, with which `kubectl cp` fetches a backup.
const TOOLS: [&str; 4] = ["dash", "install", "sed", "tar"];
/// The public authorities, by which a flow's `ask` step knows its program, and the package that makes this file.
const AUTHORITIES: (&str, &str) = ("/etc/ssl/certs/ca-certificates.crt", "ca-certificates");
/// Where volumes are mounted that the image's user writes to.
const VOLUMES: [&str; 4] =
    ["etc/tandem/certs", "etc/tandem/node", "etc/tandem/relay", "var/lib/tandem"];
const USERS: &str = "root:x:0:0::/:/bin/sh\n\
                     tandem:x:10001:10001::/var/lib/tandem:/bin/sh\n\
                     tandem-relay:x:10002:10001::/run/tandem:/bin/sh\n";
const GROUPS: &str = "root:x:0:\ntandem:x:10001:\n";

/// Fails before a long build where nobody would take its result.
pub(super) fn check_engine() -> Result<(), Failure> {
    run::output(Command::new("docker").arg("version")).map(drop).map_err(|failure| {
        Failure::new(format!(
            "{}\nStart Docker's engine (Debian: docker.io), or write the image's files with --out FOLDER for another builder",
            failure.message
        ))
    })
}

/// Has Docker build the image.
pub(super) fn build(programs: &Path, tag: &str) -> Result<(), Failure> {
    tree::with_scratch(|scratch| {
        let context = scratch.join("image");
        write(programs, &context)?;
        run::step(&format!("build the image {tag}"));
        run::check(Command::new("docker").args(["build", "--quiet", "--tag", tag]).arg(context))
    })
}

/// Writes what a builder needs into a new folder.
pub(super) fn write(programs: &Path, context: &Path) -> Result<(), Failure> {
    run::step("collect the image's files");
    if context.exists() {
        let folder = context.display();
        return Err(Failure::usage(format!("{folder} exists already; name a new folder")));
    }
    let sources = root().join("deploy/container");
    Tree::at(context).copy(&sources.join("Dockerfile"), "Dockerfile", DATA)?;
    for folder in VOLUMES {
        Tree::at(&context.join("volumes")).folder(folder)?;
    }
    let image = Tree::at(&context.join("root"));
    image.write("etc/passwd", USERS, DATA)?;
    image.write("etc/group", GROUPS, DATA)?;
    for script in SCRIPTS {
        image.copy(&sources.join(script), &format!("usr/bin/{script}"), PROGRAM)?;
    }
    let mut borrowed = BTreeSet::new();
    for (program, _) in PROGRAMS {
        image.copy(&programs.join(program), &format!("usr/bin/{program}"), PROGRAM)?;
        borrowed.extend(libraries(&programs.join(program))?);
    }
    for tool in TOOLS.map(|tool| format!("/usr/bin/{tool}")) {
        borrowed.extend(libraries(Path::new(&tool))?);
        borrowed.insert(tool);
    }
    for file in &borrowed {
        image.copy(Path::new(file), file, PROGRAM)?;
    }
    image.copy(Path::new(AUTHORITIES.0), AUTHORITIES.0, DATA)?;
    for (to, link) in [("dash", "usr/bin/sh"), ("usr/bin", "bin")] {
        symlink(to, image.path(link)).map_err(at(&image.path(link)))?;
    }
    name_origins(&image, &borrowed)?;
    println!("   {}", context.display());
    Ok(())
}

/// The libraries that a program is loaded with, the loader too.
fn libraries(program: &Path) -> Result<Vec<String>, Failure> {
    let said = run::output(Command::new("ldd").arg(program))?;
    if let Some(line) = said.lines().find(|line| line.contains("not found")) {
        return Err(Failure::new(format!(
            "{} does not run on this machine ({}); build it here",
            program.display(),
            line.trim()
        )));
    }
    Ok(said.split_whitespace().filter(|word| word.starts_with('/')).map(str::to_owned).collect())
}

/// Licences of all that is in the image, and Debian's records of what came from its packages: scanners for known
/// faults read them there.
fn name_origins(image: &Tree, borrowed: &BTreeSet<String>) -> Result<(), Failure> {
    image.copy(&root().join("LICENSE"), "usr/share/doc/tandem/LICENSE", DATA)?;
    let licences = licences::of(&PROGRAMS.map(|(_, built_of)| built_of))?;
    image.write("usr/share/doc/tandem/third-party-licences", licences, DATA)?;
    image.copy(Path::new("/etc/os-release"), "etc/os-release", DATA)?;
    image.copy_all(Path::new("/usr/share/common-licenses"), "usr/share/common-licenses")?;
    let mut packages =
        borrowed.iter().map(|file| owner(file)).collect::<Result<BTreeSet<_>, _>>()?;
    packages.insert(AUTHORITIES.1.to_owned());
    for package in packages {
        let record = run::output(Command::new("dpkg-query").args(["--status", &package]))?;
        let name = package.split(':').next().unwrap_or(&package);
        image.write(&format!("var/lib/dpkg/status.d/{name}"), record, DATA)?;
        let copyright = format!("/usr/share/doc/{name}/copyright");
        image.copy(Path::new(&copyright), &copyright, DATA)?;
    }
    Ok(())
}

/// The Debian package that a file came with. dpkg knows some without the `/usr` before them.
fn owner(file: &str) -> Result<String, Failure> {
    let real = fs::canonicalize(file).map_err(at(Path::new(file)))?.display().to_string();
    let search = |path: &str| run::output(Command::new("dpkg-query").args(["--search", path]));
    let said = search(&real).or_else(|_| search(real.trim_start_matches("/usr")))?;
    let line = said.lines().find(|line| !line.contains("diversion"));
    let package = line.and_then(|line| line.split_once(": ")).map(|(name, _)| name.to_owned());
    package.ok_or_else(|| Failure::new(format!("{file} is of no Debian package: {said}")))
}
