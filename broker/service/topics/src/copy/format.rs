//! Renders a copy that was given up in the format that its subscription has now.

use cmq_cluster::types::MessageId;

use super::{MessageCopy, MessageKind, Source};
use crate::publication::Original;
use crate::{Format, Publication, Subscription, TopicCore};

impl TopicCore {
    /// The copy stays as it is if it has that format already, if an edit has broken its envelope, or if no queue could store the result.
    /// A raw copy does not keep the time of its publish, so its envelope gets `given_up_ms`.
    pub fn in_current_format(
        &self,
        subscription: &Subscription,
        copy: MessageCopy,
        given_up_ms: u64,
    ) -> MessageCopy {
        let rendered = self.index.topic_of(subscription).and_then(|topic| {
            let original = copy.original_unless_in(subscription, given_up_ms)?;
            // Another team may have edited its copy. With a signature, every other subscriber would take that for the topic's message.
            let is_other_team = subscription.recipient().is_some_and(|team| topic.namespace() != Some(team));
            let original = if is_other_team { original.unsigned() } else { original };
            Some(original.render(&topic, subscription, self))
        });
        match rendered.filter(MessageCopy::is_storable) {
            Some(MessageCopy { message, head, .. }) => MessageCopy { message, head, ..copy },
            None => copy,
        }
    }
}

impl MessageCopy {
    /// What the copy keeps of the published message. None: it has the format of the subscription, or cannot be read.
    fn original_unless_in(&self, subscription: &Subscription, given_up_ms: u64) -> Option<Original> {
        let contents = if self.message.kind == MessageKind::Raw { None } else { Some(self.contents()?) };
        let format = match &contents {
            None => Format::Raw,
            Some(contents) if contents.topic_arn().is_some() => Format::Sns,
            Some(_) => Format::Cmq,
        };
        if format == subscription.settings.format {
            return None;
        }
        let mut message = Publication {
            body: self.message.body.clone(),
            attributes: self.head.attributes.clone(),
            tags: self.message.tags.clone(),
            group: self.head.group.clone(),
            deduplication_id: self.head.deduplication_id.clone(),
            trace: self.head.trace.clone(),
            ..Publication::default()
        };
        if let Some(contents) = &contents {
            message.body = contents.message().to_owned().into();
            (message.subject, message.attributes) =
                (contents.subject().map(Into::into), contents.to_attributes()?);
        }
        let arn = self.message.topic_arn().or_else(|| contents.as_ref()?.topic_arn());
        let region = arn.and_then(|arn| arn.split(':').nth(3)).map(Into::into);
        let timestamp_ms = contents.as_ref().and_then(|it| it.timestamp_ms()).unwrap_or(given_up_ms);
        // The publish id of a FIFO message holds its number, from which its sequence number follows.
        let number = MessageId::parse(&self.message.id.to_string());
        let source = subscription.fifo_topic().zip(number).map(|(topic, id)| Source::unordered(topic, id));
        Some(Original::new(self.message.id, message, region, timestamp_ms, source))
    }
}
