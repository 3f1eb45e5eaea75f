//! Brings the messages that a shard knows in line with the bodies that can be read, and says what that costs.

mod known;

use std::collections::{BTreeMap, BTreeSet};

use cmq_base::output::Progress;
use cmq_engine::attributes::{MAX_MESSAGE_BYTES, QueueAttributes, QueueId, QueueSettings, RETENTION_SECONDS};
use cmq_engine::browse::{MessageState, MessageView, Seen};
use cmq_engine::catalogue::Catalogue;
use cmq_engine::chunk::ChunkKey;
use cmq_engine::message::{LaneId, QueueEpoch};
use cmq_replication::offline::{GroupImage, QUEUE_IDS_SKIPPED, manual_clock_ms};
use cmq_storage::offline::Image;
use cmq_storage::options::KEY_BYTES_MAX;
use cmq_storage::{StoreError, Tree};

use crate::inspect::volume::{Volume, is_in_trash_lane};
use known::Known;

/// Lost messages that are named one by one; beyond, they are only counted.
const NAMED_MAX: usize = 1_000;

/// What is lost.
#[derive(Debug, Default)]
pub(super) struct Losses {
    /// One line a message.
    pub(super) lines: Vec<String>,
    /// Why bodies cannot be read, each cause once.
    pub(super) causes: BTreeSet<String>,
    /// How many messages that are not deleted.
    pub(super) messages: u64,
    /// How many deleted ones that were kept for a rewind.
    pub(super) deleted: u64,
    /// Messages and queues that are kept, but not as they were.
    pub(super) saved: Vec<String>,
    /// What is wrong with tables, whether or not anything that is needed lies in them.
    pub(super) tables: Vec<String>,
    /// Chunks that need a substitute, by the position of their shard among the groups.
    pub(super) chunks: Vec<(usize, ChunkKey)>,
}

/// Looks at every message, takes the lost ones out of the state machines, and puts those back that have lost only their place.
pub(super) fn find(volume: &mut Volume, now_ms: u64) -> Result<Losses, StoreError> {
    let progress = &Progress::start("checking messages and tables");
    let Volume { node, image, groups, .. } = volume;
    // The time of queues never goes back, so it may be ahead of the clock.
    let now_ms =
        groups.iter().map(GroupImage::stamp_ms).fold(manual_clock_ms(image).unwrap_or(now_ms), u64::max);
    let (first, shards) = groups.split_first_mut().expect("a volume has a catalogue");
    let catalogue = first.machine.catalogue_mut().expect("the first group is the catalogue");
    let mut search = Search {
        image,
        progress,
        catalogue,
        shards: shards.len() as u16,
        shelter: None,
        losses: Losses::default(),
    };
    for shard in shards.iter().filter_map(GroupImage::shard) {
        for (epoch, attributes, begun) in shard.known_queues() {
            search.catalogue.keep_restored(epoch, shard.revision());
            search.keep_queue(epoch, attributes);
            search.catalogue.keep_orders(epoch.queue, begun);
        }
    }
    // A queue that only a shard knew has brought its dead-letter rule.
    search.catalogue.mend();
    for (at, group) in (1..).zip(shards) {
        let has_damaged_rows = image.may_lack_rows() || !group.damage_found.is_empty();
        group.look_for_chunks(image);
        let is_held = group.is_held_by(*node);
        let is_damaged = has_damaged_rows || !group.damage_found.is_empty() && lacks_places(group, image);
        if is_held && (is_damaged || search.finds_damaged_trash(group) || search.finds_repeated_bodies(group))
        {
            search.give_up_trash(group);
            group.give_up(&BTreeMap::new());
            group.apply_catalogue(image, search.catalogue);
            if image.may_lack_rows() {
                search.give_up_overdue(group, now_ms);
            }
            let known = Known::of(group, image);
            search.take_out_lost(at, group, Some(&known));
            search.put_back_strays(group, &known, now_ms)?;
        } else if is_held {
            search.take_out_lost(at, group, None);
        }
    }
    let mut losses = search.losses;
    losses.tables = image.damaged_tables()?.iter().map(ToString::to_string).collect();
    // A block may have been wrong before its file was written. Also where no group has its rows: a merge of tables reads them all.
    if losses.tables.is_empty() {
        for tree in [Tree::Log, Tree::State, Tree::Meta] {
            let gaps =
                image.salvage(tree, &[0], &[0xff; KEY_BYTES_MAX], |_, value| progress.add(value.len()));
            let blocks = gaps.iter().filter(|gap| gap.row().is_none());
            losses.tables.extend(blocks.map(|_| format!("a block of a table of {tree:?} cannot be read")));
        }
    }
    image.check_reads()?;
    if losses.lines.len() >= NAMED_MAX {
        losses.lines.push(format!("… {} messages in all", losses.messages + losses.deleted));
    }
    Ok(losses)
}

