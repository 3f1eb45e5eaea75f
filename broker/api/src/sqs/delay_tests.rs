//! Delays of days: what they do to other messages, and which are refused.

use std::time::Duration;

use cmq_engine::attributes::{DeadLetterPolicy, DeadLetterRule, QueueAttributes, QueueSettings};
use cmq_engine::catalogue::Labels;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::testing::{Broker, Setup};

fn delayed(mut message: Value, seconds: u32) -> Value {
    let delay = json!({"DataType": "Number", "StringValue": seconds.to_string()});
    message["MessageAttributes"] = json!({ "cmq.delaySeconds": delay });
    message
}

#[tokio::test]
async fn a_delay_that_is_too_long_fails_alone() {
    let broker = Broker::open().await;
    let dead = QueueAttributes::default();
    let queue =
        broker.service.declarations().create_queue("dead", dead, Labels::default(), None).await.unwrap();
    let rule = DeadLetterRule::MaxTimeToLiveSeconds(43_200);
    let aging =
        QueueAttributes { dead_letter: Some(DeadLetterPolicy { queue, rule }), ..QueueAttributes::default() };
    broker
        .service
        .declarations()
        .create_queue("aging", aging, Labels::default(), Some("dead"))
        .await
        .unwrap();
    broker.sqs("CreateQueue", json!({"QueueName": "plain"})).await.unwrap();

    let entry = |id: &str| json!({"Id": id, "MessageBody": id});
    for (name, limit, why) in [
        (
            "plain",
            345_600,
            "the messages of the queue expire after 345600 seconds, so their delay must be shorter",
        ),
        (
            "aging",
            43_200,
            "the messages of the queue move to its dead-letter queue after 43200 seconds, so their delay must be shorter",
        ),
    ] {
        let entries = [entry("a"), delayed(entry("b"), limit), delayed(entry("c"), limit - 1)];
        let answer =
            broker.sqs("SendMessageBatch", json!({"QueueUrl": name, "Entries": entries})).await.unwrap();
        let sent: Vec<&Value> =
            answer["Successful"].as_array().unwrap().iter().map(|one| &one["Id"]).collect();
        assert_eq!(sent, ["a", "c"], "{answer}");
        let failed = &answer["Failed"][0];
        assert_eq!((&failed["Message"], &failed["SenderFault"]), (&why.into(), &true.into()));
    }
}

#[tokio::test]
async fn a_message_of_next_week_does_not_draw_receives_to_its_shard() {
    let broker = Broker::start(Setup { is_sharded: true, ..Setup::default() }).await;
    broker.sqs("CreateQueue", json!({"QueueName": "q"})).await.unwrap();
    let message = |body: &str| json!({"QueueUrl": "q", "MessageBody": body});
    broker.sqs("SendMessage", delayed(message("next week"), 300_000)).await.unwrap();
    let bodies = ["1", "2", "3", "4", "5", "6"];
    for body in bodies {
        // Among messages that are less than a second apart, a broker prefers the shards that it leads.
        sleep(Duration::from_millis(1_100)).await;
        broker.sqs("SendMessage", message(body)).await.unwrap();
    }
    let mut received = Vec::new();
    for _ in bodies {
        // A broker chooses the shard by what it has heard.
        broker.come_level().await;
        let answer = broker.sqs("ReceiveMessage", json!({"QueueUrl": "q"})).await.unwrap();
        received.push(answer["Messages"][0]["Body"].as_str().unwrap_or_default().to_owned());
    }
    assert_eq!(received, bodies);
}

#[tokio::test]
async fn the_delay_of_the_queue_must_end_before_the_time_to_live_too() {
    let broker = Broker::open().await;
    let queue = broker
        .service
        .declarations()
        .create_queue("dead", QueueAttributes::default(), Labels::default(), None)
        .await
        .unwrap();
    let dead_letter = Some(DeadLetterPolicy { queue, rule: DeadLetterRule::MaxTimeToLiveSeconds(300) });
    let aging = QueueAttributes {
        dead_letter,
        settings: QueueSettings { delay_seconds: 300, ..QueueSettings::default() },
        ..QueueAttributes::default()
    };
    broker
        .service
        .declarations()
        .create_queue("aging", aging, Labels::default(), Some("dead"))
        .await
        .unwrap();

    let mut send = json!({"QueueUrl": "aging", "MessageBody": "x"});
    assert!(broker.sqs("SendMessage", send.clone()).await.is_err());
    send["DelaySeconds"] = json!(299);
    broker.sqs("SendMessage", send).await.unwrap();
}

#[tokio::test]
async fn no_change_lets_messages_end_within_the_delay_of_their_queue() {
    let broker = Broker::open().await;
    broker.sqs("CreateQueue", json!({"QueueName": "dead"})).await.unwrap();
    broker
        .sqs("CreateQueue", json!({"QueueName": "q", "Attributes": {"DelaySeconds": "300"}}))
        .await
        .unwrap();
    let aging = |seconds| {
        format!(r#"deadLetterPolicy={{"deadLetterQueue":"dead","policy":1,"maxTimeToLive":{seconds}}}"#)
    };
    for (change, code) in [("msgRetentionSeconds=300".to_owned(), 4000), (aging(300), 4000), (aging(301), 0)]
    {
        let answer = broker.post(&format!("Action=SetQueueAttributes&queueName=q&{change}")).await;
        assert_eq!(answer["code"], code, "{change}: {answer}");
    }
    let longer = json!({"QueueUrl": "q", "Attributes": {"DelaySeconds": "301"}});
    assert!(broker.sqs("SetQueueAttributes", longer).await.is_err());
}

#[tokio::test]
async fn a_delay_beyond_the_retention_is_an_invalid_attribute() {
    let broker = Broker::open().await;
    broker.sqs("CreateQueue", json!({"QueueName": "q"})).await.unwrap();
    let attributes = json!({"DelaySeconds": "60", "MessageRetentionPeriod": "60"});
    for (action, call) in [
        ("CreateQueue", json!({"QueueName": "new", "Attributes": attributes})),
        ("SetQueueAttributes", json!({"QueueUrl": "q", "Attributes": attributes})),
    ] {
        assert_eq!(
            broker.sqs(action, call).await.unwrap_err(),
            "InvalidAttributeValue: Invalid value for the parameter DelaySeconds. Reason: it must be less than \
             MessageRetentionPeriod."
        );
    }
}
