//! Problems and removal counts on whole nodes.

use std::sync::Arc;
use std::time::Duration;

use cmq_admin::problems::{ListedProblem, ProblemKind, ProblemList, Severity, Subject};
use cmq_admin::removals::{RemovalCause as ShownCause, RemovalCount};
use cmq_base::testing::share;
use cmq_cluster::Rules;
use cmq_cluster::types::{IfInUse, Outgoing};
use cmq_engine::attributes::{DeadLetterPolicy, DeadLetterRule, QueueAttributes, QueueId, QueueSettings};
use cmq_engine::catalogue::Labels;
use cmq_engine::head::MessageHead;
use cmq_engine::ledger::RemovalCause;
use cmq_monitor::problems::log::Growth;
use cmq_monitor::problems::{ProblemQuery, RemovalLog};
use cmq_replication::driver::Config;
use cmq_replication::figures::SURVEY_QUEUES;
use cmq_topics::SubscriptionKey;
use futures_util::future::join_all;
use tempfile::TempDir;

use crate::testing::TestNode;
use crate::testing::topics::{endpoint, message, publish, queue, subscribe, topic};

mod limits;
mod sources;

const HOUR_MS: u64 = 3_600_000;

/// A broker with three shards and a manual clock.
struct Stage {
    node: TestNode,
    dir: TempDir,
}

impl Stage {
    async fn start() -> Self {
        Self::start_in(TempDir::new().unwrap()).await
    }

    async fn start_in(dir: TempDir) -> Self {
        let config = Config { is_clock_manual: true, ..Config::standalone(3, (1, [7; 32])) };
        Self { node: TestNode::start_as(&dir.path().join("data"), config, Rules::default()).await, dir }
    }

    async fn restart(self) -> Self {
        self.node.end().await;
        Self::start_in(self.dir).await
    }

    /// Creates a queue that keeps messages for four days, and sends to it.
    async fn fill(&self, name: &str, messages: usize) -> QueueId {
        let attributes = QueueAttributes::from(QueueSettings {
            retention_seconds: 4 * 86_400,
            ..QueueSettings::default()
        });
        let id = self
            .node
            .service
            .declarations()
            .create_queue(name, attributes, Labels::default(), None)
            .await
            .unwrap();
        for _ in 0..messages {
            self.node.service.queues().send(name, vec![Outgoing::text("m")]).await.unwrap();
        }
        id
    }

    async fn list(&self, limit: usize) -> ProblemList {
        self.node.service.cluster().catch_up().await.unwrap();
        let query = ProblemQuery { limit, ..ProblemQuery::default() };
        self.node.service.monitor().problems("broker".into(), &query).await.unwrap()
    }

    /// Advances the clock, and returns the summaries.
    async fn after(&self, hours: u64) -> Vec<String> {
        self.node.service.advance_clock(Duration::from_hours(hours)).await.unwrap();
        self.list(20).await.problems.into_iter().map(|problem| problem.summary).collect()
    }
}

fn kinds(problems: &[ListedProblem]) -> Vec<ProblemKind> {
    problems.iter().map(|problem| problem.kind).collect()
}

#[tokio::test]
async fn a_backlog_is_named_before_it_expires_and_for_a_week_after() {
    let stage = Stage::start().await;
    stage.fill("orders", 5).await;
    assert_eq!(stage.after(0).await, [""; 0]);
    assert_eq!(
        stage.after(71).await,
        ["orders has 5 messages waiting for up to 2 days; nothing is in flight."]
    );
    assert_eq!(stage.after(1).await[0], "The oldest message of orders expires in 24 hours.");
    let lost = stage.after(25).await;
    let remedy = stage.list(20).await.problems.remove(0).remedy;
    assert!(remedy.contains("the 5 in the trash with `cmq undo orders --in expired`"), "{remedy}");
    assert!(lost.len() == 1 && lost[0].starts_with("orders has lost 5 messages to expiry"), "{lost:?}");

    let stage = stage.restart().await;
    assert_eq!(kinds(&stage.list(20).await.problems), [ProblemKind::Lost]);
    assert_eq!(stage.after(6 * 24).await.len(), 1);
    assert!(stage.list(20).await.problems[0].remedy.starts_with("Resend"));
    assert_eq!(stage.after(24).await, [""; 0]);
    stage.node.end().await;
}

