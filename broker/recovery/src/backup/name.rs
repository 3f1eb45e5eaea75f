//! Names of backups in a folder, which sort by time: `20300131T030000.000Z-<cluster id>.backup`.

use cmq_replication::backup::format::Beginning;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;
use time::{Duration, OffsetDateTime, PrimitiveDateTime};

const TIME: &[BorrowedFormatItem<'_>] =
    format_description!("[year][month][day]T[hour][minute][second].[subsecond digits:3]Z");
const ENDING: &str = ".backup";
/// By so much the clock that named a backup may be ahead of this one.
const AHEAD_MAX: Duration = Duration::HOUR;

/// The name of the backup that begins so. It comes after the `older` ones of its cluster, also if the broker's clock is behind: the
/// order of names decides what is restored and what is deleted. One that [`is_ahead`] does not count, or all later ones would be.
pub(super) fn of<'a>(beginning: &Beginning, older: impl Iterator<Item = &'a String>) -> String {
    let Beginning { made_ms, cluster_id, .. } = *beginning;
    let now = OffsetDateTime::from_unix_timestamp_nanos(i128::from(made_ms) * 1_000_000);
    let mut date = now.unwrap_or(OffsetDateTime::UNIX_EPOCH);
    for name in older.filter(|name| cluster(name) == Some(cluster_id)) {
        let Some(later) = made(name).filter(|made| *made >= date) else { continue };
        eprintln!("{name} is dated later than the broker's clock shows: check the clocks");
        if !is_ahead(name) {
            date = later + Duration::MILLISECOND;
        }
    }
    format!("{}-{cluster_id:032x}{ENDING}", date.format(TIME).expect("a time has all these parts"))
}

/// The name under which a foreign file is kept. It is not that of a backup, so nothing prunes the file or restores it unasked.
pub(super) fn kept(name: &str) -> String {
    format!("{name}.kept-{}", OffsetDateTime::now_utc().format(TIME).expect("a time has all these parts"))
}

/// Whether a backup is dated in the future, so that its name does not tell its age.
pub(super) fn is_ahead(name: &str) -> bool {
    made(name).is_some_and(|made| made > OffsetDateTime::now_utc() + AHEAD_MAX)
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
