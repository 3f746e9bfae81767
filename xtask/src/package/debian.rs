//! The Debian packages: what is in them and where. What they do on a host stands in `deploy/debian`.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use super::{
    licences,
    tree::{self, DATA, PROGRAM, Tree, at, read},
};
use crate::{
    root,
    run::{self, Failure},
};

const MAINTAINER: &str = "The Tandem authors <maintainers@tandem.example>";

struct Package {
    name: &'static str,
    program: &'static str,
    built_of: &'static str,
    /// What its unit starts.
    command: &'static str,
    /// The program's words before a shell's name, and before a folder for manual pages.
    completions: &'static [&'static str],
    manual: &'static [&'static str],
    /// Adds what only this package has.
    own_files: fn(&Tree) -> Result<(), Failure>,
}

const PACKAGES: [Package; 2] = [
    Package {
        name: "tandem-relay",
        program: "tandem-relay",
        built_of: "tandem-media-relay",
        command: "tandem-relay",
        completions: &["--completions"],
        manual: &["--manual"],
        own_files: user_and_folders,
    },
    Package {
        name: "tandem-node",
        program: "tandem",
        built_of: "tandem-cli",
        command: "tandem node",
        completions: &["completions"],
        manual: &["manual", "--to"],
        own_files: examples_and_documents,
    },
];

/// Refuses what dpkg would, before anything is built for it.
pub(super) fn check_version(version: &str) -> Result<(), Failure> {
    let allowed = |letter: char| letter.is_ascii_alphanumeric() || ".+~-".contains(letter);
    let begins_well = version.starts_with(|letter: char| letter.is_ascii_digit());
    if begins_well && version.chars().all(allowed) && !version.ends_with('-') {
        return Ok(());
    }
    Err(Failure::usage(format!(
        "{version:?} is no version for a package: begin with a digit, and go on with letters, digits and .+~-, as in 0.1.0-2"
    )))
}

/// Writes both packages into `out`.
pub(super) fn build(programs: &Path, version: &str, out: &Path) -> Result<(), Failure> {
    run::step("make the packages");
    fs::create_dir_all(out).map_err(at(out))?;
    let architecture = run::output(Command::new("dpkg").arg("--print-architecture"))?;
    let architecture = architecture.trim();
    let ending = format!("_{version}_{architecture}.deb");
    tree::with_scratch(|scratch| {
        for package in &PACKAGES {
            let tree = Tree::at(&scratch.join(package.name));
            let program = programs.join(package.program);
            package.add_program(&tree, &program, scratch)?;
            package.add_notes(&tree, version)?;
            (package.own_files)(&tree)?;
            let libraries = libraries(&program, scratch)?;
            package.add_control(&tree, version, architecture, &libraries)?;
            let file = out.join(format!("{}{ending}", package.name));
            let mut pack = Command::new("dpkg-deb");
            run::output(
                pack.args(["--root-owner-group", "--build"]).arg(tree.path("")).arg(&file),
            )?;
            println!("   {}", file.display());
        }
        Ok(())
    })?;
    for entry in fs::read_dir(out).map_err(at(out))? {
        let name = entry.map_err(at(out))?.file_name().to_string_lossy().into_owned();
        if name.starts_with("tandem-") && name.ends_with(".deb") && !name.ends_with(&ending) {
            println!("   {name} is there too: move it away before you install tandem-*.deb");
        }
    }
    Ok(())
}

impl Package {
    /// The program, its unit, and what it writes about itself.
    fn add_program(&self, tree: &Tree, program: &Path, scratch: &Path) -> Result<(), Failure> {
        let name = self.program;
        tree.copy(program, &format!("usr/bin/{name}"), PROGRAM)?;
        let unit = format!("{}.service", self.name);
        tree.copy(&deploy("systemd").join(&unit), &format!("usr/lib/systemd/system/{unit}"), DATA)?;
        for (shell, path) in [
            ("bash", format!("usr/share/bash-completion/completions/{name}")),
            ("zsh", format!("usr/share/zsh/vendor-completions/_{name}")),
            ("fish", format!("usr/share/fish/vendor_completions.d/{name}.fish")),
        ] {
            let text = run::output(Command::new(program).args(self.completions).arg(shell))?;
            tree.write(&path, text, DATA)?;
        }
        let pages = Tree::at(scratch).folder(&format!("{name}.pages"))?;
        run::output(Command::new(program).args(self.manual).arg(&pages))?;
        for page in tree::files(&pages)? {
            tree.write_packed(&format!("usr/share/man/man1/{page}"), &read(&pages.join(&page))?)?;
        }
        Ok(())
    }

