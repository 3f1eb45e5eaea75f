//! What `/readyz` says.

use cmq_engine::version::{SERVED_SINCE, SERVED_SINCE_RELEASE};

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
    /// The engine version in force is too old to serve under, and not all members can follow to a newer one.
    #[error(
        "the cluster is under an engine version below {SERVED_SINCE}, which is raised only when all members run {SERVED_SINCE_RELEASE} or \
         later, and some are older or unreachable; the log names them. Start or upgrade them, or put this broker back and roll the \
         cluster through {SERVED_SINCE_RELEASE} first. If a member is gone for good, remove or replace it with the old release first"
    )]
    EngineTooOld,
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
