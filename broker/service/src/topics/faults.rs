//! Bugs planted in the fan-out, so that tests can prove that they find them. The simulator runs no service, so these are not among
//! [`cmq_engine::faults`]. Outside unit tests every question here is a constant `false`.

/// A bug that a test can switch on for its thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// A publish goes by the subscriptions that one broker knows.
    StaleSubscriptions,
    /// A publish is acknowledged when its first copy is stored.
    EarlyAcknowledgement,
    /// A message leaves its outbox before the target queue has it.
    DeleteBeforeSend,
    /// The copy of a FIFO message has no deduplication hash.
    CopyWithoutHash,
    /// A topic command is proposed under engine version 1.
    CommandUnderOldEngine,
    /// A declared subscription delivers into the queue of another namespace.
    ForeignQueue,
}

#[cfg(test)]
thread_local! {
    pub(crate) static ACTIVE: std::cell::Cell<Option<Fault>> = const { std::cell::Cell::new(None) };
}

impl Fault {
    #[cfg(test)]
    pub(crate) fn is_active(self) -> bool {
        ACTIVE.get() == Some(self)
    }

    #[cfg(not(test))]
    pub(crate) const fn is_active(self) -> bool {
        false
    }
}
