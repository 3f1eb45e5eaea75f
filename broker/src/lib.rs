//! The broker program: its flags, and the wiring of the layers into one process.
//!
//! It has no logic of queues, replication or protocols: each of those is a crate, re-exported here. Start at [`server`].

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

pub use cmq_access as access;
pub use cmq_api as api;
pub use cmq_base::follow;
pub use cmq_manifests as manifests;
pub use cmq_metrics as metrics;
pub use cmq_net::tls;
pub use cmq_peers as peers;
pub use cmq_push as push;
pub use cmq_recovery::{backup, inspect, migrate, repair, restore};
pub use cmq_replication as replication;
pub use cmq_service as service;
pub use cmq_service::{dispatch, envelope, filter};
pub use cmq_storage as storage;

#[cfg(feature = "test-support")]
#[doc(hidden)]
pub mod testing {
    pub use cmq_base::testing::{SOON, until};
    pub use cmq_service::testing::*;
}
