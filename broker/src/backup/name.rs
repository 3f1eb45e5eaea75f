//! Names of backups in a folder, which sort by time: `20300131T030000.000Z-<cluster id>.backup`.

use time::format_description::BorrowedFormatItem;
use time::macros::format_description;
use time::{OffsetDateTime, PrimitiveDateTime};

use crate::replication::copy::format::Beginning;

const TIME: &[BorrowedFormatItem<'_>] =
    format_description!("[year][month][day]T[hour][minute][second].[subsecond digits:3]Z");
const ENDING: &str = ".backup";

/// The name of the backup that begins so.
pub(super) fn of(Beginning { made_ms, cluster_id, .. }: &Beginning) -> String {
    let made = OffsetDateTime::from_unix_timestamp_nanos(i128::from(*made_ms) * 1_000_000);
    let made = made.unwrap_or(OffsetDateTime::UNIX_EPOCH).format(TIME).expect("a time has all these parts");
    format!("{made}-{cluster_id:032x}{ENDING}")
}

/// When a backup was made; none for a name that was not given here.
pub(super) fn made(name: &str) -> Option<OffsetDateTime> {
    Some(PrimitiveDateTime::parse(name.split_once('-')?.0, TIME).ok()?.assume_utc())
}

/// The cluster that a backup is of; none for a name that was not given here.
pub(super) fn cluster(name: &str) -> Option<u128> {
    made(name)?;
    let (_, cluster) = name.strip_suffix(ENDING)?.split_once('-')?;
    u128::from_str_radix(cluster, 16).ok().filter(|id| format!("{id:032x}") == cluster)
}
