//! The replicated machine of Tandem.
//!
//! [`machine::Machine`] combines the queue with the envelope that makes commands apply exactly once
//! ([`command`]), node states and epochs ([`node`]), legs ([`leg`]), registrations ([`binding`]), sealed
//! secrets ([`seal`]), the versioned configuration ([`configuration`]), users ([`access`]) and the [`audit`]. It knows SIP and media only as
//! these records, and nothing of Raft: the log hands it entries.
//!
//! Where to look: `apply/` has the commands, and [`view`] tells the owner of a leg what to do.

pub mod access;
pub mod alone;
pub mod audit;
mod batch;
pub mod calls;
pub mod command;
pub mod configuration;
pub mod drills;
pub mod feed;
pub mod figures;
pub mod flow_test;
pub mod hearing;
pub mod history;
pub mod ids;
pub mod leader;
pub mod limits;
pub mod loading;
pub mod machine;
pub mod node;
pub mod outgoing;
pub mod prompt;
pub mod recording;
pub mod refounding;
pub mod schedule;
pub mod seal;
pub mod secrets;
pub mod signalling;
pub mod view;
pub mod visits;

mod apply;
mod conversion;
mod declared;
mod index;
mod once;
mod prompt_users;
mod rejection;
mod rows;
mod since;