#[tokio::test]
async fn a_purge_is_counted_and_a_deletion_is_only_a_note() {
    let stage = Stage::start().await;
    let (service, purged) = (&stage.node.service, stage.fill("purged", 4).await);
    service.queues().purge_queue("purged").await.unwrap();
    assert_eq!(stage.after(0).await, [""; 0]);
    let counts = service.monitor().removal_counts(purged).await.unwrap();
    assert_eq!(
        counts,
        [RemovalCount { cause: ShownCause::Purged, messages: 4, latest_ms: service.cluster().clock().0 }]
    );

    stage.fill("deleted", 5).await;
    for name in ["deleted", "purged"] {
        service.queues().delete_queue(name, IfInUse::Unbind).await.unwrap();
    }
    assert_eq!(stage.after(3).await, ["deleted was deleted 3 hours ago, with 5 messages in it."]);
    assert_eq!(stage.list(1).await.problems[0].severity, Severity::Note);
    assert_eq!(stage.after(7 * 24).await, [""; 0]);
    stage.node.end().await;
}

#[tokio::test]
async fn dead_letters_are_no_old_backlog_but_expire_too() {
    let stage = Stage::start().await;
    let (service, dead) = (&stage.node.service, stage.fill("dead", 0).await);
    let dead_letter = Some(DeadLetterPolicy { queue: dead, rule: DeadLetterRule::MaxReceiveCount(1) });
    let attributes = QueueAttributes {
        dead_letter,
        settings: QueueSettings { retention_seconds: 4 * 86_400, ..QueueSettings::default() },
        ..QueueAttributes::default()
    };
    service.declarations().create_queue("orders", attributes, Labels::default(), Some("dead")).await.unwrap();
    service.queues().send("orders", vec![Outgoing::text("m")]).await.unwrap();
    for _ in 0..2 {
        service.queues().receive("orders", 1, Some(Duration::ZERO), None, &mut share()).await.unwrap();
        stage.after(1).await;
    }
    assert_eq!(stage.after(0).await, ["dead has 1 dead letter."]);
    assert_eq!(
        stage.after(90).await,
        ["The oldest message of dead expires in 4 hours.", "dead has 1 dead letter."]
    );
    stage.node.end().await;
}

#[tokio::test]
async fn a_paused_subscription_is_a_note_until_its_copies_wait_expire_and_are_lost() {
    let stage = Stage::start().await;
    let service = &stage.node.service;
    topic(service, "events").await;
    subscribe(service, "events", "hook", |it| (it.target, it.is_paused) = (endpoint("hook"), true)).await;
    publish(service, "events", message("m")).await.unwrap();
    assert_eq!(stage.after(0).await, ["events/hook is paused, with 1 message waiting."]);
    assert!(stage.after(2).await[0].ends_with("waiting for up to 2 hours; the subscription is paused."));
    assert_eq!(stage.after(22 * 24 - 2).await[0], "The oldest message of events/hook expires in 6 days.");
    assert!(stage.after(7 * 24).await[0].starts_with("events/hook has lost 1 message to expiry"));

    publish(service, "events", message("m")).await.unwrap();
    service.topics().unsubscribe("events", SubscriptionKey::Name("hook")).await.unwrap();
    assert_eq!(stage.after(2).await, ["events/hook was deleted 2 hours ago, with 1 message in it."]);
    stage.node.end().await;
}

