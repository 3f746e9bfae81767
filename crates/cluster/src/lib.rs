//! The replicated machine of Tandem.
//!
//! [`machine::Machine`] combines the queue with the envelope that makes commands apply exactly once ([`command`]), node
//! states and epochs ([`node`]), sealed secrets ([`seal`]), the versioned [`configuration`] and the [`audit`]. It knows SIP and
//! media only as records, and nothing of Raft: the log hands it entries.
//!
//! Every table belongs to a room, such as [`access`], [`calls`] or [`campaigns`]. Only a room's own files touch its tables. A
//! room may ask any other, but it imports and changes only those before it; `docs/architecture.md` lists them in that order.
//! `apply/` has the steps that concern several rooms, and [`view`] tells the owner of a leg what to do.

pub mod access;
pub mod alerts;
pub mod alone;
pub mod audit;
mod batch;
pub mod calls;
pub mod campaigns;
pub mod command;
pub mod configuration;
pub mod drills;
pub mod feed;
pub mod figures;
pub mod flow_test;
pub mod forms;
pub mod hearing;
pub mod history;
pub mod ids;
pub mod later_history;
pub mod leader;
pub mod lift;
pub mod limits;
pub mod loading;
pub mod machine;
pub mod node;
pub mod outgoing;
pub mod planning;
pub mod prompt;
pub mod recording;
pub mod refounding;
pub mod restoring;
pub mod saved_reports;
pub mod schedule;
pub mod seal;
pub mod secrets;
pub mod signalling;
pub mod upgrade;
pub mod view;
pub mod visits;

mod apply;
mod conversion;
mod declared;
mod endpoint;
mod index;
mod lanes;
mod names;
mod node_rows;
mod once;
mod prompt_users;
mod rejection;
mod rows;
mod since;

pub use apply::pickup::PICKUP_CODE;
