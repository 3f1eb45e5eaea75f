//! The state memory of each namespace. Summing it visits every queue, so it is measured only now and then, and extrapolated between.

use std::collections::BTreeMap;

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::Catalogue;
use cmq_engine::limits::tenant_share;

/// For so long a measurement misses what was freed, and what other brokers admitted.
const VALID_MS: u64 = 250;

/// One measurement, plus what this node has admitted since.
#[derive(Debug, Default)]
pub(crate) struct TenantMemory {
    measured_ms: u64,
    /// The index of each queue's namespace in `bytes`, if it has one.
    tenants: BTreeMap<QueueId, Option<usize>>,
    bytes: Vec<usize>,
    total: usize,
}

impl TenantMemory {
    pub(super) fn measure(catalogue: &Catalogue, bytes: impl Fn(QueueId) -> usize, now_ms: u64) -> Self {
        let (mut memory, mut indexes) = (Self { measured_ms: now_ms, ..Self::default() }, BTreeMap::new());
        for entry in catalogue.queues() {
            let next = indexes.len();
            memory.tenants.insert(entry.id, entry.tenant().map(|name| *indexes.entry(name).or_insert(next)));
            memory.bytes.resize(indexes.len(), 0);
            memory.add(entry.id, bytes(entry.id));
        }
        memory
    }

    pub(super) fn is_stale(&self, queue: QueueId, now_ms: u64) -> bool {
        now_ms.abs_diff(self.measured_ms) >= VALID_MS || !self.tenants.contains_key(&queue)
    }

    pub(super) fn add(&mut self, queue: QueueId, bytes: usize) {
        self.total += bytes;
        if let Some(Some(tenant)) = self.tenants.get(&queue) {
            self.bytes[*tenant] += bytes;
        }
    }

    /// A namespace that is alone has no share, nor has a queue without one.
    pub(super) fn has_share_left(&self, queue: QueueId, budget: usize) -> bool {
        let Some(Some(tenant)) = self.tenants.get(&queue) else { return true };
        let own = self.bytes[*tenant];
        self.bytes.len() == 1 || own < tenant_share(budget, self.total - own, self.bytes.len())
    }
}