#[tokio::test]
async fn paused_pushes_and_a_missing_target_are_problems() {
    let stage = Stage::start().await;
    let service = &stage.node.service;
    service.topics().pause_pushes();
    assert_eq!(stage.after(0).await, [""; 0]);
    topic(service, "events").await;
    for name in ["a", "b"] {
        subscribe(service, "events", name, |it| it.target = endpoint(name)).await;
    }
    subscribe(service, "events", "missing", |_| ()).await;
    let problems = stage.list(20).await.problems;
    assert_eq!(kinds(&problems), [ProblemKind::SubscriptionFailing, ProblemKind::PushesPaused]);
    assert_eq!(problems[0].subject, Subject::topic(None, "events", Some("missing")));
    assert_eq!(problems[1].summary, "The broker has paused the pushes to 2 subscriptions.");
    stage.node.end().await;
}

#[tokio::test]
async fn many_queues_share_a_survey_and_the_list_has_the_worst_of_a_kind() {
    let stage = Stage::start().await;
    let service = &stage.node.service;
    stage.fill("z-oldest", 1).await;
    stage.after(1).await;
    let names = Vec::from_iter((0..SURVEY_QUEUES).map(|number| format!("q{number}")));
    for some in names.chunks(32) {
        join_all(some.iter().map(|name| stage.fill(name, 1))).await;
    }
    service.advance_clock(Duration::from_hours(1)).await.unwrap();
    let list = stage.list(2).await;
    assert_eq!(Vec::from_iter(list.problems.iter().map(|it| it.subject.to_string())), ["z-oldest", "q0"]);
    assert_eq!(list.omitted_of(ProblemKind::OldBacklog), SURVEY_QUEUES as u64 - 1);
    let survey = service.cores.monitor.problems.survey(&service.cores.monitor).await.unwrap();
    let is_shared =
        Arc::ptr_eq(&survey, &service.cores.monitor.problems.survey(&service.cores.monitor).await.unwrap());
    assert!(is_shared || !survey.is_reusable());
    stage.node.end().await;
}

#[tokio::test]
async fn a_group_is_stuck_once_its_consumer_takes_too_long() {
    let stage = Stage::start().await;
    let service = &stage.node.service;
    queue(service, "jobs.fifo", 100).await;
    for id in ["1", "2", "3"] {
        let head = MessageHead {
            group: Some("a".into()),
            deduplication_id: Some(id.into()),
            ..MessageHead::default()
        };
        let message = Outgoing { head: Some(Box::new(head)), ..Outgoing::text(id) };
        service.queues().send("jobs.fifo", vec![message]).await.unwrap();
    }
    let lease = Some(Duration::from_hours(3));
    service.queues().receive("jobs.fifo", 1, Some(Duration::ZERO), lease, &mut share()).await.unwrap();
    let list = stage.list(20).await;
    assert_eq!((list.problems.len(), list.blocked_messages), (0, 2));
    assert_eq!(stage.after(2).await, ["jobs.fifo has 1 stuck group."]);
    stage.node.end().await;
}

#[tokio::test]
async fn the_log_has_each_growth_once() {
    let stage = Stage::start().await;
    let service = &stage.node.service;
    let pass = async |log: &mut RemovalLog| {
        service.cluster().catch_up().await.unwrap();
        log.advance(
            &service.cores.monitor.problems.survey(&service.cores.monitor).await.unwrap(),
            service.cluster().clock().0,
        )
    };
    let growth = |cause, messages, total, from: &str| Growth { cause, messages, total, from: from.into() };
    let mut log = RemovalLog::default();
    stage.fill("early", 2).await;
    stage.after(97).await;
    stage.after(1).await;
    stage.fill("purged", 1).await;
    service.queues().purge_queue("purged").await.unwrap();
    assert_eq!(pass(&mut log).await, [growth(RemovalCause::Purged, None, 1, "purged")]);

    stage.fill("late", 3).await;
    stage.fill("deleted", 4).await;
    service.queues().delete_queue("deleted", IfInUse::Unbind).await.unwrap();
    stage.after(97).await;
    let expected = [
        growth(RemovalCause::Expired, Some(3), 5, "late"),
        growth(RemovalCause::QueueDeleted, Some(4), 4, "deleted"),
    ];
    assert_eq!(pass(&mut log).await, expected);
    assert_eq!(pass(&mut log).await, []);
    stage.node.end().await;
}
