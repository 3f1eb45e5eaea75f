//! Counts in steps: a status that showed each message would be written all the time.

use cmq_admin::{QueueSummary, SourceStatus};

/// What is in a queue, coarsely.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Coarse {
    /// Messages that wait to be received, to two digits.
    pub backlog: i64,
    /// The longest wait of a message in one unit; nothing if none is due.
    pub oldest: Option<String>,
    /// Seconds that consumers need for 99 % of the messages, where some are late. In steps already.
    pub late_work_seconds: Option<u32>,
    /// Its source, exactly: the steps depend on what the status shows already.
    pub source: Option<SourceStatus>,
}

impl From<&QueueSummary> for Coarse {
    fn from(QueueSummary { counts, source, .. }: &QueueSummary) -> Self {
        Self {
            backlog: two_digits(counts.ready),
            oldest: counts.longest_wait_ms.map(|wait_ms| coarse_age(wait_ms / 1_000)),
            late_work_seconds: counts.late_work_seconds,
            source: source.clone(),
        }
    }
}

/// A number with all but its first two digits zero.
pub(crate) fn two_digits(number: u64) -> i64 {
    let unit = 10_u64.pow(number.max(1).ilog10().saturating_sub(1));
    i64::try_from(number / unit * unit).unwrap_or(i64::MAX)
}

/// An age in one unit, in steps that grow with it.
fn coarse_age(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{}s", seconds / 10 * 10),
        60..600 => format!("{}m", seconds / 60),
        600..3_600 => format!("{}m", seconds / 600 * 10),
        3_600..86_400 => format!("{}h", seconds / 3_600),
        _ => format!("{}d", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_two_digits() {
        let cases = [
            (0, 0),
            (9, 9),
            (10, 10),
            (99, 99),
            (100, 100),
            (119, 110),
            (98_765, 98_000),
            (u64::MAX, i64::MAX),
        ];
        for (number, expected) in cases {
            assert_eq!(two_digits(number), expected, "{number}");
        }
    }

    #[test]
    fn ages_have_one_unit() {
        for (seconds, expected) in
            [(0, "0s"), (47, "40s"), (60, "1m"), (3_599, "50m"), (7_300, "2h"), (86_400 * 9, "9d")]
        {
            assert_eq!(coarse_age(seconds), expected, "{seconds}");
        }
    }
}
