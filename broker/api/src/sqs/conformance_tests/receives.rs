//! Receives that wait although the queue has messages.

use cmq_engine::attributes::{DeduplicationScope, QueueAttributes, QueueKind, QueueSettings};
use cmq_engine::catalogue::{CatalogueCommand, Labels, PutMode};
use cmq_replication::{Reply, Request};

use super::*;

/// Time in which a long poll has begun to wait.
const MOMENT: Duration = Duration::from_millis(300);

impl<'a> Queue<'a> {
    /// Creates or changes a queue with attributes that SQS does not have.
    async fn declare(broker: &'a Broker, name: &str, attributes: QueueAttributes) -> Self {
        let put = CatalogueCommand::Put {
            name: name.into(),
            mode: PutMode::Declare,
            attributes,
            labels: Labels::default(),
            dead_letter_queue: None,
            sources_max: 1,
            owner: None,
            recreate_wait_ms: 0,
        };
        let reply = broker.node.handle.request(Request::Catalogue(put)).await;
        assert!(matches!(reply, Reply::Catalogue(Ok(_))), "{reply:?}");
        Self { broker, name: name.to_owned() }
    }
}

/// What a long poll answers that an event wakes, long before its time is over.
async fn woken<T>(poll: impl Future<Output = T>, event: impl Future) -> T {
    let started = Instant::now();
    let (answer, _) = join(poll, async {
        sleep(MOMENT).await;
        event.await
    })
    .await;
    assert!(started.elapsed() < Duration::from_secs(15), "it was not woken");
    answer
}

#[tokio::test]
async fn at_the_limit_only_a_short_poll_of_a_standard_queue_fails() {
    let fifo = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
    let kinds = [("q", QueueKind::Standard), ("q.fifo", fifo)];
    for ((name, kind), is_sharded) in kinds.into_iter().flat_map(|kind| [(kind, false), (kind, true)]) {
        let broker = Broker::start(Setup { is_sharded, ..Setup::default() }).await;
        let attributes = QueueAttributes {
            kind,
            content_based_deduplication: kind == fifo,
            settings: QueueSettings { max_in_flight: 1, ..QueueSettings::default() },
            ..QueueAttributes::default()
        };
        let queue = Queue::declare(&broker, name, attributes).await;
        for body in ["1", "2"] {
            queue.call("SendMessage", json!({"MessageBody": body, "MessageGroupId": body})).await;
        }
        let first = queue.next().await;
        let handle = json!({"ReceiptHandle": first["ReceiptHandle"]});
        // Each broker counts over the shards by what it has heard.
        broker.come_level().await;
        if kind == fifo {
            assert!(queue.receive().await.is_empty());
        } else {
            assert!(queue.refused("ReceiveMessage", json!({})).await.starts_with("OverLimit: "));
        }
        assert_ne!(woken(queue.next(), queue.call("DeleteMessage", handle)).await["Body"], first["Body"]);
    }
}

#[tokio::test]
async fn the_end_of_a_pause_wakes_long_polls() {
    let broker = Broker::open().await;
    let pause = |paused| {
        Queue::declare(
            &broker,
            "q",
            QueueAttributes::from(QueueSettings { paused, ..QueueSettings::default() }),
        )
    };
    let queue = pause(true).await;
    queue.send("m").await;
    assert!(queue.receive().await.is_empty());
    assert_eq!(queue.attribute("ApproximateNumberOfMessages").await, "1");
    assert_eq!(woken(queue.next(), pause(false)).await["Body"], "m");
}

/// The broker may not know that the connection of the first one is broken.
#[tokio::test]
async fn a_long_poll_is_repeated_while_it_waits() {
    let broker = Broker::start(Setup::default()).await;
    let queue = Queue::create(&broker, "q.fifo", json!({"FifoQueue": "true"})).await;
    let poll =
        || queue.call("ReceiveMessage", json!({"WaitTimeSeconds": 20, "ReceiveRequestAttemptId": "!"}));
    let (first, again) = woken(join(poll(), poll()), queue.send_to("g", "m")).await;
    assert_eq!(first["Messages"][0]["Body"], "m");
    assert_eq!(first, again);
}
