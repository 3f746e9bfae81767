//! Completions for shells and manual pages, made from a program's own arguments.

use std::{
    fs,
    io::{self, Write},
    path::Path,
};

pub use clap_complete::Shell;

/// Prints the completions of a program for a shell.
///
/// # Errors
/// When standard output takes them not.
pub fn print_completions(mut program: clap::Command, shell: Shell) -> io::Result<()> {
    // The generator panics on a failed write: it gets memory.
    let (name, mut script) = (program.get_name().to_owned(), Vec::new());
    clap_complete::generate(shell, &mut program, name, &mut script);
    match io::stdout().write_all(&script) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}

/// Writes one page of section 1 for the program and for each of its commands.
///
/// # Errors
/// With the name of the folder, when it cannot be written.
pub fn write_pages(program: clap::Command, folder: &Path) -> io::Result<()> {
    let written =
        fs::create_dir_all(folder).and_then(|()| clap_mangen::generate_to(program, folder));
    written.map_err(|error| {
        let text = format!("the manual pages cannot be written to {}: {error}", folder.display());
        io::Error::new(error.kind(), text)
    })
}
