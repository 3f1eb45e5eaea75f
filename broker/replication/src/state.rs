//! The state machine of a group, and its rows on disk.

pub(crate) mod checkpoint;
pub mod machine;
pub(crate) mod pages;
pub(crate) mod stale;
