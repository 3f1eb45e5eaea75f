//! What a log entry asks of the catalogue, and how it is written.

use super::labels::{self, LabelChange, Labels};
use super::{Growth, Member, ObjectRef, Owner, TopicCommand, TopicRefusal, TrashCommand, User};
use crate::attributes::{AttributesPatch, DeadLetterChange, DelayError, QueueAttributes, QueueId};
use crate::codec::{DecodeError, Reader, Writer};
use crate::limits::NOTED_USERS_MAX;
use crate::queue::RedriveProgress;
use crate::version::EngineVersion;

/// The first engine version whose log may hold an [operation](CatalogueCommand::is_operation).
pub const OPERATIONS_SINCE: u32 = 4;
/// Queues that one command names at most.
const NAMED_MAX: usize = 2;
/// A note is stored as a last owner with this name, which no queue has.
const NOTE: &str = "";

/// What a [`CatalogueCommand::Put`] takes for granted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PutMode {
    /// The queue must not exist.
    Create,
    /// The queue must exist.
    Update,
    /// Either; the caller declares queues, and becomes the owner.
    Declare,
}

/// One change of the catalogue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CatalogueCommand {
    /// The first entry of a cluster: its identity and its secrets. Later ones change nothing.
    Found {
        /// Random; volumes of another cluster are refused.
        cluster_id: u128,
        /// Random; signs receipt handles.
        handle_key: [u8; 32],
        /// The nodes that it begins with; none where one runs alone. They count as long as there are no others.
        members: Vec<Member>,
    },
    /// Says which nodes the Broker is to have. Those that stay keep their volume.
    SetMembers {
        /// All of them, one at least of those that are there.
        members: Vec<Member>,
    },
    /// A node lost its data, and has an empty volume. Changes nothing if it is not wanted any more.
    ReplaceVolume {
        /// Number that the node had.
        node: u64,
        /// Random number of the empty volume.
        volume: u128,
    },
    /// Says how many members store each message: one of [`REPLICATION_FACTORS`](super::REPLICATION_FACTORS).
    SetReplicationFactor(u8),
    /// Adds shards. Changes nothing if there are as many already.
    Grow(Growth),
    /// Creates or changes a queue.
    Put {
        /// Name on the wire.
        name: Box<str>,
        /// What is taken for granted.
        mode: PutMode,
        /// All attributes; the id in the dead-letter policy is ignored.
        attributes: QueueAttributes,
        /// All labels; [`PutMode::Declare`] leaves a queue those that it has, except its grants.
        labels: Labels,
        /// Name of the dead-letter queue, where the attributes have a policy.
        dead_letter_queue: Option<Box<str>>,
        /// Queues that may have the same dead-letter queue as this one, itself among them. Some protocols allow fewer than
        /// [`crate::attributes::DEAD_LETTER_SOURCES_MAX`], which always holds. Queues that are bound already stay so.
        sources_max: u16,
        /// Who declares the queue; None: a client.
        owner: Option<Owner>,
        /// Milliseconds for which a deleted name is closed, up to [`crate::catalogue::RECREATE_WAIT_MS_MAX`].
        recreate_wait_ms: u64,
    },
    /// Changes single attributes and labels of a queue that nobody declares.
    Patch {
        /// Name on the wire.
        name: Box<str>,
        /// Which attributes change.
        patch: AttributesPatch,
        /// Which labels change.
        labels: Vec<LabelChange>,
        /// As in [`CatalogueCommand::Put`].
        sources_max: u16,
        /// The revision that the queue must have; None: any.
        revision: Option<u64>,
    },
    /// Deletes a queue that nobody declares, and everything in it.
    Delete {
        /// Name on the wire.
        name: Box<str>,
        /// Whether queues that send their dead letters here go on without; else the queue is not deleted.
        unbinds: bool,
    },
    /// Drops every message of a queue, in whatever state, declared or not. Later messages stay.
    Purge {
        /// Name on the wire.
        name: Box<str>,
        /// Milliseconds after a purge for which the next one is refused, up to [`crate::catalogue::PURGE_WAIT_MS_MAX`].
        wait_ms: u64,
    },
    /// Brings deleted messages back that were sent at a time or later, declared or not.
    Rewind {
        /// Name on the wire.
        name: Box<str>,
        /// Stamp from which on messages come back; not before the stamp of the command less the rewind time, whose
        /// second counts as a whole.
        start_ms: u64,
    },
    /// Sends the dead letters of a queue back that are ready, declared or not.
    Redrive {
        /// Name on the wire.
        name: Box<str>,
        /// Where they go; None: each to the queue that gave it up.
        target: Option<Box<str>>,
        /// Messages a second at most, 1 or more; None: as many as the broker can move.
        rate: Option<u16>,
        /// Shards that have messages to give, 1 or more.
        shards: u16,
        /// What became of the one before, to be remembered. If another one began since, this one is refused.
        ended: Option<RedriveProgress>,
    },
    /// Ends a redrive: what has not gone yet stays.
    StopRedrive {
        /// Name on the wire.
        name: Box<str>,
        /// Which one. Changes nothing if it is not the latest.
        number: u64,
    },
    /// The owner does not declare the queue any more: a deletion policy is carried out, or, for
    /// `DeleteIfEmpty`, begins.
    Withdraw {
        /// Name on the wire.
        name: Box<str>,
        /// The owner, with the policy that holds. That may be another one than the queue was declared with.
        owner: Owner,
        /// A revision that the caller saw. A queue that was created or changed after it is left alone: the command may be
        /// late, and the queue that of a new object of the same name.
        revision: u64,
    },
    /// Deletes a closed queue, which the caller found empty on every shard.
    DeleteClosed {
        /// Name on the wire.
        name: Box<str>,
        /// The queue's revision that the caller saw. The catalogue had it when it told the revision
        /// ([`crate::catalogue::Catalogue::closing_revision`]) that every shard had when it was empty.
        revision: u64,
    },
    /// From here on, commands mean what a newer engine version says. The shards follow.
    Raise(EngineVersion),
    /// A change of a topic or a subscription, from engine version 2 on.
    Topic(TopicCommand),
    /// Another command, if its queues still belong to whom the caller saw; else they are missing. Commands name queues, and a name
    /// may pass to another team while one is on its way. A redrive without a target leaves out former sources, which may be anybody's.
    IfOwned {
        /// One or two queues: the name on the wire, and its [namespace](super::QueueEntry::namespace).
        owners: Vec<(Box<str>, Box<str>)>,
        /// A text to store in the same step: [who starts a redrive](Labels::redrive_starter), or
        /// [why it is stopped](Labels::redrive_stop_cause). It may be sent from [`TENANTS_SINCE`](crate::version::TENANTS_SINCE) on.
        note: Option<Box<str>>,
        /// About one of these queues, by name.
        command: Box<Self>,
    },
    /// Changes the trash. It is an [operation](Self::is_operation), as the following are.
    Trash(TrashCommand),
    /// Makes a queue keep its messages for as long as an outbox does. A declared queue allows that too.
    KeepDeadCopies(QueueId),
    /// Ends that, unless it was asked for within the last [`DEAD_COPIES_LEASE_MS`](super::DEAD_COPIES_LEASE_MS). From engine version 5 on.
    EndDeadCopies(QueueId),
    /// Adds up to [`NOTED_USERS_MAX`] users to those of their queues and topics. From engine version 6 on.
    NoteUsers(Vec<(QueueId, User)>),
}

