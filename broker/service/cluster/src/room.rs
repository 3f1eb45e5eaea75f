//! How much room is left for messages. The trash and the pool of subscriptions both go by this one judgement.
//!
//! Each member that stores messages counts. Its *capacity* is its free space plus what its messages take, and the highest capacity of the
//! last minute holds. So what messages take or free counts at once, although a volume frees space only later. Any other loss of space
//! counts only after it has lasted, because an eviction or a missed message cannot be taken back.
//!
//! The trash is its entries and all trash lanes. In a member's first minute nothing has lasted, so its entries stay. But lanes grow with
//! every expiry, so they give way for what messages have taken since its first report.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cmq_replication::NodeId;
use cmq_replication::runtime::QueryError;
use cmq_storage::options::{RESERVE_BYTES, RESERVE_HYSTERESIS_BYTES, VOLUME_BYTES_MIN};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::replica::{Replica, Space, VolumeReading};

/// For how long a loss of space must last. A volume must also have freed what was evicted within this time, or more is evicted.
const SHORTAGE_LASTS: Duration = Duration::from_mins(1);
/// The trash gives way when less than this part of a volume is left for messages. Sends go on in that headroom while space comes back.
const HEADROOMS_IN_VOLUME: u64 = 8;
/// The headroom of a large volume.
const HEADROOM_BYTES_MAX: u64 = 2 << 30;
/// The trash may always keep this part of the headroom, because evicting so little would help no sender.
const KEPT_IN_HEADROOM: u64 = 64;
/// What trash lanes hold beyond the most that their queues held shares one of so many parts of the smallest volume.
///
/// Beyond it: the queue with the largest excess loses its oldest expired and discarded messages.
const TRASH_LANE_SHARES_IN_VOLUME: u64 = 8;

// A full member takes sends again once it has its headroom.
const _: () = assert!((VOLUME_BYTES_MIN - RESERVE_BYTES) / HEADROOMS_IN_VOLUME > RESERVE_HYSTERESIS_BYTES);

/// The latest judgement.
#[derive(Clone, Debug, Default)]
pub struct Room {
    members: Vec<Member>,
    /// The part of the state memory that live messages leave.
    memory_bytes: u64,
    /// What trash lanes hold beyond their peaks.
    excess_bytes: u64,
}

/// The volume of a member that stores messages.
#[derive(Clone, Debug)]
pub struct Member {
    latest: VolumeReading,
    /// Above the reserve.
    volume_bytes: u64,
    /// What it could take without its trash before it refuses sends; negative below the reserve.
    spare_bytes: i64,
    /// Whether it has reported for long enough to rely on that.
    has_lasted: bool,
    /// What its messages and its trash have grown by since it began to report.
    grown_bytes: u64,
}

impl Room {
    /// The members that store messages and have reported their volumes.
    pub fn members(&self) -> &[Member] {
        &self.members
    }

    /// The part of the state memory that live messages leave.
    pub fn memory_bytes(&self) -> u64 {
        self.memory_bytes
    }

    /// The smallest volume, above its reserve. What is unknown counts as unlimited.
    pub fn volume_bytes(&self) -> u64 {
        self.members.iter().map(|member| member.volume_bytes).min().unwrap_or(u64::MAX)
    }

    /// What trash lanes hold beyond their peaks and their share of a volume.
    pub fn bytes_beyond_share(&self) -> u64 {
        self.excess_bytes.saturating_sub(self.volume_bytes() / TRASH_LANE_SHARES_IN_VOLUME)
    }

    /// What the fullest member could still take, since its trash would give way. None: the cluster refuses sends now, which three members
    /// or more do when two of them are full.
    pub fn free_bytes(&self) -> Option<u64> {
        let full = self.members.iter().filter(|member| member.latest.is_full && member.latest.is_present);
        let spare =
            self.members.iter().filter(|member| member.has_lasted).map(|member| member.spare_bytes).min();
        (full.count() <= usize::from(self.members.len() >= 3))
            .then(|| spare.map_or(u64::MAX, |bytes| bytes.try_into().unwrap_or(0)))
    }

    /// What the trash keeps of a purge or deletion at most. None: it keeps all, because no member is short of space.
    pub fn trash_bytes_max(&self) -> Option<u64> {
        let short = self.members.iter().filter(|member| member.may_be_short());
        short.map(Member::always_kept_bytes).min()
    }
}

