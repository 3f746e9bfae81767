//! RocksDB, compiled once per machine: no clean build must pay for it again.
//!
//! The binding's own build compiles each of some 340 files apart, and three quarters of that time go into
//! reading the same headers again. Here a dozen of them make one unit, with the binding's settings for Linux.
//! Where that fails (another platform, another compiler), the binding's own build does it.

use std::{
    env,
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::atomic::{AtomicUsize, Ordering},
    thread,
    time::Instant,
};

use crate::{
    root,
    run::{self, Failure},
};

const CRATE: &str = "librocksdb-sys";
const LIBRARY: &str = "librocksdb.a";
/// More make no unit much cheaper, and a failed one dearer.
const FILES_PER_UNIT: usize = 12;

/// What the binding's `build.rs` defines on Linux.
const DEFINES: &[&str] = &[
    "NDEBUG=1",
    "HAVE_ALIGNED_NEW",
    "HAVE_UINT128_EXTENSION",
    "OS_LINUX",
    "ROCKSDB_PLATFORM_POSIX",
    "ROCKSDB_LIB_IO_POSIX",
    "ROCKSDB_SCHED_GETCPU_PRESENT",
    "ROCKSDB_AUXV_GETAUXVAL_PRESENT",
    "ROCKSDB_FALLOCATE_PRESENT",
    "ROCKSDB_RANGESYNC_PRESENT",
];
/// No warnings: whoever maintains RocksDB has seen them.
const FLAGS: &[&str] =
    &["-std=c++20", "-O2", "-w", "-fPIC", "-ffunction-sections", "-fdata-sections"];

/// Where this machine's library for a clone is, or will be; none when somebody names their own.
pub(crate) fn library(clone: &Path) -> Result<Option<PathBuf>, Failure> {
    if env::var_os("ROCKSDB_LIB_DIR").is_some() {
        return Ok(None);
    }
    let version = locked_version(clone)?;
    let folder = run::cache_dir()?.join(format!("rocksdb-{version}"));
    Ok(Some(folder.join(LIBRARY)))
}

/// Builds the library if this machine has none.
pub(crate) fn build() -> Result<(), Failure> {
    build_for(&root())
}

/// The same for the version that other sources lock, such as those of an earlier release.
pub(crate) fn build_for(clone: &Path) -> Result<(), Failure> {
    let Some(library) = library(clone)?.filter(|library| !library.exists()) else {
        return Ok(());
    };
    let folder = library.parent().unwrap_or(Path::new("/")).to_owned();
    fs::create_dir_all(&folder).map_err(Failure::new)?;
    // One at a time: another build would write the same files, and may be done when this one's turn has come.
    let turn = File::create(folder.join("lock")).map_err(Failure::new)?;
    turn.lock().map_err(Failure::new)?;
    if library.exists() {
        return Ok(());
    }
    run::step("build RocksDB, once for this machine (some five minutes on two cores)");
    let began = Instant::now();
    let work = folder.join("build");
    fs::create_dir_all(&work).map_err(Failure::new)?;
    let built = in_units(clone, &work).or_else(|failure| {
        println!("   {}\n   the binding's own build does it; that takes longer", failure.message);
        by_binding(clone, &work)
    })?;
    // Whole or not at all: whoever looks for it takes no lock.
    let new = folder.join("librocksdb.a.new");
    fs::copy(&built, &new).map_err(Failure::new)?;
    fs::rename(&new, &library).map_err(Failure::new)?;
    fs::remove_dir_all(&work).map_err(Failure::new)?;
    println!("   built in {} s: {}", began.elapsed().as_secs(), library.display());
    Ok(())
}

fn in_units(clone: &Path, work: &Path) -> Result<PathBuf, Failure> {
    if !cfg!(target_os = "linux") {
        return Err(Failure::new("this is not Linux"));
    }
    let source = source(clone, work)?;
    let list = source.join("rocksdb_lib_sources.txt");
    let list = fs::read_to_string(&list)
        .map_err(|error| Failure::new(format!("{} cannot be read: {error}", list.display())))?;
    let files: Vec<&str> = list.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    let units = files
        .chunks(FILES_PER_UNIT)
        .enumerate()
        .map(|(at, files)| unit(&source, &work.join(format!("unit{at}.cc")), files))
        .collect::<Result<Vec<PathBuf>, Failure>>()?;
    let (next, done) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let compile_some = || {
        while let Some(unit) = units.get(next.fetch_add(1, Ordering::Relaxed)) {
            if let Err(failure) = compile(&source, unit) {
                // Nobody begins another one.
                next.store(units.len(), Ordering::Relaxed);
                return Err(failure);
            }
            println!("   {} of {}", done.fetch_add(1, Ordering::Relaxed) + 1, units.len());
        }
        Ok(())
    };
    thread::scope(|scope| {
        let processors = thread::available_parallelism().map_or(1, usize::from);
        let threads: Vec<_> = (0..processors).map(|_| scope.spawn(compile_some)).collect();
        let mut ends = threads.into_iter().map(|thread| thread.join());
        let panicked = |_| Err(Failure::new("a thread of the build panicked"));
        ends.try_for_each(|end| end.unwrap_or_else(panicked))
    })?;
    let library = work.join(LIBRARY);
    let mut archive = Command::new("ar");
    archive.arg("crs").arg(&library).args(units.iter().map(|unit| unit.with_extension("o")));
    run::check(&mut archive)?;
    Ok(library)
}

