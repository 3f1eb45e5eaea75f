//! Backups of a cluster whose workers pass jobs around a ring of queues. Each backup is restored, and must have every job.

mod workers;

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use cmq_engine::version::{CONSISTENT_BACKUPS_SINCE, ENGINE_VERSIONS};
use cmq_replication::NodeId;
use cmq_replication::backup::HOLD_MS_MAX;
use cmq_replication::backup::format::BlockReader;
use cmq_replication::backup::restore::{Ageing, Successor, restore};
use cmq_replication::driver::Config;
use cmq_service::Service;
use cmq_sim::finding::{Finding, Verdict};
use cmq_sim::history::EPOCH_MS;
use cmq_sim::plan::Link;
use cmq_storage::Batch;
use fastrand::Rng;
use tokio::sync::mpsc;
use tokio::task::spawn_local;
use tokio::time::sleep;

use crate::cluster::{Cluster, SECOND};
use crate::number_in;
use crate::plan::{Engine, Plan};
use crate::process::{Machine, Process};
use crate::run::simulate;
use workers::{Ring, Steps};

const INPUT_OR_RESULT: &str = "a backup has the input or the result of each step";
const SUCCEEDS: &str = "a backup succeeds under load";
const DELETES_GO_ON: &str = "no delete waits beyond the limit";

/// Three brokers and four, each with a lag.
const QUICK_SEEDS: Range<u64> = 0..2;
const LONG_SEEDS: Range<u64> = QUICK_SEEDS.end..32;
const BACKUPS: usize = 3;
/// The broker that makes the backups.
const MAKER: NodeId = 3;

/// What else happens while the backups are made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trouble {
    /// The maker hears another broker late.
    Lag,
    /// It hears one so late that no hold is long enough.
    LongLag,
    /// Brokers crash, and are cut off.
    Storm,
    /// The last backup dies behind its barrier.
    DeadBackup,
}

/// A backup, and how far each job was when it began.
struct Made {
    bytes: Vec<u8>,
    acknowledged: Steps,
}

fn run(seed: u64, engine: u32) -> Option<Finding> {
    let mut rng = Rng::with_seed(seed);
    let trouble =
        [Trouble::Lag, Trouble::DeadBackup, Trouble::LongLag, Trouble::Storm][seed as usize / 2 % 4];
    let plan = Plan {
        // One of four brokers borrows some shards.
        nodes: 3 + seed % 2,
        shards: rng.u16(4..=5),
        engine: Engine::New,
        link: Link { delay_us: (100, 2_000), loss: 0.0, duplicate: 0.0, keeps_order: true },
        turn_ms_max: rng.u64(10..20),
        ..Plan::new(seed)
    };
    let script = move |cluster: Arc<Cluster>| async move {
        cluster.install_engine(engine);
        let made = back_up_under_load(&cluster, trouble).await?;
        println!("seed {seed}: {trouble:?}, {} backups", made.len());
        // From here on only the restored brokers take time.
        cluster.machines.keys().for_each(|id| cluster.crash(*id));
        for backup in &made {
            check(&cluster, backup).await?;
        }
        Ok(())
    };
    simulate(seed, plan, script).finding
}

async fn back_up_under_load(cluster: &Arc<Cluster>, trouble: Trouble) -> Result<Vec<Made>, Finding> {
    let mut rng = cluster.rng();
    cluster.start();
    while cluster.handle(MAKER).unwrap().query(|driver| driver.membership().1).await != Ok(true) {
        sleep(SECOND / 4).await;
    }
    let ring = Ring::create(cluster).await;
    let _workers = ring.start_workers();
    let (mut made, mut storm) = (Vec::new(), None);
    match trouble {
        Trouble::Lag => cluster.delay(leader_beside_maker(cluster).await, MAKER, rng.u64(150..300)),
        Trouble::LongLag => cluster.delay(leader_beside_maker(cluster).await, MAKER, rng.u64(700..1_500)),
        Trouble::Storm => storm = Some(spawn_local(fail_at_random(cluster.clone()))),
        Trouble::DeadBackup => {}
    }
    for _ in 0..if trouble == Trouble::Storm { 4 * BACKUPS } else { BACKUPS } {
        sleep(Duration::from_millis(rng.u64(300..700))).await;
        let (acknowledged, Some(service)) = (ring.acknowledged(), cluster.service_of(MAKER)) else {
            continue;
        };
        match back_up(&service).await {
            Ok(bytes) => made.push(Made { bytes, acknowledged }),
            Err(_) if matches!(trouble, Trouble::LongLag | Trouble::Storm) => {}
            Err(error) => return Err(Finding::new(SUCCEEDS, error)),
        }
    }
    if let Some(storm) = storm {
        storm.abort();
    }
    if trouble == Trouble::DeadBackup {
        outlive_dead_backup(cluster, &ring).await?;
    }
    Ok(made)
}

