//! Packs each file of the console as gzip, and writes a list of them for `src/lib.rs`.

use std::{
    env,
    error::Error,
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

use flate2::{Compression, write::GzEncoder};

/// The path is relative, so that the copy with planted bugs can reuse this build.
const FOLDER: &str = "web";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed={FOLDER}");
    let root = Path::new(FOLDER);
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let mut files = Vec::new();
    find(root, &mut files)?;
    files.retain(|file| {
        file.extension().is_some_and(|ending| ending != "ts" && ending != "mts" && ending != "md")
    });
    files.sort();
    let mut list = String::from("&[\n");
    for (at, file) in files.iter().enumerate() {
        let mut packer = GzEncoder::new(Vec::new(), Compression::best());
        if file.extension().is_some_and(|ending| ending == "js") {
            packer.write_all(without_annotations(&fs::read_to_string(file)?).as_bytes())?;
        } else {
            packer.write_all(&fs::read(file)?)?;
        }
        fs::write(out.join(format!("console-{at}.gz")), packer.finish()?)?;
        let path = format!("/{}", file.strip_prefix(root)?.display());
        list += &format!("({path:?}, include_bytes!(\"console-{at}.gz\")),\n");
    }
    Ok(fs::write(out.join("console.rs"), list + "]")?)
}

/// Empties the lines that hold only a `/** */` comment, which no browser needs. The others keep their numbers.
fn without_annotations(script: &str) -> String {
    let (mut kept, mut rest) = (String::new(), script);
    while let Some(line) = rest.split_inclusive('\n').next() {
        let end = line.trim_start().starts_with("/**").then(|| rest.find("*/")).flatten();
        match end.map(|at| rest.split_at(at + "*/".len())) {
            Some((comment, after)) if after.starts_with('\n') => {
                kept.extend(comment.matches('\n'));
                rest = after;
            }
            _ => {
                kept += line;
                rest = &rest[line.len()..];
            }
        }
    }
    kept
}

fn find(folder: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() { find(&path, files)? } else { files.push(path) }
    }
    Ok(())
}
