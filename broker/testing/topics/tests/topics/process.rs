//! A broker process: a driver on its disk, the service, and the dispatchers.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cmq_cluster::Rules;
use cmq_replication::driver::Config;
use cmq_replication::log::keys::KeyPrefix;
use cmq_replication::runtime::simulated::SimulatedNode;
use cmq_replication::runtime::{NodeHandle, Outgoing, Outlets};
use cmq_service::{Feed, Service};
use cmq_sim::disk::SimDisk;
use cmq_storage::options::RESERVE_BYTES;
use cmq_storage::{Batch, Tree, Write};
use cmq_topics::PushSettings;
use fastrand::Rng;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use crate::bounds;
use crate::endpoint::Endpoints;
use crate::plan::Plan;

const VOLUME_BYTES: u64 = 100 << 30;
/// What another program leaves of a capped volume, above the reserve. Half of it is free.
const SHRUNK_BYTES: u64 = 8 << 10;
/// A volume above its reserve, of which the messages of one purge take more than half.
const HALF_FULL_BYTES: u64 = 2 << 10;

/// A volume whose free space follows the bodies that are written and deleted. It forgets nothing in a crash.
#[derive(Default)]
struct SmallVolume {
    /// Above the reserve.
    bytes: u64,
    used_bytes: u64,
    bodies: BTreeMap<Vec<u8>, u64>,
}

impl SmallVolume {
    fn write(&mut self, batch: &Batch) {
        for write in &batch.writes {
            let replaced = match write {
                Write::Put(Tree::Log, key, body) if KeyPrefix::body_of(key).is_some() => {
                    self.used_bytes += body.len() as u64;
                    self.bodies.insert(key.to_vec(), body.len() as u64)
                }
                Write::Delete(Tree::Log, key) => self.bodies.remove(&key[..]),
                _ => None,
            };
            self.used_bytes -= replaced.unwrap_or(0);
        }
    }
}

/// What outlives the processes of a node.
#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) disk: Arc<SimDisk>,
    turn_ms_max: u64,
    /// Whether only the reserve of the disk is left.
    pub(crate) is_full: AtomicBool,
    is_shrunk: AtomicBool,
    /// Whether the volume has only [`HALF_FULL_BYTES`].
    pub(crate) is_half_full: AtomicBool,
    small_volume: Mutex<Option<SmallVolume>>,
    /// A batch has gone to the disk.
    pub(crate) writes: Notify,
    has_low_bounds: bool,
    has_trash: bool,
    /// The bandwidth of the disk; 0: it has no limit.
    bytes_per_ms: AtomicUsize,
    throttled_bytes: AtomicUsize,
}

impl Machine {
    pub(crate) fn new(plan: &Plan) -> Self {
        let Plan { turn_ms_max, has_low_bounds, has_trash, .. } = *plan;
        Self { turn_ms_max, has_low_bounds, has_trash, ..Self::default() }
    }

    pub(crate) fn set_shrunk(&self, is_shrunk: bool) {
        self.is_shrunk.store(is_shrunk, Ordering::Relaxed);
    }

    /// Gives it a volume that bodies can fill, with so many bytes above the reserve.
    pub(crate) fn use_small_volume(&self, bytes: u64) {
        *self.small_volume.lock().unwrap() = Some(SmallVolume { bytes, ..SmallVolume::default() });
    }

    pub(crate) fn throttle(&self, bytes_per_ms: usize) {
        self.bytes_per_ms.store(bytes_per_ms, Ordering::Relaxed);
    }

    /// Bytes that were written since [`Self::throttle`].
    pub(crate) fn throttled_bytes(&self) -> usize {
        self.throttled_bytes.load(Ordering::Relaxed)
    }

    /// Counts a write, and returns the milliseconds that the bandwidth adds to it.
    fn charge(&self, bytes: usize) -> u64 {
        let Some(delay_ms) = bytes.checked_div(self.bytes_per_ms.load(Ordering::Relaxed)) else { return 0 };
        self.throttled_bytes.fetch_add(bytes, Ordering::Relaxed);
        delay_ms as u64
    }

