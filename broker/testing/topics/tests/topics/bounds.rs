//! Subscriptions at their bounds: volumes shrink, a quota is exceeded, a subscription is deleted, and a backlog expires.
//!
//! Each subscriber has a topic of its own, so the response to a publish tells whether the subscription took the message in.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use cmq_admin::names::Naming;
use cmq_admin::topics::{SubscriptionStatus, WhenBacklogFull};
use cmq_base::testing::share;
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::MessageQuery;
use cmq_declarations::declare::{Leaving, QueueDeclaration, Takeover};
use cmq_engine::attributes::{QueueSettings, RETENTION_SECONDS};
use cmq_engine::catalogue::{DeletionPolicy, Labels, Realm};
use cmq_engine::command::StaleHandle;
use cmq_engine::ledger::RemovalCause;
use cmq_model::QueueDefinition;
use cmq_service::Service;
use cmq_service::testing::topics::{self, set_bounds, set_quotas};
use cmq_sim::finding::{Finding, Verdict};
use cmq_topics::faults::{self, Fault};
use cmq_topics::{
    BACKLOG_RETENTION, DeduplicationScope, Dialect, LEASE, Subscription, SubscriptionKey,
    SubscriptionSettings, Target, TopicError, TopicSettings, with_backlog_policy,
};
use futures_util::future::join_all;
use serde_json::json;
use tokio::time::{advance, sleep, timeout};

use crate::audit::{Audit, Books, NO_COPY_LEAVES_EARLY};
use crate::cluster::{Cluster, SECOND};
use crate::history::SMALL_BYTES;
use crate::plan::{Engine, Plan};
use crate::queue::{AMPLE, Queue};
use crate::run::simulate;
use crate::{QUICK_SEEDS, number_in, storm};

const NOTHING_IS_MISSED: &str = "a subscriber that keeps up misses nothing while there is room";
const DECLARED_MISSES_NOTHING: &str = "a declared subscription of the topic's own team misses nothing";
const BOUNDS_STOP_INTAKE: &str = "a bound stops intake";
const REDRIVEN_ONCE: &str = "two redrives at once deliver each copy once";
const COUNTS_ARE_REPLICATED: &str = "all replicas have the same ledgers, also after a restart";

const BACKLOG_MAX: u64 = 60;
/// Twice this quota is about thirty messages.
const QUOTAS: &str = "[{namespace: bank, backlog: 16Ki}]";
/// Even if each lasts a day, no copy reaches an age limit.
const FAULTS: usize = 5;
/// Longer than the service overlooks a loss of space.
pub(crate) const LASTING: Duration = Duration::from_secs(70);
const DEAD_LETTERS: &str = "dead";
const LONG_SEEDS: Range<u64> = QUICK_SEEDS.end..16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    /// Another team's consumer, which keeps up and keeps rewind history.
    Rewinding,
    /// Its queue is too small for the messages, so they are parked.
    Parking,
    /// Its queue is missing, and its backlog overflows into a dead-letter queue.
    Overflowing,
    /// It is abandoned, and then deleted.
    Deleted,
    /// Its queue is missing until its backlog has expired.
    Expiring,
    /// It is declared by the team of its FIFO topic, and abandoned until its queue is declared too.
    Declared,
}

struct Subscriber {
    role: Role,
    topic: &'static str,
    queue: &'static str,
    /// The numbers of acknowledged messages that the subscription took in.
    taken: RefCell<BTreeSet<u64>>,
    missed: Cell<u64>,
    /// Publishes that its full backlog has refused.
    refused: Cell<u64>,
    consumed: RefCell<BTreeSet<u64>>,
}

struct Run {
    cluster: Arc<Cluster>,
    audit: Audit,
    /// In the order of [`Role`].
    subscribers: [Subscriber; 6],
    is_publishing: Cell<bool>,
}

/// Gives a process the bounds that these runs reach.
pub(crate) async fn enforce(service: Service) {
    service.queues().set_naming(Naming::PerNamespace);
    set_bounds(&service, BACKLOG_MAX, u64::MAX);
    set_quotas(&service, QUOTAS);
    loop {
        service.topics().refresh_quota_usage().await;
        sleep(SECOND).await;
    }
}

