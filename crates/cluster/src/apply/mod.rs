//! What each command does, by family. Each function checks before it changes anything.

mod bindings;
mod configuration;
mod conversations;
mod dispatch;
mod endings;
mod legs;
mod nodes;
mod parties;
mod returns;
mod seats;
mod takeover;

pub(crate) use self::legs::renew;
