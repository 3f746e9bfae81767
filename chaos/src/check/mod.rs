//! The checkers of [`tandem_drill::check`], which judge what phones heard, and those that believe what the cluster said of
//! itself, and compare:
//!
//! | question | checker |
//! |---|---|
//! | does one order of events explain all answers of the API? | [`history`] |
//! | are all replicas' states equal? | [`digests`] |
//! | are its figures what phones experienced? | [`statistics`] |
//! | is anything left on the machine? | [`leftovers`] |

pub mod digests;
pub mod history;
pub mod leftovers;
pub mod statistics;

pub use tandem_drill::check::*;