impl Run {
    fn new(cluster: Arc<Cluster>) -> Self {
        let subscribers = [
            (Role::Rewinding, "shop__events", "bank__ledger"),
            (Role::Parking, "parking", "small"),
            (Role::Overflowing, "overflowing", "late"),
            (Role::Deleted, "deleted", "temporary"),
            (Role::Expiring, "expiring", "never"),
            (Role::Declared, "shop__orders.fifo", "shop__invoices"),
        ];
        let subscribers = subscribers.map(|(role, topic, queue)| Subscriber {
            role,
            topic,
            queue,
            taken: RefCell::default(),
            missed: Cell::new(0),
            refused: Cell::new(0),
            consumed: RefCell::default(),
        });
        Self { audit: Audit::new(&cluster), cluster, subscribers, is_publishing: Cell::new(true) }
    }

    fn subscriber(&self, role: Role) -> &Subscriber {
        &self.subscribers[role as usize]
    }

    fn queue(&self, role: Role) -> Queue {
        Queue::new(&self.cluster, self.subscriber(role).queue.into())
    }

    async fn script(&self) -> Verdict {
        self.cluster.start();
        self.subscribe_all().await;
        self.audit.allow(RemovalCause::HistoryDropped);
        let consumers = [Role::Rewinding, Role::Parking, Role::Overflowing, Role::Declared]
            .map(|role| self.consume(role));
        let phases = async {
            let troubles = async {
                let verdict = match self.overlook_troubles().await {
                    Ok(()) => self.reach_bounds().await,
                    broken => broken,
                };
                self.is_publishing.set(false);
                verdict
            };
            tokio::join!(troubles, join_all(self.subscribers.iter().map(|one| self.publish(one)))).0?;
            self.unblock().await?;
            self.redrive_parked_twice().await?;
            self.redrive_dead_letters_with_crashes().await;
            self.check_arrivals().await?;
            self.expire().await?;
            self.compare_replicas().await
        };
        tokio::select! {
            biased;
            verdict = phases => verdict,
            _ = join_all(consumers) => unreachable!("consumers do not end"),
        }
    }

    async fn subscribe_all(&self) {
        self.cluster.retry(async |service| declare_teams(&service).await).await;
        Queue::new(&self.cluster, DEAD_LETTERS.into()).create(AMPLE).await;
        self.queue(Role::Parking).create(AMPLE).await;
        self.queue(Role::Parking).limit(AMPLE, SMALL_BYTES).await;
        for one in self.subscribers.iter().filter(|one| !matches!(one.role, Role::Rewinding | Role::Declared))
        {
            let subscribe = self.cluster.retry(async |service| {
                let labels = with_backlog_policy(&Labels::default(), Some(WhenBacklogFull::Suspend));
                match service.topics().create_topic(one.topic, TopicSettings::default(), labels).await {
                    Ok(_) | Err(TopicError::TopicExists(_)) => {}
                    Err(error) => return Err(error),
                }
                let dialect = if one.role == Role::Deleted { Dialect::Sns } else { Dialect::Cmq };
                let target = Target::Queue(one.queue.into());
                let mut settings =
                    SubscriptionSettings::new(dialect, service.topics().default_origin(), target);
                settings.dead_letter_queue = (one.role == Role::Overflowing).then(|| DEAD_LETTERS.into());
                service.topics().subscribe(one.topic, Some(one.queue), settings, Labels::default()).await
            });
            subscribe.await;
        }
    }

    async fn publish(&self, to: &Subscriber) {
        for number in (0..).take_while(|_| self.is_publishing.get()) {
            let message = topics::message(&format!("{number:0width$}", width = SMALL_BYTES as usize + 1));
            let publish = async {
                self.cluster.service().await.topics().publisher(to.topic).await?.publish(vec![message]).await
            };
            match publish.await.as_deref() {
                Ok([Ok(published)]) if published.matched == 0 => to.missed.set(to.missed.get() + 1),
                Ok([Ok(_)]) => _ = to.taken.borrow_mut().insert(number),
                Ok([Err(ServiceError::BacklogFull(_))]) => to.refused.set(to.refused.get() + 1),
                _ => {}
            }
            sleep(Duration::from_millis(self.cluster.rng().u64(..2_000))).await;
        }
    }

