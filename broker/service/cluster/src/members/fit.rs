//! Whether the members have the room and the memory for a change, before it is ordered.

use std::collections::BTreeMap;

use cmq_admin::{Backfill, Resources};
use cmq_base::long_work;
use cmq_engine::catalogue::Member;
use cmq_model::memory::{QueueMemory, limit_bytes};
use cmq_replication::figures::Standing;
use cmq_replication::runtime::QueryError;
use cmq_storage::options::RESERVE_BYTES;

use crate::Cluster;
use crate::replica::Replica;
use crate::types::ServiceError;

const MIB: u64 = 1 << 20;

/// Why a change is refused.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Misfit {
    /// A volume is too small for its share of the backlog.
    #[error(
        "member {slot} would have to copy {} MiB of messages, but has room for {} MiB above its reserve of {} MiB; give it a \
         larger volume, or wait until the backlog is smaller",
        .bytes.div_ceil(MIB), .room_bytes / MIB, RESERVE_BYTES / MIB
    )]
    Volume {
        /// The member.
        slot: u8,
        /// What it would copy.
        bytes: u64,
        /// What it can take before it refuses sends.
        room_bytes: u64,
    },
    /// A newcomer has too little memory for the state that every member keeps.
    #[error(
        "member {slot} has {} MiB of state memory, which cannot hold the state of this cluster; give it {} MiB like the others, \
         with --state-memory or a memory limit of four times that",
        .bytes / MIB, .others_bytes.div_ceil(MIB)
    )]
    Memory {
        /// The newcomer.
        slot: u8,
        /// Its `--state-memory`.
        bytes: u64,
        /// The smallest one of the present members.
        others_bytes: u64,
    },
    /// The broker cannot take the call, or the shards do not fit.
    #[error(transparent)]
    Service(#[from] ServiceError),
}

impl From<QueryError> for Misfit {
    fn from(error: QueryError) -> Self {
        Self::Service(error.into())
    }
}

/// The memory that each member needs.
#[derive(Clone, Copy, Debug)]
struct Memory {
    used_bytes: u64,
    budget_bytes: u64,
    queues: QueueMemory,
}

impl Cluster<'_> {
    /// What each member has to copy if [`Cluster::order`] gets these arguments. `newcomers` has what new brokers have said of
    /// themselves, by their volumes. One that is not among them is not checked.
    ///
    /// The room of present members refuses no order that may heal the cluster or take a change back: one that drops an unreachable
    /// member, or comes during another change.
    ///
    /// # Errors
    /// Something does not fit, or the broker cannot take the call now.
    pub async fn fit(
        self,
        members: &[Member],
        factor: Option<u8>,
        shards: Option<u16>,
        newcomers: &BTreeMap<u128, Resources>,
    ) -> Result<Vec<Backfill>, Misfit> {
        self.caller.check_has_no_scope()?;
        if let Some(shards) = shards {
            self.core.check_shards(shards).await?;
        }
        let replica = &self.core.replica;
        let (present, memory) = (replica.members().await?, Memory::read(replica, shards).await?);
        let (layout, stored) = replica.backlog().await?;
        let copies = long_work::run("members", || layout.copies_after(members, factor, shards)).await;

        let stays = |old: &Standing| members.iter().any(|new| new.volume == old.seat.member.volume);
        let may_mend =
            !present.is_settled || present.standings.iter().any(|it| !it.is_reachable && !stays(it));
        let mut backfills = Vec::new();
        for (member, shards) in members.iter().zip(copies) {
            let old = present.standings.iter().find(|old| old.seat.member.volume == member.volume);
            let newcomer = newcomers.get(&member.volume).filter(|_| old.is_none());
            if let Some(newcomer) = newcomer {
                memory.check(member.slot, newcomer.state_memory_bytes)?;
            }
            let free_bytes = match old {
                // Its trash would give way.
                Some(old) => {
                    present.pulses.get(&old.seat.node()).and_then(|(pulse, _)| pulse.space).map(|space| {
                        let held = layout.shards_of(member.slot).filter_map(|shard| stored.get(shard));
                        space.free_bytes + held.map(|shard| shard.trash_bytes).sum::<u64>()
                    })
                }
                None => newcomer.map(|newcomer| newcomer.free_bytes),
            };
            let backfill = Backfill {
                slot: member.slot,
                bytes: shards
                    .iter()
                    .filter_map(|shard| stored.get(*shard))
                    .map(|shard| shard.live_bytes)
                    .sum(),
                room_bytes: free_bytes.map(|free| free.saturating_sub(RESERVE_BYTES)),
            };
            if old.is_none() || !may_mend {
                check_room(backfill)?;
            }
            backfills.extend(Some(backfill).filter(|backfill| backfill.bytes > 0));
        }
        Ok(backfills)
    }
}

fn check_room(Backfill { slot, bytes, room_bytes }: Backfill) -> Result<(), Misfit> {
    match room_bytes {
        Some(room_bytes) if room_bytes < bytes => Err(Misfit::Volume { slot, bytes, room_bytes }),
        _ => Ok(()),
    }
}

impl Memory {
    /// What is needed with at least so many `shards`.
    async fn read(replica: &Replica, shards: Option<u16>) -> Result<Self, QueryError> {
        let (figures, queues) = (replica.figures().await?, replica.queue_memory().await?);
        Ok(Self {
            used_bytes: figures.groups.iter().map(|group| group.sizes.memory_bytes as u64).sum(),
            budget_bytes: figures.state_budget_bytes as u64,
            queues: queues.with_shards(queues.shards.max(shards.unwrap_or(0))),
        })
    }

    /// A newcomer with as much as the others always passes, so that a cluster beyond its budget can still replace a member.
    fn check(self, slot: u8, bytes: u64) -> Result<(), Misfit> {
        let queues = QueueMemory { limit_bytes: limit_bytes(bytes), ..self.queues };
        if bytes >= self.budget_bytes || bytes >= self.used_bytes && queues.check().is_ok() {
            return Ok(());
        }
        Err(Misfit::Memory { slot, bytes, others_bytes: self.budget_bytes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_newcomer_needs_memory_for_the_state_or_as_much_as_the_others() {
        for (used, queues, own, fits) in
            [(10, 1, 16, true), (20, 1, 16, false), (10, 1_000_000, 16, false), (100, 1_000_000, 64, true)]
        {
            let queues = QueueMemory { queues, shards: 1, user_bytes: 0, limit_bytes: limit_bytes(64 * MIB) };
            let memory = Memory { used_bytes: used * MIB, budget_bytes: 64 * MIB, queues };
            assert_eq!(memory.check(4, own * MIB).is_ok(), fits, "{own} MiB for {memory:?}");
        }
    }
}
