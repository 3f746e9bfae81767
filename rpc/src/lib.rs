//! The gRPC clients and servers of all services. Their messages are in `tandem-proto`, which does no I/O.
//!
//! This generated code has a package of its own, so that it is compiled only when a `.proto` file changes.
#![allow(unreachable_pub, clippy::all, clippy::pedantic, reason = "generated code")]

mod api {
    tonic::include_proto!("tandem.api.v1");
}
mod cluster {
    tonic::include_proto!("tandem.cluster.v1");
}
mod relay {
    tonic::include_proto!("tandem.relay.v1");
}

pub use api::*;
pub use cluster::*;
pub use relay::*;
