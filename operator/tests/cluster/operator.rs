//! The operator in a cluster in memory: started, stopped by faults, started again.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cmq_admin::schedules::SchedulePage;
use cmq_admin::{GrantsRequest, HandoverRequest, HandoverResponse, MembersAnswer, MembersRequest, topics};
use cmq_operator::admin::{
    BrokerConnector, BrokerInfo, CallError, DeclareAnswer, DeclareRequest, EngineInfo, PodAddress,
    QueueDetails, QueueList, Reply,
};
use cmq_operator::context::{Clock, Context, Settings};
use cmq_operator::metrics::Metrics;
use cmq_operator::wakes::Key;
use cmq_operator::watch::Scope;
use futures_util::FutureExt;
use http::{Request, Response};
use jiff::Timestamp;
use tokio::task::JoinHandle;

use crate::cluster::api::kinds::named;
use crate::cluster::api::refusal::Refusal;
use crate::cluster::api::{Body, Call, Server, refused};
use crate::cluster::broker::Brokers;
use crate::cluster::end::{self, End};
use crate::cluster::faults::{Faults, WriteFailure};
use crate::cluster::scenarios::{default_broker, get};
use crate::cluster::world::World;

/// The image of brokers that name none.
pub(crate) const IMAGE: &str = "registry.test/cmq-broker:1";

/// A namespace in which no role gives the operator any right.
pub(crate) const CLOSED: &str = "closed";

/// While a ConfigMap of this name is in the shop, the operator has no rights on Roles and RoleBindings.
pub(crate) const NO_ROLES: &str = "no-roles";

/// The life of one operator process. Once it has ended, none of its calls goes anywhere, whoever makes it.
#[derive(Clone)]
struct Life {
    world: World,
    faults: Faults,
    ended: Arc<AtomicBool>,
    /// Whether it has rights in namespaces only.
    is_confined: bool,
    /// The RoleBinding without which it has none in a namespace.
    binding: Option<String>,
}

/// A running operator.
pub(crate) struct Operator {
    life: Life,
    task: JoinHandle<()>,
    /// The image of brokers that it was installed with.
    image: String,
    default_broker: Option<Key>,
    pub(crate) metrics: Arc<Metrics>,
}

impl Operator {
    pub(crate) fn start(world: &World, faults: &Faults) -> Self {
        let default_broker = default_broker::of_chart(world);
        Self::start_with(
            world,
            faults,
            Settings { broker_image: world.image(), default_broker, ..settings() },
        )
    }

    pub(crate) fn start_with(world: &World, faults: &Faults, settings: Settings) -> Self {
        let is_confined = settings.scope != Scope::Cluster;
        let life = Life {
            world: world.clone(),
            faults: faults.clone(),
            ended: Arc::default(),
            is_confined,
            binding: settings.cleanup_binding.clone(),
        };
        let calls = life.clone();
        let client = world.server.client(move |server, request| calls.clone().api_call(server, request));
        let connector = Arc::new(life.clone());
        let clock = Arc::new(life.clone());
        let (image, default_broker) = (settings.broker_image.clone(), settings.default_broker.clone());
        let metrics = Arc::new(Metrics::new());
        let context = Context::new(client, settings, connector, clock, metrics.clone());
        let never = std::future::pending::<()>().boxed().shared();
        let task = tokio::spawn(cmq_operator::run(context, never));
        Self { life, task, image, default_broker, metrics }
    }

    /// Ends it as a kill would.
    pub(crate) fn kill(&self) {
        self.life.ended.store(true, Ordering::SeqCst);
        self.task.abort();
    }
}

impl Drop for Operator {
    fn drop(&mut self) {
        self.kill();
    }
}

pub(crate) fn settings() -> Settings {
    Settings {
        scope: Scope::Cluster,
        cleanup_binding: None,
        broker_image: IMAGE.into(),
        broker_image_pull_policy: None,
        namespace: "cmq-system".into(),
        lease_name: "cmq-operator".into(),
        pod_labels: [("app.kubernetes.io/name".to_owned(), "cmq-operator".to_owned())].into(),
        ipv6: false,
        openshift: false,
        cap_volumes: false,
        default_broker: None,
        cluster_domain: None,
    }
}

