//! `GET /api/v1/problems`: what needs attention. `cmq status`, the console and the alerts all show this list.

mod certificates;
mod cluster;

use std::fmt::{self, Display};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use certificates::{CertificateLife, CertificateName};
pub use cluster::{of_cluster, staleness};

/// What needs attention, the most urgent first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProblemList {
    /// Sorted by severity, and then by kind. Each kind that occurs has at least one entry.
    pub problems: Vec<ListedProblem>,
    /// The kinds that have more problems than are listed.
    pub omitted: Vec<OmittedProblems>,
    /// Whether this broker has no current state. Only problems of the brokers themselves are listed then.
    pub stale: bool,
    /// Ready messages that wait behind another of their FIFO group. With thousands of groups, it is a lower bound.
    pub blocked_messages: u64,
    /// The certificates that this broker uses.
    #[serde(default)]
    pub certificates: Vec<CertificateLife>,
}

impl ProblemList {
    /// The first `limit` of each kind.
    pub fn new(problems: &[&ListedProblem], limit: usize) -> Self {
        let mut list = Self::default();
        let mut problems = problems.to_vec();
        problems.sort_by_key(|problem| (problem.severity.rank(), problem.kind));
        for same in problems.chunk_by(|a, b| a.kind == b.kind) {
            list.problems.extend(same.iter().take(limit).copied().cloned());
            if same.len() > limit {
                list.omitted.push(OmittedProblems { kind: same[0].kind, count: (same.len() - limit) as u64 });
            }
        }
        list.stale = problems.iter().any(|problem| problem.kind.makes_stale());
        list
    }

    /// How many problems of a kind are not listed.
    pub fn omitted_of(&self, kind: ProblemKind) -> u64 {
        self.omitted.iter().find(|omitted| omitted.kind == kind).map_or(0, |omitted| omitted.count)
    }
}

/// Problems that a list leaves out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OmittedProblems {
    /// Their kind.
    pub kind: ProblemKind,
    /// How many they are.
    pub count: u64,
}

/// One problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ListedProblem {
    /// What is wrong, for programs.
    pub kind: ProblemKind,
    /// How urgent its kind is.
    pub severity: Severity,
    /// What it is about.
    pub subject: Subject,
    /// What is wrong, for people. It names the subject.
    pub summary: String,
    /// What to do, for people. Commands stand in backticks.
    pub remedy: String,
}

impl ListedProblem {
    /// A problem with the severity of its kind.
    pub fn new(kind: ProblemKind, subject: Subject, summary: String, remedy: impl Into<String>) -> Self {
        Self { kind, severity: kind.severity(), subject, summary, remedy: remedy.into() }
    }
}

impl Display for ListedProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.summary, self.remedy)
    }
}

/// What a problem is about, by the names that the other calls take. Without any field it is the whole broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ProblemSubject")]
pub struct Subject {
    /// The namespace that owns the subject, or whose quota it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// A queue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue: Option<String>,
    /// A schedule of `queue`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
    /// A topic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// A subscription of `topic`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subscription: Option<String>,
    /// The `alias` of `subscription`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    /// A member of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
}

impl Subject {
    /// A namespace; None for what no namespace owns.
    pub fn namespace(namespace: Option<&str>) -> Self {
        Self { namespace: namespace.map(Into::into), ..Self::default() }
    }

    /// A queue.
    pub fn queue(namespace: Option<&str>, name: &str) -> Self {
        Self { queue: Some(name.into()), ..Self::namespace(namespace) }
    }

    /// A topic, or one of its subscriptions.
    pub fn topic(namespace: Option<&str>, name: &str, subscription: Option<&str>) -> Self {
        Self {
            topic: Some(name.into()),
            subscription: subscription.map(Into::into),
            ..Self::namespace(namespace)
        }
    }
}

/// The name as `cmq` takes it, such as `orders` or `events/mailer`.
impl Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = [&self.queue, &self.topic, &self.member, &self.namespace].into_iter().flatten().next();
        f.write_str(name.map_or("the broker", String::as_str))?;
        self.alias
            .as_ref()
            .or(self.subscription.as_ref())
            .map_or(Ok(()), |subscription| write!(f, "/{subscription}"))
    }
}

/// How urgent a problem is. All but a note fail `cmq status --strict`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "ProblemSeverity")]
pub enum Severity {
    /// Messages are lost, refused or held up, or soon will be.
    Error,
    /// Somebody should look.
    Warning,
    /// It may be intended.
    Note,
    /// A severity that a newer broker knows.
    #[serde(other)]
    Other,
}

impl Severity {
    fn rank(self) -> u8 {
        match self {
            Self::Error => 0,
            Self::Warning | Self::Other => 1,
            Self::Note => 2,
        }
    }
}

