//! Work that no client waits for: checkpoints, garbage collection, backfill and backups.

use std::sync::Arc;

use cmq_engine::chunk::Pages;
use cmq_engine::limits::CHUNK_MESSAGES;
use cmq_engine::row::RowKey;
use cmq_storage::Tree;

use super::Group;
use crate::backup::NotNow;
use crate::backup::pin::{Captured, Progress};
use crate::bodies::backfill::Task;
use crate::bodies::fetch::BodyFetch;
use crate::leadership::pulse::DiskState;
use crate::log::Chore;
use crate::runtime::QueryError;
use crate::shared::Shared;
use crate::{Fatal, Token};

impl<T: Token> Group<T> {
    /// The monotonic time at which this group has work even without input.
    pub(crate) fn next_wake_us(&mut self, shared: &Shared<T>) -> Option<u64> {
        let has_garbage = self.has_stale_rows(shared)
            || self.may_free()
            || self.snapshot_sender.has_chunks_to_delete()
            || self.backup.has_released()
            || self.has_to_sweep(shared);
        let wakes = [
            // The end of a backup is an input.
            self.checkpointer.deadline_ms(&shared.config).filter(|_| self.backup.allows_checkpoint()),
            self.next_expire_ms(shared),
            (has_garbage && !shared.is_stopping).then(|| shared.now_ms() + 1),
        ];
        let wakes_us = wakes.into_iter().flatten().map(|wake_ms| wake_ms.saturating_mul(1_000));
        wakes_us.chain(self.gathers_until_us(shared)).min()
    }

    fn next_expire_ms(&mut self, shared: &Shared<T>) -> Option<u64> {
        let takes_entries = self.is_serving() && self.raft.transferee().is_none();
        if !takes_entries || self.proposer.is_expiring() || shared.is_stopping {
            return None;
        }
        let stamp_ms = self.stamp_ms(shared);
        self.proposer.next_expire_ms(self.machine.shard()?, stamp_ms, &shared.config, shared.now_ms())
    }

    /// Collects some garbage, and takes a checkpoint if one is due.
    pub(crate) fn maintain(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        let (is_stopping, world) = (shared.is_stopping, shared.world);
        // Behind a slow disk, deletes would fill the next batch, and a full batch silences all groups.
        let may_delete = !shared.batch.is_blocked(shared.now_us());
        self.backup.enforce_limits(&self.machine, shared.config.kept_max, is_stopping, world);
        if may_delete {
            self.backup.delete_released(self.prefix(), is_stopping, &mut shared.batch);
        }
        if let Some(abandoned) =
            self.snapshot_receiver.abandon_if_futile(&self.raft, &shared.snapshot_activity, world)
        {
            self.stale_rows.discard(abandoned, &shared.batch);
        }
        // The next start finds what is left.
        if may_delete && !is_stopping {
            if self.has_stale_rows(shared) {
                let deleted =
                    self.stale_rows.delete_page(self.raft.log_mut(), &*shared.store, &mut shared.batch);
                deleted.or_else(|error| self.survive(error, shared))?;
            }
            self.free(shared)?;
            self.snapshot_sender.delete_chunks(&mut shared.batch, shared.config.batch_rows);
        }
        if self.checkpointer.is_due(&shared.config, is_stopping, shared.now_ms())
            && self.backup.allows_checkpoint()
        {
            self.checkpoint(shared)?;
        }
        Ok(())
    }

    fn has_stale_rows(&self, shared: &Shared<T>) -> bool {
        self.stale_rows.is_due(&shared.batch) && !self.corruption.is_paused(shared.now_ms())
    }

    /// Freeing reads chunk pages, so a snapshot must be durable first. During a backup it would pin more bodies than the limit allows.
    fn may_free(&self) -> bool {
        self.machine.has_remains() && self.raft.durably_applied().is_some() && !self.backup.is_active()
    }

    /// Frees some messages of queues that were deleted or purged.
    fn free(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        let prefix = self.prefix();
        // By rows, not by steps: clients can leave a thousand empty queues behind with each entry.
        let mut rows_left = shared.config.freed_rows;
        while rows_left > 0
            && self.may_free()
            && let Some(shard) = self.machine.shard_mut()
        {
            let (mut pages, page, marked) = (Pages::default(), shard.clean_up_page(), shard.dirty_rows());
            if let Some(key) = page {
                self.pages.load(&[key], prefix, &*shared.store, shared.page_bytes(), &mut pages)?;
            }
            let effects = shard.clean_up(&pages);
            let rows = effects.dead_bodies.len() + shard.dirty_rows() - marked;
            rows_left =
                rows_left.saturating_sub(rows.max(if page.is_some() { CHUNK_MESSAGES as usize } else { 1 }));
            self.take_effects(effects, self.raft.applied().index, shared);
            self.checkpointer.changed(shared.now_ms());
        }
        Ok(())
    }

