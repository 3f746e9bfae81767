//! Tests of media sessions: packets and time go in, and the packets that come out are checked.

mod capture;
mod continuity;
mod keys;
mod mixing;
mod parsers;
mod prompts;
mod session;
mod srtp;
mod support;
