//! What the metrics show of topics.

use std::cmp::Reverse;
use std::collections::HashMap;

use cmq_engine::attributes::QueueId;
use cmq_engine::shard::Counts;
use cmq_metrics::delivery::DeliveryFigures;
use cmq_metrics::owners::Owners;
use cmq_metrics::topics::{ArchiveFigures, SubscriptionFigures, TopicsFigures};

use crate::TopicCore;
use crate::backlogs::Backlogs;

impl TopicCore {
    /// `counts` are those of the hidden queues on all shards. At most `shown_max` topics, archives and subscriptions each get series
    /// of their own. Replicated state decides which, so all brokers show the same ones.
    pub fn topic_figures(
        &self,
        counts: HashMap<QueueId, Counts>,
        shown_max: usize,
        owners: &mut Owners,
    ) -> (TopicsFigures, DeliveryFigures) {
        let backlogs = Backlogs::without_removals(counts);
        let mut topics = self.index.topics();
        topics.sort_unstable_by_key(|topic| topic.id);
        let subscriptions = self.index.subscriptions().into_iter();
        let mut ranked =
            Vec::from_iter(subscriptions.map(|one| (self.subscription_status(&one, &backlogs), one)));
        ranked.sort_by_cached_key(|(status, one)| {
            (Reverse((status.failure.is_some(), status.backlog + status.parked)), one.id)
        });
        topics.iter().take(shown_max).for_each(|topic| owners.add_topic(&topic.name, topic.namespace()));
        for (_, one) in ranked.iter().take(shown_max) {
            let topic = self.index.topic_of(one);
            owners.add_subscription(
                &one.topic_name,
                &one.name,
                one.tenant().or_else(|| topic.as_ref()?.namespace()),
            );
        }
        let shown = ranked.iter().take(shown_max).map(|(status, subscription)| SubscriptionFigures {
            status: status.clone(),
            totals: subscription.activity.totals(),
        });
        let published = topics
            .iter()
            .take(shown_max)
            .map(|topic| (topic.name.clone(), topic.activity.totals().published));
        let (now_ms, _) = self.cluster.clock();
        let archives = topics.iter().filter_map(|topic| {
            let counts = backlogs.of(Some(topic.archive_queue()?.id));
            let age_ms = counts.oldest_ms.map_or(0, |sent_ms| now_ms.saturating_sub(sent_ms));
            Some(ArchiveFigures { topic: topic.name.clone(), bytes: counts.bytes, age_ms })
        });
        let figures = TopicsFigures {
            topics: topics.len(),
            subscriptions: ranked.len(),
            failing: ranked.iter().filter(|(status, _)| status.failure.is_some()).count(),
            backlog: topics
                .iter()
                .map(|topic| topic.id)
                .chain(ranked.iter().map(|(_, one)| one.id))
                .map(|queue| backlogs.messages(queue))
                .sum(),
            totals: self.index.totals().read(),
            published: published.collect(),
            archives: archives.take(shown_max).collect(),
            shown: shown.collect(),
        };
        (figures, DeliveryFigures::new(ranked.into_iter().map(|(status, _)| status).collect(), shown_max))
    }
}
