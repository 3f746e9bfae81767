//! What nodes ask each other for `tandem cluster status` and `tandem trace`. Nothing here changes the state.

pub(crate) mod followers;
pub(crate) mod links;
pub(crate) mod takes_calls;
pub(crate) mod traces;
