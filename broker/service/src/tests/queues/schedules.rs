//! Which ticks of a schedule are sent, wait or count as missed.

use std::time::Duration;

use cmq_admin::schedules::ScheduleStatus;
use cmq_base::testing::share;
use cmq_cluster::types::{Outgoing, ReceivedMessage, ServiceError};
use cmq_cluster::{Rules, Scope};
use cmq_declarations::declare::{Leaving, QueueDeclaration, Takeover};
use cmq_engine::attributes::{DeduplicationScope, QueueSettings};
use cmq_engine::catalogue::{DeletionPolicy, Realm};
use cmq_engine::tick::{MINUTE_MS, MISSED_MAX};
use cmq_model::QueueDefinition;
use cmq_model::definition::Fifo;
use cmq_model::schedule::Schedule;
use cmq_queues::quotas::Policy;
use cmq_queues::schedules::{Cron, rfc3339};
use cmq_replication::driver::Config;
use tempfile::TempDir;

use crate::testing::TestNode;

/// One queue under a manual clock, which is a second past a minute.
struct Stage {
    node: TestNode,
    queue: QueueDeclaration,
    _dir: TempDir,
}

impl Stage {
    async fn start() -> Self {
        let dir = TempDir::new().unwrap();
        let config = Config { is_clock_manual: true, ..Config::standalone(3, (1, [7; 32])) };
        let node = TestNode::start_as(&dir.path().join("data"), config, Rules::default()).await;
        let to_minute_ms = MINUTE_MS - node.service.cluster().clock().0 % MINUTE_MS;
        node.service.advance_clock(Duration::from_millis(to_minute_ms + 1_000)).await.unwrap();
        let queue = QueueDeclaration {
            name: "q".into(),
            owner: Realm::Cluster.object("shop", "q"),
            declarer: None,
            links: Default::default(),
            takeover: Takeover::Undeclared,
            definition: QueueDefinition {
                deletion_policy: DeletionPolicy::Retain,
                settings: QueueSettings { visibility_timeout_seconds: 43_200, ..QueueSettings::default() },
                ..QueueDefinition::default()
            },
        };
        Self { node, queue, _dir: dir }
    }

    async fn declare(&self, change: impl FnOnce(&mut Schedule)) -> Result<(), ServiceError> {
        let mut schedule = Schedule::new("each", "* * * * *", "${time}");
        change(&mut schedule);
        let mut wanted = self.queue.clone();
        wanted.definition.schedules = vec![schedule];
        let mut declared =
            self.node.service.declarations().declare_queues(Realm::Cluster, &[wanted], Leaving::Others).await;
        declared.problems.pop().map_or(Ok(()), |problem| Err(problem.error))
    }

    /// Advances the clock, and receives what is new.
    async fn after(&self, minutes: u64) -> Vec<ReceivedMessage> {
        self.node.service.advance_clock(Duration::from_mins(minutes)).await.unwrap();
        self.node.service.queues().receive("q", 100, Some(Duration::ZERO), None, &mut share()).await.unwrap()
    }

    /// Jumps over the minutes, as a broker does that was down, and returns the bodies that are new.
    async fn after_outage(&self, minutes: u64) -> Vec<String> {
        self.node.service.cores.cluster.node.advance(minutes * MINUTE_MS).await.unwrap();
        self.after(0).await.iter().map(|message| String::from_utf8_lossy(&message.body).into()).collect()
    }

    /// Goes to a second past the next such time in UTC.
    async fn go_to_next(&self, cron: &str) {
        let now_ms = self.node.service.cluster().clock().0;
        let tick_ms = Cron::parse(cron, "UTC").unwrap().ticks_after(now_ms).next().unwrap();
        self.node.service.cores.cluster.node.advance(tick_ms + 1_000 - now_ms).await.unwrap();
    }

    async fn status(&self) -> ScheduleStatus {
        self.node.service.queues().schedules("q", true).await.unwrap().schedules.remove(0)
    }

    fn minutes_ago(&self, minutes: u64) -> u64 {
        self.node.service.cluster().clock().0 - 1_000 - minutes * MINUTE_MS
    }
}