/// Whether a chunk outside the trash lanes cannot be read. Otherwise no body without a place may go back to a queue.
fn lacks_places(group: &GroupImage, image: &Image) -> bool {
    let mut lacks = false;
    group.survey(image, |seen| {
        lacks |= matches!(seen, Seen::Unknown { chunk, .. } if !is_in_trash_lane(group, &chunk));
    });
    lacks
}

struct Search<'a> {
    image: &'a Image,
    progress: &'a Progress,
    catalogue: &'a mut Catalogue,
    shards: u16,
    /// The queue for messages of which nothing tells where they were.
    shelter: Option<QueueId>,
    losses: Losses,
}

impl Search<'_> {
    fn name(&self, id: QueueId) -> String {
        self.catalogue.name_of(id).map_or_else(|| format!("number {}", id.0), str::to_owned)
    }

    fn keep_queue(&mut self, epoch: QueueEpoch, attributes: &QueueAttributes) {
        if self.catalogue.keep_queue(epoch, attributes, self.shards) {
            let (id, name) = (epoch.queue.0, self.name(epoch.queue));
            self.losses.saved.push(format!("queue number {id} has lost its name; it is called {name}"));
        }
    }

    fn lose(&mut self, line: impl FnOnce(&Self) -> String) {
        if self.losses.lines.len() < NAMED_MAX {
            let line = line(self);
            self.losses.lines.push(line);
        }
    }

    fn finds_damaged_trash(&mut self, group: &GroupImage) -> bool {
        let is_damaged = !group.has_whole_trash(self.image);
        let line = format!("messages in the trash of group {} cannot be read", group.id.0);
        self.losses.saved.extend(is_damaged.then_some(line));
        is_damaged
    }

    /// The trash does not outlive the repair of a shard whose rows cannot be trusted. What was on its way back becomes strays.
    fn give_up_trash(&mut self, group: &mut GroupImage) {
        let messages = group.machine.shard_mut().map_or(0, |shard| shard.give_up_trash(self.catalogue));
        if messages > 0 {
            self.lose(|_| {
                format!("{messages} messages in the trash of group {}; no undo brings them back", group.id.0)
            });
        }
    }

    /// Whether rows that can all be read contradict each other.
    fn finds_repeated_bodies(&mut self, group: &GroupImage) -> bool {
        let (count, id) = (Known::of(group, self.image).repeated(), group.id.0);
        let line = format!("{count} messages of group {id} have the body of another one; each is kept once");
        self.losses.saved.extend((count > 0).then_some(line));
        count > 0
    }

    /// Whether a queue is there, and would not let a message expire at once.
    fn keeps(&self, group: &GroupImage, queue: QueueId, sent_ms: u64, now_ms: u64) -> bool {
        let floor = group.shard().map(|shard| shard.retention_floor(queue)).unwrap_or_default();
        let attributes = self.catalogue.attributes_in_force(queue);
        attributes.is_some_and(|of| now_ms < floor.expires_ms(of.settings.retention_seconds, sent_ms))
    }

    /// Takes readable messages from places where they would expire at once. A lost row may have said that they moved, or are kept longer.
    fn give_up_overdue(&self, group: &mut GroupImage, now_ms: u64) {
        let mut overdue: BTreeMap<(QueueId, LaneId), BTreeSet<u64>> = BTreeMap::new();
        group.survey(self.image, |seen| {
            if let Seen::Message(MessageView { id, slot, state, .. }) = seen
                && !matches!(state, MessageState::Deleted | MessageState::Trashed { .. })
                && !self.keeps(group, id.queue.queue, slot.sent_ms, now_ms)
                && group.body(self.image, slot.body).is_ok()
            {
                overdue.entry((id.queue.queue, id.lane)).or_default().insert(id.sequence);
            }
        });
        group.give_up(&overdue);
    }

    /// `known` is given where rows of the state may be older than the bodies, or than each other.
    fn take_out_lost(&mut self, at: usize, group: &mut GroupImage, known: Option<&Known>) {
        let image = self.image;
        let mut gone: BTreeMap<(QueueId, LaneId), BTreeSet<u64>> = BTreeMap::new();
        let mut unreadable: BTreeMap<QueueId, u64> = BTreeMap::new();
        let (mut met, mut trashed) = (BTreeMap::new(), 0);
        group.survey(image, |seen| match seen {
            Seen::Message(message) => {
                let (id, body) = (message.id, message.slot.body);
                let is_deleted = message.state == MessageState::Deleted;
                let is_freed = || !is_deleted && image.is_deleted(Tree::Log, &group.prefix().body(body));
                if !known.is_some_and(|known| is_freed() || known.is_outdated(&message, &mut met)) {
                    let cause = match group.body(image, body) {
                        Ok(body) => return self.progress.add(body.len()),
                        Err(StoreError::Damaged { detail, .. }) => detail,
                        Err(error) => error.to_string(),
                    };
                    if self.losses.causes.len() < NAMED_MAX {
                        self.losses.causes.insert(cause);
                    }
                    let what = match message.state {
                        MessageState::Trashed { .. } => {
                            trashed += 1;
                            None
                        }
                        MessageState::Deleted => {
                            self.losses.deleted += 1;
                            Some("what a rewind could bring back with message")
                        }
                        _ => {
                            self.losses.messages += 1;
                            *unreadable.entry(id.queue.queue).or_default() += 1;
                            Some("message")
                        }
                    };
                    if let Some(what) = what {
                        self.lose(|search| {
                            let queue = search.name(id.queue.queue);
                            format!("{what} {} of queue {queue}", group.message_id(body))
                        });
                    }
                }
                gone.entry((id.queue.queue, id.lane)).or_default().insert(id.sequence);
            }
            // Their bodies are strays now, unless only trash lanes have lost chunks.
            Seen::Unknown { chunk, sequences } => {
                gone.entry((chunk.queue.queue, chunk.lane)).or_default().extend(sequences);
                self.losses.chunks.push((at, chunk));
            }
        });
        if trashed > 0 {
            self.losses.saved.push(format!(
                "{trashed} expired or discarded messages of group {} cannot be read; no undo brings them back",
                group.id.0
            ));
        }
        if !gone.is_empty() {
            group.give_up(&gone);
            group.count_corrupted(&unreadable);
        }
    }

    fn put_back_strays(
        &mut self,
        group: &mut GroupImage,
        known: &Known,
        now_ms: u64,
    ) -> Result<(), StoreError> {
        let (mut strays, unreadable) = group.strays(self.image, |body| known.has(body), now_ms)?;
        for body in unreadable {
            self.losses.messages += 1;
            self.lose(|_| {
                format!("message {}: its body and its place cannot be read", group.message_id(body))
            });
        }
        let roomy = QueueAttributes::from(QueueSettings {
            retention_seconds: *RETENTION_SECONDS.end(),
            max_message_bytes: *MAX_MESSAGE_BYTES.end(),
            ..QueueSettings::default()
        });
        let mut counts: BTreeMap<QueueId, u64> = BTreeMap::new();
        for stray in &mut strays {
            if let Some(queue) = stray.queue.filter(|queue| self.catalogue.name_of(*queue).is_none()) {
                self.keep_queue(QueueEpoch { queue, epoch: stray.epoch }, &roomy);
            }
            // If that queue is deleted, or would let it expire at once, the message may have left it before.
            let keeps = |queue: &QueueId| self.keeps(group, *queue, stray.slot.sent_ms, now_ms);
            let queue = stray.queue.filter(keeps).unwrap_or_else(|| {
                stray.slot.sent_ms = now_ms;
                self.shelter(&roomy)
            });
            stray.queue = Some(queue);
            *counts.entry(queue).or_default() += 1;
        }
        group.apply_catalogue(self.image, self.catalogue);
        group.adopt(&strays);
        for (queue, count) in counts {
            let (group, name) = (group.id.0, self.name(queue));
            let what = if self.shelter == Some(queue) {
                "queue; they go to the new queue"
            } else {
                "place; they go to the end of queue"
            };
            self.losses
                .saved
                .push(format!("{count} messages of group {group} have lost their {what} {name}"));
        }
        Ok(())
    }

    fn shelter(&mut self, attributes: &QueueAttributes) -> QueueId {
        *self.shelter.get_or_insert_with(|| {
            let queue = QueueId(self.catalogue.next_id().0.saturating_add(QUEUE_IDS_SKIPPED));
            self.catalogue.keep_queue(QueueEpoch { queue, epoch: 0 }, attributes, self.shards);
            queue
        })
    }
}
