//! The program `tandem-lab`: disks and rooms as processes of their own.

mod init;

use clap::{Parser, Subcommand};

/// Disks that fail on command, and rooms that leave nothing behind. Needs root.
#[derive(Debug, Parser)]
#[command(name = "tandem-lab", version)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// A disk that fails on command, and orders to it
    #[command(subcommand)]
    Disk(tandem_lab::disk::command::DiskCommand),
    /// Run a program in a room: what it starts, mounts and configures ends with it
    Init(init::Arguments),
}

fn main() -> anyhow::Result<()> {
    let arguments = Arguments::parse();
    match arguments.command {
        Command::Disk(command) => Ok(tandem_lab::disk::command::run(command)?),
        Command::Init(init) => init::run(init),
    }
}
