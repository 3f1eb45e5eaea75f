//! The broker program: its flags, and the wiring of the layers into one process.
//!
//! It has no logic of queues, replication or protocols: each of those is a crate. Start at [`server`].

// `println!` panics when its reader has gone; `output::say` does not.
#![cfg_attr(not(test), warn(clippy::print_stdout))]

mod build_info;
pub mod check;
pub mod config;
pub mod container;
pub mod declare;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
pub mod health;
pub mod server;
