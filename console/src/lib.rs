//! The console's files, as `build.rs` has packed them.
//!
//! The program `tandem` hands them to its node. The node's package does not depend on this one, so an edit of the
//! console does not compile it again.

/// Each file's path, and its content as gzip.
pub static FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/console.rs"));
