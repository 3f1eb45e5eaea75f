//! What is in the queues of each Broker: one walk over all of them a minute, and a Queue is woken when its steps changed.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use cmq_admin::problems::ProblemKind;
use cmq_admin::{QueueSummary, Realm};
use cmq_crds::broker::Broker;
use cmq_crds::queue::schedule::ScheduleStatus;
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use super::status::late_consumers;
use super::{orphans, schedules};
use crate::admin::{CallError, PodAddress};
use crate::broker_state::{engine_waits, is_stopped, serves};
use crate::coarse::Coarse;
use crate::condition::{self, ConditionType};
use crate::context::Context;
use crate::queue_state::schedule_statuses;
use crate::wakes::Key;

/// Time between two walks over the queues of a Broker.
const INTERVAL: Duration = Duration::from_secs(60);
/// How often it is looked whether a walk is due.
const TICK: Duration = Duration::from_secs(5);
/// Brokers that are walked at once.
const BROKERS_AT_ONCE: usize = 4;
/// Pages of one walk at most: ten times the queues that a broker is made for.
pub(super) const PAGES_MAX: usize = 1_000;
/// Time of one walk at most: the next walks of all Brokers wait for it.
const WALK_TIME_MAX: Duration = Duration::from_secs(30);

/// What the last walks found. Bounded by the number of Brokers and Queues.
#[derive(Debug, Default)]
pub(crate) struct Counts(Mutex<HashMap<Key, Walk>>);

#[derive(Debug)]
struct Walk {
    due: Instant,
    queues: HashMap<Key, Coarse>,
    schedules: schedules::Statuses,
    /// The names of the queues without an object, as a message has them. None until the Broker has told.
    retained: Option<String>,
}

impl Counts {
    /// What was in the queue that an object declares at the last walk over its Broker.
    pub(super) fn get(&self, broker: &Key, queue: &Key) -> Option<Coarse> {
        self.0.lock().get(broker)?.queues.get(queue).cloned()
    }

    /// The schedules of a Queue at the last walk over its Broker.
    pub(super) fn schedules(&self, broker: &Key, queue: &Key) -> Option<Vec<ScheduleStatus>> {
        self.0.lock().get(broker)?.schedules.get(queue).cloned()
    }

    /// The retained queues of a Broker at the last walk; empty if it has none.
    pub(crate) fn retained(&self, broker: &Key) -> Option<String> {
        self.0.lock().get(broker)?.retained.clone()
    }

    /// Makes the next walk over a Broker due now.
    pub(super) fn hasten(&self, broker: &Key) {
        self.update(broker, |walk| walk.due = Instant::now());
    }

    /// The Brokers whose walk is due; those not named any more are forgotten.
    fn due(&self, brokers: &HashSet<Key>, now: Instant) -> Vec<Key> {
        let mut walks = self.0.lock();
        walks.retain(|key, _| brokers.contains(key));
        let mut due = Vec::new();
        for broker in brokers {
            // A first walk at a random moment spreads those of many Brokers, and comes soon.
            let first = || Walk {
                due: now + INTERVAL.mul_f64(fastrand::f64() / 6.0),
                queues: HashMap::new(),
                schedules: HashMap::new(),
                retained: None,
            };
            let walk = walks.entry(broker.clone()).or_insert_with(first);
            if walk.due <= now {
                walk.due = now + INTERVAL;
                due.push(broker.clone());
            }
        }
        due
    }

    fn update(&self, broker: &Key, change: impl FnOnce(&mut Walk)) {
        if let Some(walk) = self.0.lock().get_mut(broker) {
            change(walk);
        }
    }
}

/// Walks until the future is dropped.
pub(crate) async fn keep(context: Arc<Context>) {
    let mut ticks = interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let (queues, brokers) = (context.queues.all(), context.brokers.all());
        context.metrics.set_objects("queue", queues.len());
        context.metrics.set_objects("broker", brokers.len());
        context.metrics.set_brokers(&brokers);
        context.metrics.deadlines().set(&brokers, context.clock.now());
        context.metrics.troubles().set("queue", &queues, |queue| Some(&queue.status.as_ref()?.conditions));
        // The walks below may take long, and must not keep old versions of all Queues in memory.
        drop(queues);
        // A Broker without Queues may still have the schedules of one that is gone.
        let brokers = brokers.into_iter().map(|broker| Key::of(&broker)).collect();
        let due = context.counts.due(&brokers, Instant::now());
        let in_time = |broker: Key| {
            let context = &context;
            async move {
                if timeout(WALK_TIME_MAX, walk(context, &broker)).await.is_err() {
                    tracing::warn!(%broker, "reading the counts of the queues took too long and was stopped");
                }
            }
        };
        stream::iter(due).for_each_concurrent(BROKERS_AT_ONCE, in_time).await;
    }
}

