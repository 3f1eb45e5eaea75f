//! When a newer engine version comes into force: once every member has known it for so long that nobody goes back to an older
//! program any more. The leader of the catalogue decides it, and the shards follow.
//!
//! Every member runs a timer of its own, stores it on its volume and sends it in its pulses. The lowest one counts. So the wait survives
//! restarts and changes of leader, and a rollback starts it again even if some members were down and missed it.
//!
//! The engine version defines what commands mean, so it is part of each group's state, and a newer program behaves like the older ones
//! until a log entry raises it. The wait is a day by default (`--upgrade-wait`), and an admin request ends it at once. After that an
//! older program refuses the data, and names the one to use. A version below [`SERVED_SINCE`] gets no wait: the broker
//! makes that request itself when it starts.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use bytes::Bytes;
use cmq_engine::faults::{self, Fault};
use cmq_engine::version::{EngineVersion, SERVED_SINCE};
use cmq_storage::StoreError;

use crate::leadership::pulse::PRESENT_MS;
use crate::{GroupId, NodeId};

/// Hours for which all members know a version before it comes into force, by default.
pub const UPGRADE_WAIT_HOURS: u64 = 24;
/// Parts of the wait, the last of which a restart costs: a quarter of an hour of a day.
const PARTS: u64 = 96;
/// Milliseconds after a start for which a new cluster waits to learn the versions of all its founders.
const FOUNDERS_WITHIN_MS: u64 = 30_000;

/// What a newer engine version waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EngineWait {
    /// The newer version.
    pub version: u32,
    /// Milliseconds for which all members have yet to know it.
    pub left_ms: u64,
    /// The members that do not know it, or are not there.
    pub members: Vec<NodeId>,
}

/// For how long all members have known a version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Timer {
    version: u32,
    elapsed_ms: u64,
}

/// The latest pulse of another member.
#[derive(Clone, Copy, Debug)]
struct Peer {
    /// The newest version that its program knows.
    version: u32,
    /// What its timer shows.
    elapsed_ms: u64,
    heard_ms: u64,
}

/// What a node knows of the versions that the members know. All times are monotonic milliseconds.
#[derive(Debug)]
pub(crate) struct Upgrade {
    /// The versions that this program knows.
    known: RangeInclusive<u32>,
    wait_ms: u64,
    started_ms: u64,
    /// The other members; None: not heard since the start, so it may run any program.
    peers: BTreeMap<NodeId, Option<Peer>>,
    timer: Timer,
    /// When the timer last advanced. None: it is paused until every member was heard.
    advanced_ms: Option<u64>,
    /// The timer as it is on the volume.
    stored: Timer,
}

impl Upgrade {
    /// Resumes from the `row` that [`Upgrade::row_to_keep`] gave before a restart.
    pub(crate) fn open(known: RangeInclusive<u32>, wait_ms: u64, row: Option<&[u8]>, now_ms: u64) -> Self {
        let decode = |row: &[u8]| {
            let (version, elapsed_ms) = row.split_first_chunk()?;
            let elapsed_ms = u64::from_be_bytes(elapsed_ms.try_into().ok()?);
            Some(Timer { version: u32::from_be_bytes(*version), elapsed_ms })
        };
        let stored = row.and_then(decode).unwrap_or_default();
        Self {
            known,
            wait_ms,
            started_ms: now_ms,
            peers: BTreeMap::new(),
            timer: stored,
            advanced_ms: None,
            stored,
        }
    }

    /// Notes the newest version that another member knows, and what its timer shows.
    pub(crate) fn hear(&mut self, member: NodeId, version: u32, elapsed_ms: u64, now_ms: u64) {
        self.peers.insert(member, Some(Peer { version, elapsed_ms, heard_ms: now_ms }));
    }

    /// Advances the timer, given the `others` that are members now. It starts again when the version changes that all of them know.
    pub(crate) fn advance(&mut self, others: &BTreeSet<NodeId>, now_ms: u64) {
        self.peers.retain(|member, _| others.contains(member));
        others.iter().for_each(|member| _ = self.peers.entry(*member).or_default());
        let has_heard_all = self.peers.values().all(Option::is_some);
        let version = self.common_version();
        if version < self.timer.version || has_heard_all && version > self.timer.version {
            self.timer = Timer { version, elapsed_ms: 0 };
        } else if let Some(advanced_ms) = self.advanced_ms {
            self.timer.elapsed_ms += now_ms - advanced_ms;
        }
        self.advanced_ms = has_heard_all.then_some(now_ms);
    }

    /// The newest version that this node and all members that it has heard know.
    fn common_version(&self) -> u32 {
        let versions = self.peers.values().flatten().map(|peer| peer.version);
        let common = if faults::is_active(Fault::EngineRaisedEarly) { u32::max } else { u32::min };
        versions.fold(*self.known.end(), common)
    }

