//! A group read from a volume that nobody serves: its state at the checkpoint, the log behind it as far as it goes, and
//! what of both cannot be read.

mod anew;
mod members;
mod show;
mod strays;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bytes::Bytes;
use cmq_engine::attributes::{QueueAttributes, QueueId};
use cmq_engine::browse::Seen;
use cmq_engine::chunk::{Chunk, ChunkKey, Pages};
use cmq_engine::codec::DecodeError;
use cmq_engine::command::{Command, StaleHandle};
use cmq_engine::limits::SHARDS_MAX;
use cmq_engine::message::{BodyRef, QueueEpoch};
use cmq_engine::row::RowKey;
use cmq_engine::version::{ENGINE_VERSIONS, EngineVersion};
use cmq_storage::offline::{Gap, Image};
use cmq_storage::{ScanLimit, Store, StoreError, Tree};
use raft::eraftpb::{ConfState, EntryType};

use crate::GroupId;
use crate::bodies::body;
use crate::integrity::tails::Tail;
use crate::log::entry::{self, Commands};
use crate::log::keys::{self, KeyPrefix};
use crate::log::{Progress, decode_hard_state};
use crate::membership::roles::Roles;
use crate::membership::upgrade::check_engine;
use crate::state::machine::Machine;

pub use anew::{EPOCHS_SKIPPED, QUEUE_IDS_SKIPPED, clock_row_at, manual_clock_ms, shards_row};
pub use show::EntryRead;

/// Rows that are looked at for an entry behind the end of the log.
const BEYOND: ScanLimit = ScanLimit { rows: 1, bytes: 1 };

/// A row or a range of rows that cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The row, or the rows between which it is.
    pub place: String,
    /// What is wrong.
    pub detail: String,
}

/// One group of a volume.
#[derive(Debug)]
pub struct GroupImage {
    /// The group.
    pub id: GroupId,
    /// Which copy of its data is valid.
    pub incarnation: u32,
    /// The members after the newest entry; none: their row cannot be read, or is not written yet.
    pub members: ConfState,
    /// Their roles.
    pub roles: Roles,
    /// Term, vote and commit index; None: the row cannot be read.
    pub hard_state: Option<(u64, u64, u64)>,
    /// Index and term of the checkpoint.
    pub checkpoint: Tail,
    /// Index and term of the newest entry that was replayed.
    pub last: Tail,
    /// Bytes of header rows and bodies behind the checkpoint.
    pub tail_bytes: u64,
    /// What cannot be used.
    pub damage_found: Vec<Damage>,
    /// The state machine, for a repair to read and correct.
    pub machine: Machine,
    closed: HashMap<ChunkKey, Bytes>,
    /// Bodies of finished messages, which may still be there.
    finished: Vec<BodyRef>,
}

/// The number of shards; if its row cannot be read or may be old, the newest that has rows.
///
/// # Errors
/// When the storage fails.
pub fn shards(image: &Image) -> (u16, Option<Damage>) {
    let row = image.get(Tree::Meta, keys::SHARDS);
    let stored = row.iter().flatten().find_map(|row| row[..].try_into().ok()).map(u16::from_be_bytes);
    if let Some(stored) = stored.filter(|_| !image.may_lack_rows()) {
        return (stored, None);
    }
    let has_rows = |group: &u16| {
        let prefix = KeyPrefix { group: GroupId(*group), incarnation: 0 };
        let end = KeyPrefix { group: GroupId(group + 1), incarnation: 0 }.first();
        // What cannot be read is there.
        let has_rows =
            |tree| image.scan(tree, &prefix.first(), &end, BEYOND).map_or(true, |rows| !rows.is_empty());
        has_rows(Tree::State) || has_rows(Tree::Log)
    };
    let newest = (1..=SHARDS_MAX).rev().find(has_rows).unwrap_or(0);
    if let Some(stored) = stored {
        return (stored.max(newest), None);
    }
    let detail = row.map_or_else(|error| error.to_string(), |_| "the row is missing".to_owned());
    (newest, Some(Damage { place: "the number of shards".to_owned(), detail }))
}

