//! What `/readyz` says.

/// Whether clients may be sent to this broker.
pub type Readiness = Result<(), NotReady>;

/// Why clients are better off elsewhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotReady {
    /// It has not served yet.
    #[error(
        "the broker is starting: it is recovering its data, or waiting for its cluster; the log says more"
    )]
    Starting,
    /// A group has no leader that this broker can follow in time.
    #[error(
        "the broker reaches no majority, or is behind the others: check that they run, that connections work in both directions, \
         and that its disk is fast and has free space"
    )]
    OutOfTouch,
    /// A read or a write does not end.
    #[error("the disk does not answer: check the volume")]
    DiskHangs,
    /// It was told to end, or has failed.
    #[error("the broker stops")]
    Stopping,
}
