use std::time::Duration;

use cmq_admin::problems::{ListedProblem, ProblemKind, Severity, Subject};
use cmq_admin::removals::RemovalCause as ShownCause;
use cmq_admin::schedules::{QueueSchedules, ScheduleStatus};
use cmq_admin::topics::SubscriptionStatus;
use cmq_admin::{Cluster, ClusterMember, MemberHealth};
use cmq_base::testing::share;
use cmq_engine::attributes::{DeadLetterPolicy, DeadLetterRule, QueueAttributes, QueueSettings};
use cmq_engine::catalogue::Labels;
use cmq_engine::head::MessageHead;
use cmq_engine::ledger::RemovalCause;
use cmq_engine::shard::Counts;
use cmq_metrics::quotas::{QuotaStats, Resource};
use cmq_model::schedule::Schedule;
use cmq_replication::driver::Config;
use cmq_replication::figures::SURVEY_QUEUES;
use futures_util::future::join_all;
use std::sync::Arc;
use tempfile::TempDir;

use super::log::Growth;
use super::rules::Findings;
use super::*;
use crate::Rules;
use crate::replica::{BlockedGroups, QueueReading};
use crate::testing::TestNode;
use crate::topics::SubscriptionKey;
use crate::topics::testing::{endpoint, message, publish, queue, subscribe, topic};
use crate::types::{IfInUse, Outgoing};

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
        let id = self.node.service.create_queue(name, attributes, Labels::default(), None).await.unwrap();
        for _ in 0..messages {
            self.node.service.send(name, vec![Outgoing::text("m")]).await.unwrap();
        }
        id
    }

    async fn list(&self, limit: usize) -> ProblemList {
        self.node.service.catch_up().await.unwrap();
        let query = ProblemQuery { limit, ..ProblemQuery::default() };
        self.node.service.problems("broker".into(), &query).await.unwrap()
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

fn found(now_ms: u64, check: impl FnOnce(&mut Findings)) -> Vec<ProblemKind> {
    let mut findings = Findings::new(now_ms);
    check(&mut findings);
    kinds(&findings.into_sorted())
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
    assert!(lost.len() == 1 && lost[0].starts_with("orders has lost 5 messages to expiry"), "{lost:?}");

    let stage = stage.restart().await;
    assert_eq!(kinds(&stage.list(20).await.problems), [ProblemKind::Lost]);
    assert_eq!(stage.after(6 * 24).await.len(), 1);
    assert_eq!(stage.after(24).await, [""; 0]);
    stage.node.end().await;
}

#[tokio::test]
async fn a_purge_is_counted_and_a_deletion_is_only_a_note() {
    let stage = Stage::start().await;
    let (service, purged) = (&stage.node.service, stage.fill("purged", 4).await);
    service.purge_queue("purged").await.unwrap();
    assert_eq!(stage.after(0).await, [""; 0]);
    let counts = service.removal_counts(purged).await.unwrap();
    assert_eq!(
        counts,
        [RemovalCount { cause: ShownCause::Purged, messages: 4, latest_ms: service.clock().0 }]
    );

    stage.fill("deleted", 5).await;
    for name in ["deleted", "purged"] {
        service.delete_queue(name, IfInUse::Unbind).await.unwrap();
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
    service.create_queue("orders", attributes, Labels::default(), Some("dead")).await.unwrap();
    service.send("orders", vec![Outgoing::text("m")]).await.unwrap();
    for _ in 0..2 {
        service.receive("orders", 1, Some(Duration::ZERO), None, &mut share()).await.unwrap();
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
    service.unsubscribe("events", SubscriptionKey::Name("hook")).await.unwrap();
    assert_eq!(stage.after(2).await, ["events/hook was deleted 2 hours ago, with 1 message in it."]);
    stage.node.end().await;
}

#[tokio::test]
async fn paused_pushes_and_a_missing_target_are_problems() {
    let stage = Stage::start().await;
    let service = &stage.node.service;
    service.pause_pushes();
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
    let survey = service.overseers.problems.survey(&service.core).await.unwrap();
    let is_shared = Arc::ptr_eq(&survey, &service.overseers.problems.survey(&service.core).await.unwrap());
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
        service.send("jobs.fifo", vec![message]).await.unwrap();
    }
    let lease = Some(Duration::from_hours(3));
    service.receive("jobs.fifo", 1, Some(Duration::ZERO), lease, &mut share()).await.unwrap();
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
        service.catch_up().await.unwrap();
        log.advance(&service.overseers.problems.survey(&service.core).await.unwrap(), service.clock().0)
    };
    let growth = |cause, messages, total, from: &str| Growth { cause, messages, total, from: from.into() };
    let mut log = RemovalLog::default();
    stage.fill("early", 2).await;
    stage.after(97).await;
    stage.after(1).await;
    stage.fill("purged", 1).await;
    service.purge_queue("purged").await.unwrap();
    assert_eq!(pass(&mut log).await, [growth(RemovalCause::Purged, None, 1, "purged")]);

    stage.fill("late", 3).await;
    stage.fill("deleted", 4).await;
    service.delete_queue("deleted", IfInUse::Unbind).await.unwrap();
    stage.after(97).await;
    let expected = [
        growth(RemovalCause::Expired, Some(3), 5, "late"),
        growth(RemovalCause::QueueDeleted, Some(4), 4, "deleted"),
    ];
    assert_eq!(pass(&mut log).await, expected);
    assert_eq!(pass(&mut log).await, []);
    stage.node.end().await;
}

#[test]
fn a_delay_is_no_old_backlog() {
    let of = |attributes: QueueAttributes, counts: Counts| {
        let reading = QueueReading { counts, ..QueueReading::default() };
        let queue = Subject::queue(None, "q");
        found(HOUR_MS, |findings| {
            findings.check_queue(&queue, &attributes, &reading, BlockedGroups::default(), false)
        })
    };
    let (plain, old) =
        (QueueAttributes::default, Counts { active: 1, oldest_ms: Some(0), ..Counts::default() });
    assert_eq!(of(plain(), old), [ProblemKind::OldBacklog]);
    assert_eq!(of(plain(), Counts { oldest_ms: Some(1), ..old }), []);
    assert_eq!(
        of(
            QueueAttributes { settings: QueueSettings { delay_seconds: 900, ..plain().settings }, ..plain() },
            old
        ),
        []
    );
    assert_eq!(of(plain(), Counts { active: 0, delayed: 1, ..old }), []);
    assert_eq!(of(plain(), Counts { delayed: 1, in_flight: 1, ..old }), []);
    assert_eq!(
        of(QueueAttributes { settings: QueueSettings { paused: true, ..plain().settings }, ..plain() }, old),
        [ProblemKind::OldBacklog, ProblemKind::Paused]
    );
    assert_eq!(
        of(plain(), Counts { late_work_s: Some(90), ..Counts::default() }),
        [ProblemKind::LateConsumers]
    );
}

#[test]
fn no_state_of_a_subscription_hides_another() {
    let mut status = SubscriptionStatus::default();
    let of = |status: &SubscriptionStatus| {
        found(0, |findings| findings.check_subscription(&Subject::topic(None, "t", Some("s")), status, &[]))
    };
    assert_eq!(of(&status), []);
    (status.suspended_since_ms, status.parked, status.filtered) = (Some(0), 1, 1);
    status.draining = true;
    assert_eq!(
        of(&status),
        [
            ProblemKind::SubscriptionSuspended,
            ProblemKind::Parked,
            ProblemKind::FilterMatchesNothing,
            ProblemKind::Closed
        ]
    );
}

#[test]
fn a_missed_tick_is_a_problem_for_a_day_and_a_refused_one_while_it_lasts() {
    let mut list = QueueSchedules::default();
    list.schedules.push(ScheduleStatus {
        schedule: Schedule::new("nightly", "@daily", "report"),
        last_tick_ms: None,
        next_tick_ms: None,
        missed: 0,
        last_miss_ms: None,
        problem: None,
    });
    list.schedules[0].last_miss_ms = Some(1);
    let at = |now_ms, list: &QueueSchedules| found(now_ms, |findings| findings.check_schedules(list));
    assert_eq!(at(24 * HOUR_MS, &list), [ProblemKind::ScheduleMissed]);
    assert_eq!(at(24 * HOUR_MS + 1, &list), []);
    list.schedules[0].problem = Some("the queue is full".into());
    assert_eq!(at(u64::MAX, &list), [ProblemKind::ScheduleFailing]);
}

#[test]
fn a_quota_is_a_problem_while_it_refuses_calls() {
    let mut seen = quotas::Refusals::default();
    let mut refuses = |resource, used, refusals, minute: u64| {
        let quota = [QuotaStats { namespace: "shop".into(), resource, limit: 10, used, refusals }];
        !seen.refusing(&quota, minute * 60_000).is_empty()
    };
    assert_eq!([9, 10].map(|used| refuses(Resource::Backlog, Some(used), 1, 0)), [false, true]);
    let queues = [(10, 0, 0), (10, 1, 0), (9, 1, 1), (10, 1, 5)];
    assert_eq!(
        queues.map(|(used, refusals, minute)| refuses(Resource::Queues, Some(used), refusals, minute)),
        [false, true, false, false]
    );
    let rate = [(0, 0), (1, 1), (1, 5), (1, 6), (2, 7)];
    assert_eq!(
        rate.map(|(refusals, minute)| refuses(Resource::SendRate, None, refusals, minute)),
        [false, true, true, false, true]
    );
}

#[test]
fn each_fault_of_a_cluster_has_its_kind() {
    let healthy = MemberHealth { takes_sends: true, ..MemberHealth::default() };
    let of = |own: MemberHealth, other: Option<MemberHealth>, leaderless_shards: Vec<u16>| {
        let member = |health: Option<MemberHealth>, answering| ClusterMember {
            health,
            answering,
            reachable: health.is_some(),
            ..ClusterMember::default()
        };
        let members = vec![member(Some(own), true), member(other, false)];
        let problems = of_cluster(&Cluster {
            catalogue_has_leader: true,
            leaderless_shards,
            members,
            ..Cluster::default()
        });
        assert!(problems.iter().all(|problem| problem.kind.is_of_cluster()));
        (kinds(&problems), ProblemList::new(&Vec::from_iter(&problems), 1).stale)
    };
    assert_eq!(of(healthy, Some(healthy), vec![]), (vec![], false));
    assert_eq!(
        of(healthy, None, vec![1]),
        (vec![ProblemKind::NoLeader, ProblemKind::MemberUnreachable], true)
    );
    let lagging = MemberHealth { lags: true, ..healthy };
    assert_eq!(of(lagging, Some(healthy), vec![]), (vec![ProblemKind::BrokerBehind], true));
    let all = vec![ProblemKind::MemberCorrupt, ProblemKind::MemberDiskFull, ProblemKind::MemberLagging];
    assert_eq!(
        of(healthy, Some(MemberHealth { damaged: true, takes_sends: false, ..lagging }), vec![]),
        (all, false)
    );
}
