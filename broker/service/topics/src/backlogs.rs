//! Measures what subscriptions hold. A publish goes by the latest measurement, so it learns of a full backlog before it stores a copy.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cmq_admin::topics::WhenBacklogFull;
use cmq_cluster::types::{ServiceError, stored};
use cmq_engine::attributes::QueueId;
use cmq_engine::ledger::{RemovalCause, Removals};
use cmq_engine::shard::Counts;
use tokio::task::coop::consume_budget;

use crate::activity::SUSPENSION_CAUSES_SINCE;
use crate::bounds::{Bounds, Intake, Space, Usage};
use crate::faults::Fault;
use crate::{Subscription, Target, Topic, TopicCore};

/// What some hidden queues hold, and what their ledgers count as removed.
#[derive(Debug, Default)]
pub(crate) struct Backlogs {
    counts: HashMap<QueueId, Counts>,
    removals: HashMap<QueueId, Removals>,
}

impl Backlogs {
    pub(crate) fn without_removals(counts: HashMap<QueueId, Counts>) -> Self {
        Self { counts, ..Self::default() }
    }

    pub(crate) fn messages(&self, queue: QueueId) -> u64 {
        stored(&self.of(Some(queue)))
    }

    /// What waits for a subscription: its outbox, and what its topic has not fanned out.
    pub(crate) fn waiting_for(&self, subscription: &Subscription) -> Counts {
        self.of(Some(subscription.id)).plus(&self.of(subscription.fifo_topic()))
    }

    pub(crate) fn parked_by(&self, subscription: &Subscription) -> Counts {
        self.of(subscription.parked_queue().map(|parked| parked.id))
    }

    pub(crate) fn of(&self, queue: Option<QueueId>) -> Counts {
        queue.and_then(|queue| self.counts.get(&queue)).copied().unwrap_or_default()
    }

    /// Leaves a queue out from now on, and returns its counts.
    pub(crate) fn take(&mut self, queue: QueueId) -> Option<Counts> {
        self.counts.remove(&queue)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.counts.values().all(|counts| stored(counts) == 0)
    }

    /// The copies of a subscription that went for a cause, and when the latest did. Those of its FIFO topic count once one has gone in
    /// the subscription's lifetime.
    pub(crate) fn removed_from(&self, subscription: &Subscription, cause: RemovalCause) -> (u64, u64) {
        let tallies = subscription.queues().filter_map(|queue| {
            let tally = self.removals.get(&queue)?.of(cause);
            (Some(queue) != subscription.fifo_topic() || tally.latest_ms > subscription.created_ms)
                .then_some(tally)
        });
        tallies.fold((0, 0), |(messages, latest_ms), one| {
            (messages + one.messages, one.latest_ms.max(latest_ms))
        })
    }

    /// The copies of a subscription that went although nobody asked for it.
    pub(crate) fn lost_by(&self, subscription: &Subscription) -> u64 {
        [RemovalCause::Expired, RemovalCause::Corrupted]
            .map(|cause| self.removed_from(subscription, cause).0)
            .iter()
            .sum()
    }
}

impl Subscription {
    /// The hidden queues that may hold something for it, in the order in which messages pass them.
    pub(crate) fn queues(&self) -> impl Iterator<Item = QueueId> + use<> {
        [self.fifo_topic(), Some(self.id), self.parked_queue().map(|parked| parked.id)].into_iter().flatten()
    }

    pub(crate) fn fifo_topic(&self) -> Option<QueueId> {
        self.entry.role.topic().filter(|_| self.is_fifo())
    }
}

impl TopicCore {
    /// The hidden queues of a topic and of its subscriptions.
    pub(crate) fn queues_of(&self, topic: &Topic) -> Vec<QueueId> {
        let subscriptions = self.index.subscriptions_of(topic);
        let own = subscriptions.iter().flat_map(|one| one.queues()).filter(|queue| *queue != topic.id);
        [topic.id].into_iter().chain(own).collect()
    }

    /// The counts, with all that any broker has acknowledged.
    pub(crate) async fn backlogs(&self, queues: &[QueueId]) -> Result<Backlogs, ServiceError> {
        self.cluster.catch_up().await?;
        self.local_backlogs(queues).await
    }

    /// As [`TopicCore::backlogs`], for all queues of some subscriptions.
    pub(crate) async fn backlogs_of(
        &self,
        subscriptions: &[Arc<Subscription>],
    ) -> Result<Backlogs, ServiceError> {
        self.cluster.catch_up().await?;
        self.local_backlogs(&queues_of_all(subscriptions)).await
    }

    /// The counts, as far as this broker has heard.
    pub(crate) async fn local_backlogs(&self, queues: &[QueueId]) -> Result<Backlogs, ServiceError> {
        let all = queues.iter().zip(self.cluster.replica.readings(queues).await?);
        let (counts, removals) = all.map(|(id, read)| ((*id, read.counts), (*id, read.removals))).unzip();
        Ok(Backlogs { counts, removals })
    }

