//! Schedules under the same faults, which are aimed at the start of a minute, and with skewed clocks, purges and new shards.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use cmq_admin::schedules::ScheduleStatus;
use cmq_base::testing::share;
use cmq_cluster::types::MessageId;
use cmq_declarations::declare::{Leaving, QueueDeclaration, Takeover};
use cmq_engine::attributes::{DeduplicationScope, QueueSettings, RETENTION_SECONDS};
use cmq_engine::catalogue::{DeletionPolicy, Realm};
use cmq_engine::command::StaleHandle;
use cmq_engine::faults::{self, Fault};
use cmq_engine::tick::{MINUTE_MS, MISSED_MAX};
use cmq_model::QueueDefinition;
use cmq_model::definition::Fifo;
use cmq_model::schedule::Schedule;
use cmq_queues::schedules::rfc3339;
use cmq_service::Service;
use cmq_sim::finding::{Finding, Verdict};
use cmq_sim::history::EPOCH_MS;
use tokio::time::{advance, sleep};

use crate::cluster::{Cluster, SECOND};
use crate::plan::{Engine, Plan};
use crate::queue::{AMPLE, Queue};
use crate::run::simulate;
use crate::{QUICK_SEEDS, number_in, storm};

const ONCE: &str = "no tick is stored twice";
const COMPLETE: &str = "a tick with a quorum before its deadline is stored";
const ON_TIME: &str = "a tick is stored between its time and its deadline";
const COUNTED: &str = "a tick is either stored or counted as missed";

/// `tight` holds one message, so it refuses one of two ticks that were admitted together.
const QUEUES: [&str; 3] = ["plain", "groups.fifo", "tight"];
const SCHEDULES: [&str; 2] = ["a", "b"];
/// Shorter than the outages of the storm.
const DEADLINE_MS: u64 = 4 * MINUTE_MS;
const SKEW_MS: u64 = 4_000;
/// Time for healthy brokers to store all that is due.
const CALM_MS: u64 = 50_000;
const FAULTS: usize = 10;
const LONG_SEEDS: Range<u64> = QUICK_SEEDS.end..20;

struct Consumer {
    cluster: Arc<Cluster>,
    /// By body, which has queue, schedule and time.
    seen: BTreeMap<String, MessageId>,
}

impl Consumer {
    /// Starts the cluster, and declares the queues within its first minute.
    async fn start(cluster: &Arc<Cluster>) -> Self {
        cluster.start();
        cluster.retry(async |service| declare(&service, false).await).await;
        assert!(now_ms(cluster) + SKEW_MS < EPOCH_MS.next_multiple_of(MINUTE_MS));
        Self { cluster: cluster.clone(), seen: BTreeMap::new() }
    }

    async fn statuses(&self, queue: &str) -> Vec<ScheduleStatus> {
        self.cluster.retry(async |service| service.queues().schedules(queue, false).await).await.schedules
    }

    async fn empty(&mut self, queue: &str) -> Verdict {
        while Queue::new(&self.cluster, queue.into()).messages().await > 0 {
            let service = self.cluster.service().await;
            let messages = service
                .queues()
                .receive(queue, 10, Some(SECOND), Some(2 * SECOND), &mut share())
                .await
                .unwrap_or_default();
            for message in &messages {
                let body = str::from_utf8(&message.body).unwrap();
                require(*self.seen.entry(body.into()).or_insert(message.id) == message.id, ONCE, body)?;
                let mut possible = ticks(message.sent_ms - DEADLINE_MS - SKEW_MS, message.sent_ms + SKEW_MS);
                require(possible.any(|tick_ms| body.ends_with(&rfc3339(tick_ms))), ON_TIME, body)?;
            }
            let handles = Vec::from_iter(messages.iter().map(|message| &*message.receipt_handle));
            _ = service.queues().delete(queue, &handles, StaleHandle::Refuse).await;
        }
        Ok(())
    }

    /// Consumes until no tick is pending, and checks that all came which had the time for it.
    async fn catch_up(&mut self) -> Verdict {
        let begun_ms = now_ms(&self.cluster);
        for queue in QUEUES {
            loop {
                let statuses = self.statuses(queue).await;
                self.empty(queue).await?;
                if statuses.iter().all(|status| status.next_tick_ms > Some(begun_ms)) {
                    break;
                }
                require(now_ms(&self.cluster) < begun_ms + CALM_MS, COMPLETE, &format!("{statuses:?}"))?;
            }
            for tick_ms in ticks(now_ms(&self.cluster) + SKEW_MS - DEADLINE_MS, begun_ms) {
                for body in SCHEDULES.map(|name| format!("{queue} {name} {}", rfc3339(tick_ms))) {
                    require(self.seen.contains_key(&body), COMPLETE, &body)?;
                }
            }
        }
        Ok(())
    }

