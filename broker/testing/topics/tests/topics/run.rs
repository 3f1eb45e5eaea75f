//! One run, phase by phase.

use std::cell::RefCell;
use std::sync::{Arc, Once};
use std::time::Duration;

use cmq_cluster::walk::MessageQuery;
use cmq_engine::catalogue::Labels;
use cmq_engine::version::ENGINE_VERSIONS;
use cmq_service::Service;
use cmq_service::testing::topics;
use cmq_sim::finding::{Finding, Verdict};
use cmq_topics::faults::{self, Fault};
use cmq_topics::{
    DeduplicationScope, LEASE, Subscription, SubscriptionKey, SubscriptionSettings, Target, TopicError,
    TopicSettings,
};
use fastrand::Rng;
use tokio::runtime::Builder;
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{advance, sleep};

use crate::audit::Audit;
use crate::cluster::{Cluster, SECOND};
use crate::consumer::{Consumer, provide_dead_letter_queue};
use crate::history::{Event, Events, Phase};
use crate::plan::{Engine, Kind, Plan, Subscriber, Topic};
use crate::queue::{AMPLE, Queue};
use crate::{checker, endpoint, publisher, storm};

/// Message groups of each topic.
const GROUPS: usize = 2;
/// Rounds in which all queues must become empty.
const DRAIN_ROUNDS: usize = 20;
/// The jump of the clock in each round, which ends every back-off.
const DRAIN_JUMP: Duration = Duration::from_hours(1);

thread_local! {
    /// The first panic of a run. Tokio catches those of tasks, and the dispatchers do not pass them on.
    static PANIC: RefCell<Option<String>> = const { RefCell::new(None) };
}

pub(crate) struct Report {
    pub(crate) events: Events,
    pub(crate) finding: Option<Finding>,
}

pub(crate) fn run(seed: u64, fault: Option<Fault>) -> Report {
    faults::activate(fault);
    let plan = Plan::new(seed);
    // These runs purge and delete only empty queues, so they allow no removal.
    let script = |cluster| async move { Audit::new(&cluster).watch(phases(cluster)).await };
    let Report { events, finding } = simulate(seed, plan.clone(), script);
    Report { finding: finding.or_else(|| checker::check(&plan, &events).err()), events }
}

/// Runs a script on a new cluster.
pub(crate) fn simulate<F: Future<Output = Verdict> + 'static>(
    seed: u64,
    plan: Plan,
    script: impl FnOnce(Arc<Cluster>) -> F,
) -> Report {
    watch_panics();
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    LocalSet::new().block_on(&runtime, async {
        let cluster = Cluster::new(plan, Rng::with_seed(!seed));
        let ending = spawn_local(script(cluster.clone())).await;
        let events = cluster.history.take();
        let finding = match PANIC.take() {
            Some(panic) => Some(Finding::new("nothing panics", panic)),
            None => ending.unwrap().err(),
        };
        Report { events, finding }
    })
}

fn watch_panics() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            PANIC.with_borrow_mut(|first| _ = first.get_or_insert_with(|| info.to_string()));
            print(info);
        }));
    });
}

async fn phases(cluster: Arc<Cluster>) -> Verdict {
    let begin = |phase| cluster.history.add(Event::Began(phase));
    cluster.start();
    spawn_local(await_raise(cluster.clone()));
    for topic in Topic::ALL {
        create_topic(&cluster, topic).await;
    }
    for subscriber in &cluster.plan.subscribers {
        subscribe(&cluster, *subscriber).await;
    }
    begin(Phase::Storm);
    for topic in Topic::ALL {
        (0..GROUPS).for_each(|group| _ = spawn_local(publisher::run(cluster.clone(), topic, group)));
    }
    storm::run(&cluster).await;
    begin(Phase::Recovery);
    sleep(LEASE + 5 * SECOND).await;
    assert_eq!(cluster.history.is_raised(), cluster.plan.engine != Engine::Old, "the engine version");
    begin(Phase::Calm);
    sleep(2 * checker::PROMPTLY).await;
    begin(Phase::Drain);
    sleep(checker::PROMPTLY).await;
    for subscriber in &cluster.plan.subscribers {
        drain(&cluster, subscriber).await?;
    }
    begin(Phase::Redrive);
    for subscriber in &cluster.plan.subscribers {
        redrive(&cluster, subscriber).await;
        drain(&cluster, subscriber).await?;
    }
    Ok(())
}

