//! The state machine of a group.

pub mod machine;
pub(crate) mod pages;