#[tokio::test]
async fn after_an_outage_recent_ticks_come_in_order_and_older_ones_count_as_missed() {
    let stage = Stage::start().await;
    stage.declare(|it| it.starting_deadline_seconds = Some(180)).await.unwrap();
    for (minutes, missed) in [(101, 98), (365 * 1_440, 98 + MISSED_MAX as u64)] {
        let bodies = Vec::from_iter(stage.after(minutes).await.into_iter().map(|message| message.body));
        assert_eq!(bodies, [2, 1, 0].map(|ago| rfc3339(stage.minutes_ago(ago))));
        let (status, last_ms) = (stage.status().await, stage.minutes_ago(0));
        assert_eq!((status.missed, status.last_miss_ms), (missed, Some(last_ms)));
        assert_eq!((status.last_tick_ms, status.next_tick_ms), (Some(last_ms), Some(last_ms + MINUTE_MS)));
    }
    stage.node.end().await;
}

#[tokio::test]
async fn without_a_deadline_the_latest_tick_is_sent_however_late() {
    // The expression and its zone, the minutes from a midnight to the end of the outage, the age of each tick sent, and the misses.
    let cases: [(_, _, u64, &[u64], u64); 6] = [
        ("0 2 * * *", "UTC", 210, &[90], 0),
        ("0 2 * * *", "Asia/Kolkata", 3 * 1_440, &[210], 2),
        ("0 2 * * *", "UTC", 1_440 + 120, &[0], 1),
        ("*/20 * * * *", "UTC", 610, &[50, 30, 10], 27),
        ("* 9 * * *", "UTC", 100 * 1_440, &[841], MISSED_MAX as u64),
        ("* 9 * * *", "UTC", 10 * 60 + 58, &[59], 59),
    ];
    for (cron, zone, minutes, ages, missed) in cases {
        let stage = Stage::start().await;
        stage.go_to_next("@daily").await;
        stage.declare(|it| (it.cron, it.time_zone) = (cron.into(), zone.into())).await.unwrap();
        let expected = |age: &u64| rfc3339(stage.minutes_ago(*age));
        assert_eq!(stage.after_outage(minutes).await, Vec::from_iter(ages.iter().map(expected)), "{cron}");
        let status = stage.status().await;
        assert_eq!(
            (status.missed, status.last_miss_ms),
            (missed, (missed > 0).then(|| stage.minutes_ago(0))),
            "{cron}"
        );
        assert_eq!(status.schedule.starting_deadline_seconds, None);
        assert!(stage.after(0).await.is_empty());
        stage.node.end().await;
    }
}

#[tokio::test]
async fn a_tick_waits_for_weeks_while_its_queue_is_full() {
    let mut stage = Stage::start().await;
    stage.queue.definition.settings.max_messages = 1;
    stage.queue.definition.settings.retention_seconds = 1_209_600;
    stage.go_to_next("0 0 20 * *").await;
    stage.declare(|it| it.cron = "0 0 21 * *".into()).await.unwrap();
    stage.node.service.queues().send("q", vec![Outgoing::text("fills it")]).await.unwrap();
    assert_eq!(stage.after_outage(13 * 1_440).await, ["fills it"]);
    assert!(stage.status().await.problem.is_some());
    assert_eq!(stage.after_outage(10 * 1_440).await, [rfc3339(stage.minutes_ago(22 * 1_440))]);
    assert_eq!(stage.status().await.missed, 0);
    stage.node.end().await;
}

#[tokio::test]
async fn a_deadline_of_an_hour_holds_until_a_declaration_omits_it() {
    let stage = Stage::start().await;
    stage.go_to_next("@daily").await;
    stage
        .declare(|it| (it.cron, it.starting_deadline_seconds) = ("0 2 * * *".into(), Some(3_600)))
        .await
        .unwrap();
    assert!(stage.after_outage(210).await.is_empty());
    stage.declare(|it| it.cron = "0 2 * * *".into()).await.unwrap();
    assert!(stage.after(0).await.is_empty(), "what was missed stays so");
    assert_eq!(stage.after_outage(1_440).await, [rfc3339(stage.minutes_ago(90))]);
    assert_eq!(stage.status().await.missed, 1);
    stage.node.end().await;
}

#[tokio::test]
async fn advancing_the_clock_by_days_stops_at_each_nightly_tick() {
    let stage = Stage::start().await;
    stage.declare(|it| it.cron = "0 2 * * *".into()).await.unwrap();
    let before_ms = stage.minutes_ago(0);
    assert_eq!((stage.after(3 * 1_440).await.len(), stage.status().await.missed), (3, 0));
    assert_eq!(stage.minutes_ago(3 * 1_440), before_ms);
    stage.node.end().await;
}

