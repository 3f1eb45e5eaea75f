//! A shard whose state cannot be trusted. Its bodies can: a body is written once, and deleted when its message is finished.
//! So a body that the state does not know is a message that has lost its place, a *stray*.

use std::collections::BTreeMap;

use bytes::Bytes;
use cmq_engine::browse::Seen;
use cmq_engine::catalogue::Catalogue;
use cmq_engine::head::MessageHead;
use cmq_engine::message::{BodyRef, Slot};
use cmq_engine::row::RowKey;
use cmq_engine::shard::Stray;
use cmq_storage::offline::Image;
use cmq_storage::{StoreError, Tree};

use super::{GroupImage, read_chunk};
use crate::bodies::body;
use crate::log::entry::{self, Commands};
use crate::log::keys::KeyPrefix;

impl GroupImage {
    /// Gives a shard the queues of the catalogue, and frees what deleted and purged ones left behind.
    pub fn apply_catalogue(&mut self, image: &Image, catalogue: &Catalogue) {
        let finished = self.free_remains(image);
        self.finished.extend(finished);
        let Some(shard) = self.machine.shard_mut() else { return };
        let effects = shard.take_whole_catalogue(catalogue);
        self.closed.extend(effects.closed_chunks.into_iter().map(|(key, row)| (key, Bytes::from(row))));
        self.finished.extend(effects.dead_bodies);
        // Where the rows did not know of the end of a queue, they may not know of messages that left it before. So these are strays.
        self.free_remains(image);
    }

    /// Whether every message in the trash of a shard can be read.
    pub fn has_whole_trash(&self, image: &Image) -> bool {
        let Some(shard) = self.shard() else { return true };
        let mut is_whole = true;
        let check =
            |seen| is_whole &= matches!(seen, Seen::Message(it) if self.body(image, it.slot.body).is_ok());
        shard.survey_trash(|key| self.chunk(image, key), check);
        is_whole
    }

    /// Frees what deleted and purged queues left behind, and answers its bodies.
    pub(super) fn free_remains(&mut self, image: &Image) -> Vec<BodyRef> {
        let prefix = self.prefix();
        let Some(shard) = self.machine.shard_mut() else { return Vec::new() };
        shard.free_remains(|key| read_chunk(image, &self.closed, prefix, key))
    }

    /// The strays in the order of their sends, and the bodies of those that cannot be read. One of which no row tells counts as
    /// sent at `now_ms`.
    ///
    /// # Errors
    /// When the operating system refuses.
    pub fn strays(
        &mut self,
        image: &Image,
        is_known: impl Fn(BodyRef) -> bool,
        now_ms: u64,
    ) -> Result<(Vec<Stray>, Vec<BodyRef>), StoreError> {
        let prefix = self.prefix();
        self.finished.sort_unstable();
        let stray_of = |key: &[u8]| {
            KeyPrefix::body_of(key)
                .filter(|body| !is_known(*body) && self.finished.binary_search(body).is_err())
        };
        let (mut strays, mut unreadable) = (BTreeMap::new(), Vec::new());
        let gaps = image.salvage(Tree::Log, &prefix.first(), &prefix.end(), |key, row| {
            let Some(body) = stray_of(&key) else { return };
            let bytes = row.len().saturating_sub(body::PREFIX);
            let Ok(message) = body::read(row, &String::new) else { return unreadable.push(body) };
            let head = MessageHead::decode(&message.head).unwrap_or_default();
            let slot = Slot::new(body, bytes as u32, now_ms);
            strays.insert(
                body,
                Stray { queue: None, epoch: 0, slot, group: head.group, priority: 0, delay_ms: Some(0) },
            );
        });
        unreadable.extend(gaps.iter().filter_map(|gap| stray_of(gap.row()?)));
        if !strays.is_empty() {
            self.trace(image, &mut strays)?;
        }
        Ok((strays.into_values().collect(), unreadable))
    }

    /// Finds out where strays were last, from every version of a row that is still on disk.
    fn trace(&self, image: &Image, strays: &mut BTreeMap<BodyRef, Stray>) -> Result<(), StoreError> {
        let prefix = self.prefix();
        let mut note = |traces: Vec<Stray>| {
            for trace in traces {
                if let Some(stray) = strays.get_mut(&trace.slot.body) {
                    stray.learn(trace);
                }
            }
        };
        image.history(Tree::Log, &prefix.first(), &prefix.end(), |key, row| {
            if let Some((index, 0)) = KeyPrefix::log_position(key) {
                note(self.sent_in(row, index).unwrap_or_default());
            }
        })?;
        image.history(Tree::State, &prefix.first(), &prefix.end(), |key, row| {
            if let Ok(key) = RowKey::decode(KeyPrefix::strip(key)) {
                note(Stray::all_in_row(&key, row));
            }
        })
    }

    fn sent_in(&self, header: &Bytes, index: u64) -> Option<Vec<Stray>> {
        let read = entry::from_rows(header, self.id, index, |_| Ok(None)).ok().filter(entry::has_commands)?;
        let (entry, _) = entry::decode(&read.data, self.id, index).ok()?;
        let Commands::Shard(commands) = &entry.commands else { return None };
        Some(Stray::all_in_entry(commands, index, entry.stamp_ms))
    }

    /// Puts strays behind the other messages of their queues, which the shard must have.
    pub fn adopt(&mut self, strays: &[Stray]) {
        let Some(shard) = self.machine.shard_mut() else { return };
        for stray in strays {
            let closed = shard.adopt(stray).closed_chunks;
            self.closed.extend(closed.into_iter().map(|(key, row)| (key, Bytes::from(row))));
        }
    }
}
