//! The lasting users of queues and topics, and what feeds a queue.
//!
//! Calls note their identity in [memory](cmq_cluster::recording::uses). Each broker passes its notes on to the catalogue, and adds those
//! that it has not passed on yet to its own answers.

use std::time::Duration;

use cmq_admin::users::{self as admin, Feeder, FeederKind, Users};
use cmq_cluster::moving;
use cmq_cluster::recording::uses::Unstored;
use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueCommand, QueueEntry, User};
use cmq_engine::limits::NOTED_USERS_MAX;
use cmq_engine::version::USERS_SINCE;
use cmq_queues::schedules;
use cmq_topics::TopicError;
use tokio::time::sleep;

use crate::{Monitor, MonitorCore};

/// A crash loses the first uses of so long.
const STORE_EVERY: Duration = Duration::from_secs(60);

impl MonitorCore {
    /// Passes the uses that are due on to the catalogue, for ever.
    pub async fn keep_users(&self) {
        loop {
            sleep(STORE_EVERY).await;
            self.store_users(Unstored::Due).await;
            let exists =
                |id: QueueId| self.cluster.directory.find_id(id).is_some() || self.topics.index.has(id);
            self.cluster.recorder.uses().expire(exists, self.cluster.clock().0);
        }
    }

    /// What is not stored now is tried again at the next call.
    async fn store_users(&self, wanted: Unstored) {
        let (cluster, uses) = (&self.cluster, self.cluster.recorder.uses());
        let unstored = uses.unstored(wanted, cluster.clock().0);
        // An older member could not read the command.
        if unstored.is_empty() || !cluster.replica.catalogue_has_reached(USERS_SINCE).await.unwrap_or(false) {
            return;
        }
        for batch in unstored.chunks(NOTED_USERS_MAX) {
            match cluster.apply_command(CatalogueCommand::NoteUsers(batch.to_vec())).await {
                Ok(Ok(_)) => uses.mark_stored(batch),
                outcome => {
                    tracing::debug!(?outcome, "users are not stored yet");
                    return;
                }
            }
        }
    }
}

impl Monitor<'_> {
    /// Passes uses on to the catalogue now, as a broker does before it stops. Without a quorum it stores nothing.
    pub async fn store_users(self, wanted: Unstored) {
        self.core.store_users(wanted).await;
    }

    /// The users of a queue, and what feeds it.
    ///
    /// # Errors
    /// Queue missing, or the broker cannot take the call now.
    pub async fn users_of_queue(self, name: &str) -> Result<Users, ServiceError> {
        let queue = self.queues().find_latest(name).await?;
        let users = self.users_of(queue.id).await?;
        Ok(Users { feeders: self.feeders(&queue), ..users })
    }

    /// The publishers of a topic. Other teams may see a topic, but only its owner sees these.
    ///
    /// # Errors
    /// Topic missing or of another team, or the broker cannot take the call now.
    pub async fn users_of_topic(self, name: &str) -> Result<Users, TopicError> {
        let topic = self.topics().topic(name).await?;
        if !self.owns(&topic.entry) {
            return Err(TopicError::Forbidden("only the team of a topic may see its users"));
        }
        Ok(self.users_of(topic.id).await?)
    }

    async fn users_of(self, id: QueueId) -> Result<Users, ServiceError> {
        let cluster = &self.core.cluster;
        // First, because a note is dropped once it is stored.
        let noted = cluster.recorder.uses().of(id);
        let kept = cluster.replica.users(id).await?;
        let stored = cluster.replica.catalogue_has_reached(USERS_SINCE).await?;
        let now_ms = cluster.clock().0;
        let users = User::merged(noted.into_iter().chain(kept), now_ms).into_iter().map(|user| admin::User {
            identity: user.name.into(),
            last_send_ms: Some(user.sent_ms).filter(|at_ms| *at_ms > 0),
            last_receive_ms: Some(user.received_ms).filter(|at_ms| *at_ms > 0),
        });
        Ok(Users { users: users.collect(), feeders: Vec::new(), stored, now_ms })
    }

    /// Those of other teams have no name, and appear once for each kind.
    fn feeders(self, queue: &QueueEntry) -> Vec<Feeder> {
        let mut feeders = Vec::new();
        let mut add = |kind: FeederKind, of: &QueueEntry, name: String| {
            feeders.push((kind, self.owns(of).then_some(name)));
        };
        let index = &self.core.topics.index;
        for one in index.subscriptions() {
            let settings = &one.settings;
            for (kind, target) in [
                (FeederKind::Subscription, Some(settings.target.endpoint())),
                (FeederKind::DeadLettersOfSubscription, settings.dead_letter_queue.as_deref()),
            ] {
                if target == Some(&*queue.name) {
                    let name = index.alias_of(&one).unwrap_or_else(|| one.name.clone());
                    add(kind, &one.entry, format!("{}/{name}", one.topic_name));
                }
            }
        }
        for schedule in queue.labels.schedules().unwrap_or_default().lines().filter_map(schedules::decode) {
            add(FeederKind::Schedule, queue, schedule.name);
        }
        if let Some(source) = moving::source(queue) {
            add(FeederKind::Source, queue, source.url);
        }
        for source in self.core.cluster.directory.all().iter().filter(|it| it.is_source_of(queue.id)) {
            add(FeederKind::DeadLettersOfQueue, source, source.name.to_string());
        }
        feeders.sort();
        feeders.dedup();
        feeders.into_iter().map(|(kind, name)| Feeder { kind, name }).collect()
    }

    /// A grant, or a place among a topic's subscribers, shows nobody who else uses it.
    fn owns(self, entry: &QueueEntry) -> bool {
        self.caller.directory.scope().is_none_or(|scope| {
            entry.namespace().is_some_and(|owner| scope.namespaces().iter().any(|own| own == owner))
        })
    }
}