    async fn consume(&self, role: Role) {
        let Subscriber { queue, consumed, .. } = self.subscriber(role);
        loop {
            let service = self.cluster.service().await;
            let Ok(batch) =
                service.queues().receive(queue, 16, Some(5 * SECOND), Some(2 * SECOND), &mut share()).await
            else {
                sleep(SECOND).await;
                continue;
            };
            let numbers = batch.iter().map(|it| str::from_utf8(&it.body).unwrap().parse::<u64>().unwrap());
            consumed.borrow_mut().extend(numbers);
            let handles = Vec::from_iter(batch.iter().map(|it| it.receipt_handle.as_str()));
            _ = service.queues().delete(queue, &handles, StaleHandle::Refuse).await;
        }
    }

    async fn shrink_volumes(&self, nodes: impl Iterator<Item = u64> + Clone, duration: Duration) {
        let set =
            |is_shrunk| nodes.clone().for_each(|node| self.cluster.machines[&node].set_shrunk(is_shrunk));
        set(true);
        sleep(duration).await;
        set(false);
    }

    /// Brokers fail, and all volumes shrink for a moment. None of that suspends a live subscription.
    async fn overlook_troubles(&self) -> Verdict {
        let (mut rng, nodes) = (self.cluster.rng(), 1..=self.cluster.plan.nodes);
        for _ in 0..FAULTS {
            sleep(5 * SECOND).await;
            self.shrink_volumes(nodes.clone(), rng.u32(1..5) * SECOND).await;
            sleep(2 * SECOND).await;
            storm::fail(&self.cluster, rng.u64(nodes.clone()), &mut rng).await;
            self.cluster.start();
        }
        self.cluster.network.lock().unwrap().calm();
        self.misses_nothing(Role::Parking)
    }

    /// One volume or all of them shrink for long, and a subscription is deleted at its bound.
    async fn reach_bounds(&self) -> Verdict {
        let nodes = self.cluster.plan.nodes;
        self.shrink_volumes(if self.cluster.rng().bool() { 1 } else { nodes }..=nodes, LASTING + 10 * SECOND)
            .await;
        for role in [Role::Parking, Role::Deleted, Role::Expiring] {
            require(self.subscriber(role).missed.get() > 0, BOUNDS_STOP_INTAKE, || {
                format!("{role:?} missed nothing")
            })?;
        }
        let deleted = self.subscriber(Role::Deleted);
        self.audit.allow(RemovalCause::QueueDeleted);
        let unsubscribe = self.cluster.retry(async |service| {
            match service.topics().unsubscribe(deleted.topic, SubscriptionKey::Name(deleted.queue)).await {
                Err(TopicError::SubscriptionMissing) => Ok(()),
                other => other,
            }
        });
        unsubscribe.await;
        sleep(5 * SECOND).await;
        let status = self.status(Role::Parking).await;
        require(status.suspended_since_ms.is_none(), NOTHING_IS_MISSED, || format!("{status:?}"))?;
        self.misses_nothing(Role::Rewinding)?;
        let dropped = self.books(1).await.removed[&RemovalCause::HistoryDropped];
        require(dropped > 0, BOUNDS_STOP_INTAKE, || "rewind history grows without bound".into())
    }

    fn misses_nothing(&self, role: Role) -> Verdict {
        let missed = self.subscriber(role).missed.get();
        require(missed == 0, NOTHING_IS_MISSED, || format!("{role:?} missed {missed}"))
    }

    /// The declared subscription has refused publishes where the others have missed them, and now gets its queue.
    async fn unblock(&self) -> Verdict {
        let Subscriber { missed, refused, .. } = self.subscriber(Role::Declared);
        require(missed.get() == 0, DECLARED_MISSES_NOTHING, || format!("it missed {}", missed.get()))?;
        require(refused.get() > 0, BOUNDS_STOP_INTAKE, || {
            "the declared subscription refused nothing".into()
        })?;
        self.cluster.retry(async |service| declare_queue(&service, "shop", "invoices", 0).await).await;
        Ok(())
    }

