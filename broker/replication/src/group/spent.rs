//! Rows of chunks that a checkpoint has no need of, and a snapshot has yet to read. They are deleted when the snapshot is over.
//! Each is noted on disk with the checkpoint, for a restart would know no more of them.

use bytes::Bytes;
use cmq_storage::{ScanLimit, StoreError, Tree, Write};

use super::Group;
use crate::Token;
use crate::log::keys;
use crate::shared::Shared;

/// Chunks that are deleted in one turn, and notes that are read at once.
const AT_ONCE: ScanLimit = ScanLimit { rows: 1_024, bytes: 1 << 20 };

impl<T: Token> Group<T> {
    /// Deletes the row of a chunk that the checkpoint of now does without, now or later.
    pub(super) fn spend_chunk(&mut self, key: Bytes, shared: &mut Shared<T>) {
        if self.sending.is_empty() {
            shared.writes.push(Write::Delete(Tree::State, key));
        } else {
            shared.put(Tree::Meta, key.clone(), Bytes::new());
            self.spent.push_back((self.applied().0, key));
        }
    }

    /// Reads what the process before had yet to delete.
    pub(super) fn find_spent(&mut self, shared: &Shared<T>) -> Result<(), StoreError> {
        let [mut from, end] =
            [self.id.0, self.id.0 + 1].map(|group| Bytes::copy_from_slice(&group.to_be_bytes()));
        loop {
            let notes = shared.store.scan(Tree::Meta, &from, &end, AT_ONCE)?;
            let Some((last, _)) = notes.last() else { return Ok(()) };
            from = keys::after(last);
            self.spent.extend(notes.into_iter().map(|(key, _)| (0, key)));
        }
    }

    /// Whether a chunk was spent before all snapshots began that are on their way.
    pub(super) fn may_delete_spent(&self) -> bool {
        self.spent
            .front()
            .is_some_and(|(index, _)| self.sending.values().all(|sending| *index < sending.id.index))
    }

    pub(super) fn delete_spent(&mut self, shared: &mut Shared<T>) {
        for _ in 0..AT_ONCE.rows {
            let may_delete = self.may_delete_spent() && !shared.is_batch_full();
            let Some((_, key)) = self.spent.pop_front_if(|_| may_delete) else { return };
            shared.writes.extend([Write::Delete(Tree::Meta, key.clone()), Write::Delete(Tree::State, key)]);
        }
    }
}
