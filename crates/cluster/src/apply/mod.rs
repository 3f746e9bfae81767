//! The commands and steps that concern several rooms, or none. Each function checks before it changes anything.

mod bindings;
mod compose;
mod configuration;
mod conversations;
mod dispatch;
mod endings;
mod legs;
mod monitoring;
mod nodes;
mod parties;
mod queue;
mod returns;
mod seats;
mod takeover;
