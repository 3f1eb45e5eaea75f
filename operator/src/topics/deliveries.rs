//! Polls each Broker for the delivery state of its subscriptions, and requeues those whose status is out of date.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use cmq_admin::Realm;
use cmq_admin::topics::SubscriptionStatus;
use cmq_crds::subscription::Subscription;
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use super::status::{self, Report};
use super::{PubSubKind, controller, references};
use crate::admin::{CallError, PodAddress};
use crate::consent::InForce;
use crate::context::Context;
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::wakes::Key;

const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// Figures change all the time, so only every n-th poll causes a status write for them alone.
const POLLS_PER_REFRESH: u32 = 5;
/// Time limit for polling one Broker.
const POLL_TIME_MAX: Duration = Duration::from_secs(30);
const CONCURRENT_BROKERS: usize = 16;

type Subscriptions = HashMap<Key, InForce<Subscription>>;
type Rows = HashMap<Key, Arc<SubscriptionStatus>>;

/// The result of the last poll of each Broker. Bounded by the number of Subscription objects.
#[derive(Debug, Default)]
pub(super) struct Deliveries(Mutex<HashMap<Key, Rows>>);

impl Deliveries {
    pub(super) fn last_report(&self, subscription: &Subscription) -> Report {
        let Some(broker) = subscription.bound_broker() else { return Report::Missing };
        match self.0.lock().get(&broker) {
            Some(rows) => rows.get(&Key::of(subscription)).cloned().map_or(Report::Missing, Report::Row),
            None => Report::Pending,
        }
    }
}

/// Polls until the future is dropped.
pub(super) async fn run(context: &Context) {
    for round in (0..POLLS_PER_REFRESH).cycle() {
        sleep(POLL_INTERVAL).await;
        let mut brokers: HashMap<Key, Subscriptions> = HashMap::new();
        for subscription in context.pubsub.subscriptions.cache.all() {
            if let Some(broker) = subscription.bound_broker() {
                brokers.entry(broker).or_default().insert(Key::of(&*subscription), subscription);
            }
        }
        context.pubsub.deliveries.0.lock().retain(|broker, _| brokers.contains_key(broker));
        let update = |(broker, subscriptions)| update(context, broker, subscriptions, round == 0);
        stream::iter(brokers).for_each_concurrent(CONCURRENT_BROKERS, update).await;
    }
}

async fn update(context: &Context, broker: Key, subscriptions: Subscriptions, refresh_figures: bool) {
    let deliveries = &context.pubsub.deliveries;
    let rows = timeout(POLL_TIME_MAX, poll(context, &broker, &subscriptions)).await;
    deliveries.0.lock().insert(broker, rows.ok().and_then(Result::ok).unwrap_or_default());
    for (key, subscription) in subscriptions {
        let Some(shown) = &subscription.status else { continue };
        let report = deliveries.last_report(&subscription);
        if !status::shows_state(shown, &report)
            || (refresh_figures && status::with_figures(shown.clone(), &report) != *shown)
        {
            controller::requeue::<Subscription>(context, key);
        }
    }
}

/// The delivery state is replicated, so the first pod that responds will do.
async fn poll(context: &Context, broker: &Key, known: &Subscriptions) -> Result<Rows, Verdict> {
    let mut verdict = Verdict::waiting(Reason::BrokerNotFound, format!("Broker {broker} does not exist"));
    let Some(found) = context.brokers.get(broker) else { return Err(verdict) };
    references::check_serving(&found)?;
    for pod in context.pods(broker).await? {
        match list(context, &pod, known).await {
            Ok(rows) => return Ok(rows),
            Err(error) => {
                context.call_failed(broker, &error);
                tracing::debug!(%broker, %error, "cannot list subscriptions");
                verdict = error.into();
            }
        }
    }
    Err(verdict)
}

async fn list(context: &Context, pod: &PodAddress, known: &Subscriptions) -> Result<Rows, CallError> {
    let (mut rows, mut cursor) = (Rows::new(), None);
    loop {
        let page = context.connector.subscriptions(pod, cursor.as_deref()).await?;
        rows.extend(page.subscriptions.into_iter().filter_map(|mut status| {
            let owner = status.declared_by.as_ref().filter(|owner| owner.realm == Realm::Cluster)?;
            let key = Key::new(&*owner.namespace, &*owner.name);
            // Filters can be large, and the status does not show them.
            status.filter = Default::default();
            known.contains_key(&key).then(|| (key, Arc::new(status)))
        }));
        cursor = page.cursor;
        if cursor.is_none() {
            return Ok(rows);
        }
    }
}
