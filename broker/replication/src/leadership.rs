//! Which node should lead, and whether a node can serve.
//!
//! Every second, each member sends the others its status ([`pulse`]): its clock, its engine version, whom it hears, and how full,
//! fast and sound its disk is. So two correct clocks overrule a wrong one (`clock`), sends stop before a quorum runs out of space
//! (`capacity`), and a leader steps aside (`leader_transfer`) for a node that is clearly fitter ([`fitness`]) or reaches more members.
//! Healthy nodes lead equal numbers of shards (`balance`, `probation`).

pub(crate) mod balance;
pub(crate) mod capacity;
pub(crate) mod clock;
pub mod fitness;
pub(crate) mod health;
pub(crate) mod lag;
pub(crate) mod leader_transfer;
pub(crate) mod probation;
pub mod pulse;
