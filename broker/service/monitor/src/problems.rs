//! The one list of what needs attention, for `cmq status`, the console and the alerts.
//!
//! It is computed from this broker's replicas, so it needs no quorum. A `Survey` reads all queues and subscriptions, and each caller
//! gets the part that its scope may see. The rules and their sentences are in `rules`, `limits` and `replays`. What no replica holds,
//! such as files and certificates, comes from `sources`.

mod figures;
mod limits;
pub mod log;
mod pulls;
mod quotas;
mod replays;
pub mod rules;
mod sources;
mod survey;
#[cfg(test)]
mod tests;

use cmq_admin::Cluster;
use cmq_admin::problems::{CertificateName, ListedProblem, ProblemList, Subject, of_cluster, staleness};
use cmq_admin::removals::RemovalCount;
use cmq_base::wall_clock;
use cmq_cluster::types::ServiceError;
use cmq_cluster::view;
use cmq_engine::attributes::QueueId;

use crate::Monitor;
use survey::Survey;

pub use log::RemovalLog;
pub use sources::Report;
pub(crate) use sources::Sources;
pub(crate) use survey::Surveyor;

/// Which problems are listed. Those of the cluster always are.
#[derive(Clone, Debug, Default)]
pub struct ProblemQuery {
    /// Only those of this namespace.
    pub namespace: Option<String>,
    /// Only those of the queue with this stored name.
    pub queue: Option<String>,
    /// Problems of each kind at most.
    pub limit: usize,
}

impl Monitor<'_> {
    /// The problems in the caller's scope. `broker_name` is for a broker that has no peer address.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn problems(
        self,
        broker_name: String,
        query: &ProblemQuery,
    ) -> Result<ProblemList, ServiceError> {
        let cluster = self.cluster().status(broker_name).await?;
        // A replica that stands still would show backlogs that the others have long consumed.
        let survey = match staleness(&cluster) {
            Some(_) => None,
            None => Some(self.core.problems.survey(self.core).await?),
        };
        self.list_problems(&cluster, survey.as_deref(), query).await
    }

    /// Has `source` add to each list of problems from now on. It must not wait, and must not hold the service, which would never be freed.
    pub fn add_problem_source(self, source: impl Fn(&mut Report) + Send + Sync + 'static) {
        self.core.problem_sources.add(Box::new(source));
    }

    async fn list_problems(
        self,
        cluster: &Cluster,
        survey: Option<&Survey>,
        query: &ProblemQuery,
    ) -> Result<ProblemList, ServiceError> {
        let is_wanted = |Subject { namespace, queue, .. }: &Subject| {
            let is_own = |own: &String| Some(own) == namespace.as_ref();
            self.caller.directory.scope().is_none_or(|scope| scope.namespaces().iter().any(is_own))
                && query.namespace.as_ref().is_none_or(is_own)
                && (query.queue.is_none() || query.queue == *queue)
        };
        let (report, mut of_brokers) = (self.report(cluster), self.problems_of_brokers(cluster).await?);
        of_brokers.extend(report.problems_of_certificates(wall_clock::now_ms()));
        let others = report.problems.iter().chain(survey.into_iter().flat_map(Survey::problems));
        let problems = of_brokers.iter().chain(others.filter(|it| is_wanted(&it.subject)));
        let mut list = ProblemList::new(&Vec::from_iter(problems), query.limit);
        let holders = survey.into_iter().flat_map(Survey::holders).filter(|it| is_wanted(&it.subject));
        list.blocked_messages = holders.map(|holder| holder.blocked_messages).sum();
        list.certificates = report.certificates;
        Ok(list)
    }

    fn report(self, cluster: &Cluster) -> Report {
        let (mut report, signer) = (self.core.problem_sources.report(cluster), self.topics().signer());
        report.watched_files("--sns-signing-key", signer.refusal());
        report.certificate(CertificateName::SnsSigning, signer.validity_ms());
        report
    }

    async fn problems_of_brokers(self, cluster: &Cluster) -> Result<Vec<ListedProblem>, ServiceError> {
        let members = self.core.cluster.replica.members().await?;
        if members.has_released(self.core.cluster.node.id()) {
            return Ok(vec![rules::removed_broker()]);
        }
        let mut problems = of_cluster(cluster);
        problems.extend(members.has_lost_voter.then(rules::lost_voter));
        rules::name_trash(&mut problems, cluster, &self.core.cluster.room.latest());
        if self.core.cluster.replica.is_throttled().await? {
            problems.extend(rules::throttled_volume(cluster));
        }
        Ok(problems)
    }

    /// The removals of a queue on all shards, for each cause that has some.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn removal_counts(self, queue: QueueId) -> Result<Vec<RemovalCount>, ServiceError> {
        let removals = self.core.cluster.replica.readings(&[queue]).await?[0].removals;
        Ok(view::removals(&removals).filter(|count| count.messages > 0).collect())
    }
}