    /// Free bytes, and bytes in all.
    pub(crate) fn space(&self) -> (u64, u64) {
        if let Some(volume) = &*self.small_volume.lock().unwrap() {
            (RESERVE_BYTES + volume.bytes - volume.used_bytes, RESERVE_BYTES + volume.bytes)
        } else if self.is_full.load(Ordering::Relaxed) {
            let is_small = self.is_half_full.load(Ordering::Relaxed);
            (RESERVE_BYTES - 1, if is_small { RESERVE_BYTES + HALF_FULL_BYTES } else { VOLUME_BYTES })
        } else if self.is_shrunk.load(Ordering::Relaxed) {
            (RESERVE_BYTES + SHRUNK_BYTES / 2, RESERVE_BYTES + SHRUNK_BYTES)
        } else if self.is_half_full.load(Ordering::Relaxed) {
            (RESERVE_BYTES + HALF_FULL_BYTES / 2, RESERVE_BYTES + HALF_FULL_BYTES)
        } else {
            (VOLUME_BYTES / 2, VOLUME_BYTES)
        }
    }
}

/// Dropping it kills its tasks.
pub(crate) struct Process {
    pub(crate) handle: NodeHandle,
    pub(crate) service: Service,
    _tasks: JoinSet<()>,
    _stop: watch::Sender<bool>,
}

impl Process {
    pub(crate) fn start(
        config: Config,
        machine: Arc<Machine>,
        wall_ms: u64,
        endpoints: Endpoints,
        send: impl FnMut(Outgoing) + Send + 'static,
    ) -> Self {
        let (feed, rng) = (Feed::default(), Rng::with_seed(config.seed));
        let outlets = Outlets { events: Box::new(feed.listener()), messages: Box::new(send) };
        let last_batch = machine.disk.open(false).unwrap();
        let node = SimulatedNode::open(config, machine.disk.clone(), last_batch, wall_ms, outlets).unwrap();
        let handle = node.handle();
        let service = Service::new(handle.clone(), feed, Rules::default());
        let push = move |outbox, settings: PushSettings| {
            let (endpoints, url) = (endpoints.clone(), settings.target.url.clone());
            cmq_push::testing::deliver(outbox, settings, move |push| endpoints.respond(&url, &push))
        };
        let (mut tasks, (stop, stopped)) = (JoinSet::new(), watch::channel(false));
        if machine.has_trash {
            service.triage().set_undo_time(crate::trash::UNDO_TIME);
        }
        if machine.has_low_bounds {
            tasks.spawn(bounds::enforce(service.clone()));
        }
        tasks.spawn(turn(node, machine, rng));
        tasks.spawn(service.clone().run(push, stopped));
        Self { handle, service, _tasks: tasks, _stop: stop }
    }
}

/// Stands in for the threads of the driver and the committer.
async fn turn(mut node: SimulatedNode, machine: Arc<Machine>, mut rng: Rng) {
    loop {
        let (free_bytes, total_bytes) = machine.space();
        node.report_space(free_bytes, total_bytes);
        let mut delay_ms = 0;
        let writing = node.turn(free_bytes >= RESERVE_BYTES).unwrap().map(|(batch, is_synced)| {
            let number = batch.number;
            delay_ms = machine.charge(batch.bytes());
            if let Some(volume) = &mut *machine.small_volume.lock().unwrap() {
                volume.write(&batch);
            }
            machine.disk.submit(batch);
            machine.writes.notify_waiters();
            (number, is_synced)
        });
        // Calls time out meanwhile, as they do beside a real committer.
        let written = Instant::now() + Duration::from_millis(delay_ms);
        while Instant::now() < written && timeout_at(written, node.due()).await.is_ok() {
            assert!(node.turn(free_bytes >= RESERVE_BYTES).unwrap().is_none(), "one batch is in flight");
        }
        sleep(Duration::from_millis(rng.u64(1..=machine.turn_ms_max))).await;
        if let Some((number, is_synced)) = writing {
            machine.disk.complete(is_synced);
            node.persisted(number);
        }
        node.due().await;
    }
}