/// Walks over the queues of one Broker, if it serves.
async fn walk(context: &Context, broker: &Key) {
    let can_tell = |broker: &Broker| serves(broker) && !is_stopped(broker) && engine_waits(broker).is_none();
    if !context.brokers.get(broker).is_some_and(|broker| can_tell(&broker)) {
        return;
    }
    let Ok(pods) = context.pods(broker).await else { return };
    let known = context.neighbours.on_broker(broker).into_iter().map(|(key, _)| key).collect();
    for pod in &pods {
        // One that is cut off from the others still lists its queues, with old counts.
        if !context.connector.info(pod).await.is_ok_and(|info| info.ready) {
            continue;
        }
        match read(context, broker, pod, &known).await {
            Ok((queues, strays)) => {
                let changed = changed(context, broker, &queues);
                context.counts.update(broker, |walk| walk.queues = queues);
                changed.into_iter().for_each(|queue| context.wake_queue(queue));
                orphans::end_work(context, broker, strays).await;
                walk_retained(context, broker, pod).await;
                return walk_schedules(context, broker, pod, &known).await;
            }
            Err(error) => tracing::debug!(%broker, %error, "cannot read the counts of the queues"),
        }
    }
}

/// Reads which queues have outlived their objects, and wakes the Broker if that has changed.
async fn walk_retained(context: &Context, broker: &Key, pod: &PodAddress) {
    let list = match context.connector.problems(pod).await {
        Ok(list) if !list.stale => list,
        _ => return tracing::debug!(%broker, "cannot read the problems"),
    };
    let retained = list.problems.iter().filter(|problem| problem.kind == ProblemKind::Retained);
    let mut names = Vec::from_iter(retained.map(|problem| problem.subject.to_string()));
    names.sort();
    let omitted = list.omitted_of(ProblemKind::Retained);
    // The broker lists the fullest, and a status must not change with their counts.
    let names = if omitted > 0 {
        format!("{} queues", omitted.saturating_add(names.len() as u64))
    } else {
        names.join(", ")
    };
    if context.counts.retained(broker).as_ref() != Some(&names) {
        context.counts.update(broker, |walk| walk.retained = Some(names));
        context.wake_broker(broker.clone());
    }
}

/// Reads the schedules of a Broker, wakes the Queues whose status shows others, and ends those of orphans.
async fn walk_schedules(context: &Context, broker: &Key, pod: &PodAddress, known: &HashSet<Key>) {
    let (found, candidates) = match schedules::read(context, broker, pod, known).await {
        Ok(found) => found,
        Err(error) => return tracing::debug!(%broker, %error, "cannot read the schedules"),
    };
    context.counts.update(broker, |walk| walk.schedules.clone_from(&found));
    for (key, statuses) in found {
        if context.queues.get(&key).is_some_and(|queue| schedule_statuses(&queue) != statuses) {
            context.wake_queue(key);
        }
    }
    orphans::end_work(context, broker, candidates).await;
}

/// The counts by the objects that declare the queues: another team may want a name that is taken. Only `known` objects are kept,
/// for a pod may run any image, and list what it likes. Also returns the owners of sources that may be [`orphans`].
async fn read(
    context: &Context,
    broker: &Key,
    pod: &PodAddress,
    known: &HashSet<Key>,
) -> Result<(HashMap<Key, Coarse>, Vec<Key>), CallError> {
    let strays = Mutex::new(Vec::new());
    // Queues that clients made themselves have no object to show their counts.
    let ours = |queue: &QueueSummary| {
        let key = object_of(queue)?;
        if queue.source.is_some() && orphans::is_candidate(context, broker, &key) {
            let mut strays = strays.lock();
            if strays.len() < orphans::CANDIDATES_MAX {
                strays.push(key.clone());
            }
        }
        known.contains(&key).then(|| (key, Coarse::from(queue)))
    };
    let queues: HashMap<Key, Coarse> = list(context, pod, ours).await?;
    Ok((queues, strays.into_inner()))
}

/// What `keep` takes of each queue that a pod lists.
pub(super) async fn list<T, Kept: Default + Extend<T>>(
    context: &Context,
    pod: &PodAddress,
    keep: impl Fn(&QueueSummary) -> Option<T>,
) -> Result<Kept, CallError> {
    let (mut kept, mut cursor) = (Kept::default(), None);
    for _ in 0..PAGES_MAX {
        let page = context.connector.queues(pod, cursor.as_deref()).await?;
        kept.extend(page.queues.iter().filter_map(&keep));
        cursor = page.cursor;
        if cursor.is_none() {
            break;
        }
    }
    Ok(kept)
}

/// The Queue object that declares a queue.
pub(super) fn object_of(queue: &QueueSummary) -> Option<Key> {
    let by = queue.declared_by.as_ref().filter(|by| by.realm == Realm::Cluster)?;
    Some(Key::new(&*by.namespace, &*by.name))
}

/// The Queues on a Broker whose status shows other steps.
fn changed(context: &Context, broker: &Key, queues: &HashMap<Key, Coarse>) -> Vec<Key> {
    let on_broker = context.neighbours.on_broker(broker).into_iter();
    let differs = |(key, _): (Key, crate::neighbours::Facts)| {
        let coarse = queues.get(&key)?;
        let queue = context.queues.get(&key)?;
        let status = queue.status.as_ref()?;
        let late = condition::find(&status.conditions, ConditionType::ConsumersLate);
        let shown = (status.backlog, &status.oldest, late.map(|late| late.message.clone()));
        let found = (Some(coarse.backlog), &coarse.oldest, late_consumers(&queue, coarse));
        let source_before = context.counts.get(broker, &key).and_then(|before| before.source);
        (shown != found || source_before != coarse.source).then_some(key)
    };
    on_broker.filter_map(differs).collect()
}
