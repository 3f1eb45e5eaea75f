//! Tells the catalogue what this broker has observed, so that every broker shows the same status, also after a restart.

use std::sync::Arc;

use cmq_engine::catalogue::{CatalogueCommand, Health, TopicCommand};
use cmq_replication::{Reply, Request};
use futures_util::{StreamExt, stream};
use tokio::task::coop::consume_budget;

use crate::activity::Subject;
use crate::{Subscription, TopicCore};

/// Reports that are on their way at once.
const REPORTS_AT_ONCE: usize = 256;

impl TopicCore {
    /// Reports the subscriptions that began or ceased to fail, or gave up messages. The others cost no write.
    pub async fn report_health(&self) {
        let mut reports = Vec::new();
        for subscription in self.index.subscriptions() {
            consume_budget().await;
            for subject in [Subject::Delivery, Subject::Suspension] {
                reports.extend(
                    subscription
                        .activity
                        .take_report(subject)
                        .map(|report| (subscription.clone(), subject, report)),
                );
            }
        }
        stream::iter(reports)
            .for_each_concurrent(REPORTS_AT_ONCE, |(subscription, subject, report)| {
                self.report(subscription, subject, report)
            })
            .await;
    }

    async fn report(&self, subscription: Arc<Subscription>, subject: Subject, report: Health) {
        let (topic, name, activity) = (&subscription.topic_name, &subscription.name, &subscription.activity);
        let entry = match subject {
            Subject::Delivery => subscription.id,
            Subject::Suspension => match self.parked_queue_of(&subscription).await {
                Ok(parked) => parked.id,
                Err(_) => return activity.restore_report(subject, &report),
            },
        };
        let was_failing = activity.failure().is_some();
        let command = CatalogueCommand::Topic(TopicCommand::Report(entry, report.clone()));
        match self.cluster.node.request(Request::Catalogue(command)).await {
            Reply::Catalogue(_) if subject == Subject::Suspension => {}
            Reply::Catalogue(_) => match (was_failing, activity.failure()) {
                (false, Some(failure)) => {
                    tracing::warn!(topic, name, error = failure.last_error, "subscription fails")
                }
                (true, None) => tracing::info!(topic, name, "subscription delivers again"),
                _ => {}
            },
            // Where the outcome is unknown, a loss that is shown twice is better than one that is not shown.
            _ => activity.restore_report(subject, &report),
        }
    }
}
