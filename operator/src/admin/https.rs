//! The admin API of a broker pod over HTTPS: each side shows a certificate of the Broker's authority.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cmq_admin::problems::ProblemList;
use cmq_admin::schedules::SchedulePage;
use cmq_admin::topics::{DeclareTopicsRequest, DeclareTopicsResponse, SubscriptionList};
use cmq_admin::{ErrorAnswer, GrantsRequest, HandoverRequest, HandoverResponse, QUEUES_PAGE_MAX};
use futures_util::FutureExt;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{CONTENT_TYPE, HeaderName};
use hyper::{Method, Request};
use hyper_rustls::HttpsConnector as Tls;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::{Connect, HttpConnector};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use parking_lot::Mutex;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, timeout};

use super::{
    BrokerConnector, BrokerInfo, CallError, DeclareAnswer, DeclareRequest, EngineInfo, Identity,
    MembersAnswer, MembersRequest, PodAddress, QueueDetails, QueueList, Reply,
};
use crate::metrics::Metrics;
use crate::names;
use crate::wakes::Key;

/// Time for a TCP connection. Its TLS handshake is a part of the time of the call.
const CONNECT_TIME: Duration = Duration::from_secs(3);
/// Time for a call that reads.
const READ_TIME: Duration = Duration::from_secs(5);
/// Time for a declare call, which waits for the broker's disk.
const DECLARE_TIME: Duration = Duration::from_secs(30);
/// Time for an order of members, which waits for a majority of the brokers twice.
const ORDER_TIME: Duration = Duration::from_secs(10);
/// Connections to a pod that are kept while nobody uses them.
const IDLE_CONNECTIONS: usize = 2;
/// Time for which they are kept.
const IDLE_TIME: Duration = Duration::from_secs(60);
/// Bytes of an answer at most. A team may run any image, and what is read from an answer can take thirty times its bytes.
const ANSWER_BYTES_MAX: usize = 32 << 10;
/// Bytes more for each queue that an answer may tell of.
const BYTES_PER_QUEUE: usize = 4 << 10;
/// A subscription's row, which includes its filter policy, may be as large as so many rows of queues.
const QUEUES_PER_SUBSCRIPTION: usize = 16;
/// Subscriptions of one page.
const SUBSCRIPTIONS_PAGE: usize = 100;
/// Queues of one page of schedules.
const SCHEDULES_PAGE: usize = 100;
/// The schedules of a queue may be as large as so many rows of queues.
const QUEUES_PER_SCHEDULE_LIST: usize = 8;
/// Time for declaring one topic or subscription; after it, the next pod is tried.
const DECLARE_TOPIC_TIME: Duration = Duration::from_secs(10);
/// Bytes of an error that are shown at most.
const PROBLEM_BYTES_MAX: usize = 400;
/// A Broker without a call for so long is forgotten with its connections.
const FORGET_AFTER: Duration = Duration::from_secs(600);

/// By this header the admin API knows that no web page makes the call.
const REQUESTED_BY: HeaderName = HeaderName::from_static("x-requested-by");

type HttpClient<C> = Client<Tls<C>, Full<Bytes>>;

/// The production [`BrokerConnector`]: one pool of connections for each Broker, made anew when the identity changes.
pub struct HttpsConnector<C = HttpConnector> {
    tcp: C,
    pools: Mutex<HashMap<Key, Pool<C>>>,
    metrics: Arc<Metrics>,
}

struct Pool<C> {
    identity: Arc<Identity>,
    client: HttpClient<C>,
    used: Instant,
}

/// What a call sends and how far it may go.
struct Call {
    operation: &'static str,
    method: Method,
    path: String,
    body: Bytes,
    time: Duration,
    /// Queues that the answer may tell of.
    queues: usize,
}

impl HttpsConnector {
    /// Counts its calls in these metrics.
    pub fn new(metrics: Arc<Metrics>) -> Self {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_connect_timeout(Some(CONNECT_TIME));
        tcp.set_nodelay(true);
        Self::over(tcp, metrics)
    }
}

