//! The brokers' admin API: what the operator asks of one broker pod, and how it is reached.
//!
//! [`BrokerConnector`] is the seam: production speaks HTTPS under the Broker's authority, tests have a broker in memory.

use std::sync::Arc;

use cmq_admin::names::DeclareReport;
use cmq_admin::problems::ProblemList;
use cmq_admin::schedules::SchedulePage;
use cmq_admin::take_back::{DeclareCall, FormerDeclarer};
use cmq_admin::{DeadLetterPolicy, DeclaredBy, GrantsRequest, HandoverRequest, HandoverResponse, topics};
use cmq_crds::queue::QueueSpec;
use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::names;
use crate::wakes::Key;
pub use batcher::{Batcher, Declared};
pub use cmq_admin::{
    BrokerInfo, BrokerTls, Change, ChangedQueue, DeclareAnswer, EngineInfo, EngineWait, LoadedCertificate,
    Member, MemberStatus, MembersAnswer, MembersRequest, MessageCounts, Problem, ProblemCode, QueuePage,
    WaitReason, Withdrawal, Withdrawn, WithdrawnState,
};
pub(crate) use identities::Identities;

mod batcher;
mod breaker;
pub mod https;
mod identities;

/// Queues to declare and to withdraw.
pub type DeclareRequest = cmq_admin::DeclareRequest<QueueSpec>;
/// [`DeclareRequest`] with all fields of the spec.
pub type QueueDeclarations = cmq_admin::DeclareRequest<QueueSpec>;

/// One Queue object to declare.
pub type DeclaredQueue = cmq_admin::DeclaredQueue<QueueSpec>;

/// The part of a queue's description that says what a change would drop. Every release of the broker responds with it.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct QueueStock {
    #[serde(default)]
    pub(crate) name: String,
    pub(crate) declared_by: Option<DeclaredBy>,
    pub(crate) former_declarer: Option<FormerDeclarer>,
    pub(crate) attributes: KeptFor,
    pub(crate) dead_letter: Option<DeadLetterPolicy>,
    pub(crate) counts: MessageCounts,
}

/// How long a queue keeps its messages.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct KeptFor {
    pub(crate) retention_seconds: u32,
    pub(crate) rewind_seconds: u32,
}

/// The calls that the operator makes to one broker pod. An implementation bounds each call in time.
pub trait BrokerConnector: Send + Sync {
    /// `GET /api/v1/broker`: what the broker is, and what it has loaded.
    fn info<'a>(&'a self, pod: &'a PodAddress) -> BoxFuture<'a, Result<BrokerInfo, CallError>>;

    /// `POST /api/v1/declare`: declares and withdraws queues. What is not named is left alone.
    fn declare<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a DeclareRequest,
    ) -> BoxFuture<'a, Result<DeclareAnswer, CallError>>;

    /// [`declare`](Self::declare) with all fields, and with the names that the broker gave to the queues. By default it makes that
    /// call, without the newer fields.
    fn declare_queue_objects<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a QueueDeclarations,
    ) -> BoxFuture<'a, Result<DeclareReport, CallError>> {
        Box::pin(async move {
            Ok(DeclareReport::new(self.declare(pod, &transcode(pod, request)?).await?, Vec::new()))
        })
    }

    /// [`declare_queue_objects`](Self::declare_queue_objects) with the UIDs of namespaces. By default it makes that call, without them.
    fn declare_in_namespaces<'a>(
        &'a self,
        pod: &'a PodAddress,
        call: &'a DeclareCall<QueueSpec>,
    ) -> BoxFuture<'a, Result<DeclareReport, CallError>> {
        let request = QueueDeclarations { queues: call.queues.clone(), withdraw: call.withdraw.clone() };
        Box::pin(async move { self.declare_queue_objects(pod, &request).await })
    }

    /// `GET /api/v1/problems`: the first few of each kind. By default there are none.
    fn problems<'a>(&'a self, _pod: &'a PodAddress) -> BoxFuture<'a, Result<ProblemList, CallError>> {
        Box::pin(async { Ok(ProblemList::default()) })
    }

    /// `POST /api/v1/declare/grants`: replaces only the grants of an object. By default it is refused, as by a broker of 0.2.0.
    fn set_grants<'a>(
        &'a self,
        pod: &'a PodAddress,
        _request: &'a GrantsRequest,
    ) -> BoxFuture<'a, Result<HandoverResponse, CallError>> {
        Box::pin(async { Err(pod.unknown_call("no such call")) })
    }

    /// `GET /api/v1/queues`: one page of the queues in the order of names, with counts; `cursor` is of the page before.
    fn queues<'a>(
        &'a self,
        pod: &'a PodAddress,
        cursor: Option<&'a str>,
    ) -> BoxFuture<'a, Result<QueuePage, CallError>>;

    /// `GET /api/v1/queues/NAME`: what one queue holds, and for how long. By default it is refused, as for a queue that does not exist.
    fn queue<'a>(
        &'a self,
        pod: &'a PodAddress,
        _name: &'a str,
    ) -> BoxFuture<'a, Result<QueueStock, CallError>> {
        Box::pin(async { Err(pod.unknown_call("no such call")) })
    }

    /// `GET /api/v1/schedules`: one page of the queues that have schedules. By default it is refused, as by a broker of 0.2.0.
    fn schedules<'a>(
        &'a self,
        pod: &'a PodAddress,
        _cursor: Option<&'a str>,
    ) -> BoxFuture<'a, Result<SchedulePage, CallError>> {
        Box::pin(async { Err(pod.unknown_call("no such call")) })
    }

    /// `POST /api/v1/declare/topics`: declares and withdraws topics and subscriptions. By default, the response of a broker that
    /// predates topics.
    fn declare_topics<'a>(
        &'a self,
        pod: &'a PodAddress,
        _request: &'a topics::DeclareRequest,
    ) -> BoxFuture<'a, Result<topics::DeclareResponse, CallError>> {
        Box::pin(async { Err(pod.has_no_topics()) })
    }

    /// `GET /api/v1/subscriptions`: one page of the subscriptions with their delivery state. By default, the response of a broker
    /// that predates topics.
    fn subscriptions<'a>(
        &'a self,
        pod: &'a PodAddress,
        _cursor: Option<&'a str>,
    ) -> BoxFuture<'a, Result<topics::SubscriptionPage, CallError>> {
        Box::pin(async { Err(pod.has_no_topics()) })
    }

    /// [`declare_topics`](Self::declare_topics) with all fields. By default it makes that call, and refuses newer fields as a
    /// broker of 0.2.0 does.
    fn declare_topic_objects<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a topics::Declarations,
    ) -> BoxFuture<'a, Result<topics::Outcomes, CallError>> {
        Box::pin(async move { transcode(pod, &self.declare_topics(pod, &transcode(pod, request)?).await?) })
    }

    /// [`subscriptions`](Self::subscriptions) with all fields. By default it makes that call.
    fn subscription_statuses<'a>(
        &'a self,
        pod: &'a PodAddress,
        cursor: Option<&'a str>,
    ) -> BoxFuture<'a, Result<topics::SubscriptionList, CallError>> {
        Box::pin(async move { transcode(pod, &self.subscriptions(pod, cursor).await?) })
    }

    /// `GET /api/v1/members`: the pod's volume, and what it knows of its cluster. Answered before it serves.
    fn members<'a>(&'a self, pod: &'a PodAddress) -> BoxFuture<'a, Result<MembersAnswer, CallError>>;

    /// `PUT /api/v1/members`: wants these members and no others.
    fn set_members<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a MembersRequest,
    ) -> BoxFuture<'a, Result<MembersAnswer, CallError>>;

    /// `POST /api/v1/upgrade/finish`: begins the next engine version now. By default it is refused, as by a broker without this call.
    fn finish_upgrade<'a>(&'a self, pod: &'a PodAddress) -> BoxFuture<'a, Result<EngineInfo, CallError>> {
        Box::pin(async { Err(pod.unknown_call("no such call")) })
    }

    /// `GET /api/v1/access`: whether the pod has loaded the setting for self-service. By default it has not.
    fn has_self_service<'a>(&'a self, _pod: &'a PodAddress) -> BoxFuture<'a, Result<bool, CallError>> {
        Box::pin(async { Ok(false) })
    }

    /// `POST /api/v1/handover`: gives a renamed object what its predecessor declared. By default it is refused, as by a broker of 0.2.0.
    fn hand_over<'a>(
        &'a self,
        pod: &'a PodAddress,
        _request: &'a HandoverRequest,
    ) -> BoxFuture<'a, Result<HandoverResponse, CallError>> {
        Box::pin(async { Err(pod.unknown_call("no such call")) })
    }
}