/// Writes a file that takes in all of these.
fn unit(source: &Path, unit: &Path, files: &[&str]) -> Result<PathBuf, Failure> {
    let include = |file: &&str| {
        // The binding brings its own of this one: RocksDB's is a template.
        let file = match *file {
            "util/build_version.cc" => source.join("build_version.cc"),
            file => source.join("rocksdb").join(file),
        };
        format!("#include \"{}\"\n", file.display())
    };
    fs::write(unit, files.iter().map(include).collect::<String>()).map_err(Failure::new)?;
    Ok(unit.to_owned())
}

fn compile(source: &Path, unit: &Path) -> Result<(), Failure> {
    let mut compiler = Command::new(env::var_os("CXX").unwrap_or_else(|| "c++".into()));
    compiler.args(FLAGS).args(["-include", "cstdint"]);
    compiler.args(DEFINES.iter().map(|define| format!("-D{define}")));
    for folder in ["rocksdb/include", "rocksdb", "."] {
        compiler.arg("-I").arg(source.join(folder));
    }
    compiler.arg("-c").arg(unit).arg("-o").arg(unit.with_extension("o"));
    let output = compiler.stdin(Stdio::null()).output().map_err(Failure::new)?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    let error = said.lines().find(|line| line.contains("error")).unwrap_or("it says nothing");
    Err(Failure::new(format!("{} cannot be compiled: {error}", unit.display())))
}

fn by_binding(clone: &Path, work: &Path) -> Result<PathBuf, Failure> {
    let mut command = run::cargo_in(clone, work)?;
    command
        .args(["build", "--release", "--package", CRATE])
        .env("CARGO_PROFILE_RELEASE_DEBUG", "false")
        .env("CXXFLAGS", "-O2 -DNDEBUG");
    run::check(&mut command)?;
    find(&work.join("release/build"), LIBRARY)
        .ok_or_else(|| Failure::new(format!("the build left no {LIBRARY} behind")))
}

/// The binding's folder among cargo's sources, which are fetched if they are not there.
fn source(clone: &Path, work: &Path) -> Result<PathBuf, Failure> {
    let mut metadata = run::cargo_in(clone, work)?;
    // Without it cargo fetches what other systems need, too.
    let platform = format!("{}-unknown-linux-gnu", env::consts::ARCH);
    metadata
        .args(["metadata", "--quiet", "--format-version", "1", "--locked"])
        .args(["--filter-platform", &platform])
        .stderr(Stdio::inherit());
    let metadata = metadata.output().map_err(Failure::new)?;
    let text = String::from_utf8_lossy(&metadata.stdout);
    let end = format!("{CRATE}-{}", locked_version(clone)?);
    // Paths are strings of their own in it.
    let manifest = text.split('"').find_map(|path| {
        let folder = Path::new(path.strip_suffix("/Cargo.toml")?);
        folder.ends_with(&end).then(|| folder.to_owned())
    });
    manifest.ok_or_else(|| Failure::new(format!("cargo names no sources of {CRATE}")))
}

fn find(folder: &Path, name: &str) -> Option<PathBuf> {
    fs::read_dir(folder).ok()?.flatten().find_map(|entry| {
        let path = entry.path();
        if path.is_dir() { find(&path, name) } else { path.ends_with(name).then_some(path) }
    })
}

fn locked_version(clone: &Path) -> Result<String, Failure> {
    let lock = fs::read_to_string(clone.join("Cargo.lock")).map_err(Failure::new)?;
    let mut lines = lock.lines();
    let name = format!("name = \"{CRATE}\"");
    lines.find(|line| *line == name);
    let version = lines.next().and_then(|line| line.strip_prefix("version = \""));
    let version = version.and_then(|version| version.strip_suffix('"'));
    version.map(str::to_owned).ok_or_else(|| Failure::new(format!("{CRATE} is not in Cargo.lock")))
}
