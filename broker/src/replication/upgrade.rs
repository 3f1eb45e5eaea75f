//! When a newer engine version comes into force: once every member has known it for so long that nobody goes back to an older
//! program any more. The leader of the catalogue decides it, and the shards follow.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use bytes::Bytes;
use cmq_engine::faults::{self, Fault};
use cmq_engine::version::EngineVersion;

use super::pulse::PRESENT_MS;
use super::{GroupId, NodeId};
use crate::storage::StoreError;

/// Hours for which all members know a version before it comes into force, by default.
pub const UPGRADE_WAIT_HOURS: u64 = 24;
/// Parts of the wait, the last of which a restart costs: a quarter of an hour of a day.
const PARTS: u64 = 96;

/// What a newer engine version waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EngineWait {
    /// Milliseconds for which all members have yet to know it.
    pub left_ms: u64,
    /// The members that do not know it, or are not there.
    pub members: Vec<NodeId>,
}

/// What a node knows of the versions that the members know.
#[derive(Debug, Default)]
pub(crate) struct Upgrade {
    /// The newest version that each member knows, and when it said so, monotonic milliseconds.
    words: BTreeMap<NodeId, (u32, u64)>,
    /// The newest that all of them know, and since when.
    common: Option<(u32, u64)>,
    /// A version, and for how many milliseconds all members knew it, as it is on the volume: a broker that runs alone and is stopped every
    /// night comes to the end of the wait too.
    kept: (u32, u64),
    /// What of that was before `common`.
    before_ms: u64,
}

impl Upgrade {
    /// Takes the word of a member.
    pub(crate) fn hear(&mut self, member: NodeId, version: u32, now_ms: u64) {
        self.words.insert(member, (version, now_ms));
    }

    /// Forgets all words: somebody else decides.
    pub(crate) fn forget(&mut self) {
        self.words.clear();
        self.common = None;
    }

    /// Compares what the members know. One that was never heard may know anything.
    pub(crate) fn compare(&mut self, members: &BTreeSet<NodeId>, now_ms: u64) {
        self.words.retain(|member, _| members.contains(member));
        let known = |member| self.words.get(member).map(|(version, _)| *version);
        let common = match faults::is_active(Fault::EngineRaisedEarly) {
            true => members.iter().map(known).max(),
            false => members.iter().map(known).min(),
        };
        let common = common.flatten();
        if self.common.map(|(version, _)| version) != common {
            self.common = common.map(|version| (version, now_ms));
            // Of several, one may have gone back to an older program while another node led.
            let goes_on = members.len() == 1 && common == Some(self.kept.0);
            self.before_ms = if goes_on { self.kept.1 } else { 0 };
        }
    }

    /// Goes on from what [`Upgrade::row_to_keep`] gave before a restart.
    pub(crate) fn go_on(&mut self, row: &[u8]) {
        if let Some((version, known_ms)) = row.split_first_chunk()
            && let Ok(known_ms) = known_ms.try_into()
        {
            self.kept = (u32::from_be_bytes(*version), u64::from_be_bytes(known_ms));
        }
    }

    /// A row for the volume, when it is time for one: how long all members have known a version that is newer than the `ruling` one, or
    /// that they know it no more.
    pub(crate) fn row_to_keep(&mut self, ruling: u32, wait_ms: u64, now_ms: u64) -> Option<Bytes> {
        let (version, since_ms) = self.common?;
        let known_ms = now_ms - since_ms + self.before_ms;
        let is_due = match version > ruling {
            true => self.kept.0 != version || self.kept.1 + wait_ms / PARTS < known_ms,
            false => self.kept.0 > version,
        };
        is_due.then(|| {
            self.kept = (version, known_ms);
            [&version.to_be_bytes()[..], &known_ms.to_be_bytes()].concat().into()
        })
    }

    /// What `version` waits for, before [`Upgrade::due`] names it.
    pub(crate) fn wait(
        &self,
        version: u32,
        members: &BTreeSet<NodeId>,
        wait_ms: u64,
        now_ms: u64,
    ) -> EngineWait {
        let is_ready = |member: &&NodeId| {
            let word = self.words.get(member);
            word.is_some_and(|(known, said_ms)| *known >= version && now_ms < said_ms + PRESENT_MS)
        };
        let known = self.common.filter(|(common, _)| *common >= version);
        let known_ms = known.map_or(0, |(_, since_ms)| now_ms - since_ms + self.before_ms);
        EngineWait {
            left_ms: wait_ms.saturating_sub(known_ms),
            members: members.iter().filter(|member| !is_ready(member)).copied().collect(),
        }
    }

    /// The version that all members have known for `wait_ms`, if all of them are there.
    pub(crate) fn due(&self, wait_ms: u64, now_ms: u64) -> Option<u32> {
        let (version, since_ms) = self.common?;
        let are_present = self.words.values().all(|(_, said_ms)| now_ms < said_ms + PRESENT_MS);
        (are_present && since_ms + wait_ms <= now_ms + self.before_ms).then_some(version)
    }
}

/// Refuses a state that is ruled by a version which this program does not know.
///
/// # Errors
/// With the program to use instead.
pub(crate) fn check_engine(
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
        let mut upgrade = Upgrade::default();
        let mut at = |now_ms, words: [Option<u32>; 3]| {
            for (member, version) in (1..).zip(words) {
                version.into_iter().for_each(|version| upgrade.hear(member, version, now_ms));
            }
            upgrade.compare(&members, now_ms);
            upgrade.due(WAIT_MS, now_ms)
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
