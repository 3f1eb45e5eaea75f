//! The actions of the SQS protocol.

use bytes::Bytes;
use serde::{Deserialize, Deserializer};

use super::error::{Error, Kind};
use super::{
    Asked, Context, attributes, delete, identity, move_tasks, permissions, queues, receive, send, tags,
    visibility,
};

/// Makes everything that has one part for each action out of one list. The type after the name is what the action is asked with;
/// its `serve` does it.
macro_rules! actions {
    ($($action:ident($asked:ty),)*) => {
        /// An action of the protocol.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Action {
            $($action,)*
        }

        /// Names of the actions in the order of [`Action`]; label values of the request metrics.
        pub(crate) const NAMES: &[&str] = &[$(stringify!($action),)*];

        /// What a request asks.
        #[derive(Debug)]
        pub(super) enum Call {
            $($action($asked),)*
            /// The one action of STS that is served.
            GetCallerIdentity,
        }

        impl Action {
            pub(super) fn named(name: &str) -> Option<Self> {
                match name {
                    $(stringify!($action) => Some(Self::$action),)*
                    _ => None,
                }
            }
        }

        impl Call {
            /// Reads what an action is asked with.
            ///
            /// # Errors
            /// It is no object, or a member is of another type.
            pub(super) fn read<'de>(action: Action, from: impl Deserializer<'de>) -> Result<Self, Error> {
                match action {
                    $(Action::$action => <$asked>::deserialize(from).map(Self::$action),)*
                }
                .map_err(|error| Error::new(Kind::Serialization, error.to_string()))
            }

            /// Does it, and writes the answer.
            pub(super) async fn serve(self, asked: Asked, context: &mut Context<'_>) -> Result<Bytes, Error> {
                match self {
                    $(Self::$action(call) => Ok(asked.write(Action::$action.name(), &call.serve(context).await?)),)*
                    Self::GetCallerIdentity => Ok(identity::response(asked, context)),
                }
            }
        }
    };
}

actions! {
    AddPermission(permissions::AddPermission),
    CancelMessageMoveTask(move_tasks::CancelMessageMoveTask),
    ChangeMessageVisibility(visibility::ChangeMessageVisibility),
    ChangeMessageVisibilityBatch(visibility::ChangeMessageVisibilityBatch),
    CreateQueue(queues::CreateQueue),
    DeleteMessage(delete::DeleteMessage),
    DeleteMessageBatch(delete::DeleteMessageBatch),
    DeleteQueue(queues::DeleteQueue),
    GetQueueAttributes(attributes::GetQueueAttributes),
    GetQueueUrl(queues::GetQueueUrl),
    ListDeadLetterSourceQueues(queues::ListDeadLetterSourceQueues),
    ListMessageMoveTasks(move_tasks::ListMessageMoveTasks),
    ListQueueTags(tags::ListQueueTags),
    ListQueues(queues::ListQueues),
    PurgeQueue(queues::PurgeQueue),
    ReceiveMessage(receive::ReceiveMessage),
    RemovePermission(permissions::RemovePermission),
    SendMessage(send::SendMessage),
    SendMessageBatch(send::SendMessageBatch),
    SetQueueAttributes(attributes::SetQueueAttributes),
    StartMessageMoveTask(move_tasks::StartMessageMoveTask),
    TagQueue(tags::TagQueue),
    UntagQueue(tags::UntagQueue),
}

impl Action {
    pub(super) fn name(self) -> &'static str {
        NAMES[self as usize]
    }

    /// Whether the replay guard holds for it, where a signature tells two equal calls from one that is repeated: as for CMQ.
    pub(super) fn counts_once(self) -> bool {
        matches!(
            self,
            Self::AddPermission
                | Self::DeleteQueue
                | Self::PurgeQueue
                | Self::RemovePermission
                | Self::SendMessage
                | Self::SendMessageBatch
                | Self::SetQueueAttributes
                | Self::StartMessageMoveTask
                | Self::TagQueue
                | Self::UntagQueue
        )
    }

    /// Whether it is about queues rather than messages.
    pub(super) fn is_management(self) -> bool {
        !matches!(
            self,
            Self::ChangeMessageVisibility
                | Self::ChangeMessageVisibilityBatch
                | Self::DeleteMessage
                | Self::DeleteMessageBatch
                | Self::ReceiveMessage
                | Self::SendMessage
                | Self::SendMessageBatch
        )
    }
}
