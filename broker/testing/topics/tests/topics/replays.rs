//! Subscribers replay the archives of a standard and a FIFO topic, while publishes go on and brokers fail.
//!
//! Each round adds a subscriber to both topics, and has one fault. `rules` judges these subscribers. `checker` judges the healthy ones of
//! the plan, which replay nothing and must notice nothing.

mod publishers;
mod replayer;
pub(crate) mod rules;

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cmq_admin::topics::{Archive, ReplaySpan, ReplayState};
use cmq_cluster::reference::Cursor;
use cmq_cluster::walk::{MessageQuery, TriageError};
use cmq_engine::ledger::RemovalCause;
use cmq_service::Service;
use cmq_sim::finding::{Finding, Verdict};
use cmq_sim::history::EPOCH_MS;
use cmq_topics::faults::{self, Fault};
use cmq_topics::{LEASE, TopicError};
use cmq_triage::{Action, PlaceFilter, PlaceId, Selection};
use futures_util::FutureExt;
use futures_util::future::{join_all, try_join_all};
use tokio::time::{advance, sleep};

use crate::audit::Audit;
use crate::checker::{self, PROMPTLY};
use crate::cluster::{Cluster, SECOND};
use crate::history::{Event, Phase};
use crate::plan::{Engine, Kind, Plan, Topic};
use crate::run::{Report, create_topic, drain, simulate, subscribe};
use crate::{QUICK_SEEDS, number_in, storm};
use publishers::Publishers;
use replayer::Replayer;

/// Even if each fault lasts a day, no record expires unless the run wants it. No copy reaches an age limit when it does.
const RETENTION: Duration = Duration::from_hours(11 * 24);
/// Longer than a new replay follows the beginning of its archive instead of failing.
const SETTLED: Duration = Duration::from_secs(15);
/// The order and the fault of a round come within this time, in which publishers are busy.
const RUSH: Duration = Duration::from_secs(3);
/// A new subscriber shows a gap at the seam only if a publish is under way, so several try.
const NEWCOMERS: [&str; 3] = ["first", "second", "third"];
const LONG_SEEDS: Range<u64> = QUICK_SEEDS.end..10;

struct Run {
    cluster: Arc<Cluster>,
    audit: Audit,
    publishers: Publishers,
}

impl Run {
    async fn script(&self) -> Verdict {
        let begin = |phase| self.cluster.history.add(Event::Began(phase));
        self.cluster.start();
        for topic in Topic::ALL {
            create_topic(&self.cluster, topic).await;
        }
        self.keep_archives(true).await;
        let window = self.make_history().await;
        for subscriber in &self.cluster.plan.subscribers {
            subscribe(&self.cluster, *subscriber).await;
        }
        begin(Phase::Storm);
        let rounds = async {
            let mut replayers = self.storm(window).await?;
            self.cluster.network.lock().unwrap().calm();
            begin(Phase::Recovery);
            replayers.extend(self.replay_in_calm().await?);
            begin(Phase::Drain);
            Ok::<_, Finding>(replayers)
        };
        let (replayers, ()) = tokio::try_join!(rounds, self.publishers.run().map(Ok))?;
        sleep(PROMPTLY).await;
        for replayer in &replayers {
            drain(&self.cluster, &replayer.subscriber).await?;
        }
        Ok(())
    }

    /// Publishes more than one batch of a replay, a part of it to full disks. Returns a span with messages on both sides.
    async fn make_history(&self) -> ReplaySpan {
        let set_full = async |is_full| {
            self.cluster.machines.values().for_each(|it| it.is_full.store(is_full, Ordering::Relaxed));
            sleep(3 * SECOND).await;
        };
        self.publishers.publish(10).await;
        let from_ms = self.mark().await;
        self.publishers.publish(90).await;
        set_full(true).await;
        self.publishers.publish(10).await;
        set_full(false).await;
        let until_ms = Some(self.mark().await);
        self.publishers.publish(10).await;
        ReplaySpan { from_ms, until_ms, ends_delivery: false }
    }

