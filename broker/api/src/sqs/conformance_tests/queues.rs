//! Queues are created, changed, listed and deleted.

use super::*;

#[tokio::test]
async fn a_queue_can_be_created_again() {
    let broker = Broker::open().await;
    let given = json!({"DelaySeconds": "5", "Policy": "{\"Statement\": []}"});
    Queue::create(&broker, "q", given).await;
    Queue::create(&broker, "q", json!({})).await;
    Queue::create(&broker, "q", json!({"Policy": "{ \"Statement\":[] }"})).await;
    // Written in another way, and with a default that is not stored.
    Queue::create(&broker, "dead", json!({})).await;
    let redrive =
        "{\"maxReceiveCount\":\"5\", \"deadLetterTargetArn\":\"arn:aws:sqs:eu-west-1:123456789012:dead\"}";
    for _ in 0..2 {
        Queue::create(&broker, "r", json!({"RedrivePolicy": redrive, "KmsDataKeyReusePeriodSeconds": "300"}))
            .await;
    }
    let again = |attributes| broker.sqs("CreateQueue", json!({"QueueName": "q", "Attributes": attributes}));
    assert_eq!(
        again(json!({"DelaySeconds": "6"})).await.unwrap_err(),
        "QueueAlreadyExists: A queue already exists with the same name and a different value for attribute DelaySeconds"
    );
}

#[tokio::test]
async fn attributes_come_back_as_they_were_set() {
    let broker = Broker::open().await;
    let dead =
        Queue::create(&broker, "dead", json!({"RedriveAllowPolicy": "{\"redrivePermission\":\"allowAll\"}"}))
            .await;
    let queue = Queue::create(&broker, "q", json!({})).await;
    let redrive =
        "{\"deadLetterTargetArn\":\"arn:aws:sqs:us-east-1:000000000000:dead\",\"maxReceiveCount\":3}";
    let policy = "{\"Version\":\"2012-10-17\"}";
    for (name, value, shown) in [
        ("DelaySeconds", "900", json!("900")),
        ("DelaySeconds", "59", json!("59")),
        ("MaximumMessageSize", "1024", json!("1024")),
        ("MessageRetentionPeriod", "60", json!("60")),
        ("ReceiveMessageWaitTimeSeconds", "20", json!("20")),
        ("VisibilityTimeout", "0", json!("0")),
        ("Policy", policy, json!(policy)),
        ("Policy", "", Value::Null),
        ("RedrivePolicy", redrive, json!(redrive)),
        ("RedrivePolicy", "", Value::Null),
        ("SqsManagedSseEnabled", "False", json!("false")),
        ("KmsMasterKeyId", "alias/aws/sqs", json!("alias/aws/sqs")),
        ("KmsDataKeyReusePeriodSeconds", "60", json!("60")),
        ("KmsDataKeyReusePeriodSeconds", "300", json!("300")),
    ] {
        queue.call("SetQueueAttributes", json!({"Attributes": {name: value}})).await;
        assert_eq!(queue.attribute(name).await, shown, "{name}");
    }
    queue.call("SetQueueAttributes", json!({"Attributes": {"SqsManagedSseEnabled": "true"}})).await;
    assert_eq!(queue.attribute("SqsManagedSseEnabled").await, "true");
    assert_eq!(queue.attribute("KmsMasterKeyId").await, Value::Null, "one kind of encryption at a time");
    dead.call(
        "SetQueueAttributes",
        json!({"Attributes": {"RedriveAllowPolicy": "{\"redrivePermission\":\"denyAll\"}"}}),
    )
    .await;
    for (name, value, due) in [
        ("DelaySeconds", "901", "InvalidAttributeValue"),
        ("VisibilityTimeout", "soon", "InvalidAttributeValue"),
        ("Policy", "nonsense", "InvalidAttributeValue"),
        ("QueueArn", "a", "InvalidAttributeName: Unknown Attribute QueueArn."),
        ("FifoQueue", "true", "InvalidAttributeName: Unknown Attribute FifoQueue."),
        ("Nonsense", "a", "InvalidAttributeName: Unknown Attribute Nonsense."),
        (
            "DeduplicationScope",
            "queue",
            "InvalidAttributeName: You can specify the DeduplicationScope only when",
        ),
        (
            "RedrivePolicy",
            redrive,
            "InvalidParameterValue: Value dead for parameter RedrivePolicy is invalid.",
        ),
        ("RedrivePolicy", "{}", "InvalidParameterValue"),
    ] {
        let refused = queue.refused("SetQueueAttributes", json!({"Attributes": {name: value}})).await;
        assert!(refused.starts_with(due), "{name} {value}: {refused}");
    }
    assert_eq!(queue.call("GetQueueAttributes", json!({})).await, json!({}));
    assert_eq!(
        queue.refused("GetQueueAttributes", json!({"AttributeNames": ["Nonsense"]})).await,
        "InvalidAttributeName: Unknown Attribute Nonsense."
    );
}

