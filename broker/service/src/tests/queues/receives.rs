//! Receives over a whole node: whatever is handed out reaches whoever asked, and nothing else counts as received.

use std::sync::Arc;
use std::time::Duration;

use cmq_base::answers::{ANSWERS_BYTES_MIN, AnswerMemory, AnswerShare, WaitList};
use cmq_base::testing::{Memory, SOON};
use cmq_cluster::Rules;
use cmq_cluster::types::{Outgoing, ReceivedMessage, ServiceError};
use cmq_engine::attributes::{QueueAttributes, QueueSettings};
use cmq_engine::head::MessageHead;
use cmq_engine::limits::RECEIVE_BYTES_MAX;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::Service;
use crate::testing::TestNode;

const LARGEST: usize = RECEIVE_BYTES_MAX as usize;

impl Service {
    async fn send_sizes(&self, sizes: impl IntoIterator<Item = usize>) {
        for size in sizes {
            self.queues().send("q", vec![Outgoing::text(vec![b'x'; size])]).await.unwrap();
        }
    }

    async fn receive_now(
        &self,
        max: usize,
        share: &mut AnswerShare,
    ) -> Result<Vec<ReceivedMessage>, ServiceError> {
        timeout(SOON, self.queues().receive("q", max, Some(Duration::ZERO), None, share)).await.unwrap()
    }
}

async fn start() -> TestNode {
    let node = TestNode::start(1, Rules::default()).await;
    let attributes = QueueAttributes::from(QueueSettings {
        max_message_bytes: RECEIVE_BYTES_MAX,
        ..QueueSettings::default()
    });
    node.service.declarations().create_queue("q", attributes, Default::default(), None).await.unwrap();
    node
}

/// Receives of one message each, all at once.
async fn burst(
    service: &Service,
    memory: &Arc<Memory>,
    receives: usize,
    wait: Duration,
) -> Vec<Result<Vec<ReceivedMessage>, ServiceError>> {
    let mut burst = JoinSet::new();
    for _ in 0..receives {
        let (service, mut share) = (service.clone(), AnswerShare::new(memory.clone()));
        burst.spawn(async move { service.queues().receive("q", 1, Some(wait), None, &mut share).await });
    }
    timeout(SOON, burst.join_all()).await.unwrap()
}

#[tokio::test]
async fn without_memory_for_the_answer_nothing_is_handed_out() {
    let node = start().await;
    node.service.send_sizes([LARGEST, LARGEST]).await;
    let memory = Memory::new(ANSWERS_BYTES_MIN);
    let mut unread = AnswerShare::new(memory.clone());
    assert_eq!(node.service.receive_now(1, &mut unread).await.unwrap().len(), 1);
    for _ in 0..2 {
        let refused = node.service.receive_now(1, &mut AnswerShare::new(memory.clone())).await;
        assert!(matches!(refused, Err(ServiceError::Busy(_))), "{refused:?}");
    }
    assert_eq!(node.service.queues().describe_queue("q").await.unwrap().counts.active, 1);
    drop(unread);
    let received = node.service.receive_now(1, &mut AnswerShare::new(memory.clone())).await.unwrap();
    assert_eq!(received[0].receive_count, 1);
}

#[tokio::test]
async fn a_burst_of_large_receives_is_served_one_after_the_other() {
    let node = start().await;
    node.service.send_sizes([LARGEST; 16]).await;
    let memory = Memory::new(ANSWERS_BYTES_MIN);
    // A short poll would wait only a second for the commits of all those before it.
    for received in burst(&node.service, &memory, 16, SOON).await {
        assert_eq!(received.unwrap()[0].receive_count, 1);
    }
}

/// Others take whatever is free at once: only who waits gets some.
#[derive(Debug, Default)]
struct Crowded(WaitList);

impl AnswerMemory for Crowded {
    fn take(&self, _: usize) -> bool {
        false
    }

    fn take_from_others(&self, _: usize) -> bool {
        true
    }

    fn give_back(&self, _: usize) {}

    fn wait_list(&self) -> &WaitList {
        &self.0
    }
}

