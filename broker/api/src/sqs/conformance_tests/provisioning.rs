//! What provisioning tools and frameworks set, and expect to read back.

use cmq_declarations::declare::{Leaving, QueueDeclaration, Takeover};
use cmq_engine::catalogue::{DeletionPolicy, Realm};
use cmq_model::QueueDefinition;

use super::*;

fn redrive(arn: &str) -> String {
    json!({"deadLetterTargetArn": arn, "maxReceiveCount": 1}).to_string()
}

async fn set(queue: &Queue<'_>, name: &str, value: &str) -> Result<Value, String> {
    queue.ask("SetQueueAttributes", json!({"Attributes": {name: value}})).await
}

#[tokio::test]
async fn a_policy_keeps_its_arn_and_outlives_its_dead_letter_queue() {
    let broker = Broker::open().await;
    let foreign = |name: &str| format!("arn:aws-cn:sqs:cn-north-1:111122223333:{name}");
    let policy = redrive(&foreign("dead"));
    let dead = Queue::create(&broker, "dead", json!({})).await;
    let queue = Queue::create(&broker, "q", json!({"RedrivePolicy": policy, "VisibilityTimeout": "0"})).await;
    dead.call("DeleteQueue", json!({})).await;
    assert_eq!(queue.attribute("RedrivePolicy").await, policy);
    set(&queue, "RedrivePolicy", &policy).await.unwrap();
    Queue::create(&broker, "dead", json!({})).await;
    queue.send("m").await;
    assert_eq!(
        [queue.bodies().await.len(), queue.bodies().await.len(), dead.bodies().await.len()],
        [1, 0, 1]
    );

    let task = json!({"SourceArn": foreign("dead"), "DestinationArn": foreign("q")});
    call(&broker, "StartMessageMoveTask", task.clone()).await;
    let listed = call(&broker, "ListMessageMoveTasks", task.clone()).await;
    for name in ["SourceArn", "DestinationArn"] {
        assert_eq!(listed["Results"][0][name], task[name]);
    }
}

#[tokio::test]
async fn policies_are_accepted_as_tools_write_them() {
    let broker = Broker::open().await;
    Queue::create(&broker, "dead", json!({})).await;
    let queue = Queue::create(&broker, "q", json!({})).await;
    let with_count =
        |count| json!({"deadLetterTargetArn": arn("dead"), "maxReceiveCount": count}).to_string();
    set(&queue, "RedrivePolicy", &with_count(1.0)).await.unwrap();
    set(&queue, "RedrivePolicy", &with_count(2.5)).await.unwrap_err();
    assert_eq!(queue.attribute("RedrivePolicy").await, redrive(&arn("dead")));
    let indented = format!("{{{}\"Statement\": []}}", " ".repeat(10_000));
    let allow = r#"{"redrivePermission":"allowAll","sourceQueueArns":null}"#;
    for (name, value) in [("Policy", indented.as_str()), ("RedriveAllowPolicy", allow)] {
        set(&queue, name, value).await.unwrap();
        assert_eq!(queue.attribute(name).await, value);
    }
}

#[tokio::test]
async fn a_message_is_delivered_by_every_queue_of_a_chain() {
    let broker = Broker::open().await;
    let stage =
        |policy: &str| json!({"FifoQueue": "true", "VisibilityTimeout": "0", "RedrivePolicy": policy});
    let parked = Queue::create(&broker, "parked.fifo", stage("")).await;
    let retries = Queue::create(&broker, "retries.fifo", stage(&redrive(&arn("parked.fifo")))).await;
    let jobs = Queue::create(&broker, "jobs.fifo", stage(&redrive(&arn("retries.fifo")))).await;
    let sent = jobs.send_to("g", "m").await;
    for queue in [jobs, retries] {
        assert_eq!([queue.bodies().await.len(), queue.bodies().await.len()], [1, 0], "{}", queue.name);
    }
    let seen = parked.next().await["Attributes"].take();
    assert_eq!(seen["DeadLetterQueueSourceArn"], arn("retries.fifo"));
    assert_eq!(seen["MessageDeduplicationId"], sent["MessageId"]);
    assert!(set(&parked, "RedrivePolicy", &redrive(&arn("jobs.fifo"))).await.unwrap_err().contains("cycle"));
}

#[tokio::test]
async fn a_new_deduplication_scope_moves_no_message_group() {
    let broker = Broker::start(Setup { is_sharded: true, ..Setup::default() }).await;
    let queue = Queue::create(&broker, "q.fifo", json!({"FifoQueue": "true"})).await;
    let homes = async || {
        let entry = broker.service.queues().find_latest("q.fifo").await.unwrap();
        [0, 1, 2].map(|group| entry.home(Some(group)))
    };
    let before = homes().await;
    for (scope, stored) in [("messageGroup", "2"), ("queue", "3")] {
        set(&queue, "DeduplicationScope", scope).await.unwrap();
        broker.come_level().await;
        assert_eq!(queue.attribute("DeduplicationScope").await, scope);
        queue.send_to("a", scope).await;
        queue.send_to("b", scope).await;
        assert_eq!(queue.attribute("ApproximateNumberOfMessages").await, stored);
        assert_eq!(homes().await, before);
    }
}

#[tokio::test]
async fn only_a_single_shard_can_begin_to_deduplicate_across_groups() {
    for is_sharded in [false, true] {
        let broker = Broker::start(Setup { is_sharded, ..Setup::default() }).await;
        let by_group = json!({"FifoQueue": "true", "DeduplicationScope": "messageGroup"});
        let queue = Queue::create(&broker, "q.fifo", by_group).await;
        let outcome = set(&queue, "DeduplicationScope", "queue").await.map(drop);
        let expected = if broker.service.cluster().shards() == 1 { Ok(()) } else { Err(true) };
        assert_eq!(outcome.map_err(|refusal| refusal.contains("UnsupportedOperation")), expected);
    }
}

#[tokio::test]
async fn names_that_differ_in_case_are_two_queues_except_for_cmq() {
    let broker = Broker::open().await;
    Queue::create(&broker, "Jobs", json!({})).await.send("m").await;
    assert!(Queue::create(&broker, "jobs", json!({})).await.receive().await.is_empty());
    assert!(broker.said("Action=CreateQueue&queueName=JOBS").await.starts_with("4000 (4460)"));
    assert!(!broker.service.queues().has_other_case("JOB"));
    for (deleted, is_taken) in [("Jobs", true), ("jobs", false)] {
        broker.said(&format!("Action=DeleteQueue&queueName={deleted}")).await;
        assert_eq!(broker.service.queues().has_other_case("JOBS"), is_taken, "without {deleted}");
    }
}

#[tokio::test]
async fn a_declared_queue_takes_the_values_that_it_has() {
    let broker = Broker::open().await;
    let wanted = QueueDeclaration {
        name: "q".into(),
        owner: Realm::Cluster.object("shop", "q"),
        declarer: None,
        links: Default::default(),
        takeover: Takeover::Nothing,
        definition: QueueDefinition { deletion_policy: DeletionPolicy::Retain, ..QueueDefinition::default() },
    };
    broker.service.declarations().declare_queues(Realm::Cluster, &[wanted], Leaving::Others).await;
    let queue = Queue { broker: &broker, name: "q".to_owned() };
    for (name, value) in [("VisibilityTimeout", "30"), ("RedrivePolicy", ""), ("Policy", "")] {
        set(&queue, name, value).await.unwrap();
    }
    assert!(set(&queue, "VisibilityTimeout", "31").await.unwrap_err().contains("is declared by"));
}
