//! Finding out why messages do not flow, and repairing that.

mod dead_letters;
mod decoded;
mod groups;
mod history;
mod replay;
mod topics;

pub use dead_letters::{DeadLetterGroup, DeadLetterGroups, Replaced, Replacement};
pub use decoded::Decoded;
pub use groups::{BlockedGroup, BlockedGroups};
pub use history::{Mark, MarkedHistory};
pub use replay::{ReplayCount, ReplayCountStep};
pub use topics::{
    Deleted, FailedCondition, FilterResult, FilterResults, FilterTest, NewSubscription, NewTopic, Sample,
};
