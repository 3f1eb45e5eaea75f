//! What the state of a queue costs in resident memory, with the slack of trees and of the allocator.
//!
//! These estimates decide only whether a broker admits a send. Applying never reads them, so they can change without a new engine
//! version. `bench ceilings` compares them with the real process.

/// A message group without its name and slots: the lane, and its entries in five trees.
pub const GROUP_BYTES: usize = 344;
/// A delayed message, with its share of tombstones.
pub const DELAY_BYTES: usize = 40;
/// A deduplication id.
pub const ID_BYTES: usize = 48;
/// A deduplication id that engine version 1 stored.
pub(crate) const ID_ROW_BYTES: usize = 190;
/// The tables of a lane that has records.
pub(crate) const RECORD_TABLES_BYTES: usize = 192;
/// The holes of a group within one chunk.
pub(crate) const HOLES_BYTES: usize = 144;
/// A record that is not delayed, without its timer.
pub(crate) const RECORD_BYTES: usize = 110;
/// A timer, with the overhead of the record or the block of delays that it belongs to.
pub(crate) const TIMER_BYTES: usize = 130;
/// A message in the open chunk of a group.
pub(crate) const SLOT_BYTES: usize = 12;
/// The slots of a batch that came back. Packing allocates them without slack.
pub(crate) const PACKED_BATCH_BYTES: usize = 192;
/// A message in flight at most: the only one of its group.
pub(crate) const IN_FLIGHT_BYTES: usize = RECORD_BYTES + TIMER_BYTES + RECORD_TABLES_BYTES;
/// A shared lane whose open chunk is half full.
pub(crate) const SHARED_LANE_BYTES: usize = 2_048;

const _: () = assert!(size_of::<crate::lane::Lane>() <= 144, "a larger lane needs a larger GROUP_BYTES");