    async fn redrive_parked_twice(&self) -> Verdict {
        sleep(LEASE + 5 * SECOND).await;
        self.queue(Role::Parking).limit(AMPLE, AMPLE).await;
        let (parked, outbox) =
            (self.status(Role::Parking).await.parked, self.subscription(Role::Parking).await);
        let entered = async || self.books(1).await.sum(outbox.id, |ledger| ledger.entered);
        let before = entered().await;
        let redrive = async || {
            while self.status(Role::Parking).await.parked > 0 {
                let service = self.cluster.service().await;
                let subscription =
                    service.topics().subscription("parking", SubscriptionKey::Name("small")).await.unwrap();
                if service.triage().redrive_parked(&subscription, MessageQuery::all(20)).await.is_err() {
                    sleep(SECOND).await;
                }
            }
        };
        tokio::join!(redrive(), redrive());
        sleep(SECOND).await;
        let sent = entered().await - before;
        require(sent == parked, REDRIVEN_ONCE, || format!("{parked} parked copies became {sent}"))
    }

    async fn redrive_dead_letters_with_crashes(&self) {
        let (dead_letters, mut rng) = (Queue::new(&self.cluster, DEAD_LETTERS.into()), self.cluster.rng());
        assert!(dead_letters.messages().await > 0, "the backlog has overflowed");
        self.queue(Role::Overflowing).create(AMPLE).await;
        sleep(10 * SECOND).await;
        let redrive = async || {
            while dead_letters.messages().await > 0 {
                let service = self.cluster.service().await;
                if service
                    .triage()
                    .redrive_dead_copies(DEAD_LETTERS, None, MessageQuery::all(10))
                    .await
                    .is_err()
                {
                    sleep(SECOND).await;
                }
            }
        };
        let crashes = async {
            for _ in 0..2 {
                let victim = rng.u64(1..=self.cluster.plan.nodes);
                for _ in 0..rng.u8(1..12) {
                    _ = timeout(SECOND / 2, self.cluster.machines[&victim].writes.notified()).await;
                }
                self.cluster.crash(victim);
                self.cluster.start();
                sleep(2 * SECOND).await;
            }
        };
        tokio::join!(redrive(), redrive(), crashes);
    }

    /// Each message that a subscription took in has reached its consumer, still waits, or is counted with the deleted subscription.
    async fn check_arrivals(&self) -> Verdict {
        sleep(LEASE + 10 * SECOND).await;
        for one in &self.subscribers {
            let accounted = match one.role {
                Role::Deleted => self.books(1).await.removed[&RemovalCause::QueueDeleted],
                Role::Expiring => self.status(one.role).await.backlog,
                _ => 0,
            };
            let absent = Vec::from_iter(one.taken.borrow().difference(&one.consumed.borrow()).copied());
            require(absent.len() as u64 <= accounted, NO_COPY_LEAVES_EARLY, || {
                format!("{:?} lacks {absent:?}, and accounts for {accounted}", one.role)
            })?;
        }
        Ok(())
    }

    /// A backlog outlasts the 14 days after which a dead-letter queue would get it, and is counted when its outbox's retention ends.
    async fn expire(&self) -> Verdict {
        let waiting = self.status(Role::Expiring).await.backlog;
        advance(BACKLOG_RETENTION).await;
        sleep(10 * SECOND).await;
        self.audit.allow(RemovalCause::Expired);
        advance(BACKLOG_RETENTION).await;
        sleep(10 * SECOND).await;
        let status = self.status(Role::Expiring).await;
        let is_counted = status.backlog == 0 && status.dropped == status.missed + waiting;
        require(is_counted, NO_COPY_LEAVES_EARLY, || format!("{waiting} waited: {status:?}"))
    }

    async fn compare_replicas(&self) -> Verdict {
        let before = self.books(1).await;
        self.cluster.machines.keys().for_each(|node| self.cluster.crash(*node));
        self.cluster.start();
        sleep(10 * SECOND).await;
        for node in self.cluster.machines.keys() {
            let after = self.books(*node).await;
            require(after == before, COUNTS_ARE_REPLICATED, || {
                format!("node {node} has {after:?}, not {before:?}")
            })?;
        }
        Ok(())
    }

    async fn books(&self, node: u64) -> Books {
        self.audit.books(node).await.expect("the node runs")
    }