/// Runs an operator until the cluster is at rest; one that a fault ends is followed by another.
///
/// # Panics
///
/// When the cluster does not come to rest.
pub(crate) async fn run_to_rest(world: &World, faults: &Faults, operator: &mut Operator) {
    run_until(world, faults, operator, || false).await;
}

/// The same, but the wait is short in a state that is known to be one of rest.
pub(crate) async fn run_to(known: &End, world: &World, faults: &Faults, operator: &mut Operator) {
    let is_known = || !crate::cluster::sweeps_all() && faults.left().is_empty() && end::of(world) == *known;
    run_until(world, faults, operator, is_known).await;
}

async fn run_until(world: &World, faults: &Faults, operator: &mut Operator, is_known: impl Fn() -> bool) {
    /// Longer than a change takes to wake the operator, and than it waits after a call that failed.
    const QUIET: Duration = Duration::from_secs(6);
    /// Longer than any wait after which the operator may go on by itself: the longest are ten minutes.
    const REST: Duration = Duration::from_secs(13 * 60);
    /// No scenario takes longer.
    const LONGEST: Duration = Duration::from_secs(4 * 60 * 60);
    let started = tokio::time::Instant::now();
    if operator.image != world.image() || operator.default_broker != default_broker::of_chart(world) {
        *operator = Operator::start(world, faults);
    }
    let mut quiet = Duration::ZERO;
    while quiet < REST && !(quiet == QUIET && is_known()) {
        let before = state(world);
        let stopped = tokio::time::timeout(QUIET, faults.stop.notified()).await.is_ok();
        if stopped {
            *operator = Operator::start(world, faults);
        }
        // A dead operator changes nothing, which would pass for rest.
        let is_killed = operator.life.ended.load(Ordering::SeqCst);
        assert!(is_killed || !operator.task.is_finished(), "the operator has ended by itself");
        quiet = if stopped || state(world) != before { Duration::ZERO } else { quiet + QUIET };
        assert!(
            started.elapsed() < LONGEST,
            "no rest; what changed last:\n{}",
            end::recent(world, 12).join("\n")
        );
    }
}

/// What changes while anything happens.
pub(crate) fn state(world: &World) -> (u64, u64) {
    (world.server.read().revision_of_state(), world.brokers().revision)
}

impl Life {
    fn ended(&self) -> bool {
        self.ended.load(Ordering::SeqCst)
    }

    /// Ends the operator in the middle of a call, to which no answer will come.
    async fn end<T>(self) -> T {
        self.ended.store(true, Ordering::SeqCst);
        self.faults.stop.notify_one();
        std::future::pending().await
    }

    /// Makes a write, and notes it if it changed anything.
    fn noted<T>(&self, write: String, make: impl FnOnce() -> T) -> T {
        let before = state(&self.world);
        let answer = make();
        if state(&self.world) != before {
            self.faults.note(write);
        }
        answer
    }

    fn has_rights(&self, path: &str) -> bool {
        let Some(namespace) = path.split('/').skip_while(|step| *step != "namespaces").nth(1) else {
            return false;
        };
        let is_there = |name| self.world.server.read().get(named("RoleBinding"), namespace, name).is_some();
        namespace != CLOSED && self.binding.as_deref().is_none_or(is_there)
    }