async fn await_raise(cluster: Arc<Cluster>) {
    for id in cluster.machines.keys() {
        let ask = async || {
            cluster.handle(*id)?.query(|driver| driver.has_reached_engine(*ENGINE_VERSIONS.end())).await.ok()
        };
        while ask().await != Some(true) {
            sleep(SECOND).await;
        }
    }
    cluster.history.add(Event::Raised);
}

pub(crate) async fn create_topic(cluster: &Cluster, topic: Topic) {
    let scope = cluster.rng().choice([DeduplicationScope::Queue, DeduplicationScope::MessageGroup]);
    let fifo = scope.filter(|_| topic == Topic::Fifo);
    let settings =
        TopicSettings { fifo, content_based_deduplication: fifo.is_some(), ..TopicSettings::default() };
    let create = cluster.retry(async |service| {
        match service.topics().create_topic(&topic.name(), settings.clone(), Labels::default()).await {
            Err(TopicError::TopicExists(_)) => Ok(()),
            other => other.map(drop),
        }
    });
    create.await;
}

/// Makes the queues and the subscription of a subscriber, and starts its scripts.
pub(crate) async fn subscribe(cluster: &Arc<Cluster>, subscriber: Subscriber) {
    for depth in (0..subscriber.queues()).rev() {
        let queue = Queue::new(cluster, subscriber.queue(depth));
        queue.create(AMPLE).await;
        if depth + 1 < subscriber.queues() {
            queue.bind(subscriber.queue(depth + 1)).await;
        }
        spawn_local(Consumer::new(cluster, subscriber, depth).run());
    }
    let is_endpoint = subscriber.kind == Kind::Endpoint;
    let target =
        if is_endpoint { topics::endpoint(subscriber.name) } else { Target::Queue(subscriber.queue(0)) };
    let subscribe = cluster.retry(async |service| {
        let mut settings =
            SubscriptionSettings::new(subscriber.dialect, service.topics().default_origin(), target.clone());
        settings.delivery.retry = subscriber.retry;
        settings.dead_letter_queue = subscriber.dead_letter_queue();
        service
            .topics()
            .subscribe(&subscriber.topic.name(), Some(subscriber.name), settings, Labels::default())
            .await
    });
    subscribe.await;
    spawn_local(provide_dead_letter_queue(cluster.clone(), subscriber));
    if is_endpoint {
        spawn_local(endpoint::run(cluster.clone(), subscriber));
    }
}

/// A service with its own view of a subscription. The brokers must be well.
async fn look_up(cluster: &Cluster, subscriber: &Subscriber) -> (Service, Arc<Subscription>) {
    let (service, key) = (cluster.service().await, SubscriptionKey::Name(subscriber.name));
    let subscription = service.topics().subscription(&subscriber.topic.name(), key).await.unwrap();
    (service, subscription)
}

/// Waits until nothing is on its way to a subscriber.
pub(crate) async fn drain(cluster: &Arc<Cluster>, subscriber: &Subscriber) -> Verdict {
    for _ in 0..DRAIN_ROUNDS {
        let (service, subscription) = look_up(cluster, subscriber).await;
        let status = service.topics().subscription_statuses(&[subscription]).await.unwrap().remove(0);
        let mut left = status.backlog;
        for depth in 0..subscriber.queues() {
            left += Queue::new(cluster, subscriber.queue(depth)).messages().await;
        }
        if left == 0 {
            cluster.history.add(Event::Dropped(subscriber.name, status.dropped));
            return Ok(());
        }
        sleep(SECOND).await;
        advance(DRAIN_JUMP).await;
        sleep(2 * SECOND).await;
    }
    Err(Finding::new("backlogs drain", format!("copies still wait for {}, which is well", subscriber.name)))
}

async fn redrive(cluster: &Cluster, subscriber: &Subscriber) {
    let (service, subscription) = look_up(cluster, subscriber).await;
    let all = || MessageQuery::all(100);
    while service.triage().redrive_parked(&subscription, all()).await.unwrap().done > 0 {
        cluster.history.note(subscriber.name, "redrives parked copies");
    }
    let Some(queue) = subscriber.dead_letter_queue() else { return };
    while service.triage().redrive_dead_copies(&queue, None, all()).await.unwrap().done > 0 {
        cluster.history.note(subscriber.name, "redrives dead letters");
    }
}
