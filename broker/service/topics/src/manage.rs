//! Creating, changing and deleting topics.
//!
//! Every change is a compare-and-set: the service checks the revision that it has read, and the catalogue takes the change only for that
//! revision. A call that loses reads again.

use std::sync::Arc;

use cmq_admin::access::Right;
use cmq_cluster::grants::subscriber_namespace;
use cmq_cluster::replica::Creation;
use cmq_cluster::trail::Object;
use cmq_cluster::types::ServiceError;
use cmq_cluster::{failure, run_to_end};
use cmq_engine::catalogue::{
    CatalogueCommand, CatalogueRefusal, Creator, Labels, ObjectRef, PARKED_PREFIX, QueueEntry, TopicCommand,
    TopicPut, TopicRefusal,
};
use cmq_engine::limits::LABELS_BYTES_MAX;
use cmq_queues::creators;
use cmq_queues::quotas::{Reservation, Resource};
use cmq_replication::{Reply, Request};

use crate::entry::{Draft, TOPIC_PREFIX};
use crate::removal::FLUSHING;
use crate::{Topic, TopicCore, TopicError, TopicSettings, Topics, validate};

/// How often a call tries a compare-and-set.
pub(crate) const TRIES_MAX: usize = 32;
/// What a call gets that lost every time.
pub(crate) const CONTENDED: TopicError =
    TopicError::Service(ServiceError::Busy("others change the same topic or subscription"));

/// What a deletion does if the topic has subscriptions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfSubscribed {
    /// The topic stays.
    Refuse,
    /// They go with it.
    Unsubscribe,
}

/// What a deletion does if the topic has an archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfArchived {
    /// The topic stays.
    Refuse,
    /// The topic stays if the archive has messages when the deletion begins.
    DeleteIfEmpty,
    /// The archive goes with it.
    Delete,
}

/// What became of a compare-and-set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum Commit {
    /// The catalogue took the change.
    Done,
    /// The entry is not what was read.
    Conflict,
}

impl<'a> Topics<'a> {
    /// The topic of a name, with every change that any broker has acknowledged.
    ///
    /// # Errors
    /// Topic missing, or the broker cannot take the call now.
    pub async fn topic(self, name: &str) -> Result<Arc<Topic>, TopicError> {
        self.core.cluster.refresh().await?;
        self.known_topic(name)
    }

    /// The topic for a call that needs its right only if it changes something. Frameworks repeat what is declared at each start.
    pub(crate) async fn topic_to_repeat(self, name: &str) -> Result<Arc<Topic>, TopicError> {
        Topics::new(self.core, &self.caller.needing(Right::View)).topic(name).await
    }

    /// A topic on which the caller has its right, by this broker's index, which may lag behind the catalogue.
    pub fn known_topic(self, name: &str) -> Result<Arc<Topic>, TopicError> {
        let name = &*self.stored_topic_name(name);
        self.caller.add_to_trail(Object::Topic(name));
        let topic = self.core.index.topic(name).filter(|topic| self.sees(topic));
        let topic = topic.ok_or_else(|| TopicError::TopicMissing(name.into()))?;
        self.queues().authorize(&topic.entry)?;
        Ok(topic)
    }

