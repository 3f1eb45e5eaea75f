//! The keys of the labels that the catalogue itself reads or writes, each with its format and its first engine version.
//!
//! No protocol lets a client set a key with [`PREFIX`]. The service lists the keys that only it reads in its `topics/labels.rs`.

pub(super) const PREFIX: &str = "engine:";

/// `count N QUEUE` or `age N QUEUE`: the rule and the name of a deleted dead-letter queue. Since 2.
pub(super) const DETACHED: &str = "engine:detached-dead-letter";
/// A line `SUBJECT RIGHT,RIGHT` for each subject, which only the service parses. Since 2.
pub(super) const GRANTS: &str = "engine:grants";
/// `true`: a FIFO queue keeps all message groups on one shard. Since 2.
pub(super) const PINNED: &str = "engine:pinned";
/// JSON of the service: who started the latest redrive. Since 3.
pub(super) const REDRIVE_STARTER: &str = "engine:redrive-starter";
/// The namespace that left the queue behind by `Retain`. Since 3.
pub(super) const RETAINED_BY: &str = "engine:retained-by";
/// Who created a queue or topic for a namespace: `NAMESPACE/NAME` of an identity, or `NAMESPACE` of a key. A declaration removes it. Since 5.
pub(super) const CREATOR: &str = "engine:creator";
/// `UID/NAME`: the UID of the namespace and the name of the object that declared the queue last. It outlasts that object. Since 5.
pub(super) const DECLARER: &str = "engine:declarer";
/// Empty: the trace is on. A declaration changes it since 3.
pub(super) const TRACE: &str = "engine:trace";
/// The queue may hold dead letters of subscriptions. Since 4, where it is empty; since 5, the stamp at which that was last announced.
pub(super) const DEAD_COPIES: &str = "engine:dead-copies";
/// A line `TIMING<tab>REST` for each schedule, which only the service parses further. Since 3.
pub(super) const SCHEDULES: &str = "engine:schedules";
/// A line of Unix milliseconds for each schedule. Since 3: older engines store the schedules of a new queue without these, and such
/// schedules are not in force.
pub(super) const STARTS: &str = "engine:schedule-starts";
/// Unix milliseconds, only in a command: the time of day of a declaration, from which stamps may have drifted. Since 3.
pub(super) const DECLARED_AT: &str = "engine:declared-at";
/// JSON of the service: the queue that the brokers drain into this one, without its key. Since 6.
pub(super) const SOURCE: &str = "engine:source";
/// JSON of the service: the access key for that queue. Backups omit it. Since 6.
pub(super) const SOURCE_KEY: &str = "engine:source-key";
/// `ID TARGET SECRET`, which only the service parses: the key by which another queue drains this one. Backups omit it. Since 6.
pub(super) const DRAIN_KEY: &str = "engine:drain-key";

/// The name of the target of a redrive. Since 2.
pub(super) fn redrive_target(number: u64) -> Box<str> {
    format!("engine:redrive-target:{number}").into()
}

/// JSON of the service: why a broker stopped a redrive. Since 3.
pub(super) fn redrive_stop(number: u64) -> Box<str> {
    format!("engine:redrive-stop:{number}").into()
}