    async fn api_call(
        self,
        server: Arc<Server>,
        request: Request<Bytes>,
    ) -> Result<Response<Body>, tower::BoxError> {
        if self.ended() {
            return std::future::pending().await;
        }
        let lacks_role_rights = request.uri().path().starts_with("/apis/rbac.")
            && get(&self.world, "ConfigMap", NO_ROLES).is_object();
        if lacks_role_rights || (self.is_confined && !self.has_rights(request.uri().path())) {
            return Ok(refused(&Refusal::forbidden("the operator cannot do that there")));
        }
        if let Some(delay) = self.faults.delay(request.uri().path()).filter(|_| !request.method().is_safe()) {
            let late = tokio::time::sleep(delay).map(move |()| server.answer(request));
            return Ok(tokio::spawn(late).await?);
        }
        let Some(write) = write(&request) else { return Ok(server.answer(request)) };
        let Some(fault) = self.faults.at(&write, || server.would_change(copy(&request))) else {
            return Ok(self.noted(write, || server.answer(request)));
        };
        let lost = || -> tower::BoxError { std::io::Error::from(std::io::ErrorKind::TimedOut).into() };
        match fault {
            WriteFailure::StopBefore => self.end().await,
            WriteFailure::StopAfter => {
                drop(self.noted(write, || server.answer(request)));
                self.end().await
            }
            WriteFailure::Conflict => {
                Ok(refused(&Refusal::conflict("the object has been modified: a fault of the test")))
            }
            WriteFailure::LostCall => Err(lost()),
            WriteFailure::LostAnswer => {
                drop(self.noted(write, || server.answer(request)));
                Err(lost())
            }
            WriteFailure::Forbidden => {
                Ok(refused(&Refusal::forbidden("cannot do that: a fault of the test")))
            }
            WriteFailure::Internal => Ok(refused(&Refusal::internal())),
        }
    }

    async fn broker_call<T>(
        self,
        address: PodAddress,
        write: Option<String>,
        call: impl Fn(&mut Brokers) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        if self.ended() {
            return std::future::pending().await;
        }
        let pod = format!("{}-cmq-{}", address.broker, address.ordinal);
        let lost = || CallError::Unreachable { pod: pod.clone(), problem: "a fault of the test".into() };
        let refused = |status: u16, code: &str| CallError::Refused {
            pod: pod.clone(),
            status,
            code: code.into(),
            message: "a fault of the test".into(),
        };
        let tried = &call;
        let changes = || {
            let mut copy = self.world.brokers().clone();
            let before = copy.revision;
            drop(tried(&mut copy));
            copy.revision != before
        };
        let call = |world: &World| world.tell(tried);
        let Some(write) = write else { return call(&self.world) };
        match self.faults.at(&write, changes) {
            None => self.noted(write, || call(&self.world)),
            Some(WriteFailure::StopBefore) => self.end().await,
            Some(WriteFailure::StopAfter) => {
                drop(self.noted(write, || call(&self.world)));
                self.end().await
            }
            Some(WriteFailure::LostCall) => Err(lost()),
            Some(WriteFailure::LostAnswer) => {
                drop(self.noted(write, || call(&self.world)));
                Err(lost())
            }
            Some(WriteFailure::Conflict) => Err(refused(503, "busy")),
            Some(WriteFailure::Forbidden) => Err(refused(403, "forbidden")),
            Some(WriteFailure::Internal) => Err(refused(500, "internal")),
        }
    }
}

fn copy(request: &Request<Bytes>) -> Request<Bytes> {
    let copy = Request::builder().method(request.method()).uri(request.uri()).body(request.body().clone());
    let mut copy = copy.expect("the parts are right");
    *copy.headers_mut() = request.headers().clone();
    copy
}

/// The name of a write; nothing for reads, and for events, which nothing depends on.
fn write(request: &Request<Bytes>) -> Option<String> {
    if request.method().is_safe() {
        return None;
    }
    let call = Call::parse(copy(request), &[]).ok().filter(|call| call.kind.name != "Event")?;
    let name = if call.name.is_empty() {
        let body: serde_json::Value = serde_json::from_slice(request.body()).unwrap_or_default();
        body["metadata"]["name"].as_str().unwrap_or_default().to_owned()
    } else {
        call.name
    };
    let part = if call.status { "/status" } else { "" };
    Some(format!("{:?} {} {}/{name}{part}", call.verb, call.kind.name, call.namespace))
}

impl Clock for Life {
    fn now(&self) -> Timestamp {
        self.world.server.read().now()
    }
}