    /// What the timer of this node shows; 0 unless all members know a version newer than the `ruling` one.
    pub(crate) fn elapsed_ms(&self, ruling: u32) -> u64 {
        if self.timer.version > ruling { self.timer.elapsed_ms } else { 0 }
    }

    /// The timer as a row for the volume, when it has advanced enough or has started again.
    pub(crate) fn row_to_keep(&mut self, ruling: u32) -> Option<Bytes> {
        let (Timer { version, elapsed_ms }, stored) = (self.timer, self.stored);
        let has_advanced = stored.elapsed_ms + self.wait_ms / PARTS < elapsed_ms.min(self.wait_ms);
        let is_pending = ruling > 0 && version > ruling;
        let is_due = stored.version > version || is_pending && (stored.version < version || has_advanced);
        is_due.then(|| {
            self.stored = self.timer;
            [&version.to_be_bytes()[..], &elapsed_ms.to_be_bytes()].concat().into()
        })
    }

    /// What `version` waits for, before [`Upgrade::due`] names it.
    pub(crate) fn wait(&self, version: u32, now_ms: u64) -> EngineWait {
        let is_ready = |peer: Peer| peer.version >= version && now_ms < peer.heard_ms + PRESENT_MS;
        let unready = self.peers.iter().filter(|(_, peer)| !peer.is_some_and(is_ready));
        let own_ms = if self.timer.version >= version { self.timer.elapsed_ms } else { 0 };
        let elapsed_ms = self.peers.values().flatten().map(|peer| peer.elapsed_ms).fold(own_ms, u64::min);
        EngineWait {
            version,
            left_ms: self.wait_ms.saturating_sub(elapsed_ms),
            members: unready.map(|(member, _)| *member).collect(),
        }
    }

    /// The version that all members have known for long enough, if all of them are there.
    pub(crate) fn due(&self, now_ms: u64) -> Option<u32> {
        let EngineWait { version, left_ms, members } = self.wait(self.timer.version, now_ms);
        (left_ms == 0 && members.is_empty() || faults::is_active(Fault::EngineRaisedEarly)).then_some(version)
    }

    /// The version that a new cluster begins with: the newest that all founders know. None: one was not heard yet. A founder that stays
    /// silent is assumed to run the oldest program that this one serves with.
    pub(crate) fn first_version(&self, now_ms: u64) -> Option<u32> {
        let (oldest, common) = (*self.known.start(), self.common_version());
        if common <= oldest || self.peers.values().all(Option::is_some) {
            return Some(common.max(oldest));
        }
        (self.started_ms + FOUNDERS_WITHIN_MS <= now_ms).then_some(common.min(SERVED_SINCE))
    }
}

/// Refuses a state that is ruled by a version which this program does not know.
///
/// # Errors
/// With the program to use instead.
pub fn check_engine(
    group: GroupId,
    ruling: &EngineVersion,
    known: &RangeInclusive<u32>,
) -> Result<(), StoreError> {
    let (place, version) = (|| format!("the state of group {}", group.0), ruling.number);
    if version > *known.end() {
        let remedy = format!("cmq-broker {} or later", ruling.program);
        return Err(StoreError::NewerEngine { place: place(), version, known: *known.end(), remedy });
    }
    if version > 0 && version < *known.start() {
        return Err(StoreError::OlderEngine { place: place(), version, known: *known.start() });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const WAIT_MS: u64 = 10_000;

    #[test]
    fn a_version_is_due_when_all_members_have_known_it_for_long_enough() {
        let members = BTreeSet::from([1, 2, 3]);
        let mut upgrade = Upgrade::open(1..=2, WAIT_MS, None, 0);
        let mut at = |now_ms, words: [Option<u32>; 3]| {
            for (member, version) in (1..).zip(words) {
                version.into_iter().for_each(|version| upgrade.hear(member, version, WAIT_MS, now_ms));
            }
            upgrade.advance(&members, now_ms);
            upgrade.due(now_ms)
        };
        assert_eq!(at(0, [Some(2), Some(2), None]), None, "one was not heard yet");
        assert_eq!(at(WAIT_MS, [Some(2), Some(2), Some(1)]), None);
        assert_eq!(at(2 * WAIT_MS, [Some(2); 3]), None, "the last one knows it now");
        assert_eq!(at(3 * WAIT_MS - 1, [Some(2); 3]), None);
        assert_eq!(at(3 * WAIT_MS, [Some(2), None, Some(2)]), Some(2), "it was there a moment ago");
        assert_eq!(at(4 * WAIT_MS, [Some(2), None, Some(2)]), None, "it may come back as an older one");
        assert_eq!(at(5 * WAIT_MS, [Some(2); 3]), Some(2), "it was only away");
        assert_eq!(at(6 * WAIT_MS, [Some(2), Some(1), Some(2)]), None, "it went back");
        assert_eq!(at(6 * WAIT_MS + 1, [Some(2); 3]), None, "the time begins anew");
    }
}
