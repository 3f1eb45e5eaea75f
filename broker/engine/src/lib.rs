//! The queue state machine: pure, synchronous, deterministic.
//!
//! No I/O, no clock, no randomness, no async: time and random bytes come in with the command. A [`shard::Shard`] holds the
//! messages of all queues of a Broker on one shard, the [`catalogue::Catalogue`] says which queues exist.
//!
//! Start at `meaning.rs`, which lists what a shard does. Go on with [`shard::Shard::apply`], `queue.rs` and `lane.rs`.
//!
//! No command walks over all messages or all queues: long work goes in bounded steps. The exception is a change of retention, time to live,
//! rewind time, back-off or the limit of groups, which visits what one queue has in memory.

pub mod attributes;
pub mod browse;
pub mod capture;
pub mod catalogue;
pub mod chunk;
pub mod codec;
pub mod command;
mod deduplication;
pub mod disposition;
pub mod faults;
#[cfg(test)]
mod golden_tests;
pub mod head;
mod lane;
pub mod ledger;
pub mod limits;
mod maps;
mod meaning;
pub mod memory;
pub mod message;
pub mod outcome;
mod queue;
pub mod rate;
pub mod retention;
pub mod row;
pub mod shard;
pub mod shared_lanes;
pub mod take;
pub mod tick;
pub mod trace;
pub mod transfer;
pub mod version;