impl BrokerConnector for Life {
    fn info<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, BrokerInfo> {
        self.clone().broker_call(pod.clone(), None, |brokers| brokers.info(pod)).boxed()
    }

    fn declare<'a>(&'a self, pod: &'a PodAddress, request: &'a DeclareRequest) -> Reply<'a, DeclareAnswer> {
        let write = format!("declare {}/{}", pod.namespace, pod.broker);
        self.clone().broker_call(pod.clone(), Some(write), |brokers| brokers.declare(pod, request)).boxed()
    }

    fn problems<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, cmq_admin::problems::ProblemList> {
        self.clone().broker_call(pod.clone(), None, move |brokers| brokers.problems(pod)).boxed()
    }

    fn queues<'a>(&'a self, pod: &'a PodAddress, cursor: Option<&'a str>) -> Reply<'a, QueueList> {
        if self.world.brokers().endless.as_ref() == Some(&pod.broker) {
            let page = QueueList { queues: Vec::new(), cursor: Some("more".into()), at_ms: 0 };
            return tokio::time::sleep(Duration::from_secs(4)).map(|()| Ok(page)).boxed();
        }
        self.clone().broker_call(pod.clone(), None, move |brokers| brokers.queues(pod, cursor)).boxed()
    }

    fn queue<'a>(&'a self, pod: &'a PodAddress, name: &'a str) -> Reply<'a, QueueDetails> {
        self.clone().broker_call(pod.clone(), None, move |brokers| brokers.queue(pod, name)).boxed()
    }

    fn schedules<'a>(&'a self, pod: &'a PodAddress, _cursor: Option<&'a str>) -> Reply<'a, SchedulePage> {
        self.clone().broker_call(pod.clone(), None, move |brokers| brokers.schedules(pod)).boxed()
    }

    fn declare_topics<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a topics::DeclareTopicsRequest,
    ) -> Reply<'a, topics::DeclareTopicsResponse> {
        let write = format!("declare topics {}/{}", pod.namespace, pod.broker);
        self.clone()
            .broker_call(pod.clone(), Some(write), |brokers| brokers.declare_topics(pod, request))
            .boxed()
    }

    fn subscriptions<'a>(
        &'a self,
        pod: &'a PodAddress,
        cursor: Option<&'a str>,
    ) -> Reply<'a, topics::SubscriptionList> {
        self.clone().broker_call(pod.clone(), None, move |brokers| brokers.subscriptions(pod, cursor)).boxed()
    }

    fn set_grants<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a GrantsRequest,
    ) -> Reply<'a, HandoverResponse> {
        let write = format!("set grants of {}", request.name);
        self.clone().broker_call(pod.clone(), Some(write), |brokers| brokers.set_grants(pod, request)).boxed()
    }

    fn has_self_service<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, bool> {
        self.clone().broker_call(pod.clone(), None, |brokers| brokers.has_self_service(pod)).boxed()
    }

    fn hand_over<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a HandoverRequest,
    ) -> Reply<'a, HandoverResponse> {
        let write = format!("hand over {}", request.from);
        self.clone().broker_call(pod.clone(), Some(write), |brokers| brokers.hand_over(pod, request)).boxed()
    }

    fn members<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, MembersAnswer> {
        self.clone().broker_call(pod.clone(), None, |brokers| brokers.members(pod)).boxed()
    }

    fn finish_upgrade<'a>(&'a self, pod: &'a PodAddress) -> Reply<'a, EngineInfo> {
        let write = format!("finish {}/{}", pod.namespace, pod.broker);
        self.clone().broker_call(pod.clone(), Some(write), |brokers| brokers.finish_upgrade(pod)).boxed()
    }

    fn set_members<'a>(
        &'a self,
        pod: &'a PodAddress,
        request: &'a MembersRequest,
    ) -> Reply<'a, MembersAnswer> {
        let write = format!("members {}/{}", pod.namespace, pod.broker);
        let call = |brokers: &mut Brokers| brokers.set_members(pod, request);
        self.clone().broker_call(pod.clone(), Some(write), call).boxed()
    }
}