#[tokio::test]
async fn a_full_queue_keeps_ticks_waiting_until_their_timing_changes() {
    let mut stage = Stage::start().await;
    stage.queue.definition.settings.max_messages = 1;
    stage.declare(|_| ()).await.unwrap();
    assert_eq!(stage.after(3).await.len(), 1);
    let status = stage.status().await;
    assert!(status.problem.is_some() && status.next_tick_ms == Some(stage.minutes_ago(1)), "{status:?}");

    stage.queue.definition.settings.max_messages = 2;
    stage.declare(|it| it.body = "new\tbody\n".into()).await.unwrap();
    assert_eq!(stage.after(0).await[0].body, "new\tbody\n");

    stage.queue.definition.settings.max_messages = 10;
    stage.declare(|it| it.time_zone = "Asia/Tokyo".into()).await.unwrap();
    assert_eq!((stage.after(0).await.len(), stage.status().await.problem), (0, None));
    stage.node.end().await;
}

#[tokio::test]
async fn nothing_is_owed_for_a_time_of_suspension_or_withdrawal() {
    let mut stage = Stage::start().await;
    for policy in [None, Some(DeletionPolicy::Retain), Some(DeletionPolicy::DeleteIfEmpty)] {
        stage.queue.definition.deletion_policy = policy.unwrap_or(DeletionPolicy::Delete);
        stage.declare(|it| it.suspend = policy.is_none()).await.unwrap();
        assert_eq!(stage.status().await.next_tick_ms.is_none(), policy.is_none());
        if policy.is_some() {
            stage.node.service.declarations().declare_queues(Realm::Cluster, &[], Leaving::Others).await;
        }
        assert!(stage.after(90).await.is_empty());
        stage.declare(|_| ()).await.unwrap();
        assert_eq!((stage.after(1).await.len(), stage.status().await.missed), (1, 0), "{policy:?}");
    }
    stage.node.end().await;
}

#[tokio::test]
async fn a_fifo_queue_takes_equal_bodies_in_the_group_of_their_schedule() {
    let mut stage = Stage::start().await;
    stage.queue.definition.fifo = Some(Fifo {
        deduplication_scope: DeduplicationScope::MessageGroup,
        content_based_deduplication: true,
    });
    stage.declare(|it| it.body = "same".into()).await.unwrap();
    let (head, time) = (stage.after(2).await.remove(1).head, rfc3339(stage.minutes_ago(0)));
    assert_eq!(
        (head.group, head.deduplication_id),
        (Some("each".into()), Some(format!("each@{time}").into()))
    );
    assert_eq!(
        Vec::from_iter(head.attributes.iter().map(|it| (&*it.name, it.value.bytes()))),
        [("cmq.schedule", &b"each"[..]), ("cmq.scheduledTime", time.as_bytes())]
    );
    stage.node.end().await;
}

#[tokio::test]
async fn ticks_obey_the_backlog_quota_and_not_the_rate() {
    let stage = Stage::start().await;
    stage.declare(|_| ()).await.unwrap();
    let quotas = &stage.node.service.cores.queues.quotas;
    quotas.set_policy(Policy::parse("[{namespace: shop, sendsPerSecond: 1, backlog: 10}]").unwrap());
    assert_eq!(stage.after(5).await.len(), 5);
    stage.node.service.topics().refresh_quota_usage().await;
    assert!(stage.after(2).await.is_empty());
    assert!(stage.status().await.problem.unwrap().contains("quota"));
    quotas.set_policy(Policy::parse("[]").unwrap());
    assert_eq!(stage.after(0).await.len(), 2);
    stage.node.end().await;
}

#[tokio::test]
async fn a_handle_that_advances_the_clock_sends_only_the_ticks_of_its_scope() {
    let stage = Stage::start().await;
    stage.declare(|_| ()).await.unwrap();
    for (namespace, has_ticked) in [("bank", false), ("shop", true)] {
        let service = stage.node.service.within(Scope::new(vec![namespace.into()]).into());
        service.advance_clock(Duration::from_mins(1)).await.unwrap();
        assert_eq!(stage.status().await.last_tick_ms.is_some(), has_ticked, "{namespace}");
    }
    stage.node.end().await;
}
