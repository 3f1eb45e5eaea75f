//! A moment in the logs of all shards. It tells old messages from new ones by their addresses, which survive a move, unlike their send times.

use cmq_engine::message::BodyRef;
use cmq_replication::GroupId;
use serde::{Deserialize, Serialize};

/// What the shards had applied at one moment. Replays store its JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Horizon {
    /// No message had a later send time.
    pub stamp_ms: u64,
    /// The index of each shard's newest entry, from shard 1 on.
    pub(crate) indexes: Vec<u64>,
}

impl Horizon {
    /// A shard that was added later has only newer entries.
    pub(super) fn index(&self, shard: GroupId) -> u64 {
        let at = usize::from(shard.0).checked_sub(1);
        at.and_then(|at| self.indexes.get(at)).copied().unwrap_or(0)
    }

    /// Whether a message was stored after it.
    pub fn precedes(&self, shard: GroupId, body: BodyRef) -> bool {
        self.index(shard) < body.index
    }

    /// As the API shows it.
    pub fn encode(&self) -> String {
        Vec::from_iter([&self.stamp_ms].into_iter().chain(&self.indexes).map(u64::to_string)).join("-")
    }

    /// Reads what [`Horizon::encode`] wrote.
    pub fn decode(text: &str) -> Option<Self> {
        let (stamp_ms, indexes) = text.split_once('-')?;
        let indexes = indexes.split('-').map(|index| index.parse().ok()).collect::<Option<_>>()?;
        Some(Self { stamp_ms: stamp_ms.parse().ok()?, indexes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_precedes_later_entries_and_later_shards() {
        let horizon = Horizon::decode(&Horizon { stamp_ms: 5, indexes: vec![7, 9] }.encode()).unwrap();
        let precedes = |(shard, index)| horizon.precedes(GroupId(shard), BodyRef { index, position: 3 });
        assert_eq!([(1, 7), (1, 8), (2, 8), (3, 1)].map(precedes), [false, true, false, true]);
        for wrong in ["", "5", "5-", "5-x", "-7"] {
            assert_eq!(Horizon::decode(wrong), None, "{wrong}");
        }
    }
}
