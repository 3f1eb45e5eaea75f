//! Replicates the state machines of the engine with Raft. Group 0 is the catalogue, and groups 1 and up are the shards. Every broker
//! has a replica of every group, and takes any request.
//!
//! **It owns** the log and its rows, the way of a request to its leader and back, long polls, checkpoints, snapshots, backups,
//! membership and leadership. A success is reported only after its entry is on disk on a quorum.
//!
//! **It never** opens a socket or parses a client protocol. Its core reads rows through [`cmq_storage::Store`] and does no other I/O:
//! time and the random seed are inputs, and writes come out as a [`cmq_storage::Batch`]. So production and the simulator run the same
//! code. Only [`runtime`] and the streaming in [`backup`] use threads, clocks or async.
//!
//! **Start reading** at [`driver::Driver::turn`], which maps each [`Input`] to an [`Output`]. Then follow a request through
//! `group/propose.rs`, `group/ready.rs` and `group/apply.rs`. The driver and its groups order the steps. State and decisions belong to
//! small types, which know neither of them:
//!
//! | Module | Subject |
//! |---|---|
//! | [`requests`] | admission, batching, forwarding, long polls, linearizable reads |
//! | `consensus` | the Raft protocol, and what must be durable before a message is sent |
//! | [`log`] | entries, their keys, group commit |
//! | `state` | the state machine on disk: checkpoints, chunk pages, garbage collection |
//! | [`bodies`] | message bodies: cache, remote reads, backfill |
//! | [`membership`] | voters, learners, roles, engine upgrades |
//! | [`leadership`] | node health, full disks, clocks, leadership transfer |
//! | [`snapshot`] | replicas that the log cannot bring up to date |
//! | [`integrity`] | corruption, divergence, rolled-back volumes |
//! | [`backup`], [`offline`] | consistent copies of a running broker; volumes that nobody serves |

pub mod backup;
pub mod bodies;
mod consensus;
pub mod deduplication;
pub mod driver;
mod fatal;
pub mod figures;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod group;
pub mod integrity;
pub mod leadership;
pub mod log;
pub mod membership;
pub mod offline;
mod random;
pub mod requests;
pub mod runtime;
mod shared;
pub mod snapshot;
#[doc(hidden)]
pub mod state;
pub mod trace;

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueCommand, CatalogueEvent, CatalogueOutcome};
use cmq_engine::command::{NewMessage, StaleHandle};
use cmq_engine::message::{BodyRef, DeliveryId, QueueEpoch};
use cmq_engine::outcome::{Deleted, Delivery, Handled, Refusal, VisibilityChange};
use cmq_engine::shard::Counts;
use cmq_engine::take::{Chosen, Fate};
use cmq_storage::{Batch, StoreError};

pub use fatal::Fatal;
pub use log::decode_hard_state;

/// What a message between nodes takes beside its bodies, in bytes.
const MESSAGE_BYTES: usize = 128;

/// Number of a Raft group on its Broker: 0 is the catalogue, 1 and up are shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupId(pub u16);

impl GroupId {
    /// The group that replicates the catalogue.
    pub const CATALOGUE: Self = Self(0);
}

/// Number of a member of the Broker; never 0.
pub type NodeId = u64;

/// What the driver is told of the world at the start of a turn.
#[derive(Clone, Copy, Debug)]
pub struct World {
    /// Milliseconds of a clock that never jumps.
    pub monotonic_ms: u64,
    /// Unix milliseconds.
    pub wall_ms: u64,
    /// Whether the disk has room for more messages.
    pub has_room: bool,
    /// Whether it has none even for those that other nodes took.
    pub is_on_last_reserve: bool,
}

/// One thing that happened. `T` is the caller's token for the answer.
#[derive(Debug)]
pub enum Input<T> {
    /// A client asks.
    Request(T, Request),
    /// Who asked for messages of the queue with this ticket left before the answer.
    Left(QueueId, u64),
    /// A peer says.
    Peer(NodeId, PeerMessage),
    /// The connection of a peer broke: most likely its process ended.
    Lost(NodeId),
    /// The batch of this number, and all before it, are durable.
    Persisted(u64),
    /// Leaders hand over where they can, waiters are answered, and no more requests are taken.
    Stop,
}

/// Where an answer goes: what the caller of the driver hands in with a request.
pub trait Token: Sized {
    /// Whether nobody waits for the answer any more. A message is not handed out to somebody who left.
    fn is_gone(&self) -> bool;

    /// Sets memory aside for an answer with messages of so many bytes together, instead of what was set aside before.
    /// False: there is too little, and nothing may be handed out.
    fn set_aside(&mut self, body_bytes: usize) -> bool;

    /// Gives back what was set aside.
    fn release(&mut self);

    /// Answers during a turn, where that is possible. Otherwise it gives both back, for [`Output::replies`].
    fn answer_early(self, reply: Reply) -> Option<(Self, Reply)> {
        Some((self, reply))
    }
}

/// For callers who only number their requests.
impl Token for u64 {
    fn is_gone(&self) -> bool {
        false
    }