    /// All topics, in the order of names.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn all(self) -> Result<Vec<Arc<Topic>>, TopicError> {
        self.core.cluster.refresh().await?;
        Ok(self.core.index.topics().into_iter().filter(|topic| self.sees(topic)).collect())
    }

    /// Creates a topic.
    ///
    /// # Errors
    /// It exists, is not valid or not allowed, a limit, or the broker cannot take the call now.
    pub async fn create_topic(
        self,
        name: &str,
        settings: TopicSettings,
        labels: Labels,
    ) -> Result<Arc<Topic>, TopicError> {
        self.core.cluster.refresh().await?;
        if let Ok(topic) = self.known_topic(name) {
            return Err(if topic.is_leaving() {
                FLUSHING.into()
            } else {
                TopicError::TopicExists(name.into())
            });
        }
        let creator = self.check_may_create()?;
        let labels = creator.map_or_else(|| labels.clone(), |creator| creators::created_by(creator, &labels));
        let mut stored = name.to_owned();
        if let Some(namespace) = labels.creator_namespace() {
            stored =
                self.queues()
                    .name_to_create(namespace, name, &|name| self.core.any_topic(name), |_| false)?;
        }
        match self.core.put_topic(&stored, None, Draft { settings, labels, owner: None }).await? {
            Commit::Done => self.known_topic(name).inspect(|new| {
                self.core.queues.report_grants(Object::Topic(&stored), None, Some(&new.entry));
            }),
            Commit::Conflict if creator.is_some() && self.known_topic(name).is_err() => {
                Err(creators::name_taken(&stored).into())
            }
            Commit::Conflict => Err(TopicError::TopicExists(name.into())),
        }
    }

    /// Whether the caller may change the settings of a topic, and delete it.
    pub fn may_change_topic(self, topic: &Topic) -> bool {
        self.queues().may_change(&topic.entry)
    }

    /// Refuses a caller that may not change the settings of a topic, or delete it.
    pub(crate) fn check_may_change_topic(self, topic: &Topic) -> Result<(), TopicError> {
        check_undeclared("Topic", topic.owner.as_ref())?;
        Ok(self.queues().check_may_change(&topic.entry)?)
    }

    /// Changes a topic. `edit` is called again if somebody else changed it meanwhile.
    ///
    /// # Errors
    /// That of `edit`; topic missing, declared otherwise, not valid, or the broker cannot take the call now.
    pub async fn update_topic<E: From<TopicError>>(
        self,
        name: &str,
        edit: impl Fn(&mut TopicSettings, &mut Labels) -> Result<(), E>,
    ) -> Result<(), E> {
        for _ in 0..TRIES_MAX {
            let topic = self.topic_to_repeat(name).await?;
            let mut draft = topic.draft();
            edit(&mut draft.settings, &mut draft.labels)?;
            draft.labels = creators::with_grants_of_tag(&draft.labels);
            if self.may_change_topic(&topic) {
                self.queues().authorize(&topic.entry).map_err(TopicError::from)?;
            } else {
                let Some(annotated) = self.annotated(&topic, draft)? else { return Ok(()) };
                draft = annotated;
            }
            if self.core.put_topic(&topic.name, Some(&topic), draft).await? == Commit::Done {
                let now = self.core.any_topic(&topic.name);
                self.core.queues.report_grants(
                    Object::Topic(&topic.name),
                    Some(&topic.entry),
                    now.as_deref(),
                );
                return Ok(());
            }
        }
        Err(CONTENDED.into())
    }

    /// Deletes a topic. Queues that can take their copies get them first; all other copies are dropped, and counted.
    ///
    /// # Errors
    /// Topic missing, declared, in use or with an archive, or the broker cannot take the call now.
    pub async fn delete_topic(self, name: &str, if_subscribed: IfSubscribed) -> Result<(), TopicError> {
        self.delete_topic_with(name, if_subscribed, IfArchived::Refuse).await
    }

    /// As [`Topics::delete_topic`], but `if_archived` may let the archive go. The command that deletes the topic deletes that too.
    ///
    /// # Errors
    /// Those of [`Topics::delete_topic`].
    pub async fn delete_topic_with(
        self,
        name: &str,
        if_subscribed: IfSubscribed,
        if_archived: IfArchived,
    ) -> Result<(), TopicError> {
        for _ in 0..TRIES_MAX {
            let topic = self.topic(name).await?;
            self.check_may_change_topic(&topic)?;
            let keeps_archive = match if_archived {
                IfArchived::Refuse => topic.settings.archive.is_some(),
                IfArchived::DeleteIfEmpty => self.core.has_archived(&topic).await?,
                IfArchived::Delete => false,
            };
            if keeps_archive {
                return Err(TopicError::HasArchive(name.into()));
            }
            if self.core.remove_topic(&topic, if_subscribed).await? == Commit::Done {
                return Ok(());
            }
        }
        Err(CONTENDED)
    }

    /// Returns the creator that a new topic records, if the caller has a scope.
    pub(crate) fn check_may_create(self) -> Result<Option<Creator<'a>>, TopicError> {
        let creator =
            self.caller.directory.scope().map(|scope| scope.creator().ok_or(TopicError::NoCreation));
        let creator = creator.transpose()?;
        self.core.check_calls_may_create().map(|()| creator)
    }
}