/// Reads the JSON of a value as another type, as the other end of a call would.
fn transcode<T: DeserializeOwned>(pod: &PodAddress, value: &impl Serialize) -> Result<T, CallError> {
    serde_json::to_value(value).and_then(serde_json::from_value).map_err(|error| CallError::Refused {
        pod: names::pod(&pod.broker, pod.ordinal),
        status: 400,
        code: "invalid_body".into(),
        message: error.to_string(),
    })
}

/// One broker pod, and by what the operator and it know each other.
#[derive(Clone, Debug)]
pub struct PodAddress {
    /// Namespace of the Broker.
    pub namespace: String,
    /// Name of the Broker.
    pub broker: String,
    /// Ordinal of the pod.
    pub ordinal: i32,
    /// The operator's certificate and whom it trusts.
    pub identity: Arc<Identity>,
}

impl PodAddress {
    fn has_no_topics(&self) -> CallError {
        self.unknown_call("topics are not supported")
    }

    fn unknown_call(&self, message: &str) -> CallError {
        let pod = crate::names::pod(&self.broker, self.ordinal);
        CallError::Refused { pod, status: 404, code: "unknown_call".into(), message: message.into() }
    }

    fn broker_key(&self) -> Key {
        Key::new(self.namespace.as_str(), self.broker.as_str())
    }
}

/// The operator's certificate for one Broker, and the authorities that the Broker's pods are trusted by.
#[derive(PartialEq, Eq)]
pub struct Identity {
    /// The certificate, PEM, the leaf first.
    pub certificate_pem: String,
    /// Its private key, PKCS #8 in PEM.
    pub key_pem: String,
    /// Authorities that a pod's certificate may chain to, PEM.
    pub trusted_pem: String,
}

impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Identity")
    }
}

/// Why a call to a broker did not give an answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// No connection, no TLS session, or no answer in time.
    #[error("{pod} cannot be reached: {problem}")]
    Unreachable {
        /// The pod.
        pod: String,
        /// What failed.
        problem: String,
    },
    /// The broker answered with an error.
    #[error("{pod} answered {status}: {message}")]
    Refused {
        /// The pod.
        pod: String,
        /// HTTP status.
        status: u16,
        /// `error.code` of the answer; empty where there was none.
        code: String,
        /// `error.message` of the answer.
        message: String,
    },
    /// Too many calls to this Broker failed lately; this one was not made.
    #[error("the operator backs off from {broker} after failed calls: {problem}")]
    Resting {
        /// The Broker, `namespace/name`.
        broker: String,
        /// The last failure.
        problem: String,
    },
}