impl GroupImage {
    /// Reads a group. `attributes` knows those of a queue whose row is lost.
    ///
    /// # Errors
    /// When it takes another program to read it. What is damaged is in `damage_found`.
    pub fn read(
        image: &Image,
        id: GroupId,
        attributes: &BTreeMap<QueueId, QueueAttributes>,
    ) -> Result<Self, StoreError> {
        let mut damage_found = Vec::new();
        let place = |what: &str| format!("{what} of group {}", id.0);
        let progress = read_meta(image, &keys::progress(id), Progress::decode).unwrap_or_else(|detail| {
            damage_found.push(Damage { place: place("progress"), detail });
            None
        });
        let is_new = progress.is_none() && damage_found.is_empty();
        let progress = progress.unwrap_or_else(|| Progress {
            incarnation: if is_new && !image.may_lack_rows() { 0 } else { newest_incarnation(image, id) },
            ..Progress::default()
        });
        let (hard_state, hard_state_damage) = match read_meta(image, &keys::hard_state(id), decode_hard_state)
        {
            Ok(state) => (state, None),
            Err(detail) => (None, Some(Damage { place: place("hard state"), detail })),
        };
        let mut group = Self {
            id,
            incarnation: progress.incarnation,
            members: progress.members,
            roles: progress.roles,
            hard_state: hard_state.map(|state| (state.term, state.vote, state.commit)),
            checkpoint: progress.applied.into(),
            last: progress.applied.into(),
            tail_bytes: 0,
            damage_found,
            machine: Machine::new(id),
            closed: HashMap::new(),
            finished: Vec::new(),
        };
        if let Ok(Some(row)) = image.get(Tree::State, &group.prefix().row(&RowKey::Machine))
            && let Ok(ruling) = EngineVersion::of_row(&row)
        {
            check_engine(id, &ruling, &ENGINE_VERSIONS)?;
        }
        group.restore(image, attributes);
        let is_certain = is_new || group.damage_found.is_empty();
        // A replay does not need the hard state.
        group.damage_found.extend(hard_state_damage);
        let next = group.prefix().header(group.last.0 + 1);
        // Without the row of progress nobody knows where the checkpoint is.
        if !is_certain && (group.last.0 == 0 || !matches!(image.get(Tree::Log, &next), Ok(None))) {
            let detail =
                "the entries since the last checkpoint are not applied to a damaged state".to_owned();
            group.damage_found.push(Damage { place: place("log"), detail });
        }
        // Commands name messages by their places, and queues get the next number: on rows of another time they would hit the wrong
        // ones. A shard needs no commands, for its bodies tell which messages there are. The catalogue does, and a header row that its
        // checkpoint would have deleted tells that this is lost.
        let lacks_checkpoint = || {
            let truncated = group.prefix().header(progress.truncated.index);
            !matches!(image.get(Tree::Log, &truncated), Ok(None))
        };
        let applies = !image.has_gaps() || id == GroupId::CATALOGUE && !lacks_checkpoint();
        if is_certain && let Err(error) = group.replay(image, applies) {
            if matches!(error, StoreError::NewerEngine { .. }) {
                return Err(error);
            }
            group.damage_found.push(Damage {
                place: format!("log of group {}, entry {}", id.0, group.last.0 + 1),
                detail: error.to_string(),
            });
        }
        if let Some((_, _, commit)) = group.hard_state
            && commit > group.last.0
            && is_certain
        {
            let detail =
                format!("entry {commit} was committed, entry {} is the last that can be used", group.last.0);
            group.damage_found.push(Damage { place: place("log"), detail });
        }
        Ok(group)
    }

    /// The prefix of all its keys.
    pub fn prefix(&self) -> KeyPrefix {
        KeyPrefix { group: self.id, incarnation: self.incarnation }
    }

    fn restore(&mut self, image: &Image, attributes: &BTreeMap<QueueId, QueueAttributes>) {
        let prefix = self.prefix();
        let (machine, damage_found) = (&mut self.machine, &mut self.damage_found);
        let gaps = image.salvage(Tree::State, &prefix.first(), &prefix.chunks(), |key, row| {
            let decoded = RowKey::decode(KeyPrefix::strip(&key));
            let restored = decoded.clone().and_then(|key| machine.restore(&key, &row));
            let Err(error) = restored else { return };
            let place = match &decoded {
                Ok(key) => format!("state of group {}, {}", prefix.group.0, row_name(key)),
                Err(_) => format!("state of group {}, a row without a proper key", prefix.group.0),
            };
            let cost = decoded.as_ref().map_or("", hidden_cost);
            damage_found.push(Damage { place, detail: format!("{error}{cost}") });
            if let Ok(RowKey::Queue(epoch)) = decoded
                && let Machine::Shard(shard) = &mut *machine
                && let Some(attributes) = attributes.get(&epoch.queue)
            {
                shard.restore_without_row(epoch, attributes.clone());
            }
        });
        self.damage_found.extend(gaps.iter().map(|gap| gap_damage(gap, self.id)));
        if let Machine::Shard(shard) = &mut self.machine {
            for queue in shard.ensure_default_lanes() {
                self.damage_found.push(Damage {
                    place: format!("state of group {}, lane 0 of queue {}", self.id.0, queue.0),
                    detail: "the row is missing: its messages without a group have lost their places"
                        .to_owned(),
                });
            }
        }
        if let Machine::Catalogue(catalogue) = &mut self.machine {
            catalogue.mend();
        }
        self.machine.finish_restore();
    }

