//! Bounds of the state machines, each with its reason.

/// Messages in one chunk row. A chunk of small messages is about 3 KiB on disk.
pub const CHUNK_MESSAGES: u64 = 512;
/// Bodies in one entry: the position takes 12 bits of a message id.
pub const ENTRY_BODIES_MAX: usize = 1 << 12;
/// Log indexes of a shard: the index takes 42 bits of a message id, enough for 14 years of 10,000 entries a second.
pub const LOG_INDEX_MAX: u64 = (1 << 42) - 1;
/// Messages that a lane ever takes: as many as bodies can be numbered.
pub const SEQUENCE_MAX: u64 = 1 << 54;
/// Bytes that one receive hands out at most, unless a single message is larger: sixteen messages of the largest default size.
pub const RECEIVE_BYTES_MAX: u32 = 1 << 20;
/// Shards of a Broker: the shard takes 9 bits of a message id.
///
/// Beyond it: the broker does not start, or refuses the membership change.
pub const SHARDS_MAX: u16 = (1 << 9) - 1;
/// Changes of the members whose stamps the catalogue keeps. They tell a broker that was away from one of another history.
pub const MEMBER_CHANGES_MAX: usize = 64;
/// Messages of one shard that are in flight; in engine version 1, delayed ones count too. They end by themselves. A queue may
/// have as many as it leaves free, so that a quiet one finds room beside any number of busy ones.
///
/// Beyond it: the caller gets a retryable error.
pub const HIDDEN_MAX: usize = 1_000_000;
/// So many more may be in flight. Delays can take days, and those of many queues could leave receives no room.
///
/// Beyond it: the caller gets a retryable error.
pub const IN_FLIGHT_RESERVE: usize = HIDDEN_MAX / 10;
/// Messages of a shard that were removed from the middle of a backlog, until the upgrade to engine version 6 is finished.
///
/// Beyond it: the admin API responds with status 503.
pub const HOLES_MAX: usize = 250_000;
/// Messages that one command discards, erases, moves or makes ready.
///
/// Beyond it: the next batch follows.
pub const TAKE_MESSAGES_MAX: usize = 1_024;
/// Seconds for which a shard keeps expired and discarded messages until it is told the broker's undo time.
pub(crate) const TRASH_SECONDS_AT_FIRST: u32 = 86_400;
/// Parts into which the expired and discarded messages of a queue are divided, about. One part gives way at a time.
pub(crate) const TRASH_SPANS: u64 = 8;
/// Lanes of such messages from which on a queue begins no further part.
pub(crate) const TRASH_SEGMENTS_MAX: usize = 128;
/// Places in a lane at which an old message follows a newer one, and whose age is known exactly.
///
/// Beyond it: neighbours count as old as the older one, and their messages expire when they are first in line.
pub const RUNS_MAX: usize = 16;
/// Messages of a lane that wait in memory after a lease, where a handle still finds them. Those beyond go to disk, as those
/// whose delay has ended do. Where messages move to a dead-letter queue by age, only [`RECORDS_CROWDED`] limits them.
pub const RETURNED_MAX: usize = 1_024;
/// Receives after which a message of a standard queue is parked, and lets those pass that wait in its lane. A few that always
/// fail would keep all consumers busy otherwise. A lane parks up to [`RETURNED_MAX`], beside those that have failed less often.
pub const RECEIVES_IN_FRONT: u32 = 3;
/// Messages of a shard that have state in memory and are not delayed, at which a lease that ends adds to it no more.
pub const RECORDS_CROWDED: usize = HIDDEN_MAX / 2;
/// Messages of a queue on one shard that are leased or wait for their retry. So one queue alone never makes a shard crowded.
///
/// Beyond it: receives wait, as they do at `maxInFlight`.
pub const OUT_MAX: usize = RECORDS_CROWDED / 2;
/// Messages of a queue on one shard whose receipt handles still work after an undo. They are stored in one row.
///
/// Beyond it: a message that was in flight is ready at once.
pub const CARRIED_LEASES_MAX: usize = 120_000;
/// Messages of a queue on one shard that have state in memory and are not delayed, at which no more are parked. They may stay parked
/// as long as a backlog lasts, and must not make the shard crowded.
pub const PARKED_RECORDS_MAX: usize = OUT_MAX / 2;
/// Message groups of a standard queue on one shard that get a lane of their own. A lane takes up to 5 KiB with its open chunk.
pub const OWN_LANES_MAX: usize = 20_000;
/// Lanes that all further groups of a standard queue share.
pub const SHARED_LANES: usize = 1_024;
/// Lanes that a redrive marks at once. Each is a row of the next checkpoint.
///
/// Beyond it: the other groups follow, with the messages that they hold by then.
pub const REDRIVE_LANES_MAX: usize = 4_096;
/// Message groups of one shard that hold messages, in engine version 1. Shared like [`HIDDEN_MAX`].
///
/// Beyond it: a send to a new group gets a retryable error.
pub const LANES_MAX: usize = 250_000;
/// Deduplication ids of one shard that are inside their window, in engine version 1. Shared like [`HIDDEN_MAX`].
///
/// Beyond it: the caller gets a retryable error.
pub const DEDUPLICATION_IDS_MAX: usize = 2_000_000;
/// Deduplication ids of a shard from which on those of messages that follow others are not added: the rest is for clients.
///
/// Beyond it: a call with `cmq.completes` succeeds, but its retry gets `ReceiptHandleIsInvalid`.
pub const FOLLOWER_IDS_MAX: usize = DEDUPLICATION_IDS_MAX / 4;
/// Receives of a FIFO queue that can be repeated, on one shard. Beyond it, an old one cannot be repeated any more. Each takes
/// about 100 bytes of memory, and 24 for each message.
pub const ATTEMPTS_MAX: usize = 1_000;
/// Schedules of a queue whose watermarks a shard keeps, the removed ones included.
pub const SCHEDULE_WATERMARKS_MAX: usize = 64;
/// The highest priority of a message; each has a lane of its own.
///
/// Beyond it: the caller gets `InvalidParameterValue`.
pub const PRIORITY_MAX: u8 = 9;
/// Milliseconds for which a deduplication id is remembered, and a receive can be repeated.
pub const DEDUPLICATION_WINDOW_MS: u64 = 300_000;
/// Milliseconds for which the first deduplication id waits to be forgotten after its window, so that many go at once.
pub const DEDUPLICATION_SLACK_MS: u64 = 60_000;
/// Timers, dropped messages and dead-letter moves that one operation handles; what is left waits for the next one.
pub const STEPS_MAX: usize = 1_024;
/// Lanes whose chunk pages one operation may touch.
pub const LANES_TOUCHED_MAX: usize = 16;
/// Changes of the catalogue in one command: every queue, every removal that is remembered, and every entry of the trash with its removal.
pub const CHANGES_MAX: usize =
    QUEUES_MAX + TOPICS_MAX + 2 * SUBSCRIPTIONS_MAX + REMOVALS_MAX + 2 * TRASH_ENTRIES_MAX;