#[tokio::test]
async fn listings_tags_and_permissions() {
    let broker = Broker::open().await;
    for name in ["a-1", "a-2", "a-3", "b"] {
        Queue::create(&broker, name, json!({})).await;
    }
    let url = |name: &str| format!("http://mq.test/000000000000/{name}");
    let all = call(&broker, "ListQueues", json!({})).await;
    assert_eq!(all, json!({"QueueUrls": [url("a-1"), url("a-2"), url("a-3"), url("b")]}));
    let first = call(&broker, "ListQueues", json!({"QueueNamePrefix": "a-", "MaxResults": 2})).await;
    assert_eq!(first["QueueUrls"], json!([url("a-1"), url("a-2")]));
    let rest = json!({"QueueNamePrefix": "a-", "MaxResults": 2, "NextToken": first["NextToken"]});
    assert_eq!(call(&broker, "ListQueues", rest).await, json!({"QueueUrls": [url("a-3")]}));
    assert_eq!(call(&broker, "ListQueues", json!({"QueueNamePrefix": "c"})).await, json!({}));

    let queue = Queue { broker: &broker, name: "b".to_owned() };
    queue.call("TagQueue", json!({"Tags": {"team": "shop", "empty": ""}})).await;
    queue.call("TagQueue", json!({"Tags": {"team": "pay"}})).await;
    queue.call("UntagQueue", json!({"TagKeys": ["absent"]})).await;
    assert_eq!(queue.call("ListQueueTags", json!({})).await, json!({"Tags": {"empty": "", "team": "pay"}}));
    assert!(
        queue.refused("TagQueue", json!({"Tags": {"aws:x": ""}})).await.starts_with("InvalidParameterValue")
    );

    queue.call("TagQueue", json!({"Tags": {"owner": "山田\u{3000}太郎"}})).await;

    let permission = json!({"Label": "l", "AWSAccountIds": ["111122223333"], "Actions": ["SendMessage"]});
    queue.call("AddPermission", permission.clone()).await;
    let policy: Value = serde_json::from_str(queue.attribute("Policy").await.as_str().unwrap()).unwrap();
    assert_eq!(policy["Statement"][0]["Principal"]["AWS"], "arn:aws:iam::111122223333:root");
    let twice = "InvalidParameterValue: Value l for parameter Label is invalid. Reason: Already exists.";
    assert_eq!(queue.refused("AddPermission", permission).await, twice);
    queue.call("RemovePermission", json!({"Label": "l"})).await;
    assert_eq!(queue.attribute("Policy").await, Value::Null);
}

#[tokio::test]
async fn a_permission_is_for_up_to_fifty_accounts() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q", json!({})).await;
    let permission = |count: u32| {
        let accounts: Vec<String> = (0..count).map(|number| format!("{number:012}")).collect();
        json!({"Label": "l", "AWSAccountIds": accounts, "Actions": ["SendMessage"]})
    };
    assert!(queue.refused("AddPermission", permission(51)).await.starts_with("OverLimit"));
    queue.call("AddPermission", permission(50)).await;
}