impl TopicCore {
    pub(crate) fn check_calls_may_create(&self) -> Result<(), TopicError> {
        if !self.cluster.rules.creates_queues {
            return Err(TopicError::OnlyDeclared);
        }
        Ok(())
    }

    /// Creates a topic, or replaces `old`, which cancels its deletion. Writes nothing if it is as drafted.
    pub(crate) async fn put_topic(
        &self,
        name: &str,
        old: Option<&Topic>,
        draft: Draft<TopicSettings>,
    ) -> Result<Commit, TopicError> {
        match old {
            Some(old) if old.draft() == draft && !old.is_closed() => return Ok(Commit::Done),
            Some(old) => old.settings.check_change(&draft.settings)?,
            None => {}
        }
        validate::topic(name, &draft.settings)?;
        self.put_within_share(draft.into_put(name, old), old.map(|old| &*old.entry)).await
    }

    /// As [`TopicCore::put_entry`], unless a namespace would exceed its share. The steps of a removal must not come this way.
    pub(crate) async fn put_within_share(
        &self,
        put: TopicPut,
        old: Option<&QueueEntry>,
    ) -> Result<Commit, TopicError> {
        let _reserved = self.reserve_for_topic(&put, old)?;
        self.put_entry(put).await
    }

    /// Creates a topic or a subscription, or replaces the revision that `put` names.
    pub async fn put_entry(&self, put: TopicPut) -> Result<Commit, TopicError> {
        let (name, verb) = (put.name.clone(), if put.revision.is_some() { "changed" } else { "created" });
        self.commit(TopicCommand::Put(Box::new(put)), name, verb).await
    }

    pub(crate) async fn delete_entry(
        &self,
        entry: &QueueEntry,
        if_subscribed: IfSubscribed,
    ) -> Result<Commit, TopicError> {
        self.cluster.pass_on_undo_time().await?;
        let cascades = if_subscribed == IfSubscribed::Unsubscribe;
        let command = TopicCommand::Delete { id: entry.id, revision: entry.revision, cascades };
        self.commit(command, entry.name.clone(), "deleted").await
    }

    /// Changes an entry and logs it. Both go on when the caller leaves.
    async fn commit(
        &self,
        command: TopicCommand,
        entry: Box<str>,
        verb: &'static str,
    ) -> Result<Commit, TopicError> {
        // The catalogue would refuse it too, but only after it has been in the log.
        if command.label_bytes() > LABELS_BYTES_MAX {
            return Err(TopicError::TextsTooLong);
        }
        let creations = match &command {
            TopicCommand::Put(put) => self.admit_hidden_queues(put).await?,
            _ => Vec::new(),
        };
        let node = self.cluster.node.clone();
        let change = async move {
            let _creations = creations;
            let (kind, name) = entry.split_once(':').unwrap_or_default();
            match node.request(Request::Catalogue(CatalogueCommand::Topic(command))).await {
                Reply::Catalogue(Ok(_)) => {
                    tracing::info!(name, "{kind} {verb}");
                    Ok(Commit::Done)
                }
                Reply::Catalogue(Err(CatalogueRefusal::Changed | CatalogueRefusal::Missing)) => {
                    Ok(Commit::Conflict)
                }
                Reply::Catalogue(Err(refusal)) => Err(refused(&refusal, name)),
                other => Err(failure(other).into()),
            }
        };
        run_to_end(change).await?
    }

