//! Changes of single attributes, which leave the others as they are at that moment.

use super::{DeadLetterRule, DeduplicationScope, QueueAttributes, QueueKind};
use crate::codec::{DecodeError, Reader, Writer};

/// Introduces a deduplication scope, in the place where other patches begin with a boolean.
const SCOPE_TAG: u64 = 40;

/// Changes of single attributes; None leaves one as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AttributesPatch {
    /// Whether a FIFO queue takes the hash of a body as deduplication id; a standard queue takes no notice.
    pub content_based_deduplication: Option<bool>,
    /// Applies to later sends to a FIFO queue. Engine version 1 cannot decode it.
    pub deduplication_scope: Option<DeduplicationScope>,
    /// See [`super::DELAY_SECONDS`].
    pub delay_seconds: Option<u32>,
    /// See [`super::VISIBILITY_TIMEOUT_SECONDS`].
    pub visibility_timeout_seconds: Option<u32>,
    /// See [`super::RETENTION_SECONDS`].
    pub retention_seconds: Option<u32>,
    /// See [`super::REWIND_SECONDS`]; 0 turns rewinding off.
    pub rewind_seconds: Option<u32>,
    /// See [`super::POLLING_WAIT_SECONDS`].
    pub polling_wait_seconds: Option<u32>,
    /// See [`super::MAX_MESSAGE_BYTES`].
    pub max_message_bytes: Option<u32>,
    /// See [`super::MAX_MESSAGES`].
    pub max_messages: Option<u64>,
    /// Where undeliverable messages go.
    pub dead_letter: DeadLetterChange,
}

/// What becomes of a queue's dead-letter policy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum DeadLetterChange {
    /// It stays as it is.
    #[default]
    Keep,
    /// The queue has none from now on.
    Unbind,
    /// The queue has this one from now on.
    Bind {
        /// Name of the dead-letter queue.
        queue: Box<str>,
        /// When a message moves.
        rule: DeadLetterRule,
    },
}

impl AttributesPatch {
    /// Changes everything but the dead-letter policy, which hangs on names.
    pub fn apply(&self, attributes: &mut QueueAttributes) {
        for (new, field) in [
            (self.delay_seconds, &mut attributes.settings.delay_seconds),
            (self.visibility_timeout_seconds, &mut attributes.settings.visibility_timeout_seconds),
            (self.retention_seconds, &mut attributes.settings.retention_seconds),
            (self.rewind_seconds, &mut attributes.settings.rewind_seconds),
            (self.polling_wait_seconds, &mut attributes.settings.polling_wait_seconds),
            (self.max_message_bytes, &mut attributes.settings.max_message_bytes),
        ] {
            *field = new.unwrap_or(*field);
        }
        if let (Some(scope), QueueKind::Fifo { deduplication }) =
            (self.deduplication_scope, &mut attributes.kind)
        {
            *deduplication = scope;
        }
        let by_content = &mut attributes.content_based_deduplication;
        *by_content = self.content_based_deduplication.unwrap_or(*by_content);
        attributes.settings.max_messages = self.max_messages.unwrap_or(attributes.settings.max_messages);
    }

    pub(crate) fn encode(&self, out: &mut Writer) {
        if let Some(scope) = self.deduplication_scope {
            out.int_option(Some(SCOPE_TAG)).flag(scope == DeduplicationScope::MessageGroup);
        }
        out.int_option(self.content_based_deduplication.map(u64::from));
        for value in [
            self.delay_seconds,
            self.visibility_timeout_seconds,
            self.retention_seconds,
            self.rewind_seconds,
            self.polling_wait_seconds,
            self.max_message_bytes,
        ] {
            out.int_option(value.map(u64::from));
        }
        out.int_option(self.max_messages);
        match &self.dead_letter {
            DeadLetterChange::Keep => _ = out.u8(0),
            DeadLetterChange::Unbind => _ = out.u8(1),
            DeadLetterChange::Bind { queue, rule } => {
                rule.encode(out.u8(2).blob(queue.as_bytes()));
            }
        }
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (deduplication_scope, by_content) = match from.int_option()? {
            Some(SCOPE_TAG) => {
                let scope =
                    if from.flag()? { DeduplicationScope::MessageGroup } else { DeduplicationScope::Queue };
                (Some(scope), from.int_option()?)
            }
            by_content => (None, by_content),
        };
        let content_based_deduplication = match by_content {
            None => None,
            Some(0) => Some(false),
            Some(1) => Some(true),
            Some(_) => return Err(from.error()),
        };
        Ok(Self {
            content_based_deduplication,
            deduplication_scope,
            delay_seconds: from.int32_option()?,
            visibility_timeout_seconds: from.int32_option()?,
            retention_seconds: from.int32_option()?,
            rewind_seconds: from.int32_option()?,
            polling_wait_seconds: from.int32_option()?,
            max_message_bytes: from.int32_option()?,
            max_messages: from.int_option()?,
            dead_letter: match from.u8()? {
                0 => DeadLetterChange::Keep,
                1 => DeadLetterChange::Unbind,
                2 => {
                    DeadLetterChange::Bind { queue: from.text()?.into(), rule: DeadLetterRule::decode(from)? }
                }
                _ => return Err(from.error()),
            },
        })
    }
}
