//! The shards of a Broker. The first one begins with the founders; all others are added here, and never taken away.

use super::{Applied, Catalogue, CatalogueEvent};
use crate::codec::{DecodeError, Reader, Writer};
use crate::limits::SHARDS_MAX;

/// A step to more shards, and the nodes that the new ones begin with. Every replica must begin with the same, also one that
/// comes years later: the log of a shard only says what changed since.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Growth {
    /// Shards that there are afterwards, up to [`SHARDS_MAX`].
    pub shards: u16,
    /// The nodes that vote at first.
    pub voters: Vec<u64>,
    /// The nodes that only follow at first.
    pub learners: Vec<u64>,
}

impl Growth {
    /// An order of so many shards. The leader that writes it into the log names the nodes.
    pub fn to(shards: u16) -> Self {
        Self { shards, voters: Vec::new(), learners: Vec::new() }
    }

    pub(super) fn encode(&self, out: &mut Writer) {
        out.int(u64::from(self.shards));
        for nodes in [&self.voters, &self.learners] {
            out.list(nodes, |node, out| _ = out.int(*node));
        }
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let shards = Some(from.int16()?).filter(|shards| *shards <= SHARDS_MAX).ok_or(from.error())?;
        // There may be more than members: a node that was replaced is in a group until its leader removes it.
        let mut nodes = || from.list(usize::from(u16::MAX), Reader::int);
        Ok(Self { shards, voters: nodes()?, learners: nodes()? })
    }
}

impl Catalogue {
    /// Shards of the Broker, 1 or more.
    pub fn shards(&self) -> u16 {
        self.growths.last().map_or(1, |latest| latest.shards)
    }

    /// The step that added the next shard to so many, 1 or more; None: there is no next one.
    pub fn growth_beyond(&self, shards: u16) -> Option<&Growth> {
        self.growths.get(self.growths.partition_point(|growth| growth.shards <= shards))
    }

    pub(super) fn grow(&mut self, growth: &Growth) -> Applied {
        if growth.shards <= self.shards() {
            return Ok((None, None));
        }
        self.growths.push(growth.clone());
        self.place();
        self.revision += 1;
        // A new shard gets all queues in one entry. Between two parts it would refuse sends to queues that exist.
        self.complete_below = self.complete_below.max(1);
        Ok((None, Some(CatalogueEvent::Shards(growth.shards))))
    }
}
