//! Move tasks on several shards, and what they tell of themselves.

use super::*;

async fn three_shards() -> Broker {
    Broker::start(Setup { shards: 3, ..Setup::default() }).await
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
    assert_eq!(tasks[1], without_source);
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
    let order = broker.service.find_latest("dead").await.unwrap().redrive.unwrap();
    assert_eq!((order.rate, order.shards), (Some(10), 1));
}
