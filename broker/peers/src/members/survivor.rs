//! The identity of a member that leaves its cluster to found a new one with its data.
//!
//! Brokers with different founders refuse each other's greetings. So new founders fence off all old members, whatever version they run.

use std::path::{Path, PathBuf};

use cmq_engine::catalogue::Seat;
use cmq_replication::NodeId;
use cmq_storage::StoreError;

use super::file::Memory;
use super::{Identity, MembersError};

/// A member, as its data directory describes it. Whoever changes it must hold the directory's lock.
#[derive(Debug)]
pub struct Survivor {
    dir: PathBuf,
    node: NodeId,
    memory: Memory,
}

impl Survivor {
    /// Reads the member of a data directory; None: the directory belongs to no cluster.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn read(dir: &Path) -> Result<Option<Self>, MembersError> {
        let member =
            |memory: Memory| Some(Self { dir: dir.into(), node: memory.identity.as_ref()?.node, memory });
        Ok(Memory::read(dir)?.and_then(member))
    }

    /// Id of its volume in the old cluster.
    pub fn volume(&self) -> u128 {
        self.memory.volume
    }

    /// Its node in the new cluster: the first one of its slot.
    pub fn new_node(&self) -> NodeId {
        Seat::slot_of(self.node).into()
    }

    /// Whether its broker has found the data corrupt or outdated.
    pub fn distrusts_data(&self) -> bool {
        self.memory.anew.is_some()
    }

    /// Cuts it off from the old members, before its data changes. It keeps its ids, so that an interrupted recovery can be repeated.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn fence(&self, new_volume: u128) -> Result<(), StoreError> {
        let identity = Identity { node: self.node, ..Identity::first(self.new_node(), new_volume) };
        Memory::new(self.volume(), Some(identity)).write(&self.dir)
    }

    /// Makes it the founder of the new cluster, after its data has changed.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn found(self, new_volume: u128) -> Result<(), StoreError> {
        Memory::new(new_volume, Some(Identity::first(self.new_node(), new_volume))).write(&self.dir)
    }
}
