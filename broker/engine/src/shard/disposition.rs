//! Dispositions, which come with an entry like commands, but need neither its time nor pages.

use super::{Prepared, Shard};
use crate::chunk::Pages;
use crate::disposition::{DISPOSITIONS_SINCE, Disposition, Fate};
use crate::faults::{self, Fault};
use crate::outcome::{Delivery, Effects, Handled, Outcome};

impl Shard {
    /// Makes the last receive of a message wait for its confirmation. Every replica calls this with the outcome of each command.
    ///
    /// It is no part of [`Shard::apply`], whose callers of earlier releases confirm nothing.
    pub fn await_confirmations(&mut self, outcome: &Outcome) {
        if let Outcome::Received { deliveries, .. } = outcome
            && let Some(first) = deliveries.first()
            && self.engine.number >= DISPOSITIONS_SINCE
            && !faults::is_active(Fault::UnconfirmedCounts)
            && let Some(queue) = self.queues.get_mut(&first.id.queue.queue)
        {
            queue.await_confirmations(deliveries);
        }
    }

    /// What to put into the log when the deliveries of one receive are handed to its client. Most need no confirmation.
    pub fn confirmations(&self, deliveries: &[Delivery]) -> impl Iterator<Item = Disposition> {
        let queue = deliveries.first().and_then(|first| self.queues.get(&first.id.queue.queue));
        let awaited = move |delivery: &&Delivery| queue.is_some_and(|queue| queue.awaits(&delivery.id));
        deliveries.iter().filter(awaited).map(|it| Disposition { delivery: it.id, fate: Fate::Confirmed })
    }

    /// Applies a disposition. To repeat it does nothing.
    pub fn dispose(&mut self, disposition: &Disposition) -> Effects {
        self.prepared = Prepared::default();
        let handled = self.on_queue(disposition.delivery.queue.queue, &Pages::default(), |queue, context| {
            queue.dispose(disposition, context)
        });
        self.conclude(Outcome::Handled(handled.unwrap_or(Handled::Missing))).1
    }
}