    /// Gives each subscription its allowance, by what all of them hold now.
    pub async fn measure_backlogs(&self) -> Result<(), ServiceError> {
        let subscriptions = self.index.subscriptions();
        if subscriptions.is_empty() {
            self.is_pool_full.store(false, Ordering::Relaxed);
            return Ok(());
        }
        let leads = self.cluster.replica.leads_catalogue().await?;
        let backlogs = self.local_backlogs(&queues_of_all(&subscriptions)).await?;
        let has_causes = self.cluster.replica.catalogue_has_reached(SUSPENSION_CAUSES_SINCE).await?;
        let (mut all, mut teams) = (Vec::with_capacity(subscriptions.len()), HashMap::new());
        for subscription in &subscriptions {
            consume_budget().await;
            let next_team = teams.len();
            let team = *teams.entry(subscription.recipient()).or_insert(next_team);
            all.push(Usage { team, ..self.usage(subscription, &backlogs) });
            let expired = backlogs.removed_from(subscription, RemovalCause::Expired);
            // The counters of all brokers add up, so only one of them counts what every ledger shows.
            subscription.activity.count_expired(expired, self.cluster.clock().0, leads);
        }
        let (bounds, space) = self.bounds();
        self.is_pool_full.store(bounds.is_pool_full(space, &all), Ordering::Relaxed);
        let allowances = bounds.allowances(space, &all);
        for ((subscription, usage), allowance) in subscriptions.iter().zip(&all).zip(allowances) {
            consume_budget().await;
            let (topic, name, before) =
                (&subscription.topic_name, &subscription.name, subscription.activity.intake());
            subscription.activity.measured(*usage, allowance, self.cluster.clock().0, has_causes);
            match subscription.activity.intake() {
                intake if intake == before => {}
                Intake::Open => tracing::info!(topic, name, "the backlog has room again"),
                Intake::Suspended => {
                    tracing::warn!(topic, name, "the backlog is full: the subscription is suspended")
                }
                Intake::Refused => tracing::warn!(topic, name, "the backlog is full: publishes are refused"),
            }
        }
        Ok(())
    }

    fn bounds(&self) -> (Bounds, Space) {
        let room = self.cluster.room.latest();
        let space = Space { volume_bytes: room.volume_bytes(), free_bytes: room.free_bytes() };
        (*self.bounds.get().unwrap_or(&Bounds::HIGHEST), space)
    }

    /// What a publish of so many `bytes` does for a subscription. A share of a full pool is too small to wait for the next measurement.
    pub(crate) fn intake(&self, subscription: &Subscription, bytes: impl FnOnce() -> u64) -> Intake {
        let is_pool_full = self.is_pool_full.load(Ordering::Relaxed);
        if is_pool_full
            && let usage = self.usage(subscription, &Backlogs::default())
            && usage.is_abandoned()
            && !usage.misses_nothing()
        {
            let ((bounds, space), measured) = (self.bounds(), subscription.activity.intake());
            let fits = subscription.activity.offer(bytes()) <= bounds.last_share_bytes(space);
            return if fits { measured } else { Intake::Suspended };
        }
        subscription.activity.intake()
    }

    pub(crate) fn usage(&self, subscription: &Subscription, backlogs: &Backlogs) -> Usage {
        let since = |stamp_ms: u64| Duration::from_millis(self.cluster.clock().0.saturating_sub(stamp_ms));
        let (settings, backlog) = (&subscription.settings, backlogs.of(Some(subscription.id)));
        let topic = self.index.topic_of(subscription);
        let is_pushed = matches!(settings.target, Target::Http(_)) && !self.is_paused(subscription);
        let has_default_retry =
            topic.as_ref().is_some_and(|topic| settings.effective_delivery(&topic.settings).retry.is_none());
        let yields = topic.as_ref().is_some_and(|topic| self.yields_to_publisher(topic, subscription));
        let is_own_declared = subscription.owner.is_some()
            && topic.as_ref().is_some_and(|topic| !self.is_foreign(topic, subscription))
            && !Fault::DeclaredSuspended.is_active();
        Usage {
            is_own_declared,
            team: 0,
            quota_bytes: subscription
                .recipient()
                .filter(|_| is_own_declared)
                .and_then(|namespace| self.queues.quotas.backlog_bytes(namespace)),
            has_inherited_suspension: subscription.activity.has_inherited_suspension(),
            policy: if yields {
                Some(WhenBacklogFull::Suspend)
            } else {
                topic.as_ref().and_then(|topic| topic.when_backlog_full())
            },
            quota_percent: subscription.recipient().filter(|_| yields).map_or(0, |namespace| {
                match Fault::HistorySuspends.is_active() {
                    true => self.queues.quotas.hard_limit_percent(namespace),
                    false => self.queues.quotas.undeleted_percent(namespace),
                }
            }),
            backlog,
            offered_bytes: 0,
            parked: backlogs.parked_by(subscription),
            age: backlog.oldest_ms.map(since).unwrap_or_default(),
            failure: self
                .target_failure(subscription)
                .map(|failure| (failure.cause, since(failure.failing_since_ms))),
            is_of_sns_client: subscription.is_of_sns_client(),
            is_charged_to_recipient: self.queues.has_shares(),
            is_fifo: subscription.is_fifo(),
            is_pushed,
            has_longer_retries: is_pushed && subscription.is_of_sns_client() && has_default_retry,
            has_dead_letter_queue: self.dead_letter_queue(subscription).is_some(),
        }
    }
}

fn queues_of_all(subscriptions: &[Arc<Subscription>]) -> Vec<QueueId> {
    subscriptions.iter().flat_map(|subscription| subscription.queues()).collect()
}
