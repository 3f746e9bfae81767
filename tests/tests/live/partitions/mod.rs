//! Conversations while parts of the network cannot reach each other.

mod alone;
mod cuts;
mod firewall;
mod nat;
mod seats;
mod sites;
mod slow_link;