/// Purges and deletions in the trash during a burst of them, before the older ones have given way.
///
/// Beyond it: a purge or deletion cannot be undone.
pub const TRASH_ENTRIES_MAX: usize = 10_000;
/// Removals of queues that the catalogue remembers for shards that are behind; a shard further behind gets everything.
pub const REMOVALS_MAX: usize = 65_536;
/// Deleted queues of which a shard remembers how many messages they held. Its totals count the earlier ones too.
pub const DELETED_QUEUES_MAX: usize = 64;
/// Rewinds of a queue that the catalogue remembers for shards that are behind. A shard further behind takes the older ones
/// as one, to the earliest of their starts.
pub const REWINDS_MAX: usize = 16;
/// Redrives of a queue that are remembered, with the latest one: as many as SQS lists.
pub const REDRIVES_MAX: usize = 10;
/// Users that the catalogue keeps of a queue or topic.
///
/// Beyond it: the one that was seen least lately is forgotten.
pub const USERS_MAX: usize = 32;
/// Milliseconds for which the last send or receive of a user is kept: 90 days.
pub const USER_KEPT_MS: u64 = 90 * 86_400_000;
/// Bytes of the name of a user.
///
/// Beyond it: the name is cut off.
pub const USER_NAME_BYTES_MAX: usize = 128;
/// Users that one command stores.
///
/// Beyond it: the next batch follows.
pub const NOTED_USERS_MAX: usize = 1_024;
/// Parts of the rewind time over which the deleted messages of a queue are spread: a rewind looks at the messages of one
/// segment at most that it does not bring back. A segment that began with few messages may span several parts.
pub const KEPT_SPANS: u64 = 32;
/// Lanes of deleted messages that a queue keeps at most; about 3 KiB of memory each.
pub const KEPT_SEGMENTS_MAX: usize = 64;
/// Slots over which the message groups of a FIFO queue spread; each has its shard for good.
pub const HOME_SLOTS: u64 = 1_024;
/// Queues of a Broker.
///
/// Beyond it: the caller gets code 4450, module 10220.
pub const QUEUES_MAX: usize = 10_000;
/// Topics of a Broker. Each costs as much as an empty queue.
///
/// Beyond it: the caller gets code 4450, or `TopicLimitExceeded`.
pub const TOPICS_MAX: usize = 10_000;
/// Subscriptions of a Broker. Each costs an empty queue, and a long poll at every member.
///
/// Beyond it: the caller gets code 4500, or `SubscriptionLimitExceeded`.
pub const SUBSCRIPTIONS_MAX: usize = 10_000;
/// Subscriptions of one topic: a publish makes a send for each.
///
/// Beyond it: the caller gets code 4500, or `SubscriptionLimitExceeded`.
pub const TOPIC_SUBSCRIPTIONS_MAX: usize = 1_000;
/// A topic's subscriptions times its message size limit: what one publish may have to store.
///
/// Beyond it: the caller gets code 4500, or `SubscriptionLimitExceeded`.
pub const FAN_OUT_BYTES_MAX: u64 = 256 << 20;
/// Bytes of the labels of a queue, names and texts together. SQS allows a policy of 8,192 bytes and 50 tags of 384
/// characters, which are 38,400 bytes where a letter takes two; the rest is for the smaller attributes.
///
/// Beyond it: the broker refuses the call.
pub const LABELS_BYTES_MAX: usize = 48 << 10;
/// Bytes of the labels of all queues. Every broker keeps them in memory.
///
/// Beyond it: the broker refuses the call.
pub const LABELS_ALL_BYTES_MAX: usize = 32 << 20;

/// How much of a shared `capacity` one of so many `tenants` may hold while all others hold `others`.
///
/// It gets 7/8 of what the others leave, so capacity is not tied up by idle tenants. The last eighth is divided equally,
/// with a part for a newcomer, so that several greedy tenants leave room too.
pub fn tenant_share(capacity: usize, others: usize, tenants: usize) -> usize {
    let reserve = capacity / 8;
    ((capacity - reserve).saturating_sub(others) / 8 * 7).max(reserve / (tenants + 1))
}

const _: () = assert!(STEPS_MAX >= LANES_TOUCHED_MAX);
