//! Which states are problems.

mod limits;
mod replays;
mod sources;

use cmq_admin::problems::{ListedProblem, ProblemKind, ProblemList, Subject, of_cluster};
use cmq_admin::schedules::{QueueSchedules, ScheduleStatus};
use cmq_admin::topics::SubscriptionStatus;
use cmq_admin::{Cluster, ClusterMember, MemberHealth};
use cmq_cluster::replica::{BlockedGroups, QueueReading};
use cmq_engine::attributes::{QueueAttributes, QueueSettings};
use cmq_engine::shard::Counts;
use cmq_metrics::quotas::{QuotaStats, Resource};
use cmq_model::schedule::Schedule;

use crate::problems::quotas;
use crate::problems::rules::Findings;

const HOUR_MS: u64 = 3_600_000;

fn kinds(problems: &[ListedProblem]) -> Vec<ProblemKind> {
    problems.iter().map(|problem| problem.kind).collect()
}

fn found(now_ms: u64, check: impl FnOnce(&mut Findings)) -> Vec<ProblemKind> {
    let mut findings = Findings::new(now_ms);
    check(&mut findings);
    kinds(&findings.into_sorted())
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

/// What is found of a queue an hour after the start of the clock.
fn of_queue(settings: QueueSettings, reading: &QueueReading) -> Vec<ListedProblem> {
    let (mut findings, queue) = (Findings::new(HOUR_MS), Subject::queue(None, "q"));
    findings.check_queue(&queue, &QueueAttributes::from(settings), reading, BlockedGroups::default(), false);
    findings.into_sorted()
}

#[test]
fn a_delay_is_no_old_backlog() {
    let of =
        |settings, counts| kinds(&of_queue(settings, &QueueReading { counts, ..QueueReading::default() }));
    let plain = QueueSettings::default();
    let old = Counts { active: 1, oldest_ms: Some(0), waiting_since_ms: Some(0), ..Counts::default() };
    assert_eq!(of(plain, old), [ProblemKind::OldBacklog]);
    assert_eq!(of(plain, Counts { waiting_since_ms: Some(1), ..old }), []);
    assert_eq!(of(plain, Counts { active: 0, delayed: 1, waiting_since_ms: None, ..old }), []);
    assert_eq!(of(plain, Counts { delayed: 1, in_flight: 1, ..old }), [ProblemKind::OldBacklog]);
    assert_eq!(
        of(QueueSettings { paused: true, ..plain }, old),
        [ProblemKind::OldBacklog, ProblemKind::Paused]
    );
    assert_eq!(
        of(plain, Counts { late_work_s: Some(90), ..Counts::default() }),
        [ProblemKind::LateConsumers]
    );
}

#[test]
fn the_rate_explains_a_backlog_only_while_consumers_use_it_up() {
    let settings = QueueSettings { receives_per_second: Some(5), ..QueueSettings::default() };
    for (is_at_rate, in_flight, cause) in [
        (true, 0, "its `receivesPerSecond` of 5 is the limit"),
        (true, 1, "its `receivesPerSecond` of 5 is the limit"),
        (false, 0, "nothing is in flight"),
        (false, 1, "consumers are behind"),
    ] {
        let counts = Counts { active: 9, in_flight, waiting_since_ms: Some(0), ..Counts::default() };
        let problems = of_queue(settings, &QueueReading { counts, is_at_rate, ..QueueReading::default() });
        assert_eq!(problems[0].summary, format!("q has 9 messages waiting for up to 60 minutes; {cause}."));
    }
}
