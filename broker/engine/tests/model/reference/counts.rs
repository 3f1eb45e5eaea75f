//! The figures that a shard tells of its messages.

use cmq_engine::attributes::QueueId;
use cmq_engine::shard::Counts;

use super::{Line, Message, Model, Queue, State};

impl Queue {
    /// Checks that no wait is longer than a message has been due, and that a ready message shows one. Cases of their own check backoffs.
    fn check_wait(&self, counts: &Counts, now: u64) {
        let due_ms = |message: &Message| {
            let moved_ms = message.dead_letter.map_or(0, |dead_letter| dead_letter.moved_ms);
            let delayed_until_ms = if self.was_hurried { 0 } else { message.due_ms };
            // A second rewind takes over the lane of the first, with its time.
            let rewound_ms = if self.is_mixed { 0 } else { message.rewound_ms };
            message.sent_ms.max(moved_ms).max(delayed_until_ms).max(rewound_ms)
        };
        let earliest_ms = self.messages.iter().map(due_ms).min();
        match counts.waiting_since_ms {
            Some(since_ms) => assert!(
                earliest_ms.is_some_and(|earliest_ms| (earliest_ms..=now).contains(&since_ms)),
                "{counts:?} at {now}, but none was due before {earliest_ms:?}"
            ),
            None => assert!(counts.active == 0 || self.is_fifo() || self.lines().len() > 100, "{counts:?}"),
        }
    }
}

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
            queue.check_wait(&counts, now);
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
