//! How many workers a queue needs in each of its states.

use std::num::NonZeroU64;
use std::time::Duration;

use cmq_base::testing::share;
use cmq_cluster::Rules;
use cmq_cluster::types::Outgoing;
use cmq_declarations::declare::{Leaving, QueueDeclaration, Takeover};
use cmq_engine::attributes::{DeduplicationScope, GroupLimits, QueueSettings, RetryBackoff};
use cmq_engine::catalogue::{DeletionPolicy, Realm};
use cmq_engine::head::MessageHead;
use cmq_engine::shard::Demand;
use cmq_model::QueueDefinition;
use cmq_model::definition::Fifo;
use cmq_monitor::autoscaling::ScalingPolicy;
use cmq_replication::driver::Config;
use tempfile::TempDir;

use crate::testing::TestNode;

const LEASE_SECONDS: u32 = 1_000;
/// Asks for every worker that can help.
const EAGER: ScalingPolicy = policy(1, 1);

const fn policy(messages_per_worker: u64, target_age_seconds: u64) -> ScalingPolicy {
    ScalingPolicy {
        messages_per_worker: NonZeroU64::new(messages_per_worker).unwrap(),
        target_age_seconds: NonZeroU64::new(target_age_seconds),
        concurrency: NonZeroU64::MIN,
    }
}

fn fifo(queue: &mut QueueDefinition) {
    queue.fifo = Some(Fifo {
        deduplication_scope: DeduplicationScope::MessageGroup,
        content_based_deduplication: true,
    });
    queue.settings.retry_backoff = Some(RetryBackoff { min_seconds: 600, max_seconds: 600 });
}

/// The queue `q` on three shards, under a manual clock.
struct Fixture {
    node: TestNode,
    _dir: TempDir,
}

impl Fixture {
    async fn start(change: fn(&mut QueueDefinition)) -> Self {
        let dir = TempDir::new().unwrap();
        let config = Config { is_clock_manual: true, ..Config::standalone(3, (1, [7; 32])) };
        let fixture =
            Self { node: TestNode::start_as(dir.path(), config, Rules::default()).await, _dir: dir };
        fixture.declare(change).await;
        fixture
    }

    async fn declare(&self, change: fn(&mut QueueDefinition)) {
        let mut queue = QueueDeclaration {
            name: "q".into(),
            owner: Realm::Cluster.object("shop", "q"),
            declarer: None,
            links: Default::default(),
            takeover: Takeover::Undeclared,
            definition: QueueDefinition {
                deletion_policy: DeletionPolicy::Retain,
                settings: QueueSettings {
                    visibility_timeout_seconds: LEASE_SECONDS,
                    ..QueueSettings::default()
                },
                ..QueueDefinition::default()
            },
        };
        change(&mut queue.definition);
        assert_eq!(
            self.node
                .service
                .declarations()
                .declare_queues(Realm::Cluster, &[queue], Leaving::Others)
                .await
                .problems,
            []
        );
    }

    async fn send(&self, group: Option<&str>, count: usize) {
        for number in 0..count {
            let head = MessageHead { group: group.map(Into::into), ..MessageHead::default() };
            let message = Outgoing { head: Some(Box::new(head)), ..Outgoing::text(number.to_string()) };
            self.node.service.queues().send("q", vec![message]).await.unwrap();
        }
    }

    async fn receive(&self, mut count: usize) {
        while count > 0 {
            let batch = self
                .node
                .service
                .queues()
                .receive("q", count, Some(Duration::ZERO), None, &mut share())
                .await
                .unwrap();
            assert!(!batch.is_empty());
            count -= batch.len();
        }
    }

    async fn advance(&self, seconds: u32) {
        self.node.service.advance_clock(Duration::from_secs(seconds.into())).await.unwrap();
    }

    async fn workers(&self, policy: ScalingPolicy) -> u64 {
        self.node.service.monitor().desired_workers("q", &policy).await.unwrap()
    }
}

#[tokio::test]
async fn workers_follow_the_backlog_and_stay_while_they_have_messages() {
    let queue = Fixture::start(|_| ()).await;
    assert_eq!(queue.workers(EAGER).await, 0);
    queue.send(None, 11).await;
    assert_eq!(queue.workers(policy(100, 0)).await, 1);
    assert_eq!(queue.workers(policy(5, 0)).await, 3);
    queue.receive(11).await;
    assert_eq!(queue.workers(policy(100, 0)).await, 11);
    queue.node.service.queues().purge_queue("q").await.unwrap();
    assert_eq!(queue.workers(EAGER).await, 0);
    queue.node.end().await;
}

#[tokio::test]
async fn only_the_age_of_receivable_messages_adds_workers() {
    let queue = Fixture::start(|_| ()).await;
    queue.send(None, 2).await;
    queue.receive(2).await;
    queue.advance(300).await;
    queue.send(None, 4).await;
    for (seconds, workers) in [(25, 2), (10, 3), (30, 4), (300, 6)] {
        queue.advance(seconds).await;
        assert_eq!(queue.workers(policy(100, 30)).await, workers);
    }
    assert_eq!(queue.workers(policy(100, 0)).await, 2);
    queue.node.end().await;
}