impl<C> HttpsConnector<C>
where
    C: Clone + Send + Sync,
    Tls<C>: Connect + Clone + Send + Sync + 'static,
{
    /// Like [`HttpsConnector::new`], with `tcp` to open the connections below TLS.
    pub fn over(tcp: C, metrics: Arc<Metrics>) -> Self {
        Self { tcp, pools: Mutex::default(), metrics }
    }

    async fn call<T: DeserializeOwned>(&self, pod: &PodAddress, call: Call) -> Result<T, CallError> {
        let operation = call.operation;
        let result = match timeout(call.time, self.exchange(pod, call)).await {
            Ok(result) => result,
            Err(_) => Err(unreachable(pod, "no answer in time")),
        };
        let outcome = match &result {
            Ok(_) => "ok",
            Err(CallError::Refused { .. }) => "refused",
            Err(_) => "unreachable",
        };
        self.metrics.broker_called(operation, outcome);
        result
    }

    async fn exchange<T: DeserializeOwned>(&self, pod: &PodAddress, call: Call) -> Result<T, CallError> {
        let host = names::pod_host(&pod.broker, &pod.namespace, pod.ordinal);
        let request = Request::builder()
            .method(call.method)
            .uri(format!("https://{host}:{}{}", names::ADMIN_PORT, call.path))
            .header(REQUESTED_BY, "cmq-operator")
            .header(CONTENT_TYPE, "application/json")
            .body(Full::new(call.body))
            .map_err(|error| unreachable(pod, &error.to_string()))?;
        let response =
            self.client(pod)?.request(request).await.map_err(|error| unreachable(pod, &chain(&error)))?;
        let status = response.status();
        let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX + call.queues * BYTES_PER_QUEUE)
            .collect()
            .await;
        let body = body.map_err(|error| unreachable(pod, &error.to_string()))?.to_bytes();
        if !status.is_success() {
            return Err(refusal(pod, status.as_u16(), &body));
        }
        serde_json::from_slice(&body).map_err(|error| CallError::Refused {
            pod: names::pod(&pod.broker, pod.ordinal),
            status: status.as_u16(),
            code: "unreadable_answer".into(),
            message: format!("the answer cannot be read: {error}"),
        })
    }

    fn client(&self, pod: &PodAddress) -> Result<HttpClient<C>, CallError> {
        let key = pod.broker_key();
        let now = Instant::now();
        let mut pools = self.pools.lock();
        if let Some(pool) = pools.get_mut(&key)
            && pool.identity == pod.identity
        {
            pool.used = now;
            return Ok(pool.client.clone());
        }
        let client = client(self.tcp.clone(), &pod.identity).map_err(|problem| unreachable(pod, &problem))?;
        pools.retain(|_, pool| now.duration_since(pool.used) < FORGET_AFTER);
        pools.insert(key, Pool { identity: pod.identity.clone(), client: client.clone(), used: now });
        Ok(client)
    }
}

impl<C> BrokerConnector for HttpsConnector<C>
where
    C: Clone + Send + Sync,
    Tls<C>: Connect + Clone + Send + Sync + 'static,
{
    fn info<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, BrokerInfo> {
        self.call(pod, read("info", "/api/v1/broker".into())).boxed()
    }

    fn declare<'a>(&'a self, pod: &'a PodAddress, request: &'a DeclareRequest) -> Reply<'a, DeclareAnswer> {
        let call = write("declare", Method::POST, "/api/v1/declare", request, DECLARE_TIME);
        self.call(pod, Call { queues: request.queues.len() + request.withdraw.len(), ..call }).boxed()
    }

    fn problems<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, ProblemList> {
        let call = read("problems", "/api/v1/problems?limit=5".into());
        self.call(pod, Call { queues: QUEUES_PAGE_MAX, ..call }).boxed()
    }

    fn queues<'a>(&'a self, pod: &'a PodAddress, cursor: Option<&'a str>) -> Reply<'a, QueueList> {
        let cursor = cursor.map(|cursor| format!("&cursor={cursor}")).unwrap_or_default();
        let call = read("queues", format!("/api/v1/queues?limit={QUEUES_PAGE_MAX}{cursor}"));
        self.call(pod, Call { queues: QUEUES_PAGE_MAX, ..call }).boxed()
    }

    fn queue<'a>(&'a self, pod: &'a PodAddress, name: &'a str) -> Reply<'a, QueueDetails> {
        let call = read("queue", format!("/api/v1/queues/{name}"));
        self.call(pod, Call { queues: QUEUES_PAGE_MAX, ..call }).boxed()
    }

    fn schedules<'a>(&'a self, pod: &'a PodAddress, cursor: Option<&'a str>) -> Reply<'a, SchedulePage> {
        let cursor = cursor.map(|cursor| format!("&cursor={cursor}")).unwrap_or_default();
        let call = read("schedules", format!("/api/v1/schedules?limit={SCHEDULES_PAGE}{cursor}"));
        self.call(pod, Call { queues: SCHEDULES_PAGE * QUEUES_PER_SCHEDULE_LIST, ..call }).boxed()
    }

    fn declare_topics<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a DeclareTopicsRequest,
    ) -> Reply<'a, DeclareTopicsResponse> {
        let call =
            write("declare_topics", Method::POST, "/api/v1/declare/topics", request, DECLARE_TOPIC_TIME);
        let rows = request.subscriptions.len()
            + request.withdraw_subscriptions.len()
            + request.withdraw_topics.len();
        let queues = request.topics.len() + rows * QUEUES_PER_SUBSCRIPTION;
        self.call(pod, Call { queues, ..call }).boxed()
    }

    fn subscriptions<'a>(
        &'a self,
        pod: &'a PodAddress,
        cursor: Option<&'a str>,
    ) -> Reply<'a, SubscriptionList> {
        let cursor = cursor.map(|cursor| format!("&cursor={cursor}")).unwrap_or_default();
        let call = read("subscriptions", format!("/api/v1/subscriptions?limit={SUBSCRIPTIONS_PAGE}{cursor}"));
        self.call(pod, Call { queues: SUBSCRIPTIONS_PAGE * QUEUES_PER_SUBSCRIPTION, ..call }).boxed()
    }

    fn set_grants<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a GrantsRequest,
    ) -> Reply<'a, HandoverResponse> {
        self.call(
            pod,
            write("set_grants", Method::POST, "/api/v1/declare/grants", request, DECLARE_TOPIC_TIME),
        )
        .boxed()
    }

    fn has_self_service<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, bool> {
        let access = self.call::<serde_json::Value>(pod, read("access", "/api/v1/access".into()));
        async move { Ok(access.await?["selfService"] == true) }.boxed()
    }

    fn hand_over<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a HandoverRequest,
    ) -> Reply<'a, HandoverResponse> {
        self.call(pod, write("hand_over", Method::POST, "/api/v1/handover", request, DECLARE_TOPIC_TIME))
            .boxed()
    }

    fn members<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, MembersAnswer> {
        self.call(pod, read("members", "/api/v1/members".into())).boxed()
    }

    fn set_members<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a MembersRequest,
    ) -> Reply<'a, MembersAnswer> {
        self.call(pod, write("set_members", Method::PUT, "/api/v1/members", request, ORDER_TIME)).boxed()
    }

    fn finish_upgrade<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, EngineInfo> {
        let call = read("finish_upgrade", "/api/v1/upgrade/finish".into());
        self.call(pod, Call { method: Method::POST, time: ORDER_TIME, ..call }).boxed()
    }
}

