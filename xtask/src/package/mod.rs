//! What is installed: Debian packages and a container image, of the programs and the files in `deploy/`.

mod debian;
mod image;
mod licences;
mod tree;

use std::path::{Path, PathBuf};

use crate::{
    Consent, root,
    run::{self, Failure},
    setup,
};

/// The programs, and the crates that they are built of.
const PROGRAMS: [(&str, &str); 2] =
    [("tandem", "tandem-cli"), ("tandem-relay", "tandem-media-relay")];

/// `cargo xtask package`.
pub(crate) fn debian(consent: Consent, words: &[&str]) -> Result<(), Failure> {
    let [built, version, out] = options(words, ["--programs", "--version", "--out"])?;
    let version = version.map_or_else(version_of_commit, |version| Ok(version.to_owned()))?;
    debian::check_version(&version)?;
    let out = out.map_or_else(|| root().join("target/packages"), PathBuf::from);
    setup::install(consent, setup::For::Packages)?;
    debian::build(&programs(consent, built)?, &version, &out)
}

/// `cargo xtask image`.
pub(crate) fn image(consent: Consent, words: &[&str]) -> Result<(), Failure> {
    let [built, tag, out] = options(words, ["--programs", "--tag", "--out"])?;
    if tag.is_some() && out.is_some() {
        return Err(Failure::usage("--out builds no image, so there is none to give a --tag"));
    }
    match out {
        Some(out) => image::write(&programs(consent, built)?, Path::new(out)),
        None => {
            image::check_engine()?;
            image::build(&programs(consent, built)?, tag.unwrap_or("tandem:latest"))
        }
    }
}

/// The values of these options, each of which may be left out.
fn options<'a, const N: usize>(
    words: &[&'a str],
    names: [&str; N],
) -> Result<[Option<&'a str>; N], Failure> {
    let mut values = [None; N];
    let mut words = words.iter();
    while let Some(word) = words.next() {
        let value = names.iter().zip(&mut values).find(|(name, _)| *name == word);
        let (_, value) = value.ok_or_else(|| {
            Failure::usage(format!("{word} is not understood; there are {}", names.join(", ")))
        })?;
        let given = words.next().filter(|given| !given.starts_with("--"));
        *value = Some(*given.ok_or_else(|| Failure::usage(format!("{word} needs a value")))?);
    }
    Ok(values)
}

/// The folder with the programs: the one that is named, or that of a build for production.
pub(crate) fn programs(consent: Consent, built: Option<&str>) -> Result<PathBuf, Failure> {
    let Some(folder) = built else {
        setup::run(consent, setup::For::Programs)?;
        run::step("build the programs as for production");
        let mut words = vec!["build", "--release", "--locked"];
        words.extend(PROGRAMS.iter().flat_map(|(program, of)| ["--package", of, "--bin", program]));
        run::cargo(&words)?;
        // Cargo has run in the repository.
        return Ok(root().join(run::target_dir()?).join("release"));
    };
    let folder = std::path::absolute(folder)
        .map_err(|error| Failure::usage(format!("--programs {folder}: {error}")))?;
    match PROGRAMS.iter().find(|(program, _)| !folder.join(program).is_file()) {
        None => Ok(folder),
        Some((program, _)) => Err(Failure::usage(format!(
            "{} has no program {program}; name the folder with both, or leave --programs out",
            folder.display()
        ))),
    }
}

/// Tandem's version and the commit's time, so that to apt a later commit is an upgrade.
fn version_of_commit() -> Result<String, Failure> {
    let mut git = run::git();
    git.args(["log", "-1", "--format=%cd", "--date=format-local:%Y%m%d.%H%M%S"]);
    let time = run::output(git.env("TZ", "UTC")).map_err(|failure| {
        Failure::new(format!("{}; outside a clone, name a --version", failure.message))
    })?;
    Ok(format!("{}+{}", env!("CARGO_PKG_VERSION"), time.trim()))
}

#[cfg(test)]
mod tests {
    use super::options;

    // Goal: options are found in any order; one that is unknown or lacks its value is refused.
    #[test]
    fn options_are_read() {
        let read = |words: &[&'static str]| options(words, ["--a", "--b"]).map_err(|it| it.code);
        assert_eq!(read(&["--b", "2", "--a", "1"]), Ok([Some("1"), Some("2")]));
        assert_eq!(read(&[]), Ok([None, None]));
        for wrong in [&["--c", "1"][..], &["--a"], &["--a", "--b", "2"], &["1"]] {
            assert_eq!(read(wrong), Err(2), "{wrong:?}");
        }
    }
}
