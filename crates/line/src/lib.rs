//! What a relay decides about a line, without a socket or a clock.
//!
//! A line is an encrypted connection between a browser and a relay. It is opened once, and then carries one call after
//! the other (`docs/adr/0042-a-line-outlives-its-calls.md`). In the order in which a line meets them:
//!
//! - [`offer`] reads what the browser proposes, and writes the answer.
//! - [`stun`] reads the browser's checks, and answers them.
//! - [`paths`] knows by which way the browser is reached, and whether it is still there.
//! - [`cipher`] encrypts the audio, with the keys of the DTLS handshake. That handshake is the relay's work.

pub mod cipher;
pub mod limits;
pub mod offer;
pub mod paths;
pub mod stun;
