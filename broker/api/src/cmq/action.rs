//! The actions of the CMQ protocol.

use crate::rules::{ActionRules, Class, Replay, Right};

/// An action that this broker serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Makes a queue.
    CreateQueue,
    /// Lists queues by a part of their name.
    ListQueue,
    /// Says everything about a queue.
    GetQueueAttributes,
    /// Changes attributes of a queue.
    SetQueueAttributes,
    /// Removes a queue with its messages.
    DeleteQueue,
    /// Takes a queue's dead-letter policy away.
    UnbindDeadLetterQueue,
    /// Lists the queues that have this one as dead-letter queue.
    ListDeadLetterSourceQueues,
    /// Removes the messages of a queue.
    ClearQueue,
    /// Brings deleted messages back.
    RewindQueue,
    /// Asks for servers of the TCP protocol.
    QueryQueueRoute,
    /// Stores a message.
    SendMessage,
    /// Stores up to 16 messages.
    BatchSendMessage,
    /// Hands out a message.
    ReceiveMessage,
    /// Hands out up to 16 messages.
    BatchReceiveMessage,
    /// Deletes a message that was handed out.
    DeleteMessage,
    /// Deletes up to 16 of them.
    BatchDeleteMessage,
    /// Creates a topic.
    CreateTopic,
    /// Lists topics by a part of their name.
    ListTopic,
    /// Describes a topic.
    GetTopicAttributes,
    /// Changes the message size limit of a topic.
    SetTopicAttributes,
    /// Deletes a topic that has no subscriptions.
    DeleteTopic,
    /// Publishes a message.
    PublishMessage,
    /// Publishes up to 16 messages.
    BatchPublishMessage,
    /// Asks for the servers of a topic in the TCP protocol.
    QueryTopicRoute,
    /// Creates a subscription.
    Subscribe,
    /// Deletes a subscription with its backlog.
    Unsubscribe,
    /// Lists the subscriptions of a topic.
    ListSubscriptionByTopic,
    /// Describes a subscription.
    GetSubscriptionAttributes,
    /// Changes the filter, format or retries of a subscription.
    SetSubscriptionAttributes,
    /// Removes the tag filter of a subscription.
    ClearSubscriptionFilterTags,
}

/// Names of the served actions in the order of [`Action`]; label values of the request metrics.
pub(crate) const SERVED: [(Action, &str); 30] = [
    (Action::CreateQueue, "CreateQueue"),
    (Action::ListQueue, "ListQueue"),
    (Action::GetQueueAttributes, "GetQueueAttributes"),
    (Action::SetQueueAttributes, "SetQueueAttributes"),
    (Action::DeleteQueue, "DeleteQueue"),
    (Action::UnbindDeadLetterQueue, "UnbindDeadLetterQueue"),
    (Action::ListDeadLetterSourceQueues, "ListDeadLetterSourceQueues"),
    (Action::ClearQueue, "ClearQueue"),
    (Action::RewindQueue, "RewindQueue"),
    (Action::QueryQueueRoute, "QueryQueueRoute"),
    (Action::SendMessage, "SendMessage"),
    (Action::BatchSendMessage, "BatchSendMessage"),
    (Action::ReceiveMessage, "ReceiveMessage"),
    (Action::BatchReceiveMessage, "BatchReceiveMessage"),
    (Action::DeleteMessage, "DeleteMessage"),
    (Action::BatchDeleteMessage, "BatchDeleteMessage"),
    (Action::CreateTopic, "CreateTopic"),
    (Action::ListTopic, "ListTopic"),
    (Action::GetTopicAttributes, "GetTopicAttributes"),
    (Action::SetTopicAttributes, "SetTopicAttributes"),
    (Action::DeleteTopic, "DeleteTopic"),
    (Action::PublishMessage, "PublishMessage"),
    (Action::BatchPublishMessage, "BatchPublishMessage"),
    (Action::QueryTopicRoute, "QueryTopicRoute"),
    (Action::Subscribe, "Subscribe"),
    (Action::Unsubscribe, "Unsubscribe"),
    (Action::ListSubscriptionByTopic, "ListSubscriptionByTopic"),
    (Action::GetSubscriptionAttributes, "GetSubscriptionAttributes"),
    (Action::SetSubscriptionAttributes, "SetSubscriptionAttributes"),
    (Action::ClearSubscriptionFilterTags, "ClearSubscriptionFilterTags"),
];

/// What an action name means here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Named {
    /// The broker serves it.
    Served(Action),
    /// The protocol does not have it.
    Unknown,
}

impl Action {
    pub(crate) fn rules(self) -> ActionRules {
        let (right, class, replay) = match self {
            Self::CreateQueue | Self::CreateTopic => (Right::View, Class::Change, Replay::Allowed),
            Self::ListQueue
            | Self::GetQueueAttributes
            | Self::ListDeadLetterSourceQueues
            | Self::QueryQueueRoute
            | Self::ListTopic
            | Self::GetTopicAttributes
            | Self::QueryTopicRoute
            | Self::ListSubscriptionByTopic
            | Self::GetSubscriptionAttributes => (Right::View, Class::Read, Replay::Allowed),
            Self::SetQueueAttributes
            | Self::DeleteQueue
            | Self::UnbindDeadLetterQueue
            | Self::ClearQueue
            | Self::RewindQueue
            | Self::SetTopicAttributes
            | Self::DeleteTopic
            | Self::Subscribe
            | Self::Unsubscribe
            | Self::SetSubscriptionAttributes
            | Self::ClearSubscriptionFilterTags => (Right::Manage, Class::Change, Replay::Guarded),
            Self::SendMessage | Self::BatchSendMessage | Self::PublishMessage | Self::BatchPublishMessage => {
                (Right::Send, Class::Message, Replay::Guarded)
            }
            Self::ReceiveMessage
            | Self::BatchReceiveMessage
            | Self::DeleteMessage
            | Self::BatchDeleteMessage => (Right::Receive, Class::Message, Replay::Allowed),
        };
        ActionRules { right, class, replay }
    }

    /// Looks an action up by its name, whatever its capitals: public clients send odd ones. One public client calls
    /// `BatchDeleteMessage` by the name of its own request type.
    pub(crate) fn named(name: &str) -> Named {
        let name =
            if name.eq_ignore_ascii_case("BatchDeleteMessageReq") { "BatchDeleteMessage" } else { name };
        if let Some((action, _)) = SERVED.iter().find(|(_, known)| known.eq_ignore_ascii_case(name)) {
            return Named::Served(*action);
        }
        Named::Unknown
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn served_actions_stand_at_their_number() {
        for (index, (action, name)) in SERVED.into_iter().enumerate() {
            assert_eq!(action as usize, index);
            assert_eq!(format!("{action:?}"), name);
        }
    }

    #[test]
    fn capitals_do_not_matter() {
        for (name, meant) in [
            ("SendMessage", Named::Served(Action::SendMessage)),
            ("sendmessage", Named::Served(Action::SendMessage)),
            ("BatchDeleteMessageReq", Named::Served(Action::BatchDeleteMessage)),
            ("ClearSUbscriptionFIlterTags", Named::Served(Action::ClearSubscriptionFilterTags)),
            ("SendMessages", Named::Unknown),
            ("", Named::Unknown),
        ] {
            assert_eq!(Action::named(name), meant, "{name}");
        }
    }
}
