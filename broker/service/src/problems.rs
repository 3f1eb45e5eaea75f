//! The one list of what needs attention, for `cmq status`, the console and the alerts.
//!
//! It is computed from this broker's replicas, so it needs no quorum. A `Survey` reads all queues and subscriptions, and each caller
//! gets the part that its scope may see. The rules and their sentences are in `rules`.

mod figures;
mod log;
mod quotas;
mod rules;
mod survey;
#[cfg(test)]
mod tests;

use cmq_admin::Cluster;
use cmq_admin::problems::{ListedProblem, ProblemList, of_cluster, staleness};
use cmq_admin::removals::RemovalCount;
use cmq_engine::attributes::QueueId;

use crate::types::ServiceError;
use crate::{Service, view};

pub(crate) use log::RemovalLog;
pub(crate) use survey::Surveyor;

/// Which problems are listed. Those of the cluster always are.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ProblemQuery {
    /// Only those of this namespace.
    pub namespace: Option<String>,
    /// Only those of the queue with this stored name.
    pub queue: Option<String>,
    /// Problems of each kind at most.
    pub limit: usize,
}

impl Service {
    /// The problems in the caller's scope. `broker_name` is for a broker that has no peer address.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn problems(
        &self,
        broker_name: String,
        query: &ProblemQuery,
    ) -> Result<ProblemList, ServiceError> {
        let cluster = self.cluster(broker_name).await?;
        let of_brokers = self.problems_of_brokers(&cluster).await?;
        let mut problems = Vec::from_iter(&of_brokers);
        // A replica that stands still would show backlogs that the others have long consumed.
        if staleness(&cluster).is_some() {
            return Ok(ProblemList::new(&problems, query.limit));
        }
        let survey = self.overseers.problems.survey(&self.core).await?;
        let is_wanted = |namespace: &Option<String>, queue: &Option<String>| {
            let is_own = |own: &String| Some(own) == namespace.as_ref();
            self.directory.scope().is_none_or(|scope| scope.namespaces().iter().any(is_own))
                && query.namespace.as_ref().is_none_or(is_own)
                && (query.queue.is_none() || query.queue == *queue)
        };
        problems.extend(
            survey.problems().iter().filter(|it| is_wanted(&it.subject.namespace, &it.subject.queue)),
        );
        let mut list = ProblemList::new(&problems, query.limit);
        let holders =
            survey.holders().iter().filter(|it| is_wanted(&it.subject.namespace, &it.subject.queue));
        list.blocked_messages = holders.map(|holder| holder.blocked_messages).sum();
        Ok(list)
    }

    async fn problems_of_brokers(&self, cluster: &Cluster) -> Result<Vec<ListedProblem>, ServiceError> {
        let mut problems = of_cluster(cluster);
        rules::name_trash(&mut problems, cluster, &self.core.room.latest());
        if self.core.replica.is_throttled().await? {
            problems.extend(rules::throttled_volume(cluster));
        }
        Ok(problems)
    }

    /// The removals of a queue on all shards, for each cause that has some.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn removal_counts(&self, queue: QueueId) -> Result<Vec<RemovalCount>, ServiceError> {
        let removals = self.core.replica.readings(&[queue]).await?[0].removals;
        Ok(view::removals(&removals).filter(|count| count.messages > 0).collect())
    }
}
