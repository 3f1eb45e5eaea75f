//! What a broker records for traces and lists of consumers: the events of its engine, and the notes of its calls.
//!
//! Both kinds of records share one bounded store. Calls of any feature write here, so this module depends on none of them.

pub mod caller;
pub mod consumers;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod notes;
pub mod record;
pub mod recorder;
pub mod store;
#[cfg(test)]
mod tests;
pub mod uses;

pub use caller::CallerName;
pub use notes::{Consuming, Notes, trace_id};
pub use record::{Kind, Record};
pub(crate) use recorder::Recorder;