    fn set_aside(&mut self, _body_bytes: usize) -> bool {
        true
    }

    fn release(&mut self) {}
}

/// What a client asks.
#[derive(Clone, Debug)]
pub enum Request {
    /// A change of the catalogue.
    Catalogue(CatalogueCommand),
    /// Store messages, all or none, on one shard.
    Send {
        /// Where to.
        queue: QueueId,
        /// One for each body.
        messages: Vec<NewMessage>,
        /// The bodies.
        bodies: Vec<Bytes>,
        /// The shard that the messages must go to, where that is fixed.
        home: Option<GroupId>,
    },
    /// Hand out messages.
    Receive {
        /// Place in the order of arrival; no two receives have the same.
        ticket: u64,
        /// Which.
        receive: Receive,
    },
    /// Finish messages.
    Delete {
        /// The shard that handed them out.
        shard: GroupId,
        /// Which deliveries.
        deliveries: Vec<DeliveryId>,
        /// What a handle does whose lease has ended.
        stale: StaleHandle,
    },
    /// Change for how long messages that were handed out stay hidden.
    ChangeVisibility {
        /// The shard that handed them out.
        shard: GroupId,
        /// Which deliveries, and for how many milliseconds from now; 0 makes a message ready.
        deliveries: Vec<(DeliveryId, u64)>,
        /// What a handle does whose lease has ended.
        stale: StaleHandle,
    },
    /// Finish a message that was handed out, and store the one that follows it.
    CompleteAndSend {
        /// The shard that has it.
        shard: GroupId,
        /// Which delivery of which message.
        finished: DeliveryId,
        /// What a stale handle does.
        stale: StaleHandle,
        /// Where the next message goes.
        queue: QueueId,
        /// The next message.
        message: NewMessage,
        /// Hash of its text and attributes: with another one, the call is no repetition.
        content: u64,
        /// Its body.
        body: Bytes,
    },
    /// Give chosen messages of one epoch the same fate.
    Take {
        /// The shard that has them.
        shard: GroupId,
        /// Their epoch, live or in the trash.
        queue: QueueEpoch,
        /// What becomes of them.
        fate: Fate,
        /// At most [`TAKE_MESSAGES_MAX`](cmq_engine::limits::TAKE_MESSAGES_MAX).
        messages: Vec<Chosen>,
    },
    /// Set for how long a shard keeps what expires or is discarded from now on.
    KeepTrash {
        /// The shard.
        shard: GroupId,
        /// 0: not at all.
        seconds: u32,
    },
    /// Finish a message whatever its state.
    Remove {
        /// The shard that has it.
        shard: GroupId,
        /// Which message.
        message: DeliveryId,
    },
    /// Make a message ready that is in flight or delayed.
    Return {
        /// The shard that has it.
        shard: GroupId,
        /// Which delivery of which message.
        message: DeliveryId,
    },
    /// Send a dead letter back.
    Redrive {
        /// The shard that has it.
        shard: GroupId,
        /// Which message.
        message: DeliveryId,
        /// Where to; None: to the queue that gave it up.
        target: Option<QueueId>,
    },
    /// Count the messages of a queue on all shards.
    Count(QueueId),
    /// Get bodies from a holder, where this node stores none of a shard. They are of entries that it has applied.
    Bodies(GroupId, Vec<BodyRef>),
    /// Let this node learn of every change of the catalogue that was answered before, by whichever node.
    Refresh,
}

/// Which messages a client asks for.
#[derive(Clone, Copy, Debug)]
pub struct Receive {
    /// Where from.
    pub queue: QueueId,
    /// At most so many: 1 to 16 for clients.
    pub max: u16,
    /// How long to wait for the first.
    pub wait_ms: u64,
    /// None: the queue's own visibility timeout.
    pub visibility_ms: Option<u64>,
    /// Hash of an attempt id, see [`Command::Receive`](cmq_engine::command::Command::Receive).
    pub attempt: Option<u128>,
}

/// A message that was handed out, with its body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Received {
    /// The shard that has it.
    pub shard: GroupId,
    /// What the engine says of it.
    pub delivery: Delivery,
    /// The encoded [`MessageHead`](cmq_engine::head::MessageHead); empty where the sender gave nothing but the text.
    pub head: Bytes,
    /// The bytes of the message.
    pub body: Bytes,
}

