//! A replica gets another role: it deletes the bodies that it had, and if it is to be a holder, fetches all from the holders. It serves
//! meanwhile, and goes on where it was after a restart or a change of the leader.
//!
//! Nothing begins before a checkpoint with the new role is on disk: a replay of older entries would undo it.

use std::collections::BTreeMap;

use cmq_engine::faults::{self, Fault};
use cmq_engine::message::BodyRef;
use cmq_storage::{ScanLimit, StoreError, Tree, Write};

use super::Group;
use crate::bodies::transfer::{BodyRows, Page, Range, Transfer};
use crate::log::Chore;
use crate::log::keys::{self, KeyPrefix};
use crate::membership::roles::Role;
use crate::shared::Shared;
use crate::{Fatal, NodeId, PeerBody, Token};

/// Rows that are looked at in one turn, to delete or to send them.
const PAGE_ROWS: usize = 4_096;
/// Milliseconds after which a question without an answer is asked again.
const AGAIN_MS: u64 = 500;
/// Milliseconds for which one holder alone is asked for a page. On a slow link each holder that is asked would send it too.
const SAME_HOLDER_MS: u64 = 10_000;
/// Finished messages that are remembered at most, at about 30 bytes each. Beyond that, the holder has to catch up with them first.
const FINISHED_MAX: usize = 262_144;
const FIRST: BodyRef = BodyRef { index: 0, position: 0 };

/// How far a replica is with its new role, beyond what its progress says.
#[derive(Debug, Default)]
pub(super) struct Fill {
    /// The next step waits until this batch is durable.
    after_batch: u64,
    /// Where deleting goes on.
    swept: Option<BodyRef>,
    /// When the last question left.
    asked_ms: Option<u64>,
    /// Who is asked for the next page, and since when.
    holder: Option<(NodeId, u64)>,
    finished: Option<Finished>,
}

/// Bodies that a holder may still send although their messages are finished here. Nobody would delete them afterwards.
#[derive(Debug)]
struct Finished {
    /// All are here that were finished after this entry.
    since: u64,
    /// Each with the entry that was applied then.
    bodies: BTreeMap<BodyRef, u64>,
}

impl Fill {
    /// Nothing is done yet, and the role is in the batch that is being built. Has that batch synced.
    pub(super) fn begin<T>(shared: &mut Shared<T>) -> Self {
        shared.must_sync = true;
        Self { after_batch: shared.next_batch, ..Self::default() }
    }

    /// A quick holder is asked for the next page too. After a slow one, another may do better.
    fn note_page(&mut self, from: NodeId, now_ms: u64) {
        let was_quick = self.holder.is_some_and(|(_, since_ms)| now_ms < since_ms + AGAIN_MS);
        self.holder = was_quick.then_some((from, now_ms));
    }

    /// Takes note of a body that nobody needs from an entry on.
    pub(super) fn finish(&mut self, body: BodyRef, index: u64) {
        let Some(finished) = &mut self.finished else { return };
        finished.bodies.insert(body, index);
        if finished.bodies.len() > FINISHED_MAX {
            *finished = Finished { since: index, bodies: BTreeMap::new() };
        }
    }
}

impl<T: Token> Group<T> {
    /// The role of this replica, the entry that gave it, and what is left to do; None while they are not on disk.
    fn stored_role(&self, shared: &Shared<T>) -> Option<(Role, u64, Option<Chore>)> {
        let log = self.raw.store();
        let (role, since) = log.roles.since(shared.config.node);
        let is_stored = log.progress.roles.since(shared.config.node) == (role, since)
            && self.fill.after_batch <= shared.persisted_batch;
        (is_stored && !shared.is_stopping).then_some((role, since, log.progress.chore))
    }

    /// Whether there are bodies to delete.
    pub(crate) fn has_to_sweep(&self, shared: &Shared<T>) -> bool {
        matches!(self.stored_role(shared), Some((_, _, Some(Chore::Sweep))))
            && !self.pauses_after_damage(shared)
    }

