//! SNS requests against a real broker. `e2e/clients/sns` covers deliveries through the SDKs.

mod archives;

use roxmltree::Document;
use serde_json::{Value, json};

use crate::testing::{Broker, ONE_KEY, Setup, encode};

const TOPIC: &str = "TopicArn=arn:aws:sns:r:0:t";
const QUEUE: &str = "Protocol=sqs&Endpoint=arn:aws:sqs:r:0:q";

/// Posts `Action={form}`. An error is returned as `Code: text`.
async fn call(broker: &Broker, form: &str) -> Result<String, String> {
    let form = format!("Version=2010-03-31&Action={form}");
    let head = "POST / HTTP/1.1\r\nhost: mq.test\r\nconnection: close";
    let response =
        broker.raw(format!("{head}\r\ncontent-length: {}\r\n\r\n{form}", form.len()).as_bytes()).await;
    let (head, xml) = response.split_once("\r\n\r\n").unwrap();
    if head.starts_with("HTTP/1.1 200") {
        Ok(xml.to_owned())
    } else {
        Err(format!("{}: {}", text(xml, "Code"), text(xml, "Message")))
    }
}

fn text(xml: &str, element: &str) -> String {
    let document = Document::parse(xml).unwrap();
    document
        .descendants()
        .find(|node| node.has_tag_name(element))
        .and_then(|node| node.text())
        .unwrap()
        .to_owned()
}

async fn attributes(broker: &Broker, form: &str) -> Value {
    let xml = call(broker, form).await.unwrap();
    let document = Document::parse(&xml).unwrap();
    let keys = document.descendants().filter(|node| node.has_tag_name("key"));
    keys.map(|key| (key.text().unwrap(), key.next_sibling().unwrap().text().unwrap_or_default())).collect()
}

async fn assert_refused(broker: &Broker, form: &str, reason: &str) {
    let result = call(broker, form).await;
    assert!(result.as_ref().is_err_and(|error| error.contains(reason)), "{form:.200}: {result:?}");
}

/// A broker whose topic `t` delivers to the queue `q`, and the parameter that names this subscription.
async fn subscribed() -> (Broker, String) {
    let broker = Broker::open().await;
    broker.sqs("CreateQueue", json!({"QueueName": "q"})).await.unwrap();
    call(&broker, "CreateTopic&Name=t").await.unwrap();
    let arn = text(&call(&broker, &format!("Subscribe&{TOPIC}&{QUEUE}")).await.unwrap(), "SubscriptionArn");
    (broker, format!("SubscriptionArn={arn}"))
}

fn set(kind: &str, arn: &str, name: &str, value: &str) -> String {
    format!("Set{kind}Attributes&{arn}&AttributeName={name}&AttributeValue={}", encode(value))
}

#[tokio::test]
async fn both_protocols_share_a_topic() {
    let (broker, _) = subscribed().await;
    assert_eq!(broker.said("Action=PublishMessage&topicName=t&msgBody=m").await, "0 ");
    let received = broker.post("Action=ReceiveMessage&queueName=q").await;
    let envelope: Value = serde_json::from_str(received["msgBody"].as_str().unwrap()).unwrap();
    assert_eq!(envelope["Message"], "m");
    assert_eq!(broker.post("Action=ListSubscriptionByTopic&topicName=t").await["totalCount"], 1);

    call(&broker, &set("Topic", TOPIC, "MaximumMessageSize", "2048")).await.unwrap();
    assert_eq!(broker.said("Action=SetTopicAttributes&topicName=t&maxMsgSize=1024").await, "0 ");
    assert_eq!(
        attributes(&broker, &format!("GetTopicAttributes&{TOPIC}")).await["MaximumMessageSize"],
        "1024"
    );
}

#[tokio::test]
async fn the_link_in_the_message_of_a_queue_changes_nothing() {
    let (broker, subscription) = subscribed().await;
    let publish = async || {
        call(&broker, &format!("Publish&{TOPIC}&Message=m")).await.unwrap();
        broker.post("Action=ReceiveMessage&queueName=q").await["msgBody"].as_str().map(str::to_owned)
    };
    let envelope: Value = publish().await.unwrap().parse().unwrap();
    let link = envelope["UnsubscribeURL"].as_str().unwrap().strip_prefix("http://mq.test").unwrap();
    for method in ["GET", "POST"] {
        let request = format!("{method} {link} HTTP/1.1\r\nhost: mq.test\r\nconnection: close\r\n\r\n");
        let response = broker.raw(request.as_bytes()).await;
        assert!(response.starts_with("HTTP/1.1 403") && response.contains("with an SDK"), "{response}");
        assert!(publish().await.is_some(), "{method}");
    }
    call(&broker, &format!("Unsubscribe&{subscription}")).await.unwrap();
    assert_eq!(publish().await, None);
}

