//! To the key of a team, every action treats a foreign topic like one that does not exist.

use super::*;
use crate::{cmq, sns};

pub(super) fn is_topic_action(name: &str) -> bool {
    ["topic", "publish", "subscri"].iter().any(|word| name.to_lowercase().contains(word))
}

#[tokio::test]
async fn no_action_reaches_a_foreign_topic() {
    let teams = Teams::start().await;
    let service = &teams.broker.service;
    let subscription = "subscriptionName=s&protocol=queue&endpoint=free";
    teams.cmq("all", "CreateTopic", "topicName=foreign").await.unwrap();
    teams.cmq("all", "Subscribe", &format!("topicName=foreign&{subscription}")).await.unwrap();
    let uuid = service.topics().subscriptions(None).await.unwrap()[0].uuid.clone();

    for (_, action) in cmq::SERVED.into_iter().filter(|(_, name)| is_topic_action(name)) {
        let rest = match action {
            "PublishMessage" => "msgBody=m",
            "BatchPublishMessage" => "msgBody.1=m",
            _ => subscription,
        };
        let answer = teams.cmq("shop", action, &format!("topicName=foreign&{rest}")).await;
        match action {
            "ListTopic" => assert_eq!(answer.unwrap()["totalCount"], 0),
            "CreateTopic" => assert_refused(answer, "4100"),
            _ => assert_refused(answer, "4440"),
        }
    }
    for action in sns::ACTIONS {
        let call = async |topic: &str| {
            let arn = format!("arn:aws:sns:r:0:{topic}");
            let form = format!(
                "Action={action}&Name={topic}&TopicArn={arn}&ResourceArn={arn}&SubscriptionArn={arn}:{uuid}&Token=00\
                 &Protocol=sqs&Endpoint=arn:aws:sqs:r:0:shop&AttributeName=DeliveryPolicy&Message=m\
                 &Label=l&AWSAccountId.member.1=1&ActionName.member.1=Publish\
                 &PublishBatchRequestEntries.member.1.Id=a&PublishBatchRequestEntries.member.1.Message=m"
            );
            let (Ok(xml) | Err(xml)) = teams.signed("shop", "sns", ("x-amzn-trace-id", "t"), &form).await;
            xml.split_once("<RequestId>").unwrap().0.to_owned()
        };
        let response = call("foreign").await;
        assert_eq!(response, call("none").await, "{action}");
        assert!(!response.contains("foreign") && !response.contains("Signature"), "{response}");
    }
    assert_eq!(service.topics().subscriptions(Some("foreign")).await.unwrap().len(), 1);
}
