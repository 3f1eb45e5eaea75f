//! The part of a Queue in a move: the source that it drains, and the key by which another Queue drains it.
//!
//! Each has a condition, which stays until the broker has ended it. So a Queue without either costs no call.

use cmq_admin::moving::Source;
use cmq_admin::topics::Secret;
use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;

use super::{drain_key, source};
use crate::condition::{self, ConditionType};
use crate::context::Context;
use crate::namespaces::is_admitted;
use crate::queue_state::conditions_of;
use crate::reason::Reason;
use crate::verdict::{Kind, Verdict};
use crate::wakes::Key;

/// What the broker is to have for `spec.source` or `spec.drainTo`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Link<T> {
    /// No news: it stays as the status says.
    #[default]
    Unknown,
    /// The spec has it no more.
    Removed,
    /// The spec has it, but it is not in force. The queue is declared all the same.
    Broken(Verdict),
    Open(T),
}

impl<T> Link<T> {
    /// Only a lasting problem breaks a link: a lost call to the API server must end no move.
    fn of(found: Result<T, Verdict>) -> Result<Self, Verdict> {
        match found {
            Ok(found) => Ok(Self::Open(found)),
            Err(verdict) if verdict.kind == Kind::Failing => Err(verdict),
            Err(verdict) => Ok(Self::Broken(verdict)),
        }
    }

    pub(super) fn open(&self) -> Option<&T> {
        match self {
            Self::Open(found) => Some(found),
            _ => None,
        }
    }

    /// Whether the broker has to end it.
    pub(super) fn ends(&self) -> bool {
        matches!(self, Self::Removed | Self::Broken(_))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Links {
    pub source: Link<Source>,
    /// The secret of the drain key.
    pub drain: Link<Secret>,
}

impl Links {
    /// Resolves both for a Queue on `broker`, and keeps the Secret of the drain key.
    ///
    /// # Errors
    /// When the API server fails.
    pub(super) async fn read(context: &Context, queue: &Queue, broker: &Broker) -> Result<Self, Verdict> {
        if !is_linked(queue) {
            return Ok(Self::default());
        }
        let (definition, namespace) = (&queue.spec.definition, Key::of(queue).namespace);
        let shut_out = (!is_admitted(&context.client, broker, &namespace).await?).then(|| {
            let detail =
                format!("Broker {} does not serve objects of namespace {namespace}", Key::of(broker));
            Verdict::user_error(Reason::NamespaceNotAllowed, detail)
        });
        let source = match (&definition.source, shut_out.clone()) {
            (Some(_), Some(verdict)) => Link::Broken(verdict),
            (Some(wanted), None) => Link::of(source::resolve(context, queue, wanted).await)?,
            (None, _) if has(queue, ConditionType::SourceDrained) => Link::Removed,
            (None, _) => Link::Unknown,
        };
        let drain = match (&definition.drain_to, shut_out) {
            (Some(_), Some(verdict)) => Link::Broken(verdict),
            (Some(_), None) => Link::of(drain_key::keep(context, queue, broker).await)?,
            // A Secret that cannot be deleted holds up no revocation.
            (None, _) if has(queue, ConditionType::Drainable) => drain_key::remove(context, queue)
                .await
                .map_or_else(|error| Link::Broken(error.into()), |()| Link::Removed),
            (None, _) => Link::Unknown,
        };
        Ok(Self { source, drain })
    }
}

/// Whether the spec has a source or `drainTo`, or the broker may still have one.
pub(super) fn is_linked(queue: &Queue) -> bool {
    let definition = &queue.spec.definition;
    definition.source.is_some()
        || definition.drain_to.is_some()
        || has(queue, ConditionType::SourceDrained)
        || has(queue, ConditionType::Drainable)
}

pub(super) fn has(queue: &Queue, kind: ConditionType) -> bool {
    condition::find(conditions_of(queue), kind).is_some()
}