    async fn check_counts(&mut self, queue: &str) -> Verdict {
        for status in self.statuses(queue).await {
            self.empty(queue).await?;
            let is_seen = |tick_ms| {
                self.seen.contains_key(&format!("{queue} {} {}", status.schedule.name, rfc3339(tick_ms)))
            };
            let seen = Vec::from_iter(ticks(0, status.next_tick_ms.unwrap() - 1).map(is_seen));
            let gaps = || seen.split(|is_seen| *is_seen).map(<[_]>::len);
            let possible = gaps().map(|gap| gap.min(MISSED_MAX)).sum()..=gaps().sum::<usize>();
            require(
                possible.contains(&(status.missed as usize)),
                COUNTED,
                &format!("{possible:?}: {status:?}"),
            )?;
        }
        Ok(())
    }
}

fn require(holds: bool, rule: &'static str, detail: &str) -> Verdict {
    if holds { Ok(()) } else { Err(Finding::new(rule, detail.to_owned())) }
}

fn now_ms(cluster: &Cluster) -> u64 {
    EPOCH_MS + cluster.history.now_ms()
}

fn ticks(from_ms: u64, to_ms: u64) -> impl Iterator<Item = u64> {
    (from_ms.max(EPOCH_MS).next_multiple_of(MINUTE_MS)..=to_ms).step_by(MINUTE_MS as usize)
}

/// Declares schedules for every minute.
async fn declare(service: &Service, suspend: bool) -> Result<(), String> {
    let deadline = Some((DEADLINE_MS / 1_000) as u32);
    declare_each(service, |it| (it.starting_deadline_seconds, it.suspend) = (deadline, suspend)).await
}

async fn declare_each(service: &Service, change: impl Fn(&mut Schedule)) -> Result<(), String> {
    // As a broker does before it serves. A cluster that is still being founded would not store the schedules.
    service.cluster().finish_earlier_upgrades().await.map_err(|error| error.to_string())?;
    let wanted = QUEUES.map(|queue| {
        let object = Realm::Cluster.object("shop", queue);
        let schedules = SCHEDULES.map(|name| {
            let mut schedule = Schedule::new(name, "* * * * *", &format!("{queue} {name} ${{time}}"));
            change(&mut schedule);
            schedule
        });
        let fifo = Fifo { deduplication_scope: DeduplicationScope::MessageGroup, ..Fifo::default() };
        QueueDeclaration {
            name: queue.into(),
            owner: object,
            declarer: None,
            links: Default::default(),
            takeover: Takeover::Nothing,
            definition: QueueDefinition {
                deletion_policy: DeletionPolicy::Delete,
                fifo: queue.ends_with(".fifo").then_some(fifo),
                schedules: schedules.into(),
                settings: QueueSettings {
                    max_messages: if queue == "tight" { 1 } else { AMPLE.into() },
                    retention_seconds: *RETENTION_SECONDS.end(),
                    ..QueueSettings::default()
                },
                ..QueueDefinition::default()
            },
        }
    });
    let problems =
        service.declarations().declare_queues(Realm::Cluster, &wanted, Leaving::Others).await.problems;
    if problems.is_empty() { Ok(()) } else { Err(format!("{problems:?}")) }
}

async fn under_faults(cluster: Arc<Cluster>) -> Verdict {
    let (mut consumer, mut rng) = (Consumer::start(&cluster).await, cluster.rng());
    let growth_at = rng.usize(..FAULTS);
    for at in 0..FAULTS {
        // Idle time is skipped, up to where the fastest clock is about to reach a minute.
        let lead_ms = SKEW_MS + 1_000;
        advance(Duration::from_millis(MINUTE_MS - (now_ms(&cluster) + lead_ms) % MINUTE_MS)).await;
        sleep(Duration::from_millis(rng.u64(..lead_ms))).await;
        let victim = rng.u64(1..=cluster.plan.nodes);
        _ = tokio::time::timeout(2 * SECOND, cluster.machines[&victim].writes.notified()).await;
        storm::fail(&cluster, victim, &mut rng).await;
        cluster.start();
        if at == growth_at {
            let shards = Some(cluster.plan.shards + 1);
            cluster
                .retry(async |service| service.cluster().order(cluster.members(), None, shards).await)
                .await;
        }
        if rng.bool() {
            let minute = now_ms(&cluster) / MINUTE_MS;
            consumer.catch_up().await?;
            // The queue is empty and no tick is near, so the purge is no excuse for a loss.
            if (now_ms(&cluster) + MINUTE_MS / 2) / MINUTE_MS == minute {
                Queue::new(&cluster, rng.choice(QUEUES).unwrap().into()).purge().await;
            }
        }
    }
    consumer.catch_up().await?;
    for queue in QUEUES {
        consumer.check_counts(queue).await?;
    }
    Ok(())
}

fn plan(seed: u64, nodes: u64) -> Plan {
    Plan { nodes, engine: Engine::New, skew_ms: SKEW_MS, ..Plan::new(seed) }
}

fn run(seed: u64, fault: Option<Fault>) -> Option<Finding> {
    faults::activate(fault);
    simulate(seed, plan(seed, if seed.is_multiple_of(4) { 1 } else { 3 }), under_faults).finding
}

#[test]
fn a_few_seeds_store_each_tick_once() {
    for seed in number_in("CMQ_TEST_SEED").map_or(QUICK_SEEDS, |seed| seed..seed + 1) {
        assert_eq!(run(seed, None), None, "seed {seed}");
    }
}

