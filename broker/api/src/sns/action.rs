//! The actions of the SNS protocol.

use serde_json::Value;

use super::{Context, Error, Parameters, permissions, publish, subscriptions, tags, topics};
use crate::rules::{ActionRules, Class, Replay, Right};

/// Each action with its handler and its [`ActionRules`].
macro_rules! actions {
    ($($action:ident($handler:path): $right:ident, $class:ident, $replay:ident;)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Action {
            $($action,)*
        }

        /// The names in the order of [`Action`], which are also label values of the request metrics.
        pub(crate) const NAMES: &[&str] = &[$(stringify!($action),)*];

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

            /// Runs the action, and returns its result in the form that [`super::xml::response`] takes.
            pub(super) async fn serve(self, context: &Context, parameters: Parameters) -> Result<Value, Error> {
                match self {
                    $(Self::$action => $handler(context, parameters).await,)*
                }
            }
        }
    };
}

actions! {
    AddPermission(permissions::add): Manage, Change, Guarded;
    ConfirmSubscription(subscriptions::confirm): Manage, Change, Allowed;
    CreateTopic(topics::create): View, Change, Allowed;
    DeleteTopic(topics::delete): Manage, Change, Guarded;
    GetDataProtectionPolicy(topics::get_data_protection_policy): View, Read, Allowed;
    GetSubscriptionAttributes(subscriptions::get_attributes): View, Read, Allowed;
    GetTopicAttributes(topics::get_attributes): View, Read, Allowed;
    ListSubscriptions(subscriptions::list_all): View, Read, Allowed;
    ListSubscriptionsByTopic(subscriptions::list_by_topic): View, Read, Allowed;
    ListTagsForResource(tags::list): View, Read, Allowed;
    ListTopics(topics::list): View, Read, Allowed;
    Publish(publish::single): Send, Message, Guarded;
    PublishBatch(publish::batch): Send, Message, Guarded;
    RemovePermission(permissions::remove): Manage, Change, Guarded;
    SetSubscriptionAttributes(subscriptions::set_attribute): Manage, Change, Guarded;
    SetTopicAttributes(topics::set_attribute): Manage, Change, Guarded;
    Subscribe(subscriptions::subscribe): Manage, Change, Guarded;
    TagResource(tags::add): Manage, Change, Guarded;
    Unsubscribe(subscriptions::unsubscribe): Manage, Change, Guarded;
    UntagResource(tags::remove): Manage, Change, Guarded;
}

impl Action {
    pub(super) fn name(self) -> &'static str {
        NAMES[self as usize]
    }

    pub(super) fn is_publish(self) -> bool {
        matches!(self, Self::Publish | Self::PublishBatch)
    }

    /// Whether `--manage-rate` applies. A confirmation needs no key, so it must not use up the rate of those who have one.
    pub(super) fn is_management(self) -> bool {
        self.rules().class != Class::Message && self != Self::ConfirmSubscription
    }
}
