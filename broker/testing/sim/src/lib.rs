//! A seeded simulator of whole brokers, and the checker of what they did.
//!
//! Up to nine brokers run the driver in one thread, with a virtual clock, network and disk. Clients use them at
//! random, things go wrong at random, and all of it comes from one seed: [`run`] with the same seed is always the same
//! run. In the end the [`checker`] goes through everything that clients were told.

pub mod campaign;
pub mod checker;
mod clients;
pub mod disk;
pub mod finding;
mod guard;
pub mod history;
pub mod network;
pub mod plan;
pub mod recorded;
pub mod tally;
mod trace;
mod world;

pub use world::{Pacing, Report, run, run_paced};

/// As the broker has it. A run allocates all the time, and the system's allocator costs a sixth of it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
