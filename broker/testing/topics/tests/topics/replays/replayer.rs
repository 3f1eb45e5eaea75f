//! What a subscriber with a filter does to its subscription. Each call is repeated until it is done.

use std::sync::Arc;

use cmq_admin::topics::{ReplaySpan, ReplayState};
use cmq_engine::catalogue::Labels;
use cmq_service::testing::topics;
use cmq_sim::finding::{Finding, Verdict};
use cmq_topics::{Dialect, MessageFilter, SubscriptionKey, SubscriptionSettings, Target, with_replay};
use tokio::task::spawn_local;
use tokio::time::sleep;

use super::publishers::WANTED_TAG;
use super::rules::{STATE_IS_TRUE, Step};
use crate::cluster::{Cluster, SECOND};
use crate::consumer::Consumer;
use crate::endpoint;
use crate::history::Event;
use crate::plan::{Kind, Subscriber, Topic};
use crate::queue::{AMPLE, Queue};

/// Seconds in which a replay must end. They outlast a fault, and the leases that it leaves behind.
const END_WITHIN: usize = 120;

pub(super) struct Replayer {
    cluster: Arc<Cluster>,
    pub(super) subscriber: Subscriber,
    /// None: it is an endpoint, or stalls by a pause like one.
    fills_up: Option<Queue>,
}

impl Replayer {
    /// Makes its target, and starts to consume.
    pub(super) async fn new(cluster: &Arc<Cluster>, name: &'static str, topic: Topic, kind: Kind) -> Self {
        let mut rng = cluster.rng();
        let subscriber = Subscriber {
            name,
            topic,
            kind,
            is_healthy: true,
            dialect: if rng.bool() { Dialect::Sns } else { Dialect::Cmq },
            retry: None,
            has_dead_letter_queue: false,
        };
        if subscriber.kind == Kind::Endpoint {
            endpoint::run(cluster.clone(), subscriber).await;
            return Self { cluster: cluster.clone(), subscriber, fills_up: None };
        }
        let queue = Queue::new(cluster, subscriber.queue(0));
        queue.create(AMPLE).await;
        spawn_local(Consumer::new(cluster, subscriber, 0).run());
        Self { cluster: cluster.clone(), subscriber, fills_up: rng.bool().then_some(queue) }
    }

    /// With a span, the subscription starts from there.
    pub(super) async fn subscribe(&self, span: Option<ReplaySpan>) {
        self.create(span, false).await;
    }

    /// Subscribes with a replay that cannot deliver before [`Self::resume`].
    pub(super) async fn subscribe_stalled(&self, span: ReplaySpan) {
        if self.subscriber.kind == Kind::Endpoint {
            return self.create(Some(span), true).await;
        }
        // The subscription of a queue cannot begin paused, so its queue is full until then.
        let queue = Queue::new(&self.cluster, self.subscriber.queue(0));
        queue.limit(0, AMPLE).await;
        self.create(Some(span), false).await;
        if self.fills_up.is_none() {
            self.stall().await;
            queue.limit(AMPLE, AMPLE).await;
        }
    }

    async fn create(&self, span: Option<ReplaySpan>, is_paused: bool) {
        let Subscriber { name, topic, kind, dialect, .. } = self.subscriber;
        let target = if kind == Kind::Endpoint {
            topics::endpoint(name)
        } else {
            Target::Queue(self.subscriber.queue(0))
        };
        let mut labels = Labels::default();
        if let Some(span) = span {
            self.record(Step::Orders(span));
            labels = with_replay(&labels, span);
        }
        self.record(Step::Subscribes);
        let subscribe = self.cluster.retry(async |service| {
            let settings = SubscriptionSettings {
                filter: MessageFilter::Tags(vec![WANTED_TAG.into()]),
                is_paused,
                ..SubscriptionSettings::new(dialect, service.topics().default_origin(), target.clone())
            };
            service.topics().subscribe(&topic.name(), Some(name), settings, labels.clone()).await
        });
        subscribe.await;
        self.record(Step::IsSubscribed);
    }

    /// An attempt that fails may have been an order all the same, so each one is recorded.
    pub(super) async fn order(&self, span: ReplaySpan) {
        let order = self.cluster.retry(async |service| {
            self.record(Step::Orders(span));
            service.topics().replay(&self.subscriber.topic.name(), self.key(), span).await
        });
        order.await;
    }

    pub(super) async fn cancel(&self) {
        let topic = self.subscriber.topic.name();
        self.cluster.retry(async |service| service.topics().cancel_replay(&topic, self.key()).await).await;
        self.record(Step::IsCutShort);
    }

    /// Orders a replay, stalls it at any point of its course, and does something to it there.
    pub(super) async fn interrupt(&self, span: ReplaySpan, interruption: impl Future<Output = ()>) {
        self.order(span).await;
        sleep(SECOND.mul_f64(2.0 * self.cluster.rng().f64())).await;
        self.stall().await;
        sleep(SECOND).await;
        interruption.await;
        self.resume().await;
    }

    pub(super) async fn stall(&self) {
        self.set_stalled(true).await;
    }

    pub(super) async fn resume(&self) {
        self.set_stalled(false).await;
    }

    async fn set_stalled(&self, is_stalled: bool) {
        match &self.fills_up {
            Some(queue) => queue.limit(if is_stalled { 0 } else { AMPLE }, AMPLE).await,
            None => endpoint::pause(&self.cluster, self.subscriber, is_stalled).await,
        }
    }

    /// Waits until the replay is over, which it must be in this state.
    pub(super) async fn await_end(&self, expected: ReplayState) -> Verdict {
        let (topic, mut status) = (self.subscriber.topic.name(), None);
        for _ in 0..END_WITHIN {
            status = self
                .cluster
                .retry(async |service| service.topics().replay_status(&topic, self.key()).await)
                .await;
            match status.as_ref().map(|status| status.state) {
                Some(ReplayState::Pending | ReplayState::InProgress) => sleep(SECOND).await,
                Some(state) if state == expected => {
                    self.record(if state == ReplayState::Completed {
                        Step::IsCompleted
                    } else {
                        Step::IsCutShort
                    });
                    return Ok(());
                }
                _ => break,
            }
        }
        let detail = format!("{topic}/{} should be {expected:?}, and is {status:?}", self.subscriber.name);
        Err(Finding::new(STATE_IS_TRUE, detail))
    }

    fn key(&self) -> SubscriptionKey<'static> {
        SubscriptionKey::Name(self.subscriber.name)
    }

    fn record(&self, step: Step) {
        self.cluster.history.add(Event::Replayer(self.subscriber.name, self.subscriber.topic, step));
    }
}