#[tokio::test]
async fn a_long_job_gets_help_and_each_busy_worker_stays() {
    let queue = Fixture::start(|_| ()).await;
    queue.send(None, 10).await;
    queue.receive(1).await;
    queue.advance(35).await;
    assert_eq!(queue.workers(policy(100, 30)).await, 2);
    queue.receive(4).await;
    assert_eq!(queue.workers(policy(100, 0)).await, 5);
    queue.node.end().await;
}

#[tokio::test]
async fn a_batch_in_flight_asks_for_no_more_workers_than_hold_it() {
    let batches = |policy| ScalingPolicy { concurrency: NonZeroU64::new(10).unwrap(), ..policy };
    let queue = Fixture::start(|_| ()).await;
    queue.send(None, 15).await;
    queue.receive(10).await;
    assert_eq!(queue.workers(batches(policy(100, 0))).await, 1);
    queue.receive(2).await;
    assert_eq!(queue.workers(batches(policy(100, 0))).await, 2);
    assert_eq!(queue.workers(batches(EAGER)).await, 3);
    queue.node.end().await;
}

#[tokio::test]
async fn a_paused_queue_keeps_only_its_busy_workers() {
    let queue = Fixture::start(|_| ()).await;
    queue.send(None, 9).await;
    queue.receive(2).await;
    queue.declare(|it| it.settings.paused = true).await;
    assert_eq!(queue.workers(EAGER).await, 2);
    queue.advance(LEASE_SECONDS + 1).await;
    assert_eq!(queue.workers(EAGER).await, 0);
    queue.declare(|_| ()).await;
    assert_eq!(queue.workers(EAGER).await, 9);
    queue.node.end().await;
}

#[tokio::test]
async fn a_fifo_group_needs_one_worker_and_none_while_it_waits_for_a_retry() {
    let queue = Fixture::start(fifo).await;
    queue.send(Some("failing"), 12).await;
    assert_eq!(queue.workers(EAGER).await, 1);
    queue.receive(5).await;
    assert_eq!(queue.workers(EAGER).await, 1);
    queue.advance(LEASE_SECONDS + 1).await;
    assert_eq!(queue.workers(EAGER).await, 0);
    for group in ["a", "b", "c"] {
        queue.send(Some(group), 2).await;
    }
    assert_eq!(queue.workers(EAGER).await, 3);
    assert_eq!(queue.workers(policy(100, 30)).await, 1, "the age of the blocked group does not count");
    queue.advance(601).await;
    assert_eq!(queue.workers(EAGER).await, 4);
    queue.node.end().await;
}

#[tokio::test]
async fn delayed_messages_need_workers_when_they_are_due() {
    let queue = Fixture::start(|it| it.settings.delay_seconds = 60).await;
    queue.send(None, 2).await;
    assert_eq!(queue.workers(EAGER).await, 0);
    queue.advance(61).await;
    assert_eq!(queue.workers(EAGER).await, 2);
    assert_eq!(queue.workers(policy(100, 30)).await, 1, "a delay is no wait");
    queue.advance(60).await;
    assert_eq!(queue.workers(policy(100, 30)).await, 2);
    queue.node.end().await;
}

#[tokio::test]
async fn workers_are_added_only_until_they_use_the_rate_up() {
    let queue = Fixture::start(|it| it.settings.receives_per_second = Some(1)).await;
    queue.send(None, 30).await;
    assert_eq!(queue.workers(EAGER).await, 1);
    for busy in 1..=3 {
        queue.receive(1).await;
        assert_eq!(queue.workers(EAGER).await, busy + 1);
        queue.advance(2).await;
        assert_eq!(queue.workers(EAGER).await, 2 * busy);
    }
    queue.node.end().await;
}

#[tokio::test]
async fn the_limits_in_flight_bound_the_workers() {
    let queue = Fixture::start(|it| {
        (it.settings.max_in_flight, it.settings.groups) = (8, Some(GroupLimits { max_in_flight: 2 }))
    })
    .await;
    queue.send(Some("large"), 9).await;
    queue.receive(1).await;
    queue.send(Some("small"), 1).await;
    assert_eq!(queue.workers(EAGER).await, 3);
    queue.send(None, 4).await;
    assert_eq!(queue.workers(EAGER).await, 7);
    queue.send(None, 9).await;
    assert_eq!(queue.workers(EAGER).await, 8);
    queue.node.end().await;
}

#[tokio::test]
async fn groups_beyond_the_examined_ones_still_count() {
    let kinds: [fn(&mut QueueDefinition); 2] =
        [fifo, |it| it.settings.groups = Some(GroupLimits { max_in_flight: 1 })];
    for kind in kinds {
        let queue = Fixture::start(kind).await;
        for group in 0..9 {
            queue.send(Some(&group.to_string()), 2).await;
        }
        queue.receive(1).await;
        let id = queue.node.service.queues().find("q").await.unwrap().id;
        let demand =
            queue.node.handle.query(move |driver| Demand::of(id, driver.shard_machines(), 6)).await.unwrap();
        assert_eq!((demand.running, demand.runnable, demand.backlog), (1, 8, 18));
        queue.node.end().await;
    }
}
