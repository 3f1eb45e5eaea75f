//! The actions of API 3.0.

use super::{Code, Error};
use crate::cmq::Action as Base;
use crate::rules::ActionRules;

/// The version of the product `tdmq`.
const TDMQ: &str = "2020-02-17";
/// The version of its predecessor, the product `cmq`.
const LEGACY: &str = "2019-03-04";

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Action {
    pub(crate) version: &'static str,
    pub(crate) name: &'static str,
    /// The action of version 2 whose right and class it has.
    pub(super) base: Base,
}

pub(crate) static ACTIONS: [Action; 22] = [
    tdmq("CreateCmqQueue", Base::CreateQueue),
    tdmq("ModifyCmqQueueAttribute", Base::SetQueueAttributes),
    tdmq("DeleteCmqQueue", Base::DeleteQueue),
    tdmq("ClearCmqQueue", Base::ClearQueue),
    tdmq("RewindCmqQueue", Base::RewindQueue),
    tdmq("UnbindCmqDeadLetter", Base::UnbindDeadLetterQueue),
    tdmq("SendCmqMsg", Base::SendMessage),
    tdmq("PublishCmqMsg", Base::PublishMessage),
    tdmq("CreateCmqTopic", Base::CreateTopic),
    tdmq("ModifyCmqTopicAttribute", Base::SetTopicAttributes),
    tdmq("DeleteCmqTopic", Base::DeleteTopic),
    tdmq("CreateCmqSubscribe", Base::Subscribe),
    tdmq("ModifyCmqSubscriptionAttribute", Base::SetSubscriptionAttributes),
    tdmq("ClearCmqSubscriptionFilterTags", Base::ClearSubscriptionFilterTags),
    tdmq("DeleteCmqSubscribe", Base::Unsubscribe),
    tdmq("DescribeCmqQueueDetail", Base::GetQueueAttributes),
    tdmq("DescribeCmqTopicDetail", Base::GetTopicAttributes),
    tdmq("DescribeCmqQueues", Base::ListQueue),
    tdmq("DescribeCmqTopics", Base::ListTopic),
    tdmq("DescribeCmqSubscriptionDetail", Base::ListSubscriptionByTopic),
    Action { version: LEGACY, name: "DescribeQueueDetail", base: Base::ListQueue },
    Action { version: LEGACY, name: "DescribeTopicDetail", base: Base::ListTopic },
];

const fn tdmq(name: &'static str, base: Base) -> Action {
    Action { version: TDMQ, name, base }
}

impl Action {
    pub(super) fn find(version: &str, name: &str) -> Option<&'static Self> {
        ACTIONS.iter().find(|action| action.version == version && action.name == name)
    }

    /// As [`Action::find`]. The error names the successor of an action that the vendor has withdrawn.
    pub(super) fn named(version: &str, name: &str) -> Result<&'static Self, Error> {
        if ![TDMQ, LEGACY].contains(&version) {
            return Err(Code::NoSuchVersion.error(format!("X-TC-Version must be {TDMQ} or {LEGACY}")));
        }
        Self::find(version, name).ok_or_else(|| {
            let stem = name.replace("Cmq", "").replace("DeadLetterSourceQueues", "QueueDetail");
            let remedy = match ACTIONS.iter().find(|action| action.name.replace("Cmq", "") == stem) {
                Some(successor) => format!("call {} of tdmq, version {TDMQ}", successor.name),
                None => "docs/cmq.md#api-30 lists the actions".into(),
            };
            Code::InvalidAction
                .error(format!("action {name:.64} of version {version} is not served; {remedy}"))
        })
    }

    pub(super) fn rules(&self) -> ActionRules {
        self.base.rules()
    }

    pub(super) fn is_legacy(&self) -> bool {
        self.version == LEGACY
    }
}
