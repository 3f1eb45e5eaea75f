//! Queues come, change and go.

use std::collections::BTreeMap;

use cmq_engine::attributes::{QueueAttributes, QueueId};
use cmq_engine::browse::{MessageState, MessageView};
use cmq_engine::catalogue::Rewind;
use cmq_engine::ledger::RemovalCause;

use super::{Message, Model, Queue, Removed, State};

impl Model {
    /// A queue is as given; a higher epoch than before purges it. The shard had `held` messages in it.
    pub(crate) fn put(
        &mut self,
        id: QueueId,
        epoch: u32,
        rewinds: &[Rewind],
        attributes: &QueueAttributes,
        (held, now): (u64, u64),
    ) {
        let rate = attributes.settings.receives_per_second;
        let with_same_rate =
            self.queues.get(&id).filter(|it| it.attributes.settings.receives_per_second == rate);
        let delivered_ms = with_same_rate.map(|queue| queue.delivered_ms.clone()).unwrap_or_default();
        let is_purge = self.queues.get(&id).is_some_and(|queue| queue.epoch < epoch);
        let removed =
            if is_purge { self.remove(id, RemovalCause::Purged, held, now) } else { Removed::new() };
        let queue = self.queues.entry(id).or_insert_with(|| Queue {
            epoch,
            removed,
            attributes: attributes.clone(),
            rewinds: rewinds.last().map_or(0, |rewind| rewind.number),
            ..Queue::default()
        });
        for rewind in
            rewinds.iter().filter(|rewind| rewind.number > queue.rewinds).copied().collect::<Vec<_>>()
        {
            queue.rewind(rewind.start_ms, now);
            queue.rewinds = rewind.number;
        }
        let reach_ms = queue.reach_ms();
        let has_other_backoff = queue.attributes.settings.retry_backoff != attributes.settings.retry_backoff;
        // A retention above 15 days is that of dead copies.
        if queue.attributes.settings.retention_seconds <= 15 * 86_400 {
            queue.own_retention_seconds = queue.attributes.settings.retention_seconds;
        }
        if self.is_version_5 && attributes.settings.retention_seconds < queue.own_retention_seconds {
            queue.floor = super::Floor::default();
        }
        (queue.attributes, queue.delivered_ms) = (attributes.clone(), delivered_ms);
        for at in (0..queue.messages.len()).filter(|_| has_other_backoff) {
            let Message { state, receive_count, waits_ms, .. } = queue.messages[at];
            if let State::Leased(until_ms) = state
                && until_ms <= now
            {
                queue.messages[at].waits_ms = waits_ms.min(now - until_ms + queue.backoff_ms(receive_count));
            }
        }
        queue.could_park |= !queue.is_fifo()
            && attributes.dead_letter.is_none()
            && attributes.settings.retry_backoff.is_none();
        let lower_ms = queue.reach_ms();
        if lower_ms < reach_ms {
            queue.kept.iter_mut().for_each(|kept| kept.is_lost |= kept.sent_ms + lower_ms <= now);
        }
        self.bind();
    }

    /// As long as the dead-letter queue is not there, messages stay where they are.
    fn bind(&mut self) {
        let ids: Vec<QueueId> = self.queues();
        for queue in self.queues.values_mut() {
            let target = queue.attributes.dead_letter.map(|policy| policy.queue);
            queue.has_dead_letter_queue = target.is_some_and(|target| ids.contains(&target));
        }
    }

    /// A message waits as the rules say when the end of its lease is noticed. So after a change they hold for the leases
    /// that the shard still shows.
    pub(crate) fn renew_waits(&mut self, id: QueueId, in_flight: &[MessageView]) {
        let Some(queue) = self.queues.get_mut(&id) else { return };
        let shown: BTreeMap<_, _> = in_flight.iter().map(|view| (view.slot.body, &view.state)).collect();
        for at in 0..queue.messages.len() {
            let Message { body, state, .. } = queue.messages[at];
            if let State::Leased(until_ms) = state
                && shown.get(&body).is_some_and(|shown| **shown == MessageState::InFlight { until_ms })
            {
                queue.messages[at].waits_ms = queue.waits_ms(&queue.messages[at], 0);
            }
        }
    }

    /// Returns what the queue has counted. `held` is more than the model has while a rewind has yet to put messages back.
    pub(crate) fn remove(&mut self, id: QueueId, cause: RemovalCause, held: u64, now: u64) -> Removed {
        self.count_removed(id, cause, held, now);
        let Some(queue) = self.queues.remove(&id) else { return Removed::new() };
        self.remains.extend(queue.messages.iter().map(|message| message.body));
        self.remains.extend(queue.kept.iter().map(|kept| kept.body));
        self.remains.extend(queue.trash.iter().map(|trashed| trashed.kept.body));
        self.bind();
        queue.removed
    }
}
