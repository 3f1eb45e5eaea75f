//! Bugs planted in the delivery of topics, so that tests and the simulator can prove that they find them. In a build for users every
//! question here is a constant `false`.

/// A bug that a test can switch on for its thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A publish goes by the subscriptions that one broker knows.
    StaleSubscriptions,
    /// A publish is acknowledged when its first copy is stored.
    EarlyAcknowledgement,
    /// A message leaves its outbox before the target queue has it.
    DeleteBeforeSend,
    /// The copy of a FIFO message has no deduplication hash.
    CopyWithoutHash,
    /// A declared subscription delivers into the queue of another namespace.
    ForeignQueue,
    /// A copy that should be parked is dropped.
    DropInsteadOfPark,
    /// The fan-out of a FIFO topic waits for a subscriber whose target fails.
    FanOutWaitsForTarget,
    /// A repeated FIFO copy is recognised only by its hash, for five minutes.
    TransferWithoutWatermark,
    /// Parked copies are discarded to keep them within their bound.
    ParkedEvicted,
    /// Rewind history stays, and suspends the subscriptions of its namespace.
    HistorySuspends,
    /// A declared subscription of the topic's own team is suspended like any other.
    DeclaredSuspended,
    /// A standard publish is acknowledged although its record is not stored.
    ArchiveAcknowledgedLate,
    /// The live copies of a FIFO topic do not wait for a replay.
    LiveOvertakesReplay,
    /// A replay does not wait for the messages that a FIFO topic has yet to fan out.
    ReplayEndsEarly,
    /// A FIFO message that was matched before the order of a replay, and stored after it, is not matched again.
    SeamLeavesGap,
    /// A replay delivers what the subscription's filter leaves out.
    ReplayIgnoresFilter,
    /// A replay skips what the archive has dropped before its cursor, and completes.
    OvertakenCompletes,
    /// The watermark of a replay lacks the number of its order, so a second replay stores nothing.
    ReplayKeepsWatermark,
}

#[cfg(any(test, feature = "test-support"))]
thread_local! {
    static ACTIVE: std::cell::Cell<Option<Fault>> = const { std::cell::Cell::new(None) };
}

/// Switches one bug on for this thread, or all off.
#[cfg(any(test, feature = "test-support"))]
pub fn activate(fault: Option<Fault>) {
    ACTIVE.set(fault);
}

impl Fault {
    #[cfg(any(test, feature = "test-support"))]
    pub(crate) fn is_active(self) -> bool {
        ACTIVE.get() == Some(self)
    }

    #[cfg(not(any(test, feature = "test-support")))]
    pub(crate) const fn is_active(self) -> bool {
        false
    }
}
