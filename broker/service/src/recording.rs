//! What a broker records for [traces and lists of consumers](crate::trace): the events of its engine, and the notes of its calls.
//!
//! Both kinds of records share one bounded store. Calls of any feature write here, so this module depends on none of them.

pub(crate) mod caller;
pub(crate) mod consumers;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod notes;
pub(crate) mod record;
pub(crate) mod recorder;
pub(crate) mod store;

pub(crate) use caller::Caller;
pub(crate) use notes::{Consuming, Notes, trace_id};
pub(crate) use record::{Kind, Record};
pub(crate) use recorder::Recorder;
