//! Client requests, from their arrival to their log entry or their response.
//!
//! Any node takes any request. A write goes to the group's `proposer` if this node leads, and else through the [`forwarder`]. A
//! receive waits in `receives` until a shard has a message for it, and the `throttle` a token. A response that only describes the
//! state, such as a count or *empty*, needs no entry, and waits at the read `barrier`.

pub(crate) mod barrier;
pub(crate) mod dispositions;
mod flow;
pub mod forwarder;
pub(crate) mod operations;
pub mod pending;
pub(crate) mod proposer;
pub(crate) mod reads;
pub(crate) mod receives;
pub(crate) mod share;
mod sizes;
pub(crate) mod throttle;
pub mod waiters;
