//! Every action of every protocol with every right. An action without a row fails.

use uuid::Uuid;

use super::*;
use crate::scope_tests::actions::{cmq_row, sqs_row};
use crate::scope_tests::topics::is_topic_action;
use crate::{cmq, sns, sqs};

/// The right that actions need, and what still refuses them in this test.
const TABLE: &[(Right, Option<&str>, &str)] = &[
    (
        Send,
        None,
        "SendMessage SendMessageBatch BatchSendMessage Publish PublishBatch PublishMessage BatchPublishMessage",
    ),
    (Receive, None, "ReceiveMessage BatchReceiveMessage DeleteMessage DeleteMessageBatch BatchDeleteMessage"),
    (Receive, None, "ChangeMessageVisibility ChangeMessageVisibilityBatch"),
    (
        View,
        None,
        "GetQueueAttributes GetQueueUrl ListQueue ListQueues ListQueueTags ListDeadLetterSourceQueues ListMessageMoveTasks",
    ),
    (
        View,
        None,
        "GetTopicAttributes GetDataProtectionPolicy ListTopic ListTopics ListTagsForResource sqs:CreateQueue sns:CreateTopic",
    ),
    (
        View,
        None,
        "ListSubscriptions ListSubscriptionsByTopic ListSubscriptionByTopic GetSubscriptionAttributes",
    ),
    (View, Some("4460"), "cmq:CreateQueue cmq:CreateTopic"),
    (View, Some("TCP"), "QueryQueueRoute QueryTopicRoute"),
    (Manage, None, "PurgeQueue ClearQueue RewindQueue StartMessageMoveTask TagQueue UntagQueue"),
    (Manage, None, "Subscribe Unsubscribe SetSubscriptionAttributes ClearSubscriptionFilterTags"),
    (Manage, None, "TagResource UntagResource sns:SetTopicAttributes sns:AddPermission sns:RemovePermission"),
    (Manage, Some("Task does not exist"), "CancelMessageMoveTask"),
    (Manage, Some("token is invalid"), "ConfirmSubscription"),
    (Manage, Some("can't find label"), "sqs:RemovePermission"),
    (Manage, Some("is declared by"), "SetQueueAttributes DeleteQueue UnbindDeadLetterQueue AddPermission"),
    (Manage, Some("is declared by"), "SetTopicAttributes DeleteTopic"),
];

/// `call` asks for the action on the named object, after it has granted these rights on `object`.
async fn check(
    api: &str,
    action: &str,
    object: &str,
    call: impl AsyncFn(&[Right], &str) -> Result<String, String>,
) {
    let label = format!("{api}:{action}");
    let row =
        TABLE.iter().find(|(.., actions)| actions.split(' ').any(|name| name == action || name == label));
    let (needed, refusal, _) = *row.unwrap_or_else(|| panic!("{label} needs a row"));
    assert_eq!(call(&[], object).await, call(&[], "none").await, "{label} without a grant");
    for right in Right::ALL {
        let refusal = match refusal {
            _ if needed != View && needed != right => Some(format!("shop/web lacks the right {needed}")),
            // Subscriptions that calls have made are hidden without `manage`.
            _ if action == "GetSubscriptionAttributes" && right != Manage => Some("not exist".into()),
            refusal => refusal.map(Into::into),
        };
        match (call(&[right], object).await, refusal) {
            (Ok(_), None) => {}
            (Err(error), Some(refusal)) if error.contains(&refusal) => {}
            other => panic!("{label} with {right}: {other:?}"),
        }
    }
}

fn without_request_id(mut response: Value) -> String {
    response["requestId"] = Value::Null;
    response.to_string()
}

#[tokio::test]
async fn sqs_actions() {
    let teams = Teams::start().await;
    teams.grant("shop-source", &[Send]).await;
    for action in sqs::ACTIONS {
        let handle = teams.fill("shop", 2).await;
        let call = async |rights: &[Right], queue: &str| {
            teams.grant("shop", rights).await;
            let mut asked = sqs_row(action, queue, &handle, Uuid::nil()).0;
            asked["QueueNamePrefix"].take();
            teams.sqs("web", action, asked).await.map(without_request_id)
        };
        check("sqs", action, "shop", call).await;
    }
}

