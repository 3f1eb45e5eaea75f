//! Small tools that several layers of the broker need: checksums, the wall clock, file watching, text, filter policies, the threads
//! for long work, and the memory budget of responses.
//!
//! This crate holds no state of the broker and uses only `cmq-engine` and `cmq-admin`. Each module stands alone, so start at the one that
//! you need.

pub mod answers;
pub mod cgroup;
pub mod chains;
pub mod checksum;
pub mod file_watch;
pub mod filter_policy;
pub mod flags;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
pub mod long_work;
pub mod metrics;
pub mod output;
pub mod sigv4;
#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub mod testing;
pub mod text;
pub mod tls;
pub mod wall_clock;