/// Kinds of problems. Those of one severity are listed in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ProblemKind {
    /// The catalogue or a shard has no leader that this broker can reach.
    NoLeader,
    /// The responding broker is far behind the others.
    BrokerBehind,
    /// A member is unreachable.
    MemberUnreachable,
    /// A member has found corrupt data.
    MemberCorrupt,
    /// The volume of a member is full.
    MemberDiskFull,
    /// Another member is far behind, or a new volume has not got the vote of the one that it replaces.
    MemberLagging,
    /// The oldest message of a queue, topic or subscription is in the last quarter of its retention.
    Expiring,
    /// Within the last week, messages expired, a repair gave them up, or a suspended subscription missed them. The remedy says
    /// whether the trash still has expired ones.
    Lost,
    /// A subscription misses new messages, because its backlog is full.
    SubscriptionSuspended,
    /// A topic refuses the publishes that match a subscription, because its backlog is full.
    TopicBlocked,
    /// The latest replay of a subscription has failed, so it may lack messages.
    ReplayFailed,
    /// A quota refuses the sends of a namespace.
    QuotaExceeded,
    /// Groups of a FIFO queue wait for a message that fails, or that a consumer does not finish.
    StuckGroups,
    /// A subscription does not deliver.
    SubscriptionFailing,
    /// The responding broker cannot drain the source of a queue, or the queue refuses one of its messages.
    SourceFailing,
    /// A subscription has parked copies.
    Parked,
    /// A dead-letter queue holds messages.
    DeadLetters,
    /// The broker runs with `--push-paused`, and has HTTP subscriptions.
    PushesPaused,
    /// A schedule cannot send its tick.
    ScheduleFailing,
    /// A schedule missed a tick within the last day.
    ScheduleMissed,
    /// Messages have waited for more than an hour.
    OldBacklog,
    /// Consumers need longer than the visibility timeout.
    LateConsumers,
    /// A queue or subscription is paused by its settings.
    Paused,
    /// A subscription gets no new messages, because its latest replay has the `EndingPoint` of SNS.
    DeliveryEnded,
    /// A filter has left out every message so far.
    FilterMatchesNothing,
    /// A queue, topic or subscription was deleted with messages in it, within the last week.
    DeletedWithMessages,
    /// The volume of the responding broker is at its limit of IOPS or throughput.
    VolumeThrottled,
    /// A queue has outlived the object that declared it.
    Retained,
    /// A queue or topic that is being deleted refuses new messages, or such a subscription misses them.
    Closed,
    /// A change of the manifests will drop messages or a protection when its grace period ends.
    LossPending,
    /// A limit refuses calls, or has made the responding broker refuse one within the last five minutes.
    LimitReached,
    /// The responding broker has refused a change of files that it watches. Its next start may fail.
    FilesRefused,
    /// A certificate of the responding broker has expired, or is not valid yet.
    CertificateInvalid,
    /// A certificate of the responding broker is in the last sixth of its life, and expires within 30 days.
    CertificateExpiring,
    /// An object cannot be made what its manifest says.
    NotAsDeclared,
    /// The responding broker cannot fetch the keys with which it verifies the sign-in of people.
    IssuerUnreachable,
    /// A lowered `maxInFlight` holds back the ready messages of a queue.
    InFlightLimit,
    /// A queue or topic has an attribute that promises a protection in vain: a `Policy` that denies, or encryption.
    NotEnforced,
    /// A kind that a newer broker knows.
    #[serde(other)]
    Other,
}

impl ProblemKind {
    /// Whether it is about the health of the brokers, and not about what they hold.
    pub fn is_of_cluster(self) -> bool {
        self <= Self::MemberLagging
    }

    fn makes_stale(self) -> bool {
        matches!(self, Self::NoLeader | Self::BrokerBehind)
    }

    fn severity(self) -> Severity {
        match self {
            Self::NoLeader
            | Self::BrokerBehind
            | Self::MemberUnreachable
            | Self::MemberCorrupt
            | Self::MemberDiskFull
            | Self::MemberLagging
            | Self::Expiring
            | Self::Lost
            | Self::SubscriptionSuspended
            | Self::TopicBlocked
            | Self::ReplayFailed
            | Self::QuotaExceeded
            | Self::StuckGroups
            | Self::SubscriptionFailing
            | Self::SourceFailing
            | Self::Parked
            | Self::DeadLetters
            | Self::Closed
            | Self::LossPending
            | Self::LimitReached
            | Self::FilesRefused
            | Self::CertificateInvalid => Severity::Error,
            Self::PushesPaused
            | Self::ScheduleFailing
            | Self::ScheduleMissed
            | Self::OldBacklog
            | Self::LateConsumers
            | Self::VolumeThrottled
            | Self::CertificateExpiring
            | Self::NotAsDeclared
            | Self::IssuerUnreachable
            | Self::Other => Severity::Warning,
            Self::Paused
            | Self::DeliveryEnded
            | Self::FilterMatchesNothing
            | Self::DeletedWithMessages
            | Self::Retained
            | Self::InFlightLimit
            | Self::NotEnforced => Severity::Note,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_of_a_late_kind_comes_before_warnings() {
        let problem = |kind| ListedProblem::new(kind, Subject::default(), String::new(), "");
        let problems = [ProblemKind::Paused, ProblemKind::OldBacklog, ProblemKind::Closed].map(problem);
        let list = ProblemList::new(&Vec::from_iter(&problems), 1);
        let kinds = Vec::from_iter(list.problems.iter().map(|problem| problem.kind));
        assert_eq!(kinds, [ProblemKind::Closed, ProblemKind::OldBacklog, ProblemKind::Paused]);
    }
}