#[tokio::test]
async fn a_deletion_ends_long_polls_whatever_else_is_deleted() {
    let broker = Broker::open().await;
    let queues =
        join_all((0..20).map(async |number| Queue::create(&broker, &format!("q{number}"), json!({})).await))
            .await;
    let poll =
        async |queue: &Queue<'_>| queue.refused("ReceiveMessage", json!({"WaitTimeSeconds": 20})).await;
    let delete = async |queue: &Queue<'_>| {
        sleep(Duration::from_millis(500)).await;
        queue.call("DeleteQueue", json!({})).await;
    };
    let started = Instant::now();
    let (refusals, _) = join(join_all(queues.iter().map(poll)), join_all(queues.iter().map(delete))).await;
    assert!(refusals.iter().all(|refusal| refusal.starts_with("AWS.SimpleQueueService.NonExistentQueue")));
    assert!(started.elapsed() < Duration::from_secs(15), "{:?}", started.elapsed());
}

#[tokio::test]
async fn the_removal_of_a_permission_undoes_no_other_change() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q", json!({})).await;
    let (old, new) = (r#"{"Statement":[{"Sid":"a"},{"Sid":"b"}]}"#, r#"{"Statement":[{"Sid":"new"}]}"#);
    let set = |policy: &str| queue.call("SetQueueAttributes", json!({"Attributes": {"Policy": policy}}));
    let remove = |label: &str| queue.ask("RemovePermission", json!({"Label": label}));
    for _ in 0..20 {
        set(old).await;
        _ = join(set(new), remove("b")).await;
        assert_eq!(queue.attribute("Policy").await, new, "in either order");
        set(old).await;
        if let (Ok(_), Ok(_)) = join(remove("a"), remove("b")).await {
            assert_eq!(queue.attribute("Policy").await, Value::Null);
        }
    }
}

#[tokio::test]
async fn a_source_can_be_created_again_after_new_sources_were_denied() {
    let broker = Broker::open().await;
    let dead = Queue::create(&broker, "dead", json!({})).await;
    let redrive = json!({"deadLetterTargetArn": arn("dead"), "maxReceiveCount": 3}).to_string();
    let queue = Queue::create(&broker, "q", json!({"RedrivePolicy": redrive})).await;
    let deny = json!({"RedriveAllowPolicy": r#"{"redrivePermission":"denyAll"}"#});
    dead.call("SetQueueAttributes", json!({"Attributes": deny})).await;
    assert_eq!(queue.attribute("RedrivePolicy").await, redrive);
    Queue::create(&broker, "q", json!({"RedrivePolicy": redrive})).await;
}

#[tokio::test]
async fn a_creation_beside_a_deletion_is_no_clash_of_names() {
    let broker = Broker::open().await;
    for _ in 0..40 {
        let queue = Queue::create(&broker, "q", json!({})).await;
        let create = broker.sqs("CreateQueue", json!({"QueueName": "q"}));
        if let (Err(error), _) = join(create, queue.call("DeleteQueue", json!({}))).await {
            assert!(error.starts_with("ServiceUnavailable"), "{error}");
        }
    }
}

#[tokio::test]
async fn tags_that_were_taken_can_be_set_again() {
    let broker = Broker::open().await;
    let tags = |of: &str| json!({"Tags": Value::from_iter((0..30).map(|n| (format!("{of}{n}"), "")))});
    for round in 0..20 {
        let queue = Queue::create(&broker, &format!("q{round}"), json!({})).await;
        if let (Ok(_), _) = join(queue.ask("TagQueue", tags("a")), queue.ask("TagQueue", tags("b"))).await {
            queue.call("TagQueue", json!({"Tags": {"a0": "other"}})).await;
        }
    }
}
