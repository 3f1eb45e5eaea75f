//! What the metrics show of topics.

use std::cmp::Reverse;
use std::collections::HashMap;

use cmq_engine::attributes::QueueId;
use cmq_engine::shard::Counts;
use cmq_metrics::topics::{SubscriptionFigures, TopicsFigures};

use super::backlogs::Backlogs;
use super::bounds::stored;
use crate::Service;

impl Service {
    /// `counts` are those of the hidden queues on all shards. At most `shown_max` topics and as many subscriptions get series of their
    /// own. Replicated state decides which, so all brokers show the same ones.
    pub(crate) fn topic_figures(&self, counts: HashMap<QueueId, Counts>, shown_max: usize) -> TopicsFigures {
        let backlogs = Backlogs(counts);
        let mut topics = self.index().topics();
        topics.sort_unstable_by_key(|topic| topic.id);
        let subscriptions = self.index().subscriptions().into_iter();
        let mut ranked =
            Vec::from_iter(subscriptions.map(|one| (self.failure_of(&one, &backlogs).is_some(), one)));
        ranked.sort_by_cached_key(|(fails, one)| {
            (Reverse((*fails, stored(&backlogs.waiting_for(one)))), one.id)
        });
        let shown = ranked.iter().take(shown_max).map(|(_, subscription)| SubscriptionFigures {
            row: self.subscription_row(subscription, &backlogs),
            totals: subscription.activity.totals(),
        });
        let published = topics
            .iter()
            .take(shown_max)
            .map(|topic| (topic.name.clone(), topic.activity.totals().published));
        TopicsFigures {
            topics: topics.len(),
            subscriptions: ranked.len(),
            failing: ranked.iter().filter(|(fails, _)| *fails).count(),
            backlog: topics
                .iter()
                .map(|topic| topic.id)
                .chain(ranked.iter().map(|(_, one)| one.id))
                .map(|queue| backlogs.messages(queue))
                .sum(),
            totals: self.index().totals().read(),
            published: published.collect(),
            shown: shown.collect(),
        }
    }
}
