//! Changes only who may use a topic.

use cmq_admin::GrantsRequest;
use cmq_cluster::grants;
use cmq_cluster::trail::Object;
use cmq_engine::catalogue::Realm;

use crate::entry::Draft;
use crate::manage::{CONTENDED, Commit};
use crate::{Topic, TopicCore, TopicError, TopicSettings};

impl TopicCore {
    /// Replaces the grants, publishers and subscribers of the topic that a Topic object declares. False: it declares none.
    pub async fn replace_topic_rights(&self, request: &GrantsRequest) -> Result<bool, TopicError> {
        let object = Realm::Cluster.object(&request.namespace, &request.name);
        let Some(topic) = self.index.topic_declared_by(&object) else { return Ok(false) };
        let mut draft = topic.draft();
        draft.labels =
            draft.labels.with_grants(grants::encode(&request.grants, &request.namespace).as_deref());
        (draft.settings.publishers, draft.settings.subscribers) =
            (request.publishers.clone(), request.subscribers.clone());
        let outcome = self.put_rights(&topic, draft.clone()).await;
        self.revoke_without_room(outcome.as_ref().err(), &topic, &draft).await?;
        outcome
    }

    /// Ends the rights that `wanted` lacks, if the `refusal` of it was for lack of room.
    pub(crate) async fn revoke_without_room(
        &self,
        refusal: Option<&TopicError>,
        topic: &Topic,
        wanted: &Draft<TopicSettings>,
    ) -> Result<(), TopicError> {
        if let Some(TopicError::SettingsShareUsed | TopicError::TextsTooLong) = refusal {
            let mut draft = topic.draft();
            draft.labels = draft
                .labels
                .with_grants(grants::narrowed(topic.labels.grants(), wanted.labels.grants()).as_deref());
            draft.settings.publishers.retain(|namespace| wanted.settings.publishers.contains(namespace));
            draft.settings.subscribers.retain(|namespace| wanted.settings.subscribers.contains(namespace));
            if let Some(archive) = &mut draft.settings.archive {
                archive.shares_history &= wanted.settings.archive.is_some_and(|it| it.shares_history);
            }
            self.put_rights(topic, draft).await?;
        }
        Ok(())
    }

    async fn put_rights(&self, topic: &Topic, draft: Draft<TopicSettings>) -> Result<bool, TopicError> {
        if draft == topic.draft() {
            return Ok(false);
        }
        let mut put = draft.into_put(&topic.name, Some(topic));
        put.attributes.closed = topic.is_closed();
        if self.put_within_share(put, Some(&topic.entry)).await? == Commit::Conflict {
            return Err(CONTENDED);
        }
        let now = self.index.topic_by_id(topic.id);
        self.queues.report_grants(
            Object::Topic(&topic.name),
            Some(&topic.entry),
            now.as_ref().map(|now| &*now.entry),
        );
        Ok(true)
    }
}
