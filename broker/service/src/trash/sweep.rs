//! Which entries leave the trash. Once a second, the catalogue's leader drops those that are empty or too old, and then makes room.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use cmq_engine::catalogue::TrashCommand;
use cmq_replication::GroupId;
use tokio::time::sleep;

use super::{COMMANDS_AT_ONCE, Held};
use crate::Core;
use crate::types::ServiceError;

/// Purges and deletions that the trash keeps.
///
/// Beyond it: the oldest entry of the namespace with the most entries gives way.
pub const TRASH_ENTRIES_KEPT: usize = 1_000;
/// What a message takes on disk beside its body, about. It also stands in for bodies whose bytes are not counted, as after a repair.
const MESSAGE_OVERHEAD_BYTES: u64 = 64;
const SWEEP_EVERY: Duration = Duration::from_secs(1);
/// How long an entry stays after its last message has returned. A backup copies the catalogue after the shards, and a restored shard drops
/// the messages of an entry that the catalogue lacks.
pub(super) const DRAINED_ENTRY_STAYS: Duration = Duration::from_mins(1);

/// When the sweep first saw each entry whose messages have all returned, by its id.
#[derive(Debug, Default)]
pub(super) struct Drained(Mutex<BTreeMap<u64, u64>>);

impl Drained {
    /// Takes all entries that are drained now, and returns those that have been for long enough.
    fn overdue(&self, ids: &[u64], now_ms: u64) -> Vec<u64> {
        let mut since = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *since = ids.iter().map(|id| (*id, since.get(id).copied().unwrap_or(now_ms))).collect();
        let has_stayed =
            |since_ms: u64| Duration::from_millis(now_ms.saturating_sub(since_ms)) >= DRAINED_ENTRY_STAYS;
        since.iter().filter(|(_, since_ms)| has_stayed(**since_ms)).map(|(id, _)| *id).collect()
    }
}

/// What the trash may take.
#[derive(Clone, Copy, Debug)]
pub(super) struct Room {
    pub(super) entries: usize,
    pub(super) disk_bytes: u64,
    pub(super) memory_bytes: u64,
}

pub(crate) async fn run(core: &Core) {
    loop {
        sleep(SWEEP_EVERY).await;
        // What fails is left for the next sweep.
        _ = sweep(core).await;
    }
}

pub(crate) async fn sweep(core: &Core) -> Result<(), ServiceError> {
    if !core.tends_trash() {
        return Ok(());
    }
    // A broker with another setting may have replaced this one's.
    core.compare_undo_time().await?;
    if !core.node.query(|driver| driver.serves(GroupId::CATALOGUE)).await? {
        return Ok(());
    }
    let (now_ms, mut commands, mut kept, mut drained) = (core.clock().0, Vec::new(), Vec::new(), Vec::new());
    for held in core.read_trash(|_| true).await? {
        let (id, is_empty) = (held.entry.id, held.is_complete && held.messages == 0);
        match held.entry.returns_to {
            Some(_) => drained.extend(is_empty.then_some(id)),
            None if is_empty => commands.push(TrashCommand::Erase { id }),
            None if held.entry.until_ms() <= now_ms => commands.push(TrashCommand::Expire { id }),
            // One that a shard has yet to report may be empty, and must not push out another.
            None => kept.extend((held.messages > 0).then_some(held)),
        }
    }
    commands.extend(
        core.trash.drained.overdue(&drained, now_ms).into_iter().map(|id| TrashCommand::Erase { id }),
    );
    if !kept.is_empty() {
        for (held, short_of) in evictions(&kept, room(core).await?) {
            let (name, messages) = (held.name(), held.messages);
            tracing::warn!(name, messages, short_of, "the trash gives way: this cannot be undone any more");
            commands.push(TrashCommand::Evict { id: held.entry.id, messages });
        }
    }
    for some in commands.chunks(COMMANDS_AT_ONCE) {
        core.apply_operations(some.iter().cloned().map(Into::into).collect()).await?;
    }
    Ok(())
}

async fn room(core: &Core) -> Result<Room, ServiceError> {
    let memory_bytes = core.node.query(|driver| {
        let used: usize = driver.shard_machines().map(|shard| shard.sizes().memory_bytes).sum();
        driver.figures().state_budget_bytes.saturating_sub(used) as u64
    });
    let (memory_bytes, disk_bytes) = (memory_bytes.await?, core.free_bytes_beside_pool().await?);
    Ok(Room { entries: TRASH_ENTRIES_KEPT, disk_bytes, memory_bytes })
}

/// The entries that must go so that the others fit, each with what is short.
pub(super) fn evictions(all: &[Held], room: Room) -> Vec<(&Held, &'static str)> {
    let (mut kept, mut evicted) = (Vec::from_iter(all), Vec::new());
    let on_disk: fn(&Held) -> u64 = |held| held.bytes + held.messages * MESSAGE_OVERHEAD_BYTES;
    let in_memory: fn(&Held) -> u64 = |held| held.memory_bytes as u64;
    for (size, room, short_of) in
        [(on_disk, room.disk_bytes, "disk"), (in_memory, room.memory_bytes, "memory")]
    {
        kept.sort_by_key(|held| size(held));
        let mut sum: u64 = kept.iter().map(|held| size(held)).sum();
        while let Some(largest) = kept.pop_if(|_| sum > room) {
            sum -= size(largest);
            evicted.push((largest, short_of));
        }
    }
    kept.sort_by_key(|held| std::cmp::Reverse(held.entry.id));
    let mut by_tenant: BTreeMap<_, Vec<&Held>> = BTreeMap::new();
    kept.iter().for_each(|held| by_tenant.entry(held.tenant()).or_default().push(held));
    for _ in room.entries..kept.len() {
        let oldest = by_tenant.values_mut().max_by_key(|own| own.len()).and_then(Vec::pop);
        evicted.extend(oldest.map(|held| (held, "entries")));
    }
    evicted
}
