//! Crash loops of the real broker process, with a file system that forgets what was not synced.
//!
//! [`kill_loop`] starts the broker as a process, loads it over HTTP, kills it by SIGKILL and starts it again over the same
//! data, a hundred times; the ledgers of `cmq-harness` hold every answer against what was acknowledged before. On
//! [`forgetfs`] a kill is a loss of power. [`cluster_loop`] does the same to three brokers that answer as one.
//! Nothing here knows the broker's code: it is a binary with flags and a protocol.

pub mod cluster_loop;
pub mod command;
pub mod forgetfs;
pub mod kill_loop;
mod load;
mod queues;
pub mod report;
mod rest;
mod rewrites;
mod topics;
pub mod volume;
