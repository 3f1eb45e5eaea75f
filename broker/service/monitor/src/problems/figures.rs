//! What the metrics show of problems, removals and the time to expiry.

use std::collections::HashSet;

use cmq_admin::problems::staleness;
use cmq_cluster::types::ServiceError;
use cmq_cluster::view;
use cmq_metrics::node::NodeFigures;
use cmq_metrics::problems::ProblemFigures;

use super::ProblemQuery;
use crate::Monitor;

impl Monitor<'_> {
    /// The queues and subscriptions that have series in `shown` get these too. Of each kind, `shown_max` problems are named.
    pub(crate) async fn problem_figures(
        self,
        shown: &NodeFigures,
        shown_max: usize,
    ) -> Result<ProblemFigures, ServiceError> {
        let (cluster, survey) =
            (self.cluster().status(String::new()).await?, self.core.problems.survey(self.core).await?);
        let current = staleness(&cluster).is_none().then_some(&*survey);
        let all = ProblemQuery { limit: shown_max, ..ProblemQuery::default() };
        let list = self.list_problems(&cluster, current, &all).await?;
        let mut figures = ProblemFigures::new(&list, view::removals(survey.removals()));

        let queues: HashSet<&str> = shown.queues.shown.iter().map(|queue| &*queue.name).collect();
        let subscriptions: HashSet<_> =
            shown.topics.shown.iter().map(|one| (&one.status.topic, &one.status.name)).collect();
        for holder in survey.holders() {
            let (subject, removals) = (&holder.subject, view::removals(&holder.removals));
            if let Some(queue) = subject.queue.as_deref().filter(|queue| queues.contains(queue)) {
                figures.add_queue(queue, removals, holder.time_to_expiry_ms);
            } else if let Some((topic, name)) = subject.topic.as_ref().zip(subject.subscription.as_ref())
                && subscriptions.contains(&(topic, name))
            {
                figures.add_subscription(topic, name, removals, holder.time_to_expiry_ms);
            }
        }
        Ok(figures)
    }
}
