//! The actions of the SQS protocol.

use bytes::Bytes;
use serde::{Deserialize, Deserializer};

use super::error::{Error, Kind};
use super::{
    Asked, Context, Outcome, attributes, delete, identity, move_tasks, permissions, queues, receive, send,
    tags, visibility,
};
use crate::rules::{ActionRules, Class, Replay, Right};

/// Makes everything that has one part for each action out of one list. The type after the name is what the action is asked with;
/// its `serve` does it. Its [`ActionRules`] follow.
macro_rules! actions {
    ($($action:ident($asked:ty): $right:ident, $class:ident, $replay:ident;)*) => {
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
            /// The one action of STS that is signed.
            GetCallerIdentity,
        }

        impl Action {
            pub(crate) fn rules(self) -> ActionRules {
                match self {
                    $(Self::$action => ActionRules { right: Right::$right, class: Class::$class, replay: Replay::$replay },)*
                }
            }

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
                    $(Self::$action(call) => Ok(call.serve(context).await?.write(asked, Action::$action.name())),)*
                    Self::GetCallerIdentity => Ok(identity::response(asked, context)),
                }
            }
        }
    };
}

actions! {
    AddPermission(permissions::AddPermission): Manage, Change, Guarded;
    CancelMessageMoveTask(move_tasks::CancelMessageMoveTask): Manage, Change, Allowed;
    ChangeMessageVisibility(visibility::ChangeMessageVisibility): Receive, Message, Allowed;
    ChangeMessageVisibilityBatch(visibility::ChangeMessageVisibilityBatch): Receive, Message, Allowed;
    CreateQueue(queues::CreateQueue): View, Change, Allowed;
    DeleteMessage(delete::DeleteMessage): Receive, Message, Allowed;
    DeleteMessageBatch(delete::DeleteMessageBatch): Receive, Message, Allowed;
    DeleteQueue(queues::DeleteQueue): Manage, Change, Guarded;
    GetQueueAttributes(attributes::GetQueueAttributes): View, Read, Allowed;
    GetQueueUrl(queues::GetQueueUrl): View, Read, Allowed;
    ListDeadLetterSourceQueues(queues::ListDeadLetterSourceQueues): View, Read, Allowed;
    ListMessageMoveTasks(move_tasks::ListMessageMoveTasks): View, Read, Allowed;
    ListQueueTags(tags::ListQueueTags): View, Read, Allowed;
    ListQueues(queues::ListQueues): View, Read, Allowed;
    PurgeQueue(queues::PurgeQueue): Manage, Change, Guarded;
    ReceiveMessage(receive::ReceiveMessage): Receive, Message, Allowed;
    RemovePermission(permissions::RemovePermission): Manage, Change, Guarded;
    SendMessage(send::SendMessage): Send, Message, Guarded;
    SendMessageBatch(send::SendMessageBatch): Send, Message, Guarded;
    SetQueueAttributes(attributes::SetQueueAttributes): Manage, Change, Guarded;
    StartMessageMoveTask(move_tasks::StartMessageMoveTask): Manage, Change, Guarded;
    TagQueue(tags::TagQueue): Manage, Change, Guarded;
    UntagQueue(tags::UntagQueue): Manage, Change, Guarded;
}

impl Action {
    pub(super) fn name(self) -> &'static str {
        NAMES[self as usize]
    }

    /// Whether a drain key may call it.
    pub(super) fn drains(self) -> bool {
        self.rules().right == Right::Receive || matches!(self, Self::GetQueueAttributes | Self::GetQueueUrl)
    }
}
