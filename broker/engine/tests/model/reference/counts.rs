//! The figures that a shard tells of its messages.

use cmq_engine::attributes::QueueId;
use cmq_engine::shard::Counts;

use super::{Line, Message, Model, State};

impl Model {
    /// Checks how many bodies a shard says that it needs. With one too many, its backups would fail.
    pub(crate) fn check_bodies(&self, bodies: u64) {
        let most = (self.live.len() - self.remains.len()) as u64;
        let kept = self.queues.values().flat_map(|queue| &queue.kept);
        let lost = kept.filter(|kept| kept.is_lost).count() as u64;
        let trash = self.queues.values().flat_map(|queue| &queue.trash);
        let most = most - trash.filter(|trashed| trashed.kept.is_lost).count() as u64;
        assert!((most - lost..=most).contains(&bodies), "{bodies} bodies, but {most} with {lost} lost");
    }

    /// Compares what a shard says of a queue at rest or in between.
    pub(crate) fn check_counts(&self, id: QueueId, counts: Option<Counts>, now: u64) {
        let Some(queue) = self.queues.get(&id) else { return assert_eq!(counts, None) };
        let counts = counts.expect("the queue is there");
        let (stored, messages) =
            (counts.active + counts.in_flight + counts.delayed, queue.messages.len() as u64);
        let lost = queue.kept.iter().filter(|kept| kept.is_lost).count() as u64;
        let all = messages + queue.kept.len() as u64;
        assert!((all - lost..=all).contains(&(stored + counts.rewindable)), "{counts:?}, {lost} of {all}");
        if !queue.is_cut {
            assert_eq!(stored, messages);
        }
        assert!(stored >= messages);
        let bodies = queue.messages.iter().map(|message| (message.body, message.bytes));
        let bodies = bodies.chain(queue.kept.iter().map(|kept| (kept.body, kept.bytes)));
        let counted = bodies.filter(|(body, _)| self.raised_at.is_some_and(|raise| *body > raise));
        assert_eq!(counts.bytes, counted.map(|(_, bytes)| u64::from(bytes)).sum::<u64>());
        let leased = |message: &Message| matches!(message.state, State::Leased(_));
        let delayed = |message: &Message| matches!(message.state, State::Delayed(_));
        for (counted, is_it) in
            [(counts.in_flight, &leased as &dyn Fn(&Message) -> bool), (counts.delayed, &delayed)]
        {
            let range = queue.count(|message| is_it(message) && message.is_hidden(now))..=queue.count(is_it);
            assert!(range.contains(&counted), "{counts:?} but {range:?}");
        }
        let oldest_ms = queue.messages.iter().map(|message| message.sent_ms).min();
        if queue.is_cut && stored > messages {
            return;
        }
        assert_eq!(counts.oldest_ms.is_some(), oldest_ms.is_some());
        let is_seen = |message: &Message| self.version_6_from.is_some_and(|first| message.body >= first);
        if queue.messages.iter().all(is_seen) {
            assert!(counts.oldest_ms <= oldest_ms, "{counts:?} hides a message of {oldest_ms:?}");
        }
        // Where all came by sends, and no page is missing, it is exact.
        let is_in_order = |message: &Message| message.line != Line::Rewound;
        if !queue.has_disorder
            && !queue.had_delays
            && !queue.was_crowded
            && !queue.was_deep
            && queue.messages.iter().all(is_in_order)
        {
            assert_eq!(counts.oldest_ms, oldest_ms);
        }
    }
}
