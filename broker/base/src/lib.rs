//! Small tools that several layers of the broker need: checksums, the wall clock, file watching, text, and the memory budget of responses.
//!
//! This crate holds no state of the broker and uses no other layer. Each module stands alone; [`answers`] is the only one on the path of a
//! message.

pub mod answers;
pub mod chains;
pub mod checksum;
pub mod flags;
pub mod follow;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
pub mod hex;
pub mod metrics;
pub mod output;
pub mod sigv4;
#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub mod testing;
pub mod text;
pub mod wall_clock;
