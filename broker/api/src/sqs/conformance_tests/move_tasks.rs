//! Dead letters, move tasks on one or several shards, and what they tell of themselves.

use super::*;

async fn three_shards() -> Broker {
    Broker::start(Setup { is_sharded: true, ..Setup::default() }).await
}

/// The queue `dead` with ten messages on one shard, and its source `q`.
async fn queues(broker: &Broker) -> (Queue<'_>, Queue<'_>) {
    let dead = Queue::create(broker, "dead", json!({})).await;
    let entries = Vec::from_iter((0..10).map(|id| json!({"Id": id.to_string(), "MessageBody": "m"})));
    dead.call("SendMessageBatch", json!({"Entries": entries})).await;
    let policy = json!({"deadLetterTargetArn": arn("dead"), "maxReceiveCount": 1});
    (dead, Queue::create(broker, "q", json!({"RedrivePolicy": policy.to_string()})).await)
}

async fn start(broker: &Broker, rate: u16) -> Result<Value, String> {
    let task =
        json!({"SourceArn": arn("dead"), "DestinationArn": arn("q"), "MaxNumberOfMessagesPerSecond": rate});
    broker.sqs("StartMessageMoveTask", task).await
}

/// All tasks, when the latest is over.
async fn ended(broker: &Broker) -> Value {
    let until = Instant::now() + Duration::from_secs(60);
    loop {
        let asked = json!({"SourceArn": arn("dead"), "MaxResults": 10});
        let tasks = call(broker, "ListMessageMoveTasks", asked).await["Results"].take();
        if tasks[0]["Status"] != "RUNNING" {
            return tasks;
        }
        assert!(Instant::now() < until, "{tasks}");
        sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test]
async fn a_task_fails_when_messages_cannot_go() {
    let broker = three_shards().await;
    let (_, source) = queues(&broker).await;
    call(&broker, "StartMessageMoveTask", json!({"SourceArn": arn("dead")})).await;
    let without_source = ended(&broker).await[0].take();
    assert_eq!(without_source["Status"], "FAILED");
    start(&broker, 1).await.unwrap();
    source.call("DeleteQueue", json!({})).await;
    let tasks = ended(&broker).await;
    assert_eq!(tasks[0]["Status"], "FAILED");
    assert_eq!(tasks[0]["FailureReason"], "AWS.SimpleQueueService.NonExistentQueue");
    assert_eq!(tasks[0]["DestinationArn"], arn("q"), "also of a deleted queue");
    assert_eq!(tasks[1], without_source);
}

#[tokio::test]
async fn the_handle_of_a_former_queue_cancels_nothing() {
    let broker = three_shards().await;
    let (dead, source) = queues(&broker).await;
    let former = start(&broker, 1).await.unwrap();
    for queue in [source, dead] {
        queue.call("DeleteQueue", json!({})).await;
    }
    queues(&broker).await;
    start(&broker, 1).await.unwrap();
    let refusal = broker.sqs("CancelMessageMoveTask", former).await.unwrap_err();
    assert!(refusal.contains("Task does not exist"), "{refusal}");
}

#[tokio::test]
async fn one_of_several_starts_succeeds() {
    let broker = three_shards().await;
    queues(&broker).await;
    let answers = join_all((0..6).map(|_| start(&broker, 1))).await;
    let running = "InvalidParameterValue: There is already a task running. Only one active task is allowed for a source \
                   queue arn at a given time.";
    assert_eq!(Vec::from_iter(answers.into_iter().filter_map(Result::err)), [running; 5]);
}

#[tokio::test]
async fn a_purge_leaves_the_counts_of_a_task() {
    let broker = three_shards().await;
    let (dead, _) = queues(&broker).await;
    start(&broker, 500).await.unwrap();
    let tasks = ended(&broker).await;
    assert_eq!(tasks[0]["ApproximateNumberOfMessagesMoved"], 10);
    dead.call("PurgeQueue", json!({})).await;
    assert_eq!(ended(&broker).await, tasks);
}

#[tokio::test]
async fn shards_without_messages_take_no_part_of_the_rate() {
    let broker = three_shards().await;
    queues(&broker).await;
    start(&broker, 10).await.unwrap();
    let order = broker.service.queues().find_latest("dead").await.unwrap().redrive.unwrap();
    assert_eq!((order.rate, order.shards), (Some(10), 1));
}

#[tokio::test]
async fn dead_letters_go_and_come_back() {
    let broker = Broker::open().await;
    let dead = Queue::create(&broker, "dead", json!({})).await;
    let policy =
        json!({"deadLetterTargetArn": "arn:aws:sqs:us-east-1:000000000000:dead", "maxReceiveCount": "1"});
    let queue =
        Queue::create(&broker, "q", json!({"RedrivePolicy": policy.to_string(), "VisibilityTimeout": "0"}))
            .await;
    let sent = queue.send("m").await;
    assert_eq!(queue.next().await["Body"], "m");
    assert!(queue.receive().await.is_empty(), "the second receive finds nothing");
    let letter = dead.next().await;
    assert_eq!(letter["MessageId"], sent["MessageId"]);
    assert_eq!(letter["Attributes"]["DeadLetterQueueSourceArn"], "arn:aws:sqs:us-east-1:000000000000:q");
    assert_eq!(letter["Attributes"]["ApproximateReceiveCount"], "2");
    let sources = dead.call("ListDeadLetterSourceQueues", json!({})).await;
    assert_eq!(sources["queueUrls"], json!(["http://mq.test/000000000000/q"]));

    dead.call(
        "ChangeMessageVisibility",
        json!({"ReceiptHandle": letter["ReceiptHandle"], "VisibilityTimeout": 0}),
    )
    .await;
    let arn = json!({"SourceArn": "arn:aws:sqs:us-east-1:000000000000:dead"});
    let task = call(&broker, "StartMessageMoveTask", arn.clone()).await;
    let back = queue.next().await;
    assert_eq!((&back["Body"], &back["Attributes"]["ApproximateReceiveCount"]), (&json!("m"), &json!("1")));
    let until = Instant::now() + Duration::from_secs(20);
    loop {
        let listed = call(&broker, "ListMessageMoveTasks", arn.clone()).await;
        let latest = &listed["Results"][0];
        if latest["Status"] == "COMPLETED" {
            assert_eq!(latest["ApproximateNumberOfMessagesMoved"], 1, "{listed}");
            break;
        }
        assert!(Instant::now() < until, "{listed}");
        sleep(Duration::from_millis(50)).await;
    }
    let ended = broker.sqs("CancelMessageMoveTask", json!({"TaskHandle": task["TaskHandle"]})).await;
    assert_eq!(ended.unwrap_err(), "InvalidParameterValue: Only active tasks can be cancelled.");
    call(
        &broker,
        "StartMessageMoveTask",
        json!({"SourceArn": arn["SourceArn"], "MaxNumberOfMessagesPerSecond": 7}),
    )
    .await;
    let listed =
        call(&broker, "ListMessageMoveTasks", json!({"SourceArn": arn["SourceArn"], "MaxResults": 10})).await;
    let rates_and_moved = listed["Results"].as_array().unwrap().iter().map(|task| {
        (task["MaxNumberOfMessagesPerSecond"].as_u64(), task["ApproximateNumberOfMessagesMoved"].as_u64())
    });
    assert_eq!(Vec::from_iter(rates_and_moved), [(Some(7), Some(0)), (None, Some(1))], "newest first");
    let ended = broker.sqs("CancelMessageMoveTask", json!({"TaskHandle": task["TaskHandle"]})).await;
    assert_eq!(ended.unwrap_err(), "InvalidParameterValue: Only active tasks can be cancelled.");
    let source = json!({"SourceArn": "arn:aws:sqs:us-east-1:000000000000:q"});
    assert_eq!(
        broker.sqs("StartMessageMoveTask", source).await.unwrap_err(),
        "InvalidParameterValue: Source queue must be configured as a Dead Letter Queue."
    );
    dead.call("DeleteQueue", json!({})).await;
    assert_eq!(queue.attribute("RedrivePolicy").await, policy.to_string().replace("\"1\"", "1"));
}
