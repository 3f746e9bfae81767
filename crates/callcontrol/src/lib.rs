//! What a node does with its legs.
//!
//! A B2BUA as reconciliation: the replicated state says what should be (this caller waits, that phone
//! rings, these two talk); the owner node makes its legs so, by SIP and by its relay, and repairs
//! after any interruption. One value, [`CallControl`], with closed input and output enums ([`io`]);
//! no socket, clock or task is here.
//!
//! Where to look: `control` takes the inputs and finds the leg, `events` does so for SIP messages;
//! `incarnation` has the lease and what it allows; `leg/` has one file per part of a leg's life (admission,
//! ring, in_dialog, reinvite, session_timer, ending, takeover) and of what belongs to one (media, stream,
//! facts, record); `turns` paces takeovers, `removals` ends relay sessions, `former` has
//! what is left of legs that went, `unowned` ends calls that nobody has; `registrar` has the phones.

mod control;
mod core;
mod derive;
pub mod duties;
mod events;
mod former;
mod incarnation;
pub mod io;
mod leg;
pub mod limits;
mod rates;
mod registrar;
mod removals;
mod replies;
pub mod settings;
mod timers;
mod turns;
mod unowned;

pub use control::CallControl;
pub use registrar::{credential_context, credential_secret};
pub use unowned::leg_named_in;
