//! Schedules: a declared queue sends itself a message at fixed times.
//!
//! Every broker proposes every [tick](cmq_engine::tick), and the shard keeps the first. What to propose follows from the catalogue and the
//! shard's watermark alone, so a broker remembers nothing, and nothing fails over. Start at `propose`; `timer` decides when it runs.

mod cron;
mod label;
mod manual_clock;
mod message;
mod propose;
mod state;
mod status;
#[cfg(test)]
mod tests;
mod timer;
mod validate;

use std::collections::HashMap;

use cmq_engine::attributes::QueueId;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Semaphore;

pub use cron::{Cron, rfc3339};
pub use label::{decode, encode};
pub use manual_clock::{send_due_ticks, stops};
#[cfg(any(test, feature = "test-support"))]
pub use status::statuses_without_ticks;
pub use timer::run;
pub use validate::{Invalid, check};

/// Queues whose ticks a broker proposes at once. Many are due at midnight, and must leave the inbox to clients.
const QUEUES_AT_ONCE: usize = 32;

/// Why the ticks of a queue were refused at the last attempt, by the names of their schedules.
type Problems = HashMap<String, String>;

/// What the tasks of one broker share.
#[derive(Debug)]
pub(crate) struct SchedulesState {
    places: Semaphore,
    problems: Mutex<HashMap<QueueId, Problems>>,
}

impl Default for SchedulesState {
    fn default() -> Self {
        Self { places: Semaphore::new(QUEUES_AT_ONCE), problems: Mutex::default() }
    }
}

impl SchedulesState {
    fn problems(&self) -> MutexGuard<'_, HashMap<QueueId, Problems>> {
        self.problems.lock()
    }
}