/// Why a command changed nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CatalogueRefusal {
    /// A queue of this name exists. Case is ignored for declared queues, and in engine version 1.
    NameTaken,
    /// As many queues as a Broker takes.
    TooManyQueues,
    /// No queue of this name.
    Missing,
    /// The name was in use until a moment ago.
    RecreatedTooSoon,
    /// The queue is standard and would become FIFO, or the other way round; or its deduplication scope cannot change.
    KindIsFixed,
    /// Deleted messages would be kept longer than messages live.
    RewindAboveRetention,
    /// The labels of the queue, or of all queues, would have more bytes than allowed.
    LabelsTooLarge,
    /// Messages would expire before they are old enough for the dead-letter queue.
    TimeToLiveNotBelowRetention,
    /// Messages would be gone before their delay ends.
    DelayTooLong(DelayError),
    /// The queue is declared by this object.
    Declared(ObjectRef),
    /// The queue serves others as dead-letter queue.
    InUseAsDeadLetterQueue,
    /// The named dead-letter queue does not exist, is the queue itself, or is closed.
    DeadLetterQueueMissing,
    /// Dead-letter queues would form a cycle, or in engine version 1 a chain.
    DeadLetterNesting,
    /// The dead-letter queue serves as many sources as it may.
    DeadLetterTooManySources,
    /// A FIFO queue needs a FIFO dead-letter queue, a standard one a standard one.
    DeadLetterKind,
    /// The queue was purged a moment ago.
    PurgedTooSoon,
    /// The queue keeps no deleted messages: its rewind time is 0.
    RewindOff,
    /// The start lies before the reach of rewinding, or in the future.
    RewindTime {
        /// The earliest start that would do.
        earliest_ms: u64,
    },
    /// A FIFO queue cannot keep deleted messages.
    RewindFifo,
    /// The queue that a redrive names does not exist, is the queue itself, or is closed.
    RedriveTargetMissing,
    /// Where one of the two queues is FIFO, messages only go back to the queue that gave them up.
    RedriveKind,
    /// No target is named, and the queue has a dead-letter queue and is none itself.
    RedriveOfSource,
    /// A rule of topics.
    Topic(TopicRefusal),
    /// A slot is named twice, or is none.
    MembersWrong,
    /// No node would be left that has data.
    NoMemberStays,
    /// Most voters of a group would have another volume or address.
    NoMajorityStays,
    /// The queue is not what the caller took it for: nobody declares it, or it changed since.
    Changed,
}