    /// Replays the entries behind the checkpoint, up to the first that cannot be. Unless it `applies` commands, only members change.
    fn replay(&mut self, image: &Image, applies: bool) -> Result<(), StoreError> {
        let prefix = self.prefix();
        loop {
            let index = self.last.0 + 1;
            let Some(row) = image.get(Tree::Log, &prefix.header(index))? else { break };
            let mut bytes = row.len() as u64;
            let read = entry::from_rows(&row, self.id, index, |position| {
                // The bodies are looked at by themselves: one that is lost is no reason to lose the entry.
                let body =
                    image.get(Tree::Log, &prefix.body(BodyRef { index, position })).unwrap_or_default();
                bytes += body.as_ref().map_or(0, |body| body.len() as u64);
                Ok(body)
            })?;
            if entry::has_commands(&read) {
                let (decoded, _) = entry::decode(&read.data, self.id, index)?;
                // An entry that ends half-way has bodies too.
                self.last = (index, read.term);
                if applies {
                    self.apply(&decoded, index, image)?;
                }
            } else if read.get_entry_type() != EntryType::EntryNormal {
                let change = entry::change_of_members(&read, self.id)?;
                self.change_members(&change);
                self.roles.apply(&change, index);
            }
            self.last = (index, read.term);
            self.tail_bytes += bytes;
        }
        let next = image.scan(Tree::Log, &prefix.header(self.last.0 + 1), &prefix.end(), BEYOND)?;
        match next.first().and_then(|(key, _)| KeyPrefix::log_position(key)) {
            Some((index, _)) => Err(StoreError::Damaged {
                place: format!("log of group {}", self.id.0),
                detail: format!("entry {} is missing, rows of entry {index} are there", self.last.0 + 1),
            }),
            None => Ok(()),
        }
    }

    fn apply(&mut self, entry: &entry::Entry, index: u64, image: &Image) -> Result<(), StoreError> {
        let prefix = self.prefix();
        let entry::Entry { dispositions, operations, .. } = entry;
        let mut first = BodyRef { index, position: 0 };
        match (&entry.commands, &mut self.machine) {
            (Commands::Catalogue(commands), Machine::Catalogue(catalogue)) => {
                for command in commands.iter().chain(operations.iter().map(|(_, operation)| operation)) {
                    _ = catalogue.apply(command, entry.stamp_ms);
                }
            }
            (Commands::Shard(commands), Machine::Shard(shard)) => {
                for command in commands {
                    let mut pages = Pages::default();
                    for key in shard.prefetch(command, entry.stamp_ms) {
                        let Some(chunk) = read_chunk(image, &self.closed, prefix, &key) else {
                            // Ends what the first phase has begun.
                            let nothing =
                                Command::Delete { deliveries: Vec::new(), stale: StaleHandle::Refuse };
                            shard.apply(&nothing, first, &Pages::default());
                            return Err(StoreError::Damaged {
                                place: chunk_name(&key),
                                detail: "the entry needs it, and it cannot be read".to_owned(),
                            });
                        };
                        pages.insert(key, Arc::new(chunk));
                    }
                    let (outcome, effects) = shard.apply(command, first, &pages);
                    shard.await_confirmations(&outcome);
                    let closed = effects.closed_chunks.into_iter();
                    self.closed.extend(closed.map(|(key, row)| (key, Bytes::from(row))));
                    self.finished.extend(effects.dead_bodies);
                    first.position += command.bodies() as u16;
                }
                let closed = dispositions.iter().flat_map(|it| shard.dispose(it).closed_chunks);
                self.closed.extend(closed.map(|(key, row)| (key, Bytes::from(row))));
            }
            _ => {}
        }
        Ok(())
    }

    /// A closed chunk; None when it cannot be read.
    pub fn chunk(&self, image: &Image, key: &ChunkKey) -> Option<Chunk> {
        read_chunk(image, &self.closed, self.prefix(), key)
    }

    /// Visits every message of a shard; see [`cmq_engine::shard::Shard::survey`].
    pub fn survey(&self, image: &Image, visit: impl FnMut(Seen)) {
        if let Some(shard) = self.shard() {
            shard.survey(|key| self.chunk(image, key), visit);
        }
    }

    /// Adds the chunks that cannot be read to `damage_found`.
    pub fn look_for_chunks(&mut self, image: &Image) {
        let mut found = Vec::new();
        self.survey(image, |seen| {
            if let Seen::Unknown { chunk, sequences } = seen {
                found.push(Damage {
                    place: format!("state of group {}, {}", self.id.0, chunk_name(&chunk)),
                    detail: format!("the places of up to {} messages cannot be read", sequences.len()),
                });
            }
        });
        self.damage_found.extend(found);
    }

