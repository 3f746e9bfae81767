//! Generates the clients and servers of all services, from the descriptors that `tandem-proto` has compiled.

use std::{env, error::Error, fs};

use protox::prost::Message;

fn main() -> Result<(), Box<dyn Error>> {
    // Cargo also runs this again whenever the build script of `tandem-proto` has run.
    println!("cargo:rerun-if-changed=build.rs");
    let descriptors = fs::read(env::var("DEP_TANDEM_PROTO_DESCRIPTORS")?)?;
    tonic_prost_build::configure()
        .extern_path(".tandem.api.v1", "::tandem_proto::api::v1")
        .extern_path(".tandem.cluster.v1", "::tandem_proto::cluster::v1")
        .extern_path(".tandem.relay.v1", "::tandem_proto::relay::v1")
        .compile_fds(Message::decode(descriptors.as_slice())?)?;
    Ok(())
}
