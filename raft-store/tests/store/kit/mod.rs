//! What the tests share: a toy machine, opening stores, random work on them and what it
//! promised.

pub(crate) mod child;
pub(crate) mod machine;
pub(crate) mod net;
pub(crate) mod stores;
pub(crate) mod worker;

pub(crate) use machine::{Command, Notes, Table};
pub(crate) use stores::{
    CLUSTER, Closing, TestStore, append, append_from, apply, apply_log, blank, commands, copy_dir,
    create, identity, in_lanes, memory_dir, read_log, resume, table_digest, try_resume, vote,
    wait_until,
};
pub(crate) use worker::{Promises, Worker, entry_at};
