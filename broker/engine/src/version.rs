//! The engine version: which meaning of commands rules a state machine.
//!
//! Replicas are alike only if all of them do the same with a command, also while some already run a newer program. So what a
//! command does is a part of the state, and a command raises it, once every member knows the next version.
//!
//! A change of what commands do, or of how commands and rows are written, takes these steps:
//!
//! 1. Add one to the end of [`ENGINE_VERSIONS`].
//! 2. Do, write and send the new only where the version of the state is the new one. Else do as before.
//! 3. What only an old version needs goes when the start of [`ENGINE_VERSIONS`] is raised. The release before must know both.

use std::ops::RangeInclusive;

use crate::codec::{DecodeError, Reader, Writer};

/// The versions that this program knows.
pub const ENGINE_VERSIONS: RangeInclusive<u32> = 1..=6;

/// The first version under which a broker serves. It replays older ones, and raises them to this one before it takes a call.
pub const SERVED_SINCE: u32 = 5;

/// The first release that knows [`SERVED_SINCE`].
pub const SERVED_SINCE_RELEASE: &str = "0.5.0";

/// The first version that may be sent [`crate::attributes::AttributesPatch::deduplication_scope`].
pub const SQS_RULES_SINCE: u32 = 2;

/// The first version whose state is limited by a memory budget, and not by counts.
pub const MEMORY_BUDGET_SINCE: u32 = 2;

/// The first version whose declarations may carry [`crate::catalogue::Labels::grants`].
pub const GRANTS_SINCE: u32 = 2;

/// The first version with [transfers](crate::transfer) and parked copies.
pub const RELAYS_SINCE: u32 = 3;

const EXACT_DECLARED_NAMES_SINCE: u32 = 3;

const CONDITIONAL_REMOVE_SINCE: u32 = 3;

/// The first version with shares and qualified names. Under an older one, the cluster may still roll back to a release without them.
pub const TENANTS_SINCE: u32 = 3;

/// The first version under which syncs of the WAL may overlap. Releases without it take a torn frame before a whole one for damage.
pub const OVERLAP_SINCE: u32 = 3;

/// The first version with [ledgers](crate::ledger) and [retention floors](crate::retention).
pub const LEDGER_SINCE: u32 = 4;

/// The first version with a [trash](crate::catalogue::TrashEntry).
pub const TRASH_SINCE: u32 = 4;

/// The first version whose [retention floors](crate::retention) end by time, and when a retention is lowered.
pub const BOUNDED_FLOORS_SINCE: u32 = 5;

/// The first version whose queues and topics may have a [creator](crate::catalogue::Labels::creator).
pub const CREATORS_SINCE: u32 = 5;

/// The first version under which a declaration changes the [declarer](crate::catalogue::Labels::declarer) of a queue.
pub const DECLARERS_SINCE: u32 = 5;

const WHOLE_RETURNS_SINCE: u32 = 5;

/// The first version under which all leaders hold deletes back for a backup, so that it can insist on shards that fit together.
pub const CONSISTENT_BACKUPS_SINCE: u32 = 6;

/// The first version with [`Command::Take`](crate::command::Command::Take), with trash lanes, and with holes that are bits.
pub const TAKE_SINCE: u32 = 6;

/// The first version whose queues may have [`receives_per_second`](crate::attributes::QueueSettings::receives_per_second).
pub const RATE_SINCE: u32 = 6;

/// The first version whose topics may have an [archive](crate::catalogue::Role::Archive), and whose subscriptions can replay it.
pub const ARCHIVES_SINCE: u32 = 6;

/// The first version whose catalogue keeps [users](crate::catalogue::User).
pub const USERS_SINCE: u32 = 6;

/// The first version under which a declaration changes the [source](crate::catalogue::Labels::source) and the drain key of a queue.
pub const SOURCES_SINCE: u32 = 6;

const LINEAGES_SINCE: u32 = 6;

const DECLARED_TRACE_SINCE: u32 = 3;
const DECLARED_ANNOTATIONS_SINCE: u32 = 3;
const SCHEDULES_SINCE: u32 = 3;

/// The version that rules a state machine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EngineVersion {
    /// From 1 on; 0 before the first command.
    pub number: u32,
    /// Version of the program that raised it. That one and later ones know it.
    pub program: Box<str>,
}

