//! Tells the catalogue what this broker has observed, so that every broker shows the same status, also after a restart.

use std::collections::HashMap;
use std::sync::Arc;

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueCommand, Health, TopicCommand};
use cmq_replication::figures::SurveyCursor;
use cmq_replication::{Reply, Request};
use futures_util::{StreamExt, stream};

use super::{GiveUpReason, Subscription};
use crate::Service;
use crate::types::ServiceError;

/// Reports that are on their way at once.
const REPORTS_AT_ONCE: usize = 256;

impl Service {
    /// Reports the subscriptions that began or ceased to fail, or gave up messages. The others cost no write.
    pub(crate) async fn report_health(&self) {
        let news =
            |subscription: Arc<Subscription>| Some((subscription.activity.take_report()?, subscription));
        let reports = Vec::from_iter(self.index().subscriptions().into_iter().filter_map(news));
        stream::iter(reports)
            .for_each_concurrent(REPORTS_AT_ONCE, |(report, subscription)| self.report(subscription, report))
            .await;
    }

    async fn report(&self, subscription: Arc<Subscription>, report: Health) {
        let (topic, name) = (&subscription.topic_name, &subscription.name);
        let was_failing = subscription.activity.failure().is_some();
        let command = CatalogueCommand::Topic(TopicCommand::Report(subscription.id, report.clone()));
        match self.inner.node.request(Request::Catalogue(command)).await {
            Reply::Catalogue(_) => match (was_failing, subscription.activity.failure()) {
                (false, Some(failure)) => {
                    tracing::warn!(topic, name, error = failure.last_error, "subscription fails")
                }
                (true, None) => tracing::info!(topic, name, "subscription delivers again"),
                _ => {}
            },
            // Where the outcome is unknown, a loss that is shown twice is better than one that is not shown.
            _ => subscription.activity.restore_report(&report),
        }
    }

    /// Counts as dropped what has reached the end of its retention in hidden queues, on the shards that this broker leads.
    pub(crate) async fn count_expired_backlog(&self) -> Result<(), ServiceError> {
        let topics = self.index().topics();
        let mut expired: HashMap<QueueId, u64> = HashMap::new();
        let mut next = (!topics.is_empty()).then(SurveyCursor::default);
        while let Some(cursor) = next {
            let page = self.inner.node.query(move |driver| driver.survey(cursor)).await?;
            for (id, _, totals) in page.queues {
                *expired.entry(id).or_default() += totals.expired;
            }
            next = page.next;
        }
        let total = |id| expired.get(&id).copied().unwrap_or(0);
        for topic in topics {
            let of_topic = topic.activity.newly_expired(total(topic.id));
            for subscription in self.index().subscriptions_of(&topic) {
                let of_outbox = subscription.activity.newly_expired(total(subscription.id));
                subscription.activity.dropped(GiveUpReason::Expired, of_topic + of_outbox);
            }
        }
        Ok(())
    }
}
