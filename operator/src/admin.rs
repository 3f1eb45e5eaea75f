//! The brokers' admin API: what the operator asks of one broker pod, and how it is reached.
//!
//! [`BrokerConnector`] is the seam: production speaks HTTPS under the Broker's authority, tests have a broker in memory.

use std::sync::Arc;

use cmq_admin::problems::ProblemList;
use cmq_admin::schedules::SchedulePage;
use cmq_admin::topics::{DeclareTopicsRequest, DeclareTopicsResponse, SubscriptionList};
use cmq_admin::{GrantsRequest, HandoverRequest, HandoverResponse};
use cmq_crds::queue::QueueSpec;
use futures_util::future::BoxFuture;

use crate::wakes::Key;
pub use batcher::{Batcher, Declared};
pub use cmq_admin::{
    BrokerInfo, BrokerTls, Change, ChangedQueue, DeclareAnswer, EngineInfo, EngineWait, LoadedCertificate,
    Member, MemberStatus, MembersAnswer, MembersRequest, MessageCounts, Problem, ProblemCode, QueueDetails,
    QueueList, WaitReason, Withdrawal, Withdrawn, WithdrawnState,
};
pub(crate) use identities::Identities;

mod batcher;
mod breaker;
pub mod https;
mod identities;

/// Queues to declare and to withdraw.
pub type DeclareRequest = cmq_admin::DeclareRequest<QueueSpec>;

/// One Queue object to declare.
pub type DeclaredQueue = cmq_admin::DeclaredQueue<QueueSpec>;

/// The response to a call, or why there is none.
pub type Reply<'a, T> = BoxFuture<'a, Result<T, CallError>>;

/// The calls that the operator makes to one broker pod. An implementation bounds each call in time.
pub trait BrokerConnector: Send + Sync {
    /// `GET /api/v1/broker`: what the broker is, and what it has loaded.
    fn info<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, BrokerInfo>;

    /// `GET /api/v1/problems`: the first few of each kind.
    fn problems<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, ProblemList>;

    /// `GET /api/v1/access`: whether the pod has loaded the setting for self-service.
    fn has_self_service<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, bool>;

    /// `GET /api/v1/queues`: one page of the queues in the order of names, with counts; `cursor` is of the page before.
    fn queues<'a>(&'a self, pod: &'a PodAddress, cursor: Option<&'a str>) -> Reply<'a, QueueList>;

    /// `GET /api/v1/queues/NAME`: what one queue holds, and for how long.
    fn queue<'a>(&'a self, pod: &'a PodAddress, name: &'a str) -> Reply<'a, QueueDetails>;

    /// `GET /api/v1/schedules`: one page of the queues that have schedules.
    fn schedules<'a>(&'a self, pod: &'a PodAddress, cursor: Option<&'a str>) -> Reply<'a, SchedulePage>;

    /// `GET /api/v1/subscriptions`: one page of the subscriptions with their delivery state.
    fn subscriptions<'a>(
        &'a self,
        pod: &'a PodAddress,
        cursor: Option<&'a str>,
    ) -> Reply<'a, SubscriptionList>;

    /// `POST /api/v1/declare`: declares and withdraws queues. What is not named is left alone.
    fn declare<'a>(&'a self, pod: &'a PodAddress, request: &'a DeclareRequest) -> Reply<'a, DeclareAnswer>;

    /// `POST /api/v1/declare/topics`: declares and withdraws topics and subscriptions.
    fn declare_topics<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a DeclareTopicsRequest,
    ) -> Reply<'a, DeclareTopicsResponse>;

    /// `POST /api/v1/declare/grants`: replaces only the grants of an object.
    fn set_grants<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a GrantsRequest,
    ) -> Reply<'a, HandoverResponse>;

    /// `POST /api/v1/handover`: gives a renamed object what its predecessor declared.
    fn hand_over<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a HandoverRequest,
    ) -> Reply<'a, HandoverResponse>;

    /// `GET /api/v1/members`: the pod's volume, and what it knows of its cluster. Answered before it serves.
    fn members<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, MembersAnswer>;

    /// `PUT /api/v1/members`: wants these members and no others.
    fn set_members<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a MembersRequest,
    ) -> Reply<'a, MembersAnswer>;

    /// `POST /api/v1/upgrade/finish`: begins the next engine version now.
    fn finish_upgrade<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, EngineInfo>;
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