#[test]
#[ignore = "takes a minute: `.ci/run simulations` runs it"]
fn many_seeds_store_each_tick_once() {
    for seed in number_in("CMQ_TEST_SEEDS").map_or(LONG_SEEDS, |count| 0..count) {
        assert_eq!(run(seed, None), None, "seed {seed}");
    }
}

#[test]
fn each_planted_bug_breaks_its_rule() {
    for (fault, rule) in [(Fault::PurgeForgetsWatermark, ONCE), (Fault::RefusalMovesWatermark, COMPLETE)] {
        let mut findings = (0..LONG_SEEDS.end).filter_map(|seed| run(seed, Some(fault)));
        assert!(findings.any(|finding| finding.rule == rule), "{fault:?} is not found");
    }
}

#[test]
fn ticks_follow_the_time_of_day_after_a_start_with_a_fast_clock() {
    let script = |cluster: Arc<Cluster>| async move {
        cluster.start_with_epoch(EPOCH_MS + 120 * MINUTE_MS);
        Queue::new(&cluster, "stamped".into()).create(AMPLE).await;
        sleep(SECOND).await;
        cluster.crash(1);
        let consumer = Consumer::start(&cluster).await;
        sleep(120 * SECOND).await;
        let status = consumer.statuses("plain").await.remove(0);
        assert_eq!((status.last_tick_ms, status.missed), (ticks(0, u64::MAX).nth(1), 0));

        cluster.crash(1);
        cluster.start_with_epoch(EPOCH_MS - 5 * MINUTE_MS);
        assert!(consumer.statuses("plain").await.remove(0).problem.unwrap().contains("set back"));
        sleep(310 * SECOND).await;
        assert_eq!(Queue::new(&cluster, "plain".into()).messages().await, 4);
        Ok(())
    };
    assert_eq!(simulate(0, plan(0, 1), script).finding, None);
}

#[test]
fn without_a_deadline_the_latest_tick_is_stored_once_after_all_brokers_were_down() {
    const DAY_MS: u64 = 1_440 * MINUTE_MS;
    let script = |cluster: Arc<Cluster>| async move {
        cluster.start();
        cluster.retry(async |service| declare_each(&service, |it| it.cron = "@daily".into()).await).await;
        let (consumer, mut rng) =
            (Consumer { cluster: cluster.clone(), seen: BTreeMap::new() }, cluster.rng());
        let first_ms = now_ms(&cluster).next_multiple_of(DAY_MS);
        for (stored, days, late_minutes, missed) in [(1, 0, 90, 0), (2, 3, 1_400, 2)] {
            let tick_ms = first_ms + days * DAY_MS;
            cluster.machines.keys().for_each(|id| cluster.crash(*id));
            advance(Duration::from_millis(tick_ms + late_minutes * MINUTE_MS - now_ms(&cluster))).await;
            cluster.start();
            sleep(Duration::from_millis(rng.u64(..3_000))).await;
            cluster.crash(rng.u64(1..=cluster.plan.nodes));
            cluster.start();
            sleep(Duration::from_millis(CALM_MS)).await;
            for queue in &QUEUES[..2] {
                for status in consumer.statuses(queue).await {
                    assert_eq!((status.last_tick_ms, status.missed), (Some(tick_ms), missed), "{status:?}");
                }
                assert_eq!(
                    Queue::new(&cluster, (*queue).into()).messages().await,
                    stored * SCHEDULES.len() as u64
                );
            }
        }
        Ok(())
    };
    for seed in QUICK_SEEDS {
        assert_eq!(simulate(seed, Plan { shards: 3, ..plan(seed, 3) }, script).finding, None, "seed {seed}");
    }
}

#[test]
fn one_fast_clock_is_outvoted() {
    let script = |cluster: Arc<Cluster>| async move {
        let mut consumer = Consumer::start(&cluster).await;
        cluster.crash(1);
        cluster.start_with_epoch(EPOCH_MS + 120 * MINUTE_MS);
        sleep(120 * SECOND).await;
        consumer.catch_up().await?;
        assert_eq!(consumer.seen.len(), 2 * QUEUES.len() * SCHEDULES.len());
        Ok(())
    };
    assert_eq!(simulate(1, Plan { shards: 3, ..plan(1, 3) }, script).finding, None);
}

#[test]
fn a_broker_that_missed_a_suspension_sends_nothing() {
    let script = |cluster: Arc<Cluster>| async move {
        let consumer = Consumer::start(&cluster).await;
        sleep(2 * SECOND).await;
        // Node 1 hears nothing, while its calls still arrive.
        (2..=3).for_each(|other| cluster.network.lock().unwrap().block(other, 1));
        cluster.retry(async |service| declare(&service, true).await).await;
        sleep(60 * SECOND).await;
        cluster.network.lock().unwrap().heal();
        sleep(10 * SECOND).await;
        for queue in QUEUES {
            assert!(consumer.statuses(queue).await.iter().all(|status| status.last_tick_ms.is_none()));
        }
        Ok(())
    };
    assert_eq!(simulate(1, plan(1, 3), script).finding, None);
}