#[tokio::test]
async fn a_receive_keeps_its_memory_for_the_second_try_that_the_largest_message_needs() {
    let node = start().await;
    let head = Some(Box::new(MessageHead { sender: Some("shop".into()), ..MessageHead::default() }));
    node.service
        .queues()
        .send("q", vec![Outgoing { head, ..Outgoing::text(vec![b'x'; LARGEST]) }])
        .await
        .unwrap();
    let received =
        node.service.receive_now(1, &mut AnswerShare::new(Arc::<Crowded>::default())).await.unwrap();
    assert_eq!(received[0].receive_count, 1);
}

#[tokio::test]
async fn a_long_poll_waits_without_memory() {
    let node = start().await;
    node.service.send_sizes([LARGEST]).await;
    let memory = Memory::new(ANSWERS_BYTES_MIN);
    let mut share = AnswerShare::new(memory.clone());
    assert_eq!(node.service.receive_now(1, &mut share).await.unwrap().len(), 1);
    assert!(!memory.take(ANSWERS_BYTES_MIN), "the answer has it");
    let service = node.service.clone();
    let poll =
        tokio::spawn(async move { service.queues().receive("q", 1, Some(SOON), None, &mut share).await });
    while node.service.monitor().figures(0).await.unwrap().driver.waiters == 0 {
        sleep(Duration::from_millis(1)).await;
    }
    assert!(memory.take(ANSWERS_BYTES_MIN), "others may have it while nothing comes");
    poll.abort();
}

#[tokio::test]
async fn a_receive_takes_as_many_as_fit() {
    let node = start().await;
    let memory = Memory::new(ANSWERS_BYTES_MIN);
    node.service.send_sizes([10, LARGEST / 2, LARGEST / 2, 10, LARGEST, 10]).await;
    let mut sizes = Vec::new();
    while sizes.iter().map(Vec::len).sum::<usize>() < 6 {
        let received = node.service.receive_now(16, &mut AnswerShare::new(memory.clone())).await.unwrap();
        assert!(received.iter().all(|message| message.receive_count == 1));
        sizes.push(received.iter().map(|message| message.body.len()).collect());
    }
    assert!(
        sizes.iter().all(|answer| !answer.is_empty() && answer.iter().sum::<usize>() <= LARGEST),
        "{sizes:?}"
    );
    assert_eq!(sizes.concat(), [10, LARGEST / 2, LARGEST / 2, 10, LARGEST, 10]);
}

#[tokio::test]
async fn whoever_leaves_gives_up_the_place() {
    let node = start().await;
    let waiters = || async { node.service.monitor().figures(0).await.unwrap().driver.waiters };
    let memory = Memory::new(ANSWERS_BYTES_MIN);
    let polls: Vec<_> = (0..100)
        .map(|_| {
            let (service, mut share) = (node.service.clone(), AnswerShare::new(memory.clone()));
            tokio::spawn(async move { service.queues().receive("q", 1, Some(SOON), None, &mut share).await })
        })
        .collect();
    while waiters().await < 100 {
        sleep(Duration::from_millis(1)).await;
    }
    polls[10..].iter().for_each(|poll| poll.abort());
    let left = async {
        while waiters().await > 10 {
            sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(SOON, left).await.unwrap();
    assert_eq!(waiters().await, 10);
}

#[tokio::test]
async fn the_first_receives_after_a_start_are_all_answered() {
    const RECEIVES: usize = 2_000;
    let dir = tempfile::tempdir().unwrap();
    let node = TestNode::start_in(dir.path(), 1, Rules::default()).await;
    node.service
        .declarations()
        .create_queue("q", QueueAttributes::default(), Default::default(), None)
        .await
        .unwrap();
    for _ in 0..RECEIVES / 10 {
        node.service.queues().send("q", vec![Outgoing::text("x"); 10]).await.unwrap();
    }
    node.end().await;
    let node = TestNode::start_in(dir.path(), 1, Rules::default()).await;
    let memory = Memory::new(256 << 20);
    for received in burst(&node.service, &memory, RECEIVES, Duration::ZERO).await {
        assert_eq!(received.unwrap()[0].receive_count, 1);
    }
    node.end().await;
}