    async fn subscription(&self, role: Role) -> Arc<Subscription> {
        let topic = Some(self.subscriber(role).topic);
        self.cluster.retry(async |service| service.topics().subscriptions(topic).await).await.remove(0)
    }

    async fn status(&self, role: Role) -> SubscriptionStatus {
        let status = self.cluster.retry(async |service| {
            let subscriptions = service.topics().subscriptions(Some(self.subscriber(role).topic)).await?;
            Ok::<_, TopicError>(service.topics().subscription_statuses(&subscriptions).await?)
        });
        status.await.remove(0)
    }
}

async fn declare_queue(
    service: &Service,
    namespace: &str,
    name: &str,
    rewind_seconds: u32,
) -> Result<(), String> {
    let queue = QueueDeclaration {
        name: format!("{namespace}__{name}").into(),
        owner: Realm::Cluster.object(namespace, name),
        declarer: None,
        links: Default::default(),
        takeover: Takeover::Nothing,
        definition: QueueDefinition {
            deletion_policy: DeletionPolicy::Delete,
            settings: QueueSettings {
                retention_seconds: *RETENTION_SECONDS.end(),
                rewind_seconds,
                ..QueueSettings::default()
            },
            ..QueueDefinition::default()
        },
    };
    let problems =
        service.declarations().declare_queues(Realm::Cluster, &[queue], Leaving::Named(&[])).await.problems;
    if problems.is_empty() { Ok(()) } else { Err(format!("{problems:?}")) }
}

/// The topics of `shop`: `events`, to which the queue `ledger` of `bank` subscribes, and `orders` with a subscription of its own.
async fn declare_teams(service: &Service) -> Result<(), String> {
    declare_queue(service, "bank", "ledger", *RETENTION_SECONDS.end()).await?;
    let [events, orders, ledger, invoices] =
        [("shop", "events"), ("shop", "orders"), ("bank", "ledger"), ("shop", "invoices")]
            .map(|(namespace, name)| json!({"namespace": namespace, "name": name}));
    let request = json!({
        "topics": [
            {"object": events, "topicName": "events", "subscribers": ["bank"]},
            {"object": orders, "topicName": "orders.fifo", "fifo": DeduplicationScope::Queue, "contentBasedDeduplication": true},
        ],
        "subscriptions": [
            {"object": ledger, "topic": events, "target": {"queue": "ledger"}},
            {"object": invoices, "topic": orders, "target": {"queue": "invoices"}},
        ],
    });
    let request = serde_json::from_value(request).unwrap();
    match service.topics().declare_topics(Realm::Cluster, &request).await {
        Ok(outcomes) if outcomes.problems().count() == 0 => Ok(()),
        other => Err(format!("{other:?}")),
    }
}

fn require(holds: bool, rule: &'static str, detail: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(Finding::new(rule, detail())) }
}

fn run(seed: u64, fault: Option<Fault>) -> Option<Finding> {
    faults::activate(fault);
    let script = |cluster| async {
        let run = Run::new(cluster);
        run.audit.watch(run.script()).await
    };
    simulate(seed, Plan { engine: Engine::New, has_low_bounds: true, ..Plan::new(seed) }, script).finding
}

#[test]
fn a_few_seeds_lose_nothing_at_the_bounds() {
    for seed in number_in("CMQ_TEST_SEED").map_or(QUICK_SEEDS, |seed| seed..seed + 1) {
        assert_eq!(run(seed, None), None, "seed {seed}");
    }
}

#[test]
#[ignore = "takes a minute: `.ci/run simulations` runs it"]
fn many_seeds_lose_nothing_at_the_bounds() {
    for seed in number_in("CMQ_TEST_SEEDS").map_or(LONG_SEEDS, |count| 0..count) {
        assert_eq!(run(seed, None), None, "seed {seed}");
    }
}

#[test]
fn each_planted_bug_breaks_its_rule() {
    for (fault, rule) in [
        (Fault::ParkedEvicted, NO_COPY_LEAVES_EARLY),
        (Fault::HistorySuspends, NOTHING_IS_MISSED),
        (Fault::DeclaredSuspended, DECLARED_MISSES_NOTHING),
    ] {
        assert_eq!(run(0, Some(fault)).map(|finding| finding.rule), Some(rule), "{fault:?}");
    }
}