    /// Reserves the memory of the hidden queues that a put creates, and refuses an archive that the engine version lacks.
    async fn admit_hidden_queues(&self, put: &TopicPut) -> Result<Vec<Creation>, TopicError> {
        // Parked copies are of a subscription that exists, which must keep working.
        let adds_entry = put.revision.is_none() && !put.name.starts_with(PARKED_PREFIX);
        let old = put.name.strip_prefix(TOPIC_PREFIX).and_then(|name| self.index.topic(name));
        let adds_archive = put.archive_seconds.is_some() && old.is_none_or(|old| old.archive.is_none());
        if adds_archive {
            self.check_archives_in_force().await?;
        }
        let refusal = match put.topic {
            None => TopicError::NoMemoryForTopic,
            Some(_) => TopicError::NoMemoryForSubscription,
        };
        let mut creations = Vec::new();
        for _ in 0..u8::from(adds_entry) + u8::from(adds_archive) {
            let reserved = self.cluster.replica.reserve_queue().await.map_err(ServiceError::from)?;
            creations.push(reserved.map_err(refusal)?);
        }
        Ok(creations)
    }

    /// Reserves what a topic or subscription adds to `old`. None: no namespace is charged for it.
    pub(crate) fn reserve_for_topic(
        &self,
        put: &TopicPut,
        old: Option<&QueueEntry>,
    ) -> Result<Option<Reservation<'_>>, TopicError> {
        let declarer = put.owner.as_ref().map(|owner| &*owner.object.namespace);
        let caller = || put.labels.creator_namespace().or(subscriber_namespace(&put.labels));
        let Some(tenant) = declarer.or_else(caller) else { return Ok(None) };
        let kind = if put.topic.is_some() { Resource::Subscriptions } else { Resource::Topics };
        match self.queues.reserve(tenant, kind, put.labels.bytes() + put.settings.0.len(), old) {
            Ok(reservation) => Ok(Some(reservation)),
            Err((Resource::Topics, _)) => Err(TopicError::TooManyTopics),
            Err((Resource::Subscriptions, _)) => Err(TopicError::TooManySubscriptions),
            Err(_) => Err(TopicError::SettingsShareUsed),
        }
    }
}

impl TopicSettings {
    /// Refuses a change of what is fixed when a topic is created.
    pub fn check_change(&self, new: &Self) -> Result<(), TopicError> {
        if self.fifo.is_some() != new.fifo.is_some() {
            return Err(TopicError::Immutable("the FIFO mode of a topic"));
        }
        if self.filter_type != new.filter_type {
            return Err(TopicError::Immutable("the filter type of a topic"));
        }
        Ok(())
    }
}

/// Refuses a client's change of what an object of this `kind` declares.
pub(crate) fn check_undeclared(kind: &str, owner: Option<&ObjectRef>) -> Result<(), TopicError> {
    owner.map_or(Ok(()), |owner| {
        Err(TopicError::Declared(format!("{kind} {}/{}", owner.namespace, owner.name)))
    })
}

fn refused(refusal: &CatalogueRefusal, name: &str) -> TopicError {
    match refusal {
        CatalogueRefusal::Topic(TopicRefusal::TooManyTopics) => TopicError::TooManyTopics,
        CatalogueRefusal::Topic(TopicRefusal::TooManySubscriptions) => TopicError::TooManySubscriptions,
        CatalogueRefusal::Topic(TopicRefusal::HasSubscriptions) => TopicError::TopicInUse(name.into()),
        CatalogueRefusal::KindIsFixed => {
            TopicError::Immutable("the deduplication scope of a topic on several shards")
        }
        CatalogueRefusal::LabelsTooLarge => TopicError::TextsTooLong,
        other => ServiceError::internal(format!("unexpected refusal of a topic command, {other:?}")).into(),
    }
}
