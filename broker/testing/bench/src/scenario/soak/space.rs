//! The bound of the data folder by the live bytes. It holds at every look, also in a short run.

use super::watch::Watch;

const MIB: f64 = 1_048_576.0;

/// The tables may take so many times the live bytes, and [`TABLES_SLACK_BYTES`].
const LIVE_FACTOR: f64 = 2.0;
const TABLES_SLACK_BYTES: f64 = 256.0 * MIB;
/// The file that a broker keeps for a full volume.
const BALLAST_BYTES: f64 = 64.0 * MIB;
/// The largest WAL.
const WAL_BYTES_MAX: f64 = 256.0 * MIB;
/// Deleted messages count as live for so many seconds: the broker looks at its tables every ten.
const LAG_SECONDS: f64 = 30.0;

/// The bound in words.
pub(super) fn bound() -> String {
    format!(
        "Beside WAL and ballast, the data folder takes at most {LIVE_FACTOR} times the most live bytes of the last {LAG_SECONDS} s, plus {} MiB.",
        TABLES_SLACK_BYTES / MIB
    )
}

#[derive(Clone, Copy)]
struct Look {
    seconds: f64,
    disk_bytes: f64,
    wal_bytes: f64,
    live_bytes: f64,
}

/// How much of the bound the worst look takes.
pub(super) fn percent_of_bound(watch: &Watch) -> f64 {
    let look = |row: &Vec<f64>| {
        let [seconds, disk_bytes, wal_bytes, live_bytes] =
            ["seconds", "disk_bytes", "log_bytes", "live_bytes"].map(|name| {
                row[watch.columns.iter().position(|column| column == name).expect("it is a fixed column")]
            });
        Look { seconds, disk_bytes, wal_bytes, live_bytes }
    };
    worst_percent(&Vec::from_iter(watch.rows.iter().map(look)))
}

fn worst_percent(looks: &[Look]) -> f64 {
    let percent = |(at, look): (usize, &Look)| {
        let recent =
            looks[..=at].iter().rev().take_while(|earlier| look.seconds - earlier.seconds <= LAG_SECONDS);
        let live_bytes = recent.map(|earlier| earlier.live_bytes).fold(0.0, f64::max);
        let table_bytes = look.disk_bytes - look.wal_bytes.min(WAL_BYTES_MAX) - BALLAST_BYTES;
        100.0 * table_bytes / (LIVE_FACTOR * live_bytes + TABLES_SLACK_BYTES)
    };
    looks.iter().enumerate().map(percent).fold(0.0, f64::max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_space_of_a_backlog_may_stay_only_for_a_moment() {
        let look = |seconds: f64, tables: f64, live: f64| Look {
            seconds,
            disk_bytes: (tables + 128.0) * MIB + BALLAST_BYTES,
            wal_bytes: 128.0 * MIB,
            live_bytes: live * MIB,
        };
        let looks = [look(0.0, 512.0, 384.0), look(30.0, 512.0, 0.0), look(35.0, 512.0, 0.0)];
        assert_eq!((worst_percent(&looks[..2]), worst_percent(&looks)), (50.0, 200.0));
    }
}