#[tokio::test]
async fn attributes_read_back_as_they_were_set_until_they_are_removed() {
    let (broker, subscription) = subscribed().await;
    call(&broker, &set("Subscription", &subscription, "FilterPolicyScope", "MessageBody")).await.unwrap();
    for (kind, name, value) in [
        ("Topic", "Policy", r#"{ "Statement": [] }"#),
        ("Topic", "DeliveryPolicy", r#"{"http": {"defaultThrottlePolicy": {"maxReceivesPerSecond": 1}}}"#),
        ("Topic", "MaximumMessageSize", "262144"),
        ("Topic", "SQSSuccessFeedbackSampleRate", "5"),
        ("Subscription", "FilterPolicy", r#"{"a": {"b": [1.0]}}"#),
        ("Subscription", "RedrivePolicy", r#"{"deadLetterTargetArn": "arn:aws:sqs:elsewhere:1:dead"}"#),
    ] {
        let arn = if kind == "Topic" { TOPIC } else { &subscription };
        let get = format!("Get{kind}Attributes&{arn}");
        let before = attributes(&broker, &get).await;
        call(&broker, &set(kind, arn, name, value)).await.unwrap();
        assert_eq!(attributes(&broker, &get).await[name], value);
        call(&broker, &set(kind, arn, name, "")).await.unwrap();
        assert_eq!(attributes(&broker, &get).await, before, "{name}");
    }
}

#[tokio::test]
async fn bad_settings_are_refused_with_their_reason() {
    let (broker, subscription) = subscribed().await;
    for (form, reason) in [
        ("CreateTopic&Name=a.b", "InvalidParameter: Invalid parameter: Topic Name"),
        ("CreateTopic&Name=a.fifo", "Topic Name"),
        ("CreateTopic&Name=a&Attributes.entry.1.key=FifoTopic&Attributes.entry.1.value=true", "Topic Name"),
        ("CreateTopic&Name=t&Tags.member.1.Key=k", "already exists with different tags"),
        ("CreateTopic&Name=a&Tags.member.1.Key=k&Tags.member.2.Key=k", "Duplicated keys"),
        ("ListTagsForResource&ResourceArn=arn:aws:sns:r:0:none", "ResourceNotFound"),
        ("Unsubscribe&SubscriptionArn=t", "An ARN must have at least 6 elements, not 1"),
        ("Unsubscribe&SubscriptionArn=arn:aws:sns:r:0:t", "SubscriptionId"),
        ("Subscribe&Protocol=lambda", "Protocol lambda is not supported; this broker delivers to sqs"),
        ("Subscribe&Protocol=sqs&Endpoint=q", "SQS endpoint ARN"),
        ("Subscribe&Protocol=sqs&Endpoint=arn:aws:sqs:r:0:q.fifo", "FIFO SQS Queues can not"),
        ("Subscribe&Protocol=https&Endpoint=q", "must match the specified protocol"),
        ("SetTopicAttributes&AttributeName=FifoTopic&AttributeValue=true", "AttributeName"),
        ("SetTopicAttributes&AttributeName=MaximumMessageSize&AttributeValue=1", "1024 to 1048576"),
        ("CreatePlatformEndpoint", "InvalidAction"),
    ] {
        assert_refused(&broker, &format!("{form}&{TOPIC}"), reason).await;
    }
    for (name, value, reason) in [
        ("RawMessageDelivery", "yes", "Must be true or false"),
        ("FilterPolicy", r#"{"a":[]}"#, "FilterPolicy: Empty arrays"),
        ("FilterPolicy", r#"{"a":{"b":[1]}}"#, "does not support nested"),
        ("RedrivePolicy", r#"{"deadLetterTargetArn":"q"}"#, "is an invalid arn"),
        ("RedrivePolicy", r#"{"deadLetterArn":"q"}"#, "unknown field"),
        ("DeliveryPolicy", r#"{"healthyRetryPolicy":{"minDelayTarget":21}}"#, "<= maxDelayTarget"),
        ("DeliveryPolicy", r#"{"healthyRetryPolicy":{"numNoDelayRetries":4}}"#, "<= numRetries"),
        ("DeliveryPolicy", r#"{"requestPolicy":{"headerContentType":"a/b\nc: d"}}"#, "media type"),
    ] {
        assert_refused(&broker, &set("Subscription", &subscription, name, value), reason).await;
    }
}

#[tokio::test]
async fn an_invalid_publish_delivers_nothing() {
    let (broker, _) = subscribed().await;
    let attribute = |name: &str, data_type: &str| {
        let entry = "&MessageAttributes.entry.1";
        format!("m{entry}.Name={name}{entry}.Value.DataType={data_type}{entry}.Value.StringValue=v")
    };
    for (message, reason) in [
        ("", "Empty message"),
        (&"x".repeat((256 << 10) + 1), "Message too long"),
        ("m&Subject=a%0Ab", "Subject"),
        ("m&MessageStructure=json", "failed to parse"),
        ("{}&MessageStructure=json", "No default entry"),
        ("m&MessageDeduplicationId=d", "not valid for this topic type"),
        ("m&MessageAttributes.entry.1.Name=n", "ValidationError"),
        (&attribute("a+b", "String"), "character '#x20'"),
        (&attribute("n", "Text"), "invalid message attribute type"),
        (&attribute("n", "Binary"), "must use field 'Binary'"),
        (&attribute("n", "Number.int"), "decimal number"),
    ] {
        assert_refused(&broker, &format!("Publish&{TOPIC}&Message={message}"), reason).await;
    }
    let large = "x".repeat(256 << 10);
    for (entries, reason) in [
        (vec![], "EmptyBatchRequest"),
        (vec![("a", "m"); 11], "TooManyEntriesInBatchRequest"),
        (vec![("a", "m"), ("a", "m")], "BatchEntryIdsNotDistinct"),
        (vec![("a", "m"), ("b.", "m")], "InvalidBatchEntryId"),
        (vec![("a", "m"), ("b", "")], "Empty message"),
        (vec![("a", "m"), ("b", &large)], "BatchRequestTooLong"),
    ] {
        let mut form = format!("PublishBatch&{TOPIC}");
        for (number, (id, message)) in (1..).zip(entries) {
            let entry = format!("&PublishBatchRequestEntries.member.{number}");
            form += &format!("{entry}.Id={id}{entry}.Message={message}");
        }
        assert_refused(&broker, &form, reason).await;
    }
    assert_eq!(broker.said("Action=ReceiveMessage&queueName=q").await, "7000 (10200)no message");
}

#[tokio::test]
async fn only_the_links_in_messages_take_a_token_for_a_key() {
    let broker = Broker::start(Setup { keys: Some(ONE_KEY), ..Setup::default() }).await;
    let subscription = format!("SubscriptionArn=arn:aws:sns:r:0:t:{}", uuid::Uuid::nil());
    for &action in super::ACTIONS {
        let reason = match action {
            "ConfirmSubscription" => "Token Reason",
            "Unsubscribe" => "token is not that of this subscription",
            _ => "MissingAuthenticationToken",
        };
        assert_refused(&broker, &format!("{action}&{TOPIC}&{subscription}&Token=00"), reason).await;
    }
    assert_refused(&broker, &format!("Unsubscribe&{subscription}"), "MissingAuthenticationToken").await;
}

#[tokio::test]
async fn the_backlog_policy_reads_back_only_when_it_is_set() {
    let (broker, _) = subscribed().await;
    let create = "CreateTopic&Name=t&Attributes.entry.1.key=WhenBacklogFull&Attributes.entry.1.value=Suspend";
    for value in [Some("Suspend"), Some("Refuse"), None] {
        call(&broker, &set("Topic", TOPIC, "WhenBacklogFull", value.unwrap_or_default())).await.unwrap();
        let shown = attributes(&broker, &format!("GetTopicAttributes&{TOPIC}")).await;
        assert_eq!(shown["WhenBacklogFull"].as_str(), value);
        assert_eq!(call(&broker, create).await.is_ok(), value == Some("Suspend"));
    }
    assert_refused(&broker, &set("Topic", TOPIC, "WhenBacklogFull", "Drop"), "Refuse or Suspend").await;
}

#[tokio::test]
async fn a_missing_topic_goes_before_a_bad_endpoint_and_a_device_is_no_topic() {
    let broker = Broker::open().await;
    assert_refused(&broker, &format!("Subscribe&{TOPIC}&Protocol=sqs&Endpoint=q"), "NotFound").await;
    assert_refused(
        &broker,
        "Publish&TargetArn=arn:aws:sns:r:0:endpoint/GCM/a/b&Message=m",
        "InvalidParameter",
    )
    .await;
}

#[tokio::test]
async fn an_attribute_that_is_too_long_to_store_is_not_parsed() {
    let (broker, subscription) = subscribed().await;
    let malformed = "x".repeat(cmq_engine::limits::LABELS_BYTES_MAX + 1);
    for form in [
        set("Subscription", &subscription, "FilterPolicy", &malformed),
        set("Topic", TOPIC, "Policy", &malformed),
        format!("CreateTopic&Name=u&Attributes.entry.1.key=Policy&Attributes.entry.1.value={malformed}"),
        format!("AddPermission&{TOPIC}&Label={malformed}"),
    ] {
        assert_refused(&broker, &form, "texts are too long").await;
    }
    let key = cmq_admin::access::GRANTS_TAG;
    let tagged = format!("CreateTopic&Name=u&Tags.member.1.Key={key}&Tags.member.1.Value={malformed}");
    assert_refused(&broker, &tagged, "may have 49152 bytes").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_form_that_is_parsed_as_long_work_is_served() {
    let (broker, _) = subscribed().await;
    call(&broker, &format!("Publish&{TOPIC}{}Message=m", "&".repeat(2 << 20))).await.unwrap();
}
