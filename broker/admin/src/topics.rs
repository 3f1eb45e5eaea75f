//! Topics and subscriptions: their settings, archives and replays, the call that declares them, and their status.

mod archive;
mod declare;
mod delivery;
mod others;
mod settings;
mod status;

pub use archive::{
    ARCHIVE_BYTES_MAX, ARCHIVE_BYTES_MIN, ARCHIVE_RETENTION_SECONDS, Archive, ArchiveStatus, ReplaySpan,
    ReplayState, ReplayStatus, shortens_archive,
};
pub use declare::{
    DeclareTopicsRequest, DeclareTopicsResponse, DeclaredSubscription, DeclaredTopic, ObjectName, Outcome,
    Problem, ProblemCode, TopicWithdrawal,
};
pub use delivery::{CopiesDone, CopyOrigin, SubscriptionDeletion, WhenBacklogFull};
pub use others::{OtherSubscription, OtherSubscriptionState};
pub use settings::{
    BackoffFunction, FilterType, Format, HttpTarget, MessageFilter, Retry, RetryPhases, Secret, Target,
};
pub use status::{
    Failure, FailureCause, ListedTopic, SubscriptionList, SubscriptionStatus, TopicDetails, TopicPage,
    TopicRow, TopicTraffic,
};