/// What a command answers: the number of the queue, where there is one.
pub type CatalogueOutcome = Result<Option<QueueId>, CatalogueRefusal>;

impl From<TrashCommand> for CatalogueCommand {
    fn from(command: TrashCommand) -> Self {
        Self::Trash(command)
    }
}

impl CatalogueCommand {
    /// Whether it is stored in the extension of an entry, and may be applied more than once. So an operation names its subject by an id
    /// that is never used again. Engine versions before [`OPERATIONS_SINCE`] refuse each as `Missing`.
    pub fn is_operation(&self) -> bool {
        matches!(self, Self::Trash(_) | Self::KeepDeadCopies(_) | Self::EndDeadCopies(_) | Self::NoteUsers(_))
    }

    /// The command without its condition.
    pub fn unconditional(&self) -> &Self {
        match self {
            Self::IfOwned { command, .. } => command,
            command => command,
        }
    }

    /// Name of the queue that it is about; None: it is about the Broker.
    pub fn queue(&self) -> Option<&str> {
        match self.unconditional() {
            Self::Put { name, .. }
            | Self::Patch { name, .. }
            | Self::Delete { name, .. }
            | Self::Purge { name, .. }
            | Self::Rewind { name, .. }
            | Self::Redrive { name, .. }
            | Self::StopRedrive { name, .. }
            | Self::Withdraw { name, .. }
            | Self::DeleteClosed { name, .. } => Some(&**name),
            _ => None,
        }
    }

    /// Name of the queue that messages are to go to: a dead-letter queue, or the target of a redrive.
    pub fn target(&self) -> Option<&str> {
        match self.unconditional() {
            Self::Put { dead_letter_queue: target, .. } | Self::Redrive { target, .. } => target.as_deref(),
            Self::Patch { patch, .. } => match &patch.dead_letter {
                DeadLetterChange::Bind { queue, .. } => Some(&**queue),
                DeadLetterChange::Keep | DeadLetterChange::Unbind => None,
            },
            _ => None,
        }
    }