    /// Writes the changed rows and the applied index, and truncates the log. It is all one batch, so a restart finds a consistent state.
    fn checkpoint(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        let Shared { config, batch, topology, health, world, .. } = shared;
        let (prefix, applied, pulses) = (self.prefix(), self.raft.applied().index, health.pulses());
        for (key, row) in self.machine.checkpoint() {
            match (row, &key) {
                (Some(row), _) => batch.put(Tree::State, prefix.row(&key), row.into()),
                (None, RowKey::Chunk(chunk)) => {
                    self.pages.forget(chunk);
                    self.snapshot_sender.retire_chunk(prefix.row(&key), applied, batch);
                }
                (None, _) => batch.delete(Tree::State, prefix.row(&key)),
            }
        }
        if pulses.with_disk(DiskState::Stuck, world.monotonic_ms).next().is_some() {
            // Entries in memory still have the bodies of finished messages, for which that member has no space.
            self.raft.log_mut().shrink_window(0);
        }
        let bytes_max = config.log_bytes / u64::from(topology.shards());
        self.raft.log_mut().measure(bytes_max);
        let floor = if topology.is_alone() {
            applied
        } else {
            let snapshots = &self.snapshot_sender;
            self.checkpointer.log_floor(&self.raft, snapshots, config.log_keep, bytes_max, pulses, *world)
        };
        self.raft.log_mut().truncate(floor, batch)?;
        let has_new_role = self.raft.log_mut().checkpoint(config.node, batch);
        if has_new_role {
            self.backfill.restart(batch);
        }
        self.checkpointer.written();
        Ok(())
    }

    /// Evicts the chunk pages beyond this group's share of memory.
    pub(crate) fn shrink_pages(&mut self, shared: &Shared<T>) {
        self.pages.shrink(shared.page_bytes());
    }

    pub(super) fn backfill_task(&self, shared: &Shared<T>) -> Option<Task> {
        self.backfill.task(&self.raft, &shared.batch).filter(|_| !shared.is_stopping)
    }

    pub(crate) fn has_to_sweep(&self, shared: &Shared<T>) -> bool {
        matches!(self.backfill_task(shared), Some(Task::Sweep(_)))
            && !self.corruption.is_paused(shared.now_ms())
    }

    /// Deletes some of the bodies that predate this replica's role.
    pub(crate) fn sweep(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        let Some(Task::Sweep(range)) = self.backfill_task(shared) else { return Ok(()) };
        let page_bytes = shared.config.snapshot_page_bytes;
        let swept = self.backfill.sweep(range, page_bytes, &mut self.raft, &*shared.store, &mut shared.batch);
        swept.or_else(|error| self.survive(error, shared))
    }

    pub(crate) fn has_to_fetch(&self) -> bool {
        matches!(self.raft.log().progress.chore, Some(Chore::Fetch(_)))
    }

    /// Requests the next page of a backfill.
    pub(crate) fn fetch(&mut self, shared: &mut Shared<T>) {
        if let Some(Task::Fetch(range)) = self.backfill_task(shared)
            && let Some(holder) = self.backfill.request_page(
                &self.raft,
                shared.health.pulses(),
                shared.world,
                &mut shared.random,
            )
        {
            self.send_fetch(holder, BodyFetch::AskPage(range), shared);
        }
    }

    /// Tells the leader that the backfill is complete, until it has made this replica a holder.
    pub(super) fn announce_backfill(&mut self, shared: &mut Shared<T>) {
        if let Some(Task::Announce(since)) = self.backfill_task(shared)
            && let Some(leader) = self.raft.leader_elsewhere()
            && self.backfill.take_turn(shared.now_ms())
        {
            self.send_fetch(leader, BodyFetch::Filled(since), shared);
        }
    }

    /// Checks that this replica can be backed up together with a catalogue at `revision`.
    pub(crate) fn check_backup(&self, revision: u64, shared: &Shared<T>) -> Result<(), NotNow> {
        if shared.is_stopping {
            return Err(QueryError::Stopping.into());
        }
        self.backup.check(&self.raft, &self.machine, revision)
    }

    pub(crate) fn begin_backup(&mut self, shared: &mut Shared<T>) -> Captured {
        self.backup.capture(self.raft.log(), &self.machine, &mut shared.batch, shared.world.monotonic_ms)
    }

    pub(crate) fn end_backup(&mut self, progress: &Arc<Progress>) {
        self.backup.finish(progress);
    }
}