    async fn storm(&self, window: ReplaySpan) -> Result<Vec<Replayer>, Finding> {
        let open = ReplaySpan { until_ms: None, ..window };
        let mut all = Vec::from(self.erase_ahead_of(open).await?);
        for name in NEWCOMERS {
            let start = async |one: &Replayer| {
                one.subscribe(Some(open)).await;
                one.await_end(ReplayState::Completed).await
            };
            all.extend(self.round(self.replayers(name).await, start).await?);
        }
        let repeat = async |one: &Replayer| {
            for _ in 0..2 {
                one.order(window).await;
                one.await_end(ReplayState::Completed).await?;
            }
            Ok(())
        };
        all.extend(self.round(self.subscribers("repeats").await, repeat).await?);
        let replace = async |one: &Replayer| {
            one.interrupt(window, one.order(open)).await;
            one.await_end(ReplayState::Completed).await
        };
        all.extend(self.round(self.subscribers("replaces").await, replace).await?);
        let cancel = async |one: &Replayer| {
            one.interrupt(open, one.cancel()).await;
            Ok(())
        };
        all.extend(self.round(self.subscribers("cancels").await, cancel).await?);
        // The expired records give way when a disk is full.
        self.audit.allow(RemovalCause::TrashDropped);
        all.extend(self.fail("overtaken", open, advance(RETENTION)).await?);
        let remove_archives = async {
            self.audit.allow(RemovalCause::QueueDeleted);
            self.keep_archives(false).await;
            self.keep_archives(true).await;
        };
        all.extend(self.fail("orphaned", self.recent_history().await, remove_archives).await?);
        Ok(all)
    }

    /// Erases messages that stalled replays have yet to deliver, and may have read already.
    async fn erase_ahead_of(&self, span: ReplaySpan) -> Result<[Replayer; 2], Finding> {
        let replayers = self.replayers("stalls").await;
        for one in &replayers {
            one.subscribe_stalled(span).await;
        }
        self.audit.allow(RemovalCause::Removed);
        sleep(RUSH).await;
        tokio::join!(self.cluster.retry(async |service| erase(&service).await), storm::strike(&self.cluster));
        // As `cmq erase` does, it looks again for copies that were on their way.
        sleep(LEASE).await;
        self.cluster.retry(async |service| erase(&service).await).await;
        let resume = async |one: &Replayer| {
            one.resume().await;
            one.await_end(ReplayState::Completed).await
        };
        self.round(replayers, resume).await
    }

    /// Takes from stalled replays what they have yet to deliver. Live messages wait behind them meanwhile.
    async fn fail(
        &self,
        name: &'static str,
        span: ReplaySpan,
        take_history: impl Future<Output = ()>,
    ) -> Result<[Replayer; 2], Finding> {
        // The replay of a paused endpoint would complete, because its outbox has room for the whole history.
        let replayers = self.subscribed(self.replayers_with(name, Kind::Queue).await).await;
        for one in &replayers {
            one.stall().await;
            one.order(span).await;
        }
        sleep(SETTLED).await;
        take_history.await;
        let resume = async |one: &Replayer| {
            one.resume().await;
            one.await_end(ReplayState::Failed).await
        };
        self.round(replayers, resume).await
    }

    /// Replays stall, and then run, while the healthy subscribers must get everything promptly.
    async fn replay_in_calm(&self) -> Result<[Replayer; 2], Finding> {
        let (span, replayers) = (self.recent_history().await, self.replayers("calm").await);
        for one in &replayers {
            one.subscribe_stalled(span).await;
        }
        sleep(LEASE).await;
        self.cluster.history.add(Event::Began(Phase::Calm));
        sleep(2 * PROMPTLY).await;
        join_all(replayers.iter().map(Replayer::resume)).await;
        sleep(2 * PROMPTLY).await;
        try_join_all(replayers.iter().map(|one| one.await_end(ReplayState::Completed))).await?;
        Ok(replayers)
    }

    /// Lets a broker fail shortly before or after the replayers begin to act.
    async fn round(
        &self,
        replayers: [Replayer; 2],
        act: impl AsyncFn(&Replayer) -> Verdict,
    ) -> Result<[Replayer; 2], Finding> {
        let pause = || sleep(RUSH.mul_f64(self.cluster.rng().f64()));
        let acts = try_join_all(replayers.iter().map(async |one| {
            pause().await;
            act(one).await
        }));
        let fault = async {
            pause().await;
            storm::strike(&self.cluster).await;
        };
        self.publishers.rush(RUSH);
        tokio::join!(acts, fault).0?;
        Ok(replayers)
    }

    /// One for each topic, with a target and no subscription yet.
    async fn replayers(&self, name: &'static str) -> [Replayer; 2] {
        let kind = if self.cluster.rng().bool() { Kind::Endpoint } else { Kind::Queue };
        self.replayers_with(name, kind).await
    }

    /// `kind` is the target for the standard topic. That of a FIFO topic is a queue.
    async fn replayers_with(&self, name: &'static str, kind: Kind) -> [Replayer; 2] {
        [
            Replayer::new(&self.cluster, name, Topic::Standard, kind).await,
            Replayer::new(&self.cluster, name, Topic::Fifo, Kind::Queue).await,
        ]
    }

    /// The same, when they have had live messages for a while.
    async fn subscribers(&self, name: &'static str) -> [Replayer; 2] {
        self.subscribed(self.replayers(name).await).await
    }

    async fn subscribed(&self, replayers: [Replayer; 2]) -> [Replayer; 2] {
        join_all(replayers.iter().map(|one| one.subscribe(None))).await;
        sleep(RUSH).await;
        replayers
    }

