//! Planted bugs that show on slow disks.

/// A bug that a test can switch on for its thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskFault {
    /// An election times out however long its syncs take.
    ElectionsIgnoreSyncs,
    /// A lease that reached nobody stays, and counts.
    UnseenLeaseKept,
    /// A lease is released although its response was written.
    SeenLeaseReleased,
    /// The last receive of a message counts without a confirmation.
    UnconfirmedCounts,
}

#[cfg(feature = "test-faults")]
thread_local! {
    static ACTIVE: std::cell::Cell<Option<DiskFault>> = const { std::cell::Cell::new(None) };
}

#[cfg(feature = "test-faults")]
impl DiskFault {
    /// Switches one on for this thread, or all off.
    pub fn activate(fault: Option<Self>) {
        ACTIVE.set(fault);
    }

    /// Whether the bug is switched on.
    pub fn is_active(self) -> bool {
        ACTIVE.get() == Some(self)
    }
}

#[cfg(not(feature = "test-faults"))]
impl DiskFault {
    /// Whether the bug is switched on: never, in a build without the feature.
    pub const fn is_active(self) -> bool {
        false
    }
}
