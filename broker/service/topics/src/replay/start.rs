//! The start of a replay: it waits for what has to arrive before its first copy, and finds its place on each shard.

use cmq_cluster::types::ServiceError;
use cmq_replication::GroupId;

use super::batch::Selection;
use super::order::{Cursor, Failure, Replay, Seam, Stage};
use super::reader::Reader;
use super::replayer::Halt;
use crate::copy::{MessageCopy, Source};
use crate::faults::Fault;
use crate::{Subscription, Topic, TopicCore};

/// For how long after its order the start of a replay moves with the beginning of the archive, which retention never leaves at rest.
const START_MOVES_MS: u64 = 10_000;

impl TopicCore {
    /// Gives a pending replay its cursors, unless it has to wait.
    pub(super) async fn begin_replay(
        &self,
        topic: &Topic,
        subscription: &Subscription,
        number: u32,
        ordered_ms: u64,
        replay: &mut Replay,
    ) -> Result<(), Halt> {
        let beginning_ms = Selection { core: self, topic, subscription, replay }.beginning_ms().await?;
        let is_empty = replay.asked.until_ms.is_some_and(|until_ms| until_ms < replay.from_ms);
        let may_move = is_empty || self.cluster.clock().0 <= ordered_ms + START_MOVES_MS;
        if replay.from_ms < beginning_ms && !may_move && !Fault::OvertakenCompletes.is_active() {
            return Err(Failure::Overtaken.into());
        }
        replay.from_ms = replay.from_ms.max(beginning_ms);
        let shards = 1..=self.cluster.directory.shards();
        if let Some(seam) = replay.seam.as_ref().filter(|_| subscription.is_fifo()) {
            for shard in shards.clone() {
                if self.has_live_before(seam, topic, subscription, number, GroupId(shard)).await? {
                    return Err(Halt::Later);
                }
            }
        }
        let (selection, mut cursors) = (Selection { core: self, topic, subscription, replay }, Vec::new());
        for shard in shards {
            let next = if replay.from_ms > beginning_ms { Some(selection.start(shard).await?) } else { None };
            cursors.push(Cursor { shard, next, at_ms: replay.from_ms });
        }
        replay.stage = Stage::Running(cursors);
        Ok(())
    }

    /// Whether a message from before the seam has yet to reach the archive, or its live copy the target. It looks in the order of their way.
    async fn has_live_before(
        &self,
        seam: &Seam,
        topic: &Topic,
        subscription: &Subscription,
        number: u32,
        shard: GroupId,
    ) -> Result<bool, ServiceError> {
        let next = Reader { core: self, queue: topic.id, shard }.first(0).await?;
        let awaits_fan_out = next.is_some_and(|next| !seam.horizon.precedes(shard, next.slot.body));
        if awaits_fan_out && !Fault::ReplayEndsEarly.is_active() {
            return Ok(true);
        }
        let page = Reader { core: self, queue: subscription.id, shard }.read(0, 1).await?;
        let Some(next) = page.messages.into_iter().next() else { return Ok(!page.is_last) };
        let source = Source::unordered(subscription.id, next.id);
        let copy = next.body.and_then(|body| MessageCopy::from_outbox(&next.head, body, source));
        Ok(copy.is_none_or(|copy| copy.waits_for != Some(number)))
    }
}