    /// Returns a span that begins just before some new messages.
    async fn recent_history(&self) -> ReplaySpan {
        let from_ms = self.mark().await;
        self.publishers.rush(RUSH);
        sleep(RUSH).await;
        ReplaySpan { from_ms, until_ms: None, ends_delivery: false }
    }

    /// A time that the clocks of all brokers put after the calls before it, and before those after it.
    async fn mark(&self) -> u64 {
        sleep(SECOND).await;
        let now_ms = EPOCH_MS + self.cluster.history.now_ms();
        sleep(SECOND).await;
        now_ms
    }

    async fn keep_archives(&self, keeps: bool) {
        let archive = keeps.then(|| Archive::keeping(RETENTION.as_secs() as u32));
        for name in Topic::ALL.map(Topic::name) {
            let update = self.cluster.retry(async |service| {
                let update = service.topics().update_topic(&name, |settings, _| {
                    settings.archive = archive;
                    Ok::<_, TopicError>(())
                });
                update.await
            });
            update.await;
        }
    }
}

/// One pass over all places.
async fn erase(service: &Service) -> Result<(), TriageError> {
    let places = service.triage().places(PlaceFilter::All).await?.unwrap().places;
    for place in places.iter().map(|place| PlaceId::parse(&place.id).unwrap()) {
        let mut cursor = None;
        loop {
            let query = MessageQuery { cursor, ..MessageQuery::all(100) };
            let selection = Selection { contains: Some(format!(" {} ", rules::ERASED)), ..query.into() };
            let Some(next) = service.triage().step(place, Action::Erase, selection).await?.cursor else {
                break;
            };
            cursor = Some(Cursor::decode(&next).unwrap());
        }
    }
    Ok(())
}

fn run(seed: u64, fault: Option<Fault>) -> Report {
    faults::activate(fault);
    // The quick seeds have one node with one shard, and three nodes with two.
    let (nodes, shards) = (if seed % 4 == 1 { 3 } else { 1 }, 1 + (seed % 3) as u16);
    let mut plan = Plan { nodes, shards, engine: Engine::New, ..Plan::new(seed) };
    plan.subscribers.retain(|subscriber| subscriber.is_healthy);
    let script = |cluster| async {
        let run = Run { audit: Audit::new(&cluster), publishers: Publishers::new(&cluster), cluster };
        run.audit.watch(run.script()).await
    };
    let Report { events, finding } = simulate(seed, plan.clone(), script);
    let check = || {
        rules::check(&events)?;
        // The history is older than the healthy subscribers.
        let since_storm = events.iter().skip_while(|(_, event)| *event != Event::Began(Phase::Storm));
        checker::check(&plan, &since_storm.cloned().collect())
    };
    Report { finding: finding.or_else(|| check().err()), events }
}

#[test]
fn a_few_seeds_replay_without_a_gap() {
    let chosen = number_in("CMQ_TEST_SEED");
    for seed in chosen.map_or(QUICK_SEEDS, |seed| seed..seed + 1) {
        let Report { events, finding } = run(seed, None);
        if chosen.is_some() {
            events.iter().for_each(|(at_ms, event)| println!("{at_ms:>10} ms  {event:?}"));
        }
        assert_eq!(finding, None, "seed {seed}");
    }
}

#[test]
#[ignore = "takes a minute: `.ci/run simulations` runs it"]
fn many_seeds_replay_without_a_gap() {
    for seed in number_in("CMQ_TEST_SEEDS").map_or(LONG_SEEDS, |count| 0..count) {
        assert_eq!(run(seed, None).finding, None, "seed {seed}");
    }
}

#[test]
#[ignore = "may search many seeds: `.ci/run simulations` runs it"]
fn every_replay_bug_breaks_its_rule() {
    for (fault, rule) in [
        (Fault::ArchiveAcknowledgedLate, rules::NO_GAP),
        (Fault::ReplayKeepsWatermark, rules::NO_GAP),
        (Fault::ReplayEndsEarly, rules::NO_GAP),
        (Fault::SeamLeavesGap, rules::NO_GAP),
        (Fault::LiveOvertakesReplay, rules::ONCE_AND_IN_ORDER),
        (Fault::ReplayIgnoresFilter, rules::ONLY_WHAT_WAS_ASKED),
        (Fault::OvertakenCompletes, rules::STATE_IS_TRUE),
    ] {
        let found = |seed| Some((seed, run(seed, Some(fault)).finding.filter(|it| it.rule == rule)?));
        let (seed, finding) =
            (0..LONG_SEEDS.end).find_map(found).unwrap_or_else(|| panic!("{fault:?} is not found"));
        println!("{fault:?} is found by seed {seed}: {finding}");
    }
}
