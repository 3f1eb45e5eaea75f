//! Flow control for sends. Whatever is in flight to the followers is ahead of the next receive, and a client waits only seconds.
//!
//! Sends get entries only while a quorum can store all uncommitted bytes within 1.5 s, judging by earlier commits. So a slow link
//! holds back producers, and receives and deletes pass them.

use super::forwarder::CALL_WITHIN_MS;

/// Milliseconds within which an entry is to be committed.
///
/// Beyond it: sends wait. A shard admits what a majority stores in this time, and at least 256 KiB.
const COMMIT_MS: u64 = CALL_WITHIN_MS / 2;
/// How many times as much as was seen to work may follow. A link may turn slow while little is sent.
const GROWTH_MAX: u64 = 4;
/// Bytes that may be uncommitted however slow commits are.
const WINDOW_BYTES_MIN: usize = 256 << 10;

/// Bytes that may be uncommitted when a send gets an entry: as many as the network and the disks of the others take in [`COMMIT_MS`].
#[derive(Debug, Default)]
pub(super) struct Window(usize);

impl Window {
    /// Learns from an entry that was committed after so long, and made so many bytes uncommitted when it was proposed.
    pub(super) fn learn(&mut self, uncommitted: usize, took_ms: u64) {
        let bytes = (uncommitted as u64 * COMMIT_MS / took_ms.max(COMMIT_MS / GROWTH_MAX)) as usize;
        // A quick commit may have been small, and tells only what is possible at least.
        self.0 = if took_ms <= COMMIT_MS { self.0.max(bytes) } else { bytes };
    }

    /// Bytes that are left for sends.
    pub(super) fn room(&self, uncommitted: usize) -> usize {
        self.0.max(WINDOW_BYTES_MIN).saturating_sub(uncommitted)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// Sends for 30 s all that the window takes. Of the last 15 s: the longest commit, and the bytes a millisecond.
    fn on_link(window: &mut Window, bytes_per_ms: usize, round_trip_ms: usize) -> (usize, usize) {
        const BYTES: usize = 16 << 10;
        // When each is committed, when it was proposed, and what was uncommitted then.
        let mut entries = VecDeque::<(usize, usize, usize)>::new();
        let (mut free_us, mut longest_ms, mut committed) = (0, 0, 0);
        for now_ms in 0..30_000 {
            while let Some((_, since_ms, ahead)) = entries.pop_front_if(|(due_ms, ..)| *due_ms <= now_ms) {
                window.learn(ahead, (now_ms - since_ms) as u64);
                if now_ms >= 15_000 {
                    (longest_ms, committed) = (longest_ms.max(now_ms - since_ms), committed + BYTES);
                }
            }
            while window.room(entries.len() * BYTES) > 0 {
                free_us = free_us.max(1_000 * now_ms) + 1_000 * BYTES / bytes_per_ms;
                entries.push_back((free_us / 1_000 + round_trip_ms, now_ms, (entries.len() + 1) * BYTES));
            }
        }
        (longest_ms, committed / 15_000)
    }

    #[test]
    fn sends_fill_a_link_that_changes_and_hold_up_nobody_for_long() {
        for round_trip_ms in [1, 300, 600, 1_100] {
            let mut window = Window::default();
            for bytes_per_ms in [2_000, 500, 2_000] {
                let (longest_ms, rate) = on_link(&mut window, bytes_per_ms, round_trip_ms);
                let case = format!("{longest_ms} ms, {rate} of {bytes_per_ms} at {round_trip_ms} ms");
                assert!(longest_ms <= 1_700 && 10 * rate >= 9 * bytes_per_ms, "{case}");
            }
        }
    }
}
