//! The actions of the SNS protocol.

use serde_json::Value;

use super::{Context, Error, Parameters, permissions, publish, subscriptions, tags, topics};

macro_rules! actions {
    ($($action:ident => $handler:path,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Action {
            $($action,)*
        }

        /// The names in the order of [`Action`], which are also label values of the request metrics.
        pub(crate) const NAMES: &[&str] = &[$(stringify!($action),)*];

        impl Action {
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
    AddPermission => permissions::add,
    ConfirmSubscription => subscriptions::confirm,
    CreateTopic => topics::create,
    DeleteTopic => topics::delete,
    GetDataProtectionPolicy => topics::get_data_protection_policy,
    GetSubscriptionAttributes => subscriptions::get_attributes,
    GetTopicAttributes => topics::get_attributes,
    ListSubscriptions => subscriptions::list_all,
    ListSubscriptionsByTopic => subscriptions::list_by_topic,
    ListTagsForResource => tags::list,
    ListTopics => topics::list,
    Publish => publish::single,
    PublishBatch => publish::batch,
    RemovePermission => permissions::remove,
    SetSubscriptionAttributes => subscriptions::set_attribute,
    SetTopicAttributes => topics::set_attribute,
    Subscribe => subscriptions::subscribe,
    TagResource => tags::add,
    Unsubscribe => subscriptions::unsubscribe,
    UntagResource => tags::remove,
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
        !self.is_publish() && self != Self::ConfirmSubscription
    }

    /// Whether replaying a recorded request could do harm.
    pub(super) fn is_replay_guarded(self) -> bool {
        let is_read = self.name().starts_with("Get") || self.name().starts_with("List");
        !is_read && !matches!(self, Self::CreateTopic | Self::ConfirmSubscription)
    }
}
