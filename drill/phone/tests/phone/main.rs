//! Tests of the phone with real sockets and in real time.

mod audio;
mod live;
mod sipp;
mod support;
