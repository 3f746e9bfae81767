//! Generates a client from the first release's `api.proto`, as an application of that time has it.

use std::error::Error;

const FOLDER: &str = "released/1/accepted";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed={FOLDER}/api.proto");
    let descriptors = protox::compile(["api.proto"], [FOLDER])?;
    tonic_prost_build::configure().build_server(false).btree_map(".").compile_fds(descriptors)?;
    Ok(())
}
