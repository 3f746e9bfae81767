//! Tests of what the API reads, on a state machine without a cluster.

mod concerns;
mod fixture;
mod flows;
mod long_lists;
mod tenants_apart;
