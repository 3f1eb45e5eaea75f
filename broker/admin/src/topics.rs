//! Topics and subscriptions: their settings, the call that declares them, and their status.

mod declarations;
mod declare;
mod delivery;
mod settings;
mod status;
mod traffic;

pub use declarations::{Declarations, Outcomes, SubscriptionDeclaration, TopicDeclaration, Withdrawal};
pub use declare::{
    DeclareRequest, DeclareResponse, DeclaredSubscription, DeclaredTopic, ObjectName, Outcome, Problem,
    ProblemCode,
};
pub use delivery::{
    CopiesDone, CopyOrigin, ListedMessage, MessageList, SubscriptionDeletion, SubscriptionList,
    SubscriptionStatus, WhenBacklogFull,
};
pub use settings::{
    BackoffFunction, FilterType, Format, HttpTarget, MessageFilter, Retry, RetryPhases, Secret, Target,
};
pub use status::{Failure, FailureCause, SubscriptionPage, SubscriptionRow, TopicPage, TopicRow};
pub use traffic::TopicTraffic;
