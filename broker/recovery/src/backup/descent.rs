//! Which cluster was restored from which. The id of a restored cluster tells, and so does the name of each of its backups: a choice among
//! backups needs neither their content nor a private key.
//!
//! ```text
//! 40 random bits | 44 bits of the parent's id | 44 bits: Unix milliseconds of the restore
//! ```
//! Any other id is random, also that of a cluster which a release before 0.6 restored. It descends from none.

use cmq_replication::backup::format::Beginning;

const FIELD_BITS: u32 = 44;
const FIELD: u128 = (1 << FIELD_BITS) - 1;

/// The id of a cluster that is restored from this backup now.
pub(crate) fn child_of(backup: &Beginning, now_ms: u64, random: u128) -> u128 {
    // This clock may be behind the one that dated the backup.
    let restored_ms = u128::from(now_ms.max(backup.made_ms));
    (random << (2 * FIELD_BITS)) | (mark(backup.cluster_id) << FIELD_BITS) | (restored_ms & FIELD)
}

/// Whether `child` has taken the place of `parent`, whose newest backup is of `newest_ms`. If the parent made one after the restore, as it
/// does after a drill, both have gone their own way.
pub(super) fn succeeds(child: u128, parent: u128, newest_ms: i128) -> bool {
    child != parent
        && (child >> FIELD_BITS) & FIELD == mark(parent)
        && newest_ms <= (child & FIELD).cast_signed()
}

/// All bits count, because clusters that were restored from one parent have most of theirs in common.
fn mark(id: u128) -> u128 {
    (id ^ (id >> FIELD_BITS) ^ (id >> (2 * FIELD_BITS))) & FIELD
}