#[tokio::test]
async fn cmq_queue_actions() {
    let teams = Teams::start().await;
    for (action, name) in cmq::SERVED.into_iter().filter(|(_, name)| !is_topic_action(name)) {
        let handle = teams.fill("shop", 2).await;
        let call = async |rights: &[Right], queue: &str| {
            teams.grant("shop", rights).await;
            let parameters =
                cmq_row(action, queue, &handle, teams.broker.service.cluster().clock().0 / 1_000).0;
            teams.cmq("web", name, &parameters).await.map(without_request_id)
        };
        check("cmq", name, "shop", call).await;
    }
}

/// Gives the topic a subscription named after an action, and returns its UUID.
async fn subscribe(teams: &Teams, name: &str) -> String {
    teams.grant_topic(Vec::new()).await;
    teams.grant("shop", &[Send]).await;
    let form = format!("topicName=news&subscriptionName={name}&protocol=queue&endpoint=shop");
    teams.cmq("all", "Subscribe", &form).await.unwrap();
    let key = cmq_topics::SubscriptionKey::Name(name);
    teams.broker.service.topics().subscription("news", key).await.unwrap().uuid.clone()
}

#[tokio::test]
async fn cmq_topic_actions() {
    let teams = Teams::start().await;
    for (_, action) in cmq::SERVED.into_iter().filter(|(_, name)| is_topic_action(name)) {
        subscribe(&teams, action).await;
        let rest = match action {
            "PublishMessage" => "msgBody=m".into(),
            "BatchPublishMessage" => "msgBody.1=m".into(),
            "SetTopicAttributes" => "maxMsgSize=2048".into(),
            "Subscribe" => "subscriptionName=new&protocol=queue&endpoint=shop".into(),
            _ => format!("subscriptionName={action}"),
        };
        let call = async |rights: &[Right], topic: &str| {
            teams.grant_topic(to_web(rights)).await;
            teams.cmq("web", action, &format!("topicName={topic}&{rest}")).await.map(without_request_id)
        };
        check("cmq", action, "news", call).await;
    }
}

#[tokio::test]
async fn sns_actions() {
    let teams = Teams::start().await;
    for action in sns::ACTIONS {
        let uuid = subscribe(&teams, action).await;
        let rest = match *action {
            "AddPermission" | "RemovePermission" => {
                "Label=l&AWSAccountId.member.1=1&ActionName.member.1=Publish"
            }
            "PublishBatch" => {
                "PublishBatchRequestEntries.member.1.Id=a&PublishBatchRequestEntries.member.1.Message=m"
            }
            "SetSubscriptionAttributes" => "AttributeName=RawMessageDelivery&AttributeValue=false",
            "SetTopicAttributes" => "AttributeName=SignatureVersion&AttributeValue=2",
            "TagResource" | "UntagResource" => "Tags.member.1.Key=k&Tags.member.1.Value=v&TagKeys.member.1=k",
            _ => "Message=m&Token=00&Protocol=sqs&Endpoint=arn:aws:sqs:r:0:shop",
        };
        let call = async |rights: &[Right], topic: &str| {
            teams.grant_topic(to_web(rights)).await;
            let arn = format!("arn:aws:sns:r:0:{topic}");
            let form = format!(
                "Action={action}&Name={topic}&TopicArn={arn}&ResourceArn={arn}&SubscriptionArn={arn}:{uuid}&{rest}"
            );
            let cut = |xml: String| xml.split_once("<RequestId>").unwrap().0.to_owned();
            teams.signed("web", "sns", ("x-amzn-trace-id", "t"), &form).await.map(cut).map_err(cut)
        };
        check("sns", action, "news", call).await;
    }
}
