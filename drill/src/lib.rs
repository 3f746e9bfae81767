//! What drills and the laboratory share: calls by real phones, and verdicts on what those heard.
//!
//! Nothing here uses the node's code or asks the cluster, so a cluster that is wrong about itself is found out.

pub mod check;
pub mod crowd;
pub mod faults;
pub mod phones;
pub mod record;
pub mod report;
pub mod round;
pub mod traffic;