    fn chunk_row(&self, image: &Image, key: &ChunkKey) -> Option<Bytes> {
        chunk_row(image, &self.closed, self.prefix(), key)
    }

    /// The bytes of a message.
    ///
    /// # Errors
    /// When its row is missing or damaged.
    pub fn body(&self, image: &Image, body: BodyRef) -> Result<Bytes, StoreError> {
        let place = || self.prefix().body_name(body);
        let row = image
            .get(Tree::Log, &self.prefix().body(body))?
            .ok_or_else(|| StoreError::Damaged { place: place(), detail: "the row is missing".to_owned() })?;
        Ok(body::read(row, &place)?.text)
    }
}

/// A row of the meta tree if it is there, or why it cannot be read.
fn read_meta<R>(
    image: &Image,
    key: &[u8],
    decode: fn(&[u8]) -> Result<R, DecodeError>,
) -> Result<Option<R>, String> {
    let row = image.get(Tree::Meta, key).map_err(|error| error.to_string())?;
    row.map(|row| decode(&row)).transpose().map_err(|error| error.to_string())
}

/// The newest copy of a group that has a state. Each snapshot makes another.
fn newest_incarnation(image: &Image, group: GroupId) -> u32 {
    let end = KeyPrefix { group: GroupId(group.0 + 1), incarnation: 0 }.first();
    let later = KeyPrefix { group, incarnation: 1 }.first();
    let newest_in = |tree| {
        let mut last = None;
        let gaps = image.salvage(tree, &later, &end, |key, _| last = Some(key));
        let last = gaps.iter().filter_map(Gap::row).chain(&last).max();
        (last.and_then(|key| KeyPrefix::incarnation_of(key)), gaps.is_empty())
    };
    match newest_in(Tree::State) {
        // A small state fits into one damaged block.
        (None, false) => newest_in(Tree::Log).0.unwrap_or(0),
        (newest, _) => newest.unwrap_or(0),
    }
}

fn read_chunk(
    image: &Image,
    closed: &HashMap<ChunkKey, Bytes>,
    prefix: KeyPrefix,
    key: &ChunkKey,
) -> Option<Chunk> {
    Chunk::decode(&chunk_row(image, closed, prefix, key)?).ok()
}

fn chunk_row(
    image: &Image,
    closed: &HashMap<ChunkKey, Bytes>,
    prefix: KeyPrefix,
    key: &ChunkKey,
) -> Option<Bytes> {
    if let Some(row) = closed.get(key) {
        return Some(row.clone());
    }
    image.get(Tree::State, &prefix.row(&RowKey::Chunk(*key))).ok()?
}

/// What a row of a state machine is called in reports.
pub fn row_name(key: &RowKey) -> String {
    let queue = |epoch: &QueueEpoch| format!("queue {}", epoch.queue.0);
    match key {
        RowKey::Machine => "the row of the machine itself".to_owned(),
        RowKey::Queue(epoch) => format!("the row of {}", queue(epoch)),
        RowKey::Lane(epoch, lane) => format!("lane {} of {}", lane.0, queue(epoch)),
        RowKey::Records(epoch, lane, number) => {
            format!("records of chunk {number} of lane {} of {}", lane.0, queue(epoch))
        }
        RowKey::Deduplication(epoch, _) => format!("a deduplication id of {}", queue(epoch)),
        RowKey::DeduplicationBlock(epoch, _) => format!("a block of deduplication ids of {}", queue(epoch)),
        RowKey::Chunk(key) => chunk_name(key),
    }
}

fn chunk_name(key: &ChunkKey) -> String {
    format!("chunk {} of lane {} of queue {}", key.number, key.lane.0, key.queue.queue.0)
}

/// What may be lost with a row, and shows in no count of a repair.
fn hidden_cost(key: &RowKey) -> &'static str {
    match key {
        RowKey::Records(..) => " (delays may end at once)",
        _ => "",
    }
}

fn gap_damage(gap: &Gap, group: GroupId) -> Damage {
    let name = |key: &Bytes| match RowKey::decode(KeyPrefix::strip(key)) {
        Ok(key) => row_name(&key),
        Err(_) => "the start".to_owned(),
    };
    if let Some(key) = gap.row() {
        let place = format!("state of group {}, {}", group.0, name(key));
        let cost = RowKey::decode(KeyPrefix::strip(key)).as_ref().map_or("", hidden_cost);
        return Damage { place, detail: format!("its value in the log is damaged{cost}") };
    }
    let before = gap.before.as_ref().map_or_else(|| "the end".to_owned(), name);
    Damage {
        place: format!("state of group {}, between {} and {before}", group.0, name(&gap.after)),
        detail: "a block of a table cannot be read".to_owned(),
    }
}