    /// Whether there are bodies to fetch.
    pub(crate) fn has_to_fetch(&self) -> bool {
        matches!(self.raw.store().progress.chore, Some(Chore::Fetch(_)))
    }

    /// Deletes some of the bodies that came before the role.
    pub(crate) fn sweep(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        let Some((role, last, Some(Chore::Sweep))) = self.stored_role(shared) else { return Ok(()) };
        let (rows, next) =
            match self.read_page(Range { from: self.fill.swept.unwrap_or(FIRST), last }, shared) {
                Ok(page) => page,
                Err(failure) => return self.outlast(failure, shared),
            };
        let prefix = self.prefix();
        shared.writes.extend(rows.into_iter().map(|(body, _)| Write::Delete(Tree::Log, prefix.body(body))));
        self.fill.swept = next;
        if next.is_none() {
            self.store_chore((role == Role::Filling).then_some(Chore::Fetch(FIRST)), shared);
        }
        Ok(())
    }

    fn store_chore(&mut self, chore: Option<Chore>, shared: &mut Shared<T>) {
        let progress = &mut self.raw.mut_store().progress;
        progress.chore = chore;
        shared.put(Tree::Meta, keys::progress(self.id), progress.encode());
        shared.must_sync = true;
        (self.fill.after_batch, self.fill.asked_ms) = (shared.next_batch, None);
    }

    /// Asks for the next bodies, once those before are on disk.
    pub(crate) fn fetch(&mut self, shared: &mut Shared<T>) {
        let Some((Role::Filling, last, Some(Chore::Fetch(from)))) = self.stored_role(shared) else { return };
        if shared.world.has_room && self.take_turn_to_ask(shared) {
            let since = self.applied().0;
            self.fill.finished.get_or_insert_with(|| Finished { since, bodies: BTreeMap::new() });
            self.fill.holder = self.holder_to_ask(shared);
            if let Some((holder, _)) = self.fill.holder {
                let question = Transfer::AskPage(Range { from, last });
                shared.send(holder, self.id, PeerBody::Transfer(Box::new(question)));
            }
        }
    }

    /// The same holder as before, as long as it is likely to answer.
    fn holder_to_ask(&self, shared: &mut Shared<T>) -> Option<(NodeId, u64)> {
        let now_ms = shared.world.monotonic_ms;
        let may_answer = |(holder, since_ms): &(NodeId, u64)| {
            now_ms < since_ms + SAME_HOLDER_MS
                && self.has_vote(*holder)
                && shared.pulses.hearing(now_ms).any(|node| node == *holder)
        };
        self.fill.holder.filter(may_answer).or_else(|| Some((self.any_holder(shared)?, now_ms)))
    }

    /// Tells the leader that all bodies are here, until it has made this replica a holder.
    pub(super) fn report_filled(&mut self, shared: &mut Shared<T>) {
        if let Some((Role::Filling, since, None)) = self.stored_role(shared)
            && let Some((leader, _)) = self.leader_elsewhere()
            && self.take_turn_to_ask(shared)
        {
            shared.send(leader, self.id, PeerBody::Transfer(Box::new(Transfer::Filled(since))));
        }
    }

    fn take_turn_to_ask(&mut self, shared: &Shared<T>) -> bool {
        let now_ms = shared.world.monotonic_ms;
        let is_due = self.fill.asked_ms.is_none_or(|asked_ms| asked_ms + AGAIN_MS <= now_ms);
        if is_due {
            self.fill.asked_ms = Some(now_ms);
        }
        is_due
    }

    pub(super) fn hear_filled(&mut self, node: NodeId, since: u64) {
        let roles = &self.raw.store().roles;
        self.filled.insert((node, since));
        self.filled.retain(|(node, since)| roles.since(*node) == (Role::Filling, *since));
    }

