//! Call control in a deterministic world: real replicated machine, real SIP bytes, scripted user
//! agents and relays, virtual time. Each file is one part of a leg's life; `simulation` draws
//! everything by chance.
#![allow(unreachable_pub, reason = "tests")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod audio;
mod callbacks;
mod calls;
mod changes;
mod connections;
mod door;
mod facts;
mod phones;
mod planned;
mod registrar;
mod shapes;
mod simulation;
mod takeover;
mod unheard;

use tandem_sim::world;
