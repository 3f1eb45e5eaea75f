//! The members of a group.

pub(crate) mod placement;
pub mod roles;
pub mod upgrade;