    /// Appends the command to an entry. Operations are numbered on their own, so only [`Self::decode_operation`] reads them.
    pub fn encode(&self, out: &mut Writer) {
        match self {
            Self::Found { cluster_id, handle_key, members } => {
                out.u8(1).bytes.extend_from_slice(&cluster_id.to_be_bytes());
                out.bytes.extend_from_slice(handle_key);
                Member::encode_all(members, out);
            }
            Self::SetMembers { members } => Member::encode_all(members, out.u8(11)),
            Self::ReplaceVolume { node, volume } => {
                out.u8(12).int(*node).bytes.extend_from_slice(&volume.to_be_bytes());
            }
            Self::SetReplicationFactor(factor) => _ = out.u8(17).u8(*factor),
            Self::Topic(command) => command.encode(out.u8(19)),
            Self::Grow(growth) => growth.encode(out.u8(16)),
            Self::Raise(version) => _ = version.encode(out.u8(13)),
            Self::IfOwned { owners, note, command } => {
                let owners = owners.iter().map(|(name, namespace)| (&**name, &**namespace));
                let all = Vec::from_iter(owners.chain(note.as_deref().map(|note| (NOTE, note))));
                out.u8(15).list(&all, |(name, namespace), out| {
                    out.blob(name.as_bytes()).blob(namespace.as_bytes());
                });
                command.encode(out);
            }
            Self::Put {
                name,
                mode,
                attributes,
                labels,
                dead_letter_queue,
                sources_max,
                owner,
                recreate_wait_ms,
            } => {
                let mode = match mode {
                    PutMode::Create => 0,
                    PutMode::Update => 1,
                    PutMode::Declare => 2,
                };
                out.u8(2).blob(name.as_bytes()).u8(mode).int(*recreate_wait_ms);
                out.text_option(dead_letter_queue.as_deref()).int(u64::from(*sources_max));
                Owner::encode(owner.as_ref(), out);
                labels.encode(out);
                attributes.encode(out);
            }
            Self::Patch { name, patch, labels, sources_max, revision } => {
                match revision {
                    None => out.u8(6),
                    Some(revision) => out.u8(18).int(*revision),
                };
                patch.encode(out.blob(name.as_bytes()).int(u64::from(*sources_max)));
                labels::encode_changes(labels, out);
            }
            Self::Delete { name, unbinds } => _ = out.u8(3).blob(name.as_bytes()).flag(*unbinds),
            Self::Purge { name, wait_ms } => _ = out.u8(4).blob(name.as_bytes()).int(*wait_ms),
            Self::Rewind { name, start_ms } => _ = out.u8(5).blob(name.as_bytes()).int(*start_ms),
            Self::Redrive { name, target, rate, shards, ended } => {
                out.u8(if ended.is_some() { 14 } else { 9 })
                    .blob(name.as_bytes())
                    .text_option(target.as_deref());
                out.int_option(rate.map(u64::from)).int(u64::from(*shards));
                if let Some(ended) = ended {
                    ended.encode(out);
                }
            }
            Self::StopRedrive { name, number } => _ = out.u8(10).blob(name.as_bytes()).int(*number),
            Self::Withdraw { name, owner, revision } => {
                Owner::encode(Some(owner), out.u8(7).blob(name.as_bytes()).int(*revision));
            }
            Self::DeleteClosed { name, revision } => {
                out.u8(8).blob(name.as_bytes()).int(*revision);
            }
            Self::Trash(command) => command.encode(out.u8(1)),
            Self::KeepDeadCopies(queue) => _ = out.u8(2).int(queue.0.into()),
            Self::EndDeadCopies(queue) => _ = out.u8(3).int(queue.0.into()),
            Self::NoteUsers(uses) => {
                out.u8(4).list(uses, |(queue, user), out| user.encode(out.int(queue.0.into())));
            }
        }
    }