impl Member {
    /// Its id in the Raft groups.
    pub fn node(&self) -> NodeId {
        self.latest.node
    }

    /// The shards whose messages it stores, counted from 0.
    pub fn shards(&self) -> &[usize] {
        &self.latest.shards
    }

    /// About what the trash takes on its volume.
    pub fn trash_bytes(&self) -> u64 {
        self.latest.trash_bytes
    }

    /// How much trash it may keep.
    pub fn trash_limit_bytes(&self) -> u64 {
        if self.has_lasted { self.trash_room_bytes() } else { u64::MAX }
    }

    /// How much its trash lanes must give up.
    pub fn short_bytes(&self) -> u64 {
        let short_bytes = self.trash_bytes().saturating_sub(self.trash_room_bytes());
        if self.has_lasted { short_bytes } else { short_bytes.min(self.grown_bytes) }
    }

    /// Whether it is short of space, or will be if its latest reading lasts.
    fn may_be_short(&self) -> bool {
        self.latest.is_present && self.latest.free_bytes < RESERVE_BYTES + self.headroom_bytes()
    }

    /// What live messages and the headroom leave.
    fn trash_room_bytes(&self) -> u64 {
        let left = self.spare_bytes.saturating_sub_unsigned(self.headroom_bytes());
        u64::try_from(left).unwrap_or(0).max(self.always_kept_bytes())
    }

    fn headroom_bytes(&self) -> u64 {
        (self.volume_bytes / HEADROOMS_IN_VOLUME).min(HEADROOM_BYTES_MAX)
    }

    fn always_kept_bytes(&self) -> u64 {
        self.headroom_bytes() / KEPT_IN_HEADROOM
    }
}

/// The readings of one member in the last [`SHORTAGE_LASTS`].
#[derive(Debug, Default)]
struct History {
    /// The time of each, with the capacity and the size of the volume.
    samples: VecDeque<(Instant, u64, u64)>,
    /// Since when it has reported without a gap, and what its messages and its trash took then.
    present_since: Option<(Instant, u64)>,
}

impl History {
    fn judge(&mut self, latest: VolumeReading, now: Instant) -> Member {
        let stored_bytes = latest.live_bytes + latest.trash_bytes;
        let capacity = latest.free_bytes.saturating_add(stored_bytes);
        self.samples.retain(|(at, ..)| now - *at < SHORTAGE_LASTS);
        // After a pause of the process, nothing is known to have lasted.
        let since = self.present_since.filter(|_| !self.samples.is_empty());
        self.present_since = latest.is_present.then(|| since.unwrap_or((now, stored_bytes)));
        self.samples.push_back((now, capacity, latest.total_bytes));
        let (capacity, total_bytes) = self
            .samples
            .iter()
            .fold((0, 0), |most, (_, capacity, total)| (most.0.max(*capacity), most.1.max(*total)));
        let has_lasted = self.present_since.is_some_and(|(since, _)| now - since >= SHORTAGE_LASTS);
        let spare_bytes = i64::try_from(capacity)
            .unwrap_or(i64::MAX)
            .saturating_sub_unsigned(RESERVE_BYTES + latest.live_bytes);
        Member {
            latest,
            volume_bytes: total_bytes.saturating_sub(RESERVE_BYTES),
            spare_bytes,
            has_lasted,
            grown_bytes: self.present_since.map_or(0, |(_, first)| stored_bytes.saturating_sub(first)),
        }
    }
}

/// The measurements of one broker.
#[derive(Debug, Default)]
pub struct Gauge(Mutex<(Room, BTreeMap<NodeId, History>)>);

impl Gauge {
    /// The result of the last [`Gauge::measure`]. Before the first, it has no members.
    pub fn latest(&self) -> Room {
        self.0.lock().0.clone()
    }

    /// Judges by this broker's replicas, and by what the members have reported.
    pub async fn measure(&self, replica: &Replica) -> Result<Room, QueryError> {
        let space = replica.space().await?;
        Ok(self.record(space, Instant::now()))
    }

    fn record(&self, Space { volumes, memory_bytes, excess_bytes }: Space, now: Instant) -> Room {
        let (room, histories) = &mut *self.0.lock();
        histories.retain(|node, _| volumes.iter().any(|reading| reading.node == *node));
        let judge = |reading: VolumeReading| histories.entry(reading.node).or_default().judge(reading, now);
        *room = Room { members: volumes.into_iter().map(judge).collect(), memory_bytes, excess_bytes };
        room.clone()
    }
}
