//! The disk space from which the pool of parked copies and abandoned backlogs follows.
//!
//! A suspended subscription misses messages for good. So less space counts only after it has lasted, and little free space only if more
//! than one member of a cluster reports it.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, PoisonError};

use cmq_engine::catalogue::Catalogue;
use cmq_storage::options::RESERVE_BYTES;

use crate::Core;
use crate::types::ServiceError;

/// Measurements, one a second, for which a loss of space must last.
const MEASUREMENTS_KEPT: usize = 60;

/// Bytes above the reserve. What is unknown counts as unlimited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Space {
    /// Of the smallest volume.
    pub(super) volume_bytes: u64,
    pub(super) free_bytes: u64,
}

/// The latest measurements. Their free bytes include what the pool held.
#[derive(Debug, Default)]
pub(super) struct RecentSpace(Mutex<VecDeque<Space>>);

impl RecentSpace {
    /// Takes a measurement, and returns the space that bounds go by. What the pool itself takes counts at once.
    pub(super) fn smooth(&self, now: Space, pooled_bytes: u64) -> Space {
        let mut recent = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        recent.truncate(MEASUREMENTS_KEPT - 1);
        recent.push_front(Space { free_bytes: now.free_bytes.saturating_add(pooled_bytes), ..now });
        let most = |bytes: fn(&Space) -> u64| recent.iter().map(bytes).max().unwrap_or(0);
        Space {
            volume_bytes: most(|space| space.volume_bytes),
            free_bytes: if now.free_bytes == 0 { 0 } else { most(|space| space.free_bytes) - pooled_bytes },
        }
    }
}

impl Core {
    /// The space as the members last reported it.
    pub(super) async fn reported_space(&self) -> Result<Space, ServiceError> {
        let own = self.node.id();
        let reported = self.node.query(move |driver| {
            let seats = driver.catalogue().map(Catalogue::seats).unwrap_or_default();
            let wanted = seats.iter().filter(|seat| seat.is_wanted).map(|seat| seat.node());
            let free = |node| Some(driver.node_status(node)?.0.space?.free_bytes);
            let members = BTreeSet::from_iter(wanted.chain([own]));
            (driver.smallest_volume(), Vec::from_iter(members.into_iter().map(free)))
        });
        let (volume, free) = reported.await?;
        Ok(Space { volume_bytes: above_reserve(volume), free_bytes: free_for_sends(free) })
    }

    /// What is free, less what the pool holds. A subscription is suspended when nothing of it is left, so the trash must go before.
    pub(crate) async fn free_bytes_beside_pool(&self) -> Result<u64, ServiceError> {
        let subscriptions = self.index().subscriptions();
        let pooled: u64 = subscriptions.iter().map(|it| it.activity.measurement().0.pooled_bytes()).sum();
        Ok(self.reported_space().await?.free_bytes.saturating_sub(pooled))
    }
}

/// Three members or more take sends until two of them are full.
fn free_for_sends(free_by_member: Vec<Option<u64>>) -> u64 {
    let mut free = Vec::from_iter(free_by_member.into_iter().map(above_reserve));
    free.sort_unstable();
    free[usize::from(free.len() >= 3)]
}

fn above_reserve(bytes: Option<u64>) -> u64 {
    bytes.unwrap_or(u64::MAX).saturating_sub(RESERVE_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn space(volume_bytes: u64, free_bytes: u64) -> Space {
        Space { volume_bytes, free_bytes }
    }

    #[test]
    fn space_that_another_program_takes_counts_only_after_it_has_lasted() {
        let recent = RecentSpace::default();
        recent.smooth(space(1_000, 900), 100);
        for _ in 1..MEASUREMENTS_KEPT {
            assert_eq!(recent.smooth(space(101, 1), 100), space(1_000, 900));
        }
        assert_eq!(recent.smooth(space(101, 1), 100), space(101, 1));
        assert_eq!(recent.smooth(space(1_000, 900), 100), space(1_000, 900));
        assert_eq!(recent.smooth(space(1_000, 400), 600), space(1_000, 400), "the pool's own growth");
    }

    #[test]
    fn one_full_member_of_three_leaves_the_cluster_its_free_space() {
        let free = |members: &[u64]| {
            free_for_sends(members.iter().map(|bytes| Some(RESERVE_BYTES + bytes)).collect())
        };
        assert_eq!([free(&[9, 0, 7]), free(&[1, 0, 7]), free(&[5]), free(&[5, 2])], [7, 1, 5, 2]);
    }
}