fn read(operation: &'static str, path: String) -> Call {
    Call { operation, method: Method::GET, path, body: Bytes::new(), time: READ_TIME, queues: 0 }
}

fn write(
    operation: &'static str,
    method: Method,
    path: &str,
    request: &impl Serialize,
    time: Duration,
) -> Call {
    let body = serde_json::to_vec(request).expect("plain data has a JSON form").into();
    Call { operation, method, path: path.to_owned(), body, time, queues: 0 }
}

/// A client that shows the identity's certificate and trusts the identity's authorities alone.
fn client<C>(tcp: C, identity: &Identity) -> Result<HttpClient<C>, String>
where
    Tls<C>: Connect + Clone,
{
    let mut trusted = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(identity.trusted_pem.as_bytes()) {
        let certificate = certificate.map_err(|error| format!("the authority's certificate: {error}"))?;
        trusted.add(certificate).map_err(|error| format!("the authority's certificate: {error}"))?;
    }
    let chain: Vec<_> = CertificateDer::pem_slice_iter(identity.certificate_pem.as_bytes())
        .collect::<Result<_, _>>()
        .map_err(|error| format!("the operator's certificate: {error}"))?;
    let key = PrivateKeyDer::from_pem_slice(identity.key_pem.as_bytes())
        .map_err(|error| format!("the operator's key: {error}"))?;
    let provider = Arc::new(crate::pki::crypto_provider());
    let tls = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_root_certificates(trusted)
        .with_client_auth_cert(chain, key)
        .map_err(|error| format!("the operator's certificate: {error}"))?;
    let connector = hyper_rustls::HttpsConnectorBuilder::new()
        .with_tls_config(tls)
        .https_only()
        .enable_http1()
        .wrap_connector(tcp);
    Ok(Client::builder(TokioExecutor::new())
        .pool_timer(TokioTimer::new())
        .pool_idle_timeout(IDLE_TIME)
        .pool_max_idle_per_host(IDLE_CONNECTIONS)
        .build(connector))
}

/// An error of the admin API, or the beginning of whatever else answered.
fn refusal(pod: &PodAddress, status: u16, body: &[u8]) -> CallError {
    let pod = names::pod(&pod.broker, pod.ordinal);
    match serde_json::from_slice(body) {
        Ok(ErrorAnswer { error }) => {
            CallError::Refused { pod, status, code: error.code, message: shortened(&error.message) }
        }
        Err(_) => {
            let message = shortened(String::from_utf8_lossy(body).trim());
            CallError::Refused { pod, status, code: String::new(), message }
        }
    }
}

fn unreachable(pod: &PodAddress, problem: &str) -> CallError {
    CallError::Unreachable { pod: names::pod(&pod.broker, pod.ordinal), problem: shortened(problem) }
}

/// An error with what is behind it: hyper's own words are only "client error (Connect)".
fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(error) = source {
        text = format!("{text}: {error}");
        source = error.source();
    }
    text
}

fn shortened(text: &str) -> String {
    text[..text.floor_char_boundary(PROBLEM_BYTES_MAX)].to_owned()
}