impl EngineVersion {
    /// What older data is raised to. It names the first release that knows it, because the data can still go back to that one.
    pub fn oldest_served() -> Self {
        Self { number: SERVED_SINCE, program: SERVED_SINCE_RELEASE.into() }
    }

    pub(crate) fn encode<'a>(&self, out: &'a mut Writer) -> &'a mut Writer {
        out.int(u64::from(self.number)).blob(self.program.as_bytes())
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { number: from.int32()?, program: from.text()?.into() })
    }

    /// Takes the version out of the row of a machine ([`crate::row::RowKey::Machine`]), which may be one that this program cannot
    /// read: it begins with a format and the version, whatever these are.
    ///
    /// # Errors
    /// When the row is damaged.
    pub fn of_row(row: &[u8]) -> Result<Self, DecodeError> {
        let mut from = Reader::new(row, "the engine version of a state");
        from.u8()?;
        Self::decode(&mut from)
    }

    /// Whether the rules hold that version 2 took from SQS: earlier receipt handles, chains of dead-letter queues, policies that outlive
    /// their dead-letter queue, names that differ in case, and a changeable deduplication scope.
    pub(crate) fn has_sqs_rules(&self) -> bool {
        self.number >= SQS_RULES_SINCE
    }

    /// Whether brokers limit delays, groups and deduplication ids by their memory, so that applying refuses none. With that come blocks
    /// of ids, tombstones of delays, shared lanes, redrives in batches, and the count of stored bytes.
    pub(crate) fn has_memory_budget(&self) -> bool {
        self.number >= MEMORY_BUDGET_SINCE
    }

    /// Whether the names of declared queues may differ only in case, as those of a migration from SQS do.
    pub(crate) fn has_exact_declared_names(&self) -> bool {
        self.number >= EXACT_DECLARED_NAMES_SINCE
    }

    /// Whether a retained queue remembers its namespace, and a team that declares a freed name gets nobody else's dead letters.
    pub(crate) fn has_tenants(&self) -> bool {
        self.number >= TENANTS_SINCE
    }

    /// Whether a declaration switches the trace of a queue that exists.
    pub(crate) fn has_declared_trace(&self) -> bool {
        self.number >= DECLARED_TRACE_SINCE
    }

    /// Whether calls may change the tags and encryption attributes of a declared queue.
    pub(crate) fn has_declared_annotations(&self) -> bool {
        self.number >= DECLARED_ANNOTATIONS_SINCE
    }

    pub(crate) fn has_schedules(&self) -> bool {
        self.number >= SCHEDULES_SINCE
    }

    pub(crate) fn has_relays(&self) -> bool {
        self.number >= RELAYS_SINCE
    }

    /// Whether [`crate::message::DeliveryId::if_ready`] is honoured.
    pub(crate) fn has_conditional_remove(&self) -> bool {
        self.number >= CONDITIONAL_REMOVE_SINCE
    }

    /// Whether queues have ledgers and retention floors. With them come the delete without a lease, and the removal of rewind history.
    pub(crate) fn has_ledgers(&self) -> bool {
        self.number >= LEDGER_SINCE
    }

    pub(crate) fn has_trash(&self) -> bool {
        self.number >= TRASH_SINCE
    }

    /// Whether an undo moves delayed and leased messages at once, receipt handles follow their messages through the trash, and a FIFO
    /// queue gets the shards of its predecessor there.
    pub(crate) fn has_whole_returns(&self) -> bool {
        self.number >= WHOLE_RETURNS_SINCE
    }

    pub(crate) fn has_bounded_floors(&self) -> bool {
        self.number >= BOUNDED_FLOORS_SINCE
    }

    /// Whether a shard tells the deduplication ids that a job has left from those of other messages, when an atomic send puts it back.
    pub(crate) fn has_lineages(&self) -> bool {
        self.number >= LINEAGES_SINCE
    }

    /// See [`TAKE_SINCE`].
    pub(crate) fn has_takes(&self) -> bool {
        self.number >= TAKE_SINCE
    }

    /// See [`ARCHIVES_SINCE`].
    pub(crate) fn has_archives(&self) -> bool {
        self.number >= ARCHIVES_SINCE
    }

    /// Moves on to a newer version; an older one changes nothing.
    pub(crate) fn raise(&mut self, to: &Self) {
        if to.number > self.number {
            self.clone_from(to);
        }
    }
}