    pub(super) fn take_bodies(&mut self, from: NodeId, page: Page, shared: &mut Shared<T>) {
        let (Page { range, mut rows, next, deleted_to }, prefix) = (page, self.prefix());
        let is_awaited =
            self.stored_role(shared) == Some((Role::Filling, range.last, Some(Chore::Fetch(range.from))));
        let Some(finished) =
            self.fill.finished.as_mut().filter(|finished| is_awaited && finished.since <= deleted_to)
        else {
            // A holder that is backed up deletes no further for a long time.
            self.fill.holder.take_if(|(holder, _)| is_awaited && *holder == from);
            return;
        };
        if !faults::is_active(Fault::FinishedBodiesFetched) {
            rows.retain(|(body, _)| !finished.bodies.contains_key(body));
        }
        self.copied_bytes += rows.iter().map(|(_, row)| row.len()).sum::<usize>();
        finished.since = deleted_to;
        finished.bodies.retain(|_, index| *index > deleted_to);
        shared
            .writes
            .extend(rows.into_iter().map(|(body, row)| Write::Put(Tree::Log, prefix.body(body), row)));
        self.fill.note_page(from, shared.world.monotonic_ms);
        let next = next.filter(|_| !faults::is_active(Fault::FilledEarly));
        if next.is_none() {
            tracing::info!(group = self.id.0, "has fetched all messages of the shard");
            self.fill.finished = None;
        }
        self.store_chore(next.map(Chore::Fetch), shared);
    }

    pub(super) fn send_page(&self, to: NodeId, range: Range, shared: &mut Shared<T>) -> Result<(), Fatal> {
        if !self.may_lend(range.last, shared) || self.pauses_after_damage(shared) {
            return Ok(());
        }
        let is_all_written = shared.building_batch() <= shared.persisted_batch;
        let deleted_to = self.deleting_to().filter(|_| is_all_written).unwrap_or(self.deleted_to);
        let (mut rows, next) = self.read_page(range, shared)?;
        rows.retain(|(_, row)| !row.is_empty());
        shared.note_read(shared.config.snapshot_page_bytes);
        self.check_rows(&rows)?;
        shared.send(
            to,
            self.id,
            PeerBody::Transfer(Box::new(Transfer::Page(Page { range, rows, next, deleted_to }))),
        );
        Ok(())
    }

    /// The applied entry, if the deletes of all bodies that are finished up to it were handed to the disk.
    pub(super) fn deleting_to(&self) -> Option<u64> {
        let is_freeing = self.machine.shard().is_some_and(|shard| shard.has_remains());
        (!is_freeing && self.kept_bodies().next().is_none()).then(|| self.applied().0)
    }

    /// The first bodies of a range on this disk, and where it goes on.
    fn read_page(&self, range: Range, shared: &Shared<T>) -> Result<(BodyRows, Option<BodyRef>), StoreError> {
        let (prefix, limit) =
            (self.prefix(), ScanLimit { rows: PAGE_ROWS, bytes: shared.config.snapshot_page_bytes });
        let part = shared.store.scan_part(
            Tree::Log,
            &prefix.body(range.from),
            &prefix.header(range.last + 1),
            limit,
        )?;
        let next = part.last.map(|key| {
            KeyPrefix::body_after(&key).ok_or_else(|| StoreError::Damaged {
                place: format!("group {}", self.id.0),
                detail: "a key of the log is too short".into(),
            })
        });
        // Header rows lie between the bodies.
        let rows = part.rows.into_iter().filter_map(|(key, row)| Some((KeyPrefix::body_of(&key)?, row)));
        Ok((rows.collect(), next.transpose()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_holder_does_not_keep_the_fill() {
        let mut fill = Fill { holder: Some((2, 0)), ..Fill::default() };
        fill.note_page(2, 100);
        assert_eq!(fill.holder, Some((2, 100)));
        fill.note_page(2, 100 + AGAIN_MS);
        assert_eq!(fill.holder, None);
    }
}
