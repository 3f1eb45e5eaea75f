//! The commands of the catalogue since engine version 4. [`CatalogueCommand`](super::CatalogueCommand) is released and cannot grow.

use super::{Catalogue, CatalogueEvent, CatalogueOutcome, CatalogueRefusal, TrashCommand};
use crate::attributes::QueueId;
use crate::codec::{DecodeError, Reader, Writer};

/// The first engine version whose log may hold a [`CatalogueOperation`].
pub const OPERATIONS_SINCE: u32 = 4;

/// A change of the catalogue that may be applied more than once. So each names its subject by an id that is never used again.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CatalogueOperation {
    /// Changes the trash.
    Trash(TrashCommand),
    /// Makes a queue keep its messages for as long as an outbox does. A declared queue allows that too.
    KeepDeadCopies(QueueId),
    /// Ends that, unless it was asked for within the last [`DEAD_COPIES_LEASE_MS`](super::DEAD_COPIES_LEASE_MS). From engine version 5 on.
    EndDeadCopies(QueueId),
}

impl From<TrashCommand> for CatalogueOperation {
    fn from(command: TrashCommand) -> Self {
        Self::Trash(command)
    }
}

impl CatalogueOperation {
    /// Whether its caller must wait until every shard has the change, because the caller's next request depends on it.
    pub fn awaits_shards(&self) -> bool {
        matches!(self, Self::Trash(command) if !matches!(command, TrashCommand::KeepFor { .. }))
    }

    /// Appends the operation to an entry.
    pub fn encode(&self, out: &mut Writer) {
        match self {
            Self::Trash(command) => command.encode(out.u8(1)),
            Self::KeepDeadCopies(queue) => _ = out.u8(2).int(queue.0.into()),
            Self::EndDeadCopies(queue) => _ = out.u8(3).int(queue.0.into()),
        }
    }

    /// Takes an operation from an entry.
    ///
    /// # Errors
    /// When the bytes are corrupt or from a newer version.
    pub fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match from.u8()? {
            1 => TrashCommand::decode(from).map(Self::Trash),
            2 => Ok(Self::KeepDeadCopies(QueueId(from.int32()?))),
            3 => Ok(Self::EndDeadCopies(QueueId(from.int32()?))),
            _ => Err(from.error()),
        }
    }
}

impl Catalogue {
    /// As [`Catalogue::apply`], for an operation. Engine versions before [`OPERATIONS_SINCE`] refuse each as `Missing`.
    pub fn operate(
        &mut self,
        operation: &CatalogueOperation,
        stamp_ms: u64,
    ) -> (CatalogueOutcome, Option<CatalogueEvent>) {
        self.step(stamp_ms, |catalogue| match operation {
            _ if catalogue.engine.number < OPERATIONS_SINCE => Err(CatalogueRefusal::Missing),
            CatalogueOperation::Trash(command) => catalogue.apply_trash(command),
            CatalogueOperation::KeepDeadCopies(queue) => catalogue.keep_dead_copies(*queue),
            CatalogueOperation::EndDeadCopies(queue) => catalogue.end_dead_copies(*queue),
        })
    }
}
