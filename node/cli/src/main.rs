//! The program `tandem`: a node, and the command line of its operators.

#[cfg(feature = "next")]
compile_error!(
    "the feature `next` is for tests: build `--bin tandem-next` with it, never `tandem`"
);

use std::process::ExitCode;

use clap::Parser;

/// Applying an entry asks for some thirty small blocks a contact, for years: this one needs a third of the time of
/// glibc's, and does not fall to pieces.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    ExitCode::from(tandem_cli::run(tandem_cli::Arguments::parse()))
}