/// Another broker that leads a shard.
async fn leader_beside_maker(cluster: &Cluster) -> NodeId {
    let leaders = cluster.handle(MAKER).unwrap().query(|driver| driver.leaders()).await.unwrap();
    leaders[1..].iter().flatten().copied().find(|leader| *leader != MAKER).unwrap_or(1)
}

async fn fail_at_random(cluster: Arc<Cluster>) {
    let mut rng = cluster.rng();
    loop {
        sleep(Duration::from_millis(rng.u64(500..3_000))).await;
        let victim = rng.u64(1..=cluster.plan.nodes);
        if rng.bool() {
            cluster.crash(victim);
        } else {
            cluster.machines.keys().for_each(|other| cluster.network.lock().unwrap().block(*other, victim));
        }
        sleep(Duration::from_millis(rng.u64(100..2_000))).await;
        cluster.network.lock().unwrap().heal();
        cluster.start();
    }
}

async fn back_up(service: &Service) -> Result<Vec<u8>, String> {
    let backup = service.begin_backup().await.map_err(|error| error.to_string())?;
    let (sender, mut blocks) = mpsc::channel(1_024);
    backup.make(&sender).await.map_err(|error| error.to_string())?;
    Ok(std::iter::from_fn(|| blocks.try_recv().ok()).flatten().collect())
}

/// Nobody lifts the barrier of this backup. Deletes wait behind it, but not for long.
async fn outlive_dead_backup(cluster: &Cluster, ring: &Rc<Ring>) -> Verdict {
    let (service, maker) = (cluster.service_of(MAKER).unwrap(), cluster.handle(MAKER).unwrap());
    let backups = spawn_local(async move { while back_up(&service).await.is_ok() {} });
    let has_barrier = || maker.query(|driver| driver.catalogue().unwrap().queues().any(|it| it.is_fence()));
    while !has_barrier().await.unwrap() {
        assert!(!backups.is_finished(), "a backup has failed");
    }
    backups.abort();
    let hold = Duration::from_millis(HOLD_MS_MAX);
    sleep(hold + SECOND).await;
    let longest = ring.longest_delete();
    if (hold / 2..hold + SECOND / 2).contains(&longest) {
        return Ok(());
    }
    Err(Finding::new(DELETES_GO_ON, format!("the longest took {longest:?}, behind a hold of {hold:?}")))
}

/// Restores a backup, and looks for each job.
async fn check(cluster: &Cluster, backup: &Made) -> Verdict {
    let now_ms = EPOCH_MS + cluster.history.now_ms();
    let successor = Successor { identity: (2, [8; 32]), shards: None, now_ms };
    let mut writes = Vec::new();
    let mut put = |write| {
        writes.push(write);
        Ok(())
    };
    restore(&mut BlockReader::new(&backup.bytes[..]), successor, Ageing::FromRestore, &mut put).unwrap();
    let machine = Arc::new(Machine::new(&cluster.plan));
    machine.disk.submit(Batch { number: 1, writes });
    machine.disk.complete(true);
    let config = Config::standalone(cluster.plan.shards, successor.identity);
    let restored = Process::start(config, machine, now_ms, cluster.endpoints.clone(), drop);

    let mut missing: BTreeMap<_, _> = backup.acknowledged.iter().copied().enumerate().collect();
    // The leases of workers and dispatchers have to end.
    for _ in 0..60 {
        for (job, step) in workers::take_ready(&restored.service).await {
            missing.retain(|other, wanted| *other != job || step < *wanted);
        }
        if missing.is_empty() {
            return Ok(());
        }
        sleep(2 * SECOND).await;
    }
    Err(Finding::new(INPUT_OR_RESULT, format!("these jobs are lost, from these steps on: {missing:?}")))
}

fn campaign(seeds: Range<u64>) {
    for seed in seeds {
        assert_eq!(run(seed, *ENGINE_VERSIONS.end()), None, "seed {seed}");
    }
}

#[test]
fn a_backup_has_the_input_or_the_result_of_each_worker() {
    campaign(QUICK_SEEDS);
}

#[test]
fn a_backup_under_an_older_engine_version_loses_jobs() {
    // Each of these seeds has a lag.
    let finding = (0..128).step_by(8).find_map(|seed| run(seed, CONSISTENT_BACKUPS_SINCE - 1));
    assert_eq!(finding.map(|finding| finding.rule), Some(INPUT_OR_RESULT));
}

#[test]
#[ignore = "takes a minute: `.ci/run simulations` runs it"]
fn many_seeds_back_up_every_job() {
    campaign(number_in("CMQ_TEST_SEEDS").map_or(LONG_SEEDS, |count| 0..count));
}