    /// What Debian wants to know of every package.
    fn add_notes(&self, tree: &Tree, version: &str) -> Result<(), Failure> {
        let (name, folder) = (self.name, format!("usr/share/doc/{}", self.name));
        tree.copy(&deploy("debian/copyright"), &format!("{folder}/copyright"), DATA)?;
        let licences = licences::of(&[self.built_of])?;
        tree.write_packed(&format!("{folder}/third-party-licences"), &licences)?;
        tree.write_packed(&format!("{folder}/NEWS"), &read(&root().join("CHANGELOG.md"))?)?;
        let date = run::output(Command::new("date").args(["--utc", "--rfc-email"]))?;
        let entry = format!(
            "{name} ({version}) stable; urgency=medium\n\n  * What has changed stands in NEWS.gz.\n\n -- {MAINTAINER}  {date}"
        );
        // Debian Policy 12.7: the name depends on whether the version has a revision.
        let changelog = if version.contains('-') { "changelog.Debian" } else { "changelog" };
        tree.write_packed(&format!("{folder}/{changelog}"), &entry)?;
        let overrides = self.fill("lintian-overrides", &[])?;
        tree.write(&format!("usr/share/lintian/overrides/{name}"), overrides, DATA)
    }

    /// What dpkg reads and runs; the last to be added, because it describes the rest.
    fn add_control(
        &self,
        tree: &Tree,
        version: &str,
        architecture: &str,
        libraries: &str,
    ) -> Result<(), Failure> {
        let files = tree::files(&tree.path(""))?;
        let sums = run::output(Command::new("md5sum").args(&files).current_dir(tree.path("")))?;
        let mut size_kib = 0;
        for file in files.iter().map(|file| tree.path(file)) {
            size_kib += fs::metadata(&file).map_err(at(&file))?.len().div_ceil(1024);
        }
        let values = [
            ("@version@", version),
            ("@architecture@", architecture),
            ("@maintainer@", MAINTAINER),
            ("@size@", &size_kib.to_string()),
            (", @libraries@", libraries),
        ];
        tree.write("DEBIAN/control", self.fill(&format!("{}.control", self.name), &values)?, DATA)?;
        tree.write("DEBIAN/md5sums", sums, DATA)?;
        for script in ["postinst", "prerm", "postrm"] {
            tree.write(&format!("DEBIAN/{script}"), self.fill(script, &[])?, PROGRAM)?;
        }
        Ok(())
    }

    /// A file of `deploy/debian` for this package.
    fn fill(&self, file: &str, more: &[(&str, &str)]) -> Result<String, Failure> {
        let own =
            [("@package@", self.name), ("@program@", self.program), ("@command@", self.command)];
        let text = read(&deploy("debian").join(file))?;
        Ok(own.iter().chain(more).fold(text, |text, (name, value)| text.replace(name, value)))
    }
}

/// The relay's package has them for both: the node's depends on it.
fn user_and_folders(tree: &Tree) -> Result<(), Failure> {
    tree.copy(&deploy("systemd/tandem.sysusers"), "usr/lib/sysusers.d/tandem.conf", DATA)?;
    tree.copy(&deploy("systemd/tandem.tmpfiles"), "usr/lib/tmpfiles.d/tandem.conf", DATA)
}

/// Nothing goes into `/etc`, so dpkg never replaces settings or asks about them.
fn examples_and_documents(tree: &Tree) -> Result<(), Failure> {
    tree.copy(&deploy("systemd/node.toml"), "usr/share/tandem/node.toml", DATA)?;
    for folder in ["prometheus", "grafana"].into_iter().filter(|folder| deploy(folder).exists()) {
        tree.copy_all(&deploy(folder), &format!("usr/share/tandem/{folder}"))?;
    }
    // Messages of the programs name these pages.
    tree.copy_all(&root().join("docs"), "usr/share/doc/tandem-node/docs")
}

/// The packages whose libraries a program needs, each behind a comma.
fn libraries(program: &Path, scratch: &Path) -> Result<String, Failure> {
    // dpkg-shlibdeps works only where there is such a file.
    Tree::at(scratch).write("debian/control", "", DATA)?;
    let mut ask = Command::new("dpkg-shlibdeps");
    let said = run::output(ask.arg("-O").arg(program).current_dir(scratch))?;
    let needed = said.lines().find_map(|line| line.strip_prefix("shlibs:Depends="));
    Ok(needed.map_or_else(String::new, |needed| format!(", {needed}")))
}

fn deploy(path: &str) -> PathBuf {
    root().join("deploy").join(path)
}

#[cfg(test)]
mod tests {
    use super::check_version;

    // Goal: a version that dpkg or a file's name cannot bear is refused before the build.
    #[test]
    fn versions_are_checked() {
        for version in ["0.1.0", "0.1.0-2", "0.1.0+20260101.120000", "1.0~rc1"] {
            assert!(check_version(version).is_ok(), "{version}");
        }
        for version in ["", "v1", "1_2", "1/2", "1 2", "1-"] {
            assert!(check_version(version).is_err(), "{version}");
        }
    }
}
