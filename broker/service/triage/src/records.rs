//! A FIFO topic and an archive store *records*, whose bodies wrap a publish. People see the publish instead.

use cmq_admin::{ListedMessage, Publish};
use cmq_cluster::uuid::Uuids;
use cmq_cluster::view;
use cmq_cluster::walk::{BodyPart, Findings, StoredMessage};
use cmq_engine::catalogue::{QueueEntry, Role};
use cmq_engine::head::MessageHead;
use cmq_replication::runtime::browse::LookedUp;
use cmq_topics::{Archived, Publication};

use crate::Triage;

pub(crate) fn has_records(queue: &QueueEntry) -> bool {
    matches!(queue.role, Role::Topic(_) | Role::Archive { .. })
}

impl Triage<'_> {
    /// As [`Triage::show`], for a record that was read whole or not at all.
    pub(crate) fn show_record(
        self,
        queue: &QueueEntry,
        (mut record, findings): (StoredMessage, Findings),
        part: BodyPart,
        uuids: &Uuids,
    ) -> ListedMessage {
        let read = |body| match queue.role {
            Role::Archive { .. } => {
                Archived::read(&record.head, &body).map(|it| (Some(publish_of(&it)), it.message))
            }
            _ => Publication::of_record(&body).map(|message| (None, message)),
        };
        let Some((publish, Publication { mut body, attributes, tags, .. })) = record.body().and_then(read)
        else {
            return self.show((record, findings), part, uuids);
        };
        if let BodyPart::Prefix(bytes) = part {
            body.truncate(bytes);
        }
        record.seen.body = Some(LookedUp::Found(body));
        let mut listed = self.show((record, findings), part, uuids);
        if part == BodyPart::Whole {
            let published = view::metadata(MessageHead { attributes, tags, ..MessageHead::default() });
            let metadata = &mut listed.message.metadata;
            (metadata.attributes, metadata.tags) = (published.attributes, published.tags);
        }
        ListedMessage { publish, ..listed }
    }
}

fn publish_of(Archived { id, timestamp_ms, message }: &Archived) -> Publish {
    Publish {
        id: id.to_string(),
        timestamp_ms: *timestamp_ms,
        subject: message.subject.as_deref().map(Into::into),
        routing_key: (!message.routing_key.is_empty()).then(|| message.routing_key.to_string()),
    }
}
