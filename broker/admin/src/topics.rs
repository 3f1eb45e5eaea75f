//! Topics and subscriptions: their settings, the call that declares them, and their status.

mod declare;
mod delivery;
mod settings;
mod status;

pub use declare::{
    DeclareTopicsRequest, DeclareTopicsResponse, DeclaredSubscription, DeclaredTopic, ObjectName, Outcome,
    Problem, ProblemCode, TopicWithdrawal,
};
pub use delivery::{CopiesDone, CopyOrigin, SubscriptionDeletion, WhenBacklogFull};
pub use settings::{
    BackoffFunction, FilterType, Format, HttpTarget, MessageFilter, Retry, RetryPhases, Secret, Target,
};
pub use status::{
    Failure, FailureCause, ListedTopic, SubscriptionList, SubscriptionStatus, TopicDetails, TopicPage,
    TopicRow, TopicTraffic,
};
