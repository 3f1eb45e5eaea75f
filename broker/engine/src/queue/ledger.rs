//! The entries in a queue's [`Ledger`].

use super::{Context, Queue};
use crate::ledger::{Ledger, RemovalCause};
use crate::row::RowKey;

impl Queue {
    pub(crate) fn ledger(&self) -> Ledger {
        self.ledger
    }

    pub(crate) fn open_ledger(&mut self) {
        self.ledger.open(self.stored);
    }

    pub(super) fn count_entered(&mut self, messages: u64, context: &mut Context<'_>) {
        self.enter_in_ledger(context, |ledger| ledger.entered += messages);
    }

    pub(super) fn count_deleted(&mut self, context: &mut Context<'_>) {
        self.enter_in_ledger(context, |ledger| ledger.deleted += 1);
    }

    pub(crate) fn count_moved(&mut self, context: &mut Context<'_>) {
        self.enter_in_ledger(context, |ledger| ledger.moved += 1);
    }

    /// Counts messages in the ledger of the queue, and in the totals of its shard.
    pub(crate) fn count_removed(&mut self, cause: RemovalCause, messages: u64, context: &mut Context<'_>) {
        let stamp_ms = context.stamp_ms;
        self.enter_in_ledger(context, |ledger| ledger.removals.add(cause, messages, stamp_ms));
        if context.engine.has_ledgers() {
            context.removals.add(cause, messages, stamp_ms);
        }
    }

    /// Counts all that the queue holds, before a purge or its deletion.
    pub(crate) fn count_all_removed(&mut self, cause: RemovalCause, context: &mut Context<'_>) {
        self.count_removed(cause, self.stored, context);
        self.count_removed(RemovalCause::HistoryDropped, self.rewindable, context);
    }

    fn enter_in_ledger(&mut self, context: &mut Context<'_>, change: impl FnOnce(&mut Ledger)) {
        if context.engine.has_ledgers() {
            change(&mut self.ledger);
            context.dirty.mark(RowKey::Queue(self.epoch));
        }
    }
}
