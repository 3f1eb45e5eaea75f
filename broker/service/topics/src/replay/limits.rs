//! What slows a replay down or ends it. A replay gives way before a publish fails.

use cmq_cluster::types::{ServiceError, stored};

use super::order::{Failure, Replay};
use crate::bounds::{Allowance, Bounds, Usage};
use crate::{BACKLOG_RETENTION, Subscription, Target, Topic, TopicCore};

/// Copies up to which a replay fills the outbox of an endpoint, or a queue whose team or volume is short of room.
const WAITING_MAX: u64 = 10_000;
/// How near live copies may bring a backlog to its bound or its retention, and replayed ones a team to its quota.
const TIGHT_PERCENT: u32 = 80;
/// A volume is short of room once less than this part of it is free.
const TIGHT_PART_OF_VOLUME: u64 = 10;
/// The part of such a volume that live copies may take while they wait for a replay.
const HELD_PART_OF_VOLUME: u64 = 100;
/// How near a replay may bring a subscription to its bound of bytes. The rest is for live copies, and for a measurement that lags.
const BYTES_PERCENT_MAX: u32 = 50;

impl TopicCore {
    /// Why a replay must not go on, as far as the catalogue and the latest measurement tell.
    pub(super) fn failure_of_replay(
        &self,
        topic: &Topic,
        subscription: &Subscription,
        replay: &Replay,
    ) -> Option<Failure> {
        let (usage, allowance) = subscription.activity.measurement();
        let is_shared = replay.seam.is_none() || self.shared_from_ms(topic, subscription) <= replay.from_ms;
        if topic.archive_queue().is_none_or(|archive| archive.id.0 != replay.archive) {
            Some(Failure::NoArchive)
        } else if self.is_revoked(topic, subscription) || !is_shared {
            Some(Failure::NotAllowed)
        } else if topic.is_closed() || subscription.is_draining() || subscription.is_deactivated() {
            Some(Failure::Ended)
        } else if subscription.is_fifo() {
            usage.failure_of_hold(&allowance, self.tight_volume_bytes())
        } else {
            None
        }
    }

    /// How many copies one round may store.
    pub(super) async fn room_for_replay(&self, subscription: &Subscription) -> Result<usize, ServiceError> {
        let (usage, allowance) = subscription.activity.measurement();
        if usage.stalls_replay(&allowance) {
            return Ok(0);
        }
        let waiting_max = WAITING_MAX.min(self.bounds.get().unwrap_or(&Bounds::HIGHEST).messages.div_ceil(2));
        let bounded = match subscription.settings.target {
            Target::Http(_) => Some(subscription.id),
            Target::Queue(_) => self
                .target_queue(subscription)
                .filter(|queue| self.is_tight(queue.namespace()))
                .map(|it| it.id),
        };
        let Some(queue) = bounded else { return Ok(waiting_max as usize) };
        let waiting = self.cluster.replica.counts(&[queue]).await?.iter().map(stored).sum();
        Ok(waiting_max.saturating_sub(waiting) as usize)
    }

    /// Whether a volume, or the backlog quota of a namespace, is nearly full.
    fn is_tight(&self, namespace: Option<&str>) -> bool {
        let of_twice_the_quota =
            namespace.map_or(0, |namespace| self.queues.quotas.undeleted_percent(namespace));
        self.tight_volume_bytes().is_some() || of_twice_the_quota >= TIGHT_PERCENT / 2
    }

    /// The size of a volume, if one is nearly full.
    fn tight_volume_bytes(&self) -> Option<u64> {
        let room = self.cluster.room.latest();
        let volume_bytes = room.volume_bytes();
        room.free_bytes()
            .is_none_or(|free| free < volume_bytes / TIGHT_PART_OF_VOLUME)
            .then_some(volume_bytes)
    }
}

impl Usage {
    /// Why the live copies of a FIFO topic must wait no longer. A full volume takes no replayed copy, so they would keep it full for ever.
    fn failure_of_hold(&self, allowance: &Allowance, tight_volume_bytes: Option<u64>) -> Option<Failure> {
        let fills_volume =
            tight_volume_bytes.is_some_and(|bytes| self.backlog.bytes > bytes / HELD_PART_OF_VOLUME);
        if fills_volume || self.backlog_percent(allowance) >= TIGHT_PERCENT {
            Some(Failure::BacklogFull)
        } else {
            (self.age >= BACKLOG_RETENTION * TIGHT_PERCENT / 100).then_some(Failure::BacklogOld)
        }
    }

    /// Whether more replayed copies could get live ones refused or missed. On a FIFO topic, a stall would only make more of those wait.
    fn stalls_replay(&self, allowance: &Allowance) -> bool {
        !self.is_fifo && self.backlog_bytes_percent(allowance) >= BYTES_PERCENT_MAX
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cmq_engine::shard::Counts;

    use super::*;

    const DAY: Duration = Duration::from_secs(86_400);

    #[test]
    fn a_replay_fails_days_before_the_live_copies_behind_it_expire() {
        let failure = |age| Usage { age, ..Usage::default() }.failure_of_hold(&Allowance::default(), None);
        assert_eq!([DAY, BACKLOG_RETENTION - 2 * DAY].map(failure), [None, Some(Failure::BacklogOld)]);
    }

    #[test]
    fn a_replay_fails_on_a_tight_volume_only_if_the_live_copies_behind_it_are_a_cause() {
        let failure = |bytes, tight_volume_bytes| {
            let usage = Usage { backlog: Counts { bytes, ..Counts::default() }, ..Usage::default() };
            usage.failure_of_hold(&Allowance::default(), tight_volume_bytes)
        };
        assert_eq!(failure(500, Some(1_000)), Some(Failure::BacklogFull));
        assert_eq!([failure(500, None), failure(5, Some(1_000))], [None, None]);
    }

    #[test]
    fn a_replay_stalls_before_a_quota_suspends_its_subscription() {
        let stalls = |is_fifo, quota_percent| {
            Usage { is_fifo, quota_percent, ..Usage::default() }.stalls_replay(&Allowance::default())
        };
        assert_eq!([stalls(false, 40), stalls(false, 60), stalls(true, 60)], [false, true, false]);
    }
}
