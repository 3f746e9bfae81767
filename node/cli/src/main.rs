//! The program `tandem`: a node, and the command line of its operators.

#[cfg(feature = "next")]
compile_error!(
    "the feature `next` is for tests: build `--bin tandem-next` with it, never `tandem`"
);

use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches};
use tandem_cli::Arguments;

/// Applying an entry asks for some thirty small blocks a contact, for years: this one needs a third of the time of
/// glibc's, and does not fall to pieces.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let version = *tandem_node::VERSION.get_or_init(|| tandem_version::version!());
    let matches = Arguments::command().version(version).get_matches();
    let arguments = Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    ExitCode::from(tandem_cli::run(arguments))
}
