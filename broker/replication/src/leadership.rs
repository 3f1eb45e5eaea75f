//! Which node should lead.

pub mod fitness;
pub mod pulse;
