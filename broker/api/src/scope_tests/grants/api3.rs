//! Every action of API 3.0 with every right. An action without a row fails.

use super::*;
use crate::cmq::v3::ACTIONS;

/// The right that actions need, and what still refuses them in this test.
const TABLE: &[(Right, Option<&str>, &str)] = &[
    (Send, None, "SendCmqMsg PublishCmqMsg"),
    (View, None, "DescribeCmqQueueDetail DescribeCmqQueues DescribeQueueDetail"),
    (
        View,
        None,
        "DescribeCmqTopicDetail DescribeCmqTopics DescribeTopicDetail DescribeCmqSubscriptionDetail",
    ),
    (View, Some("ResourceInUse."), "CreateCmqQueue CreateCmqTopic"),
    (Manage, Some("ResourceInUse."), "CreateCmqSubscribe"),
    (Manage, None, "ClearCmqQueue RewindCmqQueue"),
    (Manage, None, "ModifyCmqSubscriptionAttribute ClearCmqSubscriptionFilterTags DeleteCmqSubscribe"),
    (Manage, Some("is declared by"), "ModifyCmqQueueAttribute DeleteCmqQueue UnbindCmqDeadLetter"),
    (Manage, Some("is declared by"), "ModifyCmqTopicAttribute DeleteCmqTopic"),
];

/// The queue `shop`, to which `web` may send, subscribes to `news`.
async fn subscribed() -> Teams {
    let teams = Teams::start().await;
    teams.grant("shop", &[Send]).await;
    teams.grant_topic(to_web(&[View])).await;
    teams
        .cmq("all", "Subscribe", "topicName=news&subscriptionName=s&protocol=queue&endpoint=shop")
        .await
        .unwrap();
    teams
}

#[tokio::test]
async fn each_action_needs_its_right() {
    let teams = subscribed().await;
    let grant = async |rights: &[Right]| {
        teams.grant_topic(to_web(rights)).await;
        teams.grant("bank", rights).await;
    };
    for action in ACTIONS.iter().map(|action| action.name) {
        let row = TABLE.iter().find(|(.., actions)| actions.split(' ').any(|name| name == action));
        let (needed, refusal, _) = *row.unwrap_or_else(|| panic!("{action} needs a row"));
        let call = |queue, topic| teams.api3("web", action, teams.api3_fields(action, queue, topic));
        grant(&[]).await;
        assert_eq!(call("bank", "news").await, call("none", "none").await, "{action} without a grant");
        for right in Right::ALL {
            grant(&[right]).await;
            let lack = format!("shop/web lacks the right {needed}");
            let refusal = if [View, right].contains(&needed) { refusal } else { Some(&*lack) };
            match (call("bank", "news").await, refusal) {
                (Ok(_), None) => {}
                (Err(error), Some(refusal)) if error.contains(refusal) => {}
                other => panic!("{action} with {right}: {other:?}"),
            }
        }
    }
}

#[tokio::test]
async fn objects_hide_what_the_caller_may_not_see() {
    let teams = subscribed().await;
    for (key, count) in [("all", 1), ("web", 0)] {
        let queues = teams.api3(key, "DescribeCmqQueues", json!({"QueueName": "shop"})).await.unwrap();
        assert_eq!(queues["TotalCount"], 1 + count);
        assert_eq!(queues["QueueList"][0]["DeadLetterSource"].as_array().unwrap().len(), count);
        let topics = teams.api3(key, "DescribeCmqTopics", json!({})).await.unwrap();
        assert_eq!(topics["TopicList"][0]["SubscriptionCount"], count);
    }
    teams.grant("bank-source", &[View]).await;
    let queue =
        teams.api3("web", "DescribeCmqQueueDetail", json!({"QueueName": "bank-source"})).await.unwrap();
    assert_eq!(queue["QueueDescribe"].get("DeadLetterPolicy"), Some(&Value::Null));
}
