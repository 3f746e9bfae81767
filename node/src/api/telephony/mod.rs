//! Trunks and shared phones, and their passwords.

pub(crate) mod passwords;
pub(crate) mod phones;
pub(crate) mod secrets;
pub(crate) mod trunks;
