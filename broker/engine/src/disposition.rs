//! What became of a delivery: its response was written, or it reached nobody.
//!
//! Only the broker that had the caller's connection knows that. It puts a [`Disposition`] into the log, and may do so several times.
//! Dispositions are stored in the extension of an entry, beside its commands.
//!
//! A release may come after the lease has ended. So the last receive that a dead-letter rule allows has to be confirmed. The next receive
//! *holds* an unconfirmed message instead of moving it. A release makes it ready again; a confirmation or the end of the hold completes
//! the move. A receive in doubt counts, because no message may be delivered more often than its rule allows.

use crate::codec::{DecodeError, Reader, Writer};
use crate::message::DeliveryId;
use crate::outcome::Delivery;

/// The first engine version whose log may hold dispositions.
pub const DISPOSITIONS_SINCE: u32 = 4;

/// How long a message that is due for the dead-letter queue waits for a broker to confirm its last receive.
///
/// Beyond it: the message moves, although nobody may have seen it.
pub const CONFIRMATION_WITHIN_MS: u64 = 60_000;

/// The fate of one delivery, for [`Shard::dispose`](crate::shard::Shard::dispose).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Disposition {
    pub(crate) delivery: DeliveryId,
    pub(crate) fate: Fate,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Fate {
    /// With the end of the lease, as its receive set it.
    Released {
        until_ms: u64,
    },
    Confirmed,
}

impl Disposition {
    /// The response was surely never written: the message is ready again, and the receive does not count.
    pub fn release(delivery: &Delivery) -> Self {
        Self { delivery: delivery.id, fate: Fate::Released { until_ms: delivery.visible_again_ms } }
    }

    /// Appends the disposition to an entry.
    pub fn encode(&self, out: &mut Writer) {
        self.delivery.encode(match self.fate {
            Fate::Released { until_ms } => out.u8(0).int(until_ms),
            Fate::Confirmed => out.u8(1),
        });
    }

    /// Takes a disposition from an entry.
    ///
    /// # Errors
    /// When the bytes are damaged.
    pub fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let fate = match from.u8()? {
            0 => Fate::Released { until_ms: from.int()? },
            1 => Fate::Confirmed,
            _ => return Err(from.error()),
        };
        Ok(Self { delivery: DeliveryId::decode(from)?, fate })
    }
}