    /// Takes an operation from the extension of an entry.
    ///
    /// # Errors
    /// When the bytes are damaged or from a newer version.
    pub fn decode_operation(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match from.u8()? {
            1 => TrashCommand::decode(from).map(Self::Trash),
            2 => Ok(Self::KeepDeadCopies(QueueId(from.int32()?))),
            3 => Ok(Self::EndDeadCopies(QueueId(from.int32()?))),
            4 => from
                .list(NOTED_USERS_MAX, |from| Ok((QueueId(from.int32()?), User::decode(from)?)))
                .map(Self::NoteUsers),
            _ => Err(from.error()),
        }
    }

    /// Takes any other command from an entry.
    ///
    /// # Errors
    /// When the bytes are damaged or from a newer version.
    pub fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match from.u8()? {
            15 => {
                let mut owners: Vec<(Box<str>, _)> =
                    from.list(NAMED_MAX + 1, |from| Ok((from.text()?.into(), from.text()?.into())))?;
                let note = owners.pop_if(|(name, _)| **name == *NOTE).map(|(_, note)| note);
                Ok(Self::IfOwned {
                    owners,
                    note,
                    command: Box::new(Self::decode_unconditional(from.u8()?, from)?),
                })
            }
            kind => Self::decode_unconditional(kind, from),
        }
    }

    fn decode_unconditional(kind: u8, from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match kind {
            1 => {
                let cluster_id = u128::from_be_bytes(from.array()?);
                let handle_key = from.array()?;
                Self::Found { cluster_id, handle_key, members: Member::decode_all(from)? }
            }
            11 => Self::SetMembers { members: Member::decode_all(from)? },
            12 => Self::ReplaceVolume { node: from.int()?, volume: u128::from_be_bytes(from.array()?) },
            13 => Self::Raise(EngineVersion::decode(from)?),
            19 => Self::Topic(TopicCommand::decode(from)?),
            16 => Self::Grow(Growth::decode(from)?),
            17 => Self::SetReplicationFactor(from.u8()?),
            2 => Self::Put {
                name: from.text()?.into(),
                mode: match from.u8()? {
                    0 => PutMode::Create,
                    1 => PutMode::Update,
                    2 => PutMode::Declare,
                    _ => return Err(from.error()),
                },
                recreate_wait_ms: from.int()?,
                dead_letter_queue: from.text_option()?.map(Into::into),
                sources_max: from.int16()?,
                owner: Owner::decode(from)?,
                labels: Labels::decode(from)?,
                attributes: QueueAttributes::decode(from)?,
            },
            3 => Self::Delete { name: from.text()?.into(), unbinds: from.flag()? },
            4 => Self::Purge { name: from.text()?.into(), wait_ms: from.int()? },
            5 => Self::Rewind { name: from.text()?.into(), start_ms: from.int()? },
            7 => Self::Withdraw {
                name: from.text()?.into(),
                revision: from.int()?,
                owner: Owner::decode(from)?.ok_or(from.error())?,
            },
            8 => Self::DeleteClosed { name: from.text()?.into(), revision: from.int()? },
            9 | 14 => Self::Redrive {
                name: from.text()?.into(),
                target: from.text_option()?.map(Into::into),
                rate: from.int16_option()?,
                shards: from.int16()?,
                ended: if kind == 14 { Some(RedriveProgress::decode(from)?) } else { None },
            },
            10 => Self::StopRedrive { name: from.text()?.into(), number: from.int()? },
            6 | 18 => Self::Patch {
                revision: (kind == 18).then(|| from.int()).transpose()?,
                name: from.text()?.into(),
                sources_max: from.int16()?,
                patch: AttributesPatch::decode(from)?,
                labels: labels::decode_changes(from)?,
            },
            _ => return Err(from.error()),
        })
    }
}