/// What a client is answered. Whatever changed is on disk on a majority.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// To [`Request::Catalogue`].
    Catalogue(CatalogueOutcome),
    /// To [`Request::Send`] and [`Request::CompleteAndSend`]: the shard and the addresses.
    Sent(GroupId, Vec<BodyRef>),
    /// To [`Request::Receive`]; empty after the wait.
    Received(Vec<Received>),
    /// To [`Request::Delete`]: one verdict a delivery. To [`Request::CompleteAndSend`]: why nothing was done.
    Deleted(Vec<Deleted>),
    /// To [`Request::ChangeVisibility`]: one verdict a delivery.
    VisibilityChanged(Vec<VisibilityChange>),
    /// To [`Request::Take`]: one verdict a message.
    Taken(Vec<Handled>),
    /// To [`Request::KeepTrash`], [`Request::Remove`], [`Request::Return`] and [`Request::Redrive`].
    Handled(Handled),
    /// To [`Request::Count`].
    Counted(Counts),
    /// To [`Request::Bodies`]: a row for each; an empty one where the message is finished.
    Bodies(Vec<Bytes>),
    /// The engine refused.
    Refused(Refusal),
    /// To [`Request::Refresh`].
    Refreshed,
    /// The disk is full.
    DiskFull,
    /// Nobody leads the group. The request was not done, and will not be.
    NoLeader,
    /// The request was perhaps done, or will be: its group could not say so in time.
    Unknown,
    /// A bound is reached; try again. The request was not done.
    Busy(&'static str),
    /// To [`Request::Receive`]: there is no memory for an answer with messages of so many bytes. Nothing was handed out.
    NoMemory(usize),
    /// The broker is stopping.
    Stopping,
}

impl Reply {
    const INBOX_FULL: Self = Self::Busy("too many requests of this queue wait for the driver");
    const PENDING_FULL: Self = Self::Busy("too many requests of this queue wait for the disk");
    const FORWARDER_FULL: Self = Self::Busy("too many requests wait for other nodes");
    const LEADER_FULL: Self = Self::Busy("too many requests wait at the leader");

    /// Whether the request was not done only because a buffer on its way was full.
    fn is_buffer_full(&self) -> bool {
        [Self::INBOX_FULL, Self::PENDING_FULL, Self::FORWARDER_FULL, Self::LEADER_FULL].contains(self)
    }
}

/// What nodes say to each other, for one group.
#[derive(Clone, Debug)]
pub struct PeerMessage {
    /// The group.
    pub group: GroupId,
    /// The message.
    pub body: PeerBody,
}

/// What nodes say to each other.
#[derive(Clone, Debug)]
pub enum PeerBody {
    /// A message of the Raft protocol.
    Raft(Box<raft::eraftpb::Message>),
    /// A page of a snapshot.
    SnapshotPage(Box<snapshot::Page>),
    /// What of a snapshot has arrived.
    SnapshotAck(snapshot::Ack),
    /// The sender's state hash at an applied index.
    Hash {
        /// Applied index.
        index: u64,
        /// Rolling hash of the state.
        hash: u64,
    },
    /// How the sender is.
    Pulse(leadership::pulse::Pulse),
    /// How far the logs of both have come.
    Report(Box<integrity::tails::Report>),
    /// A client of the sender asks for something that the receiver can do, as the group's leader.
    Call(Box<PeerCall>),
    /// About bodies that one of the two does not store.
    Transfer(Box<bodies::fetch::BodyFetch>),
    /// About the copy of a shard for a backup. The driver only sends these.
    Relay(Box<backup::relay::Relay>),
    /// A call was not done, and the sender will not do it.
    Rejected {
        /// The term in which it came.
        term: u64,
        /// Number of the call.
        number: u64,
        /// Why.
        rejection: Rejection,
    },
}

impl PeerBody {
    /// Bytes of memory that it takes, about.
    pub fn bytes(&self) -> usize {
        MESSAGE_BYTES
            + match self {
                Self::Raft(message) => message.entries.iter().map(|entry| entry.data.len()).sum(),
                Self::SnapshotPage(page) => page.bytes(),
                Self::Report(report) => size_of_val(&report.own[..]) + size_of_val(&report.yours[..]),
                Self::Call(call) => call.work.body_bytes(),
                Self::Transfer(transfer) => transfer.bytes(),
                Self::Relay(relay) => match &relay.word {
                    backup::relay::Word::Block(_, block) => block.len(),
                    _ => 0,
                },
                Self::SnapshotAck(_) | Self::Hash { .. } | Self::Pulse(_) | Self::Rejected { .. } => 0,
            }
    }
}

pub use requests::forwarder::{CallId, PeerCall, Rejection, Work};
pub use snapshot::{Ack as SnapshotAck, Page as SnapshotPage, Receipt, SnapshotId};

/// What a turn wants done.
#[derive(Debug)]
pub struct Output<T> {
    /// Rows to write, and whether they must be synced before they count as persisted. The caller answers with
    /// [`Input::Persisted`].
    pub batch: Option<(Batch, bool)>,
    /// Messages for peers, in order.
    pub messages: Vec<(NodeId, PeerMessage)>,
    /// Answers for clients.
    pub replies: Vec<(T, Reply)>,
    /// Changes of the catalogue, in order.
    pub events: Vec<CatalogueEvent>,
    /// Damage that the node has met. It goes on, at least for the moment.
    pub damage: Option<StoreError>,
    /// The replica must stop; nothing else in this output may be used.
    pub fatal: Option<Fatal>,
}

impl<T> Default for Output<T> {
    fn default() -> Self {
        Self {
            batch: None,
            messages: Vec::new(),
            replies: Vec::new(),
            events: Vec::new(),
            damage: None,
            fatal: None,
        }
    }
}
