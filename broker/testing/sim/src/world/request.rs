//! What a client wants, as it is put to a node.

use bytes::Bytes;
use cmq_engine::attributes::{DEAD_LETTER_SOURCES_MAX, QueueAttributes, QueueId, QueueKind};
use cmq_engine::catalogue::{CatalogueCommand, Growth, Labels, Owner, PutMode, Realm};
use cmq_engine::command::{self, NewMessage};
use cmq_engine::message::DeliveryId;
use cmq_engine::shard::RedriveProgress;
use cmq_engine::take::{Chosen, Fate};
use cmq_replication::bodies::body::Message;
use cmq_replication::deduplication::in_scope;
use cmq_replication::{GroupId, Receive, Request};

use crate::history::{Action, History, KnownQueue, Meant, OperationId, Origin, SentMessage, body, head};

/// Who declares a queue; None: nobody.
fn owner(queue: &KnownQueue) -> Option<Owner> {
    queue.deletion.map(|deletion| Owner { object: Realm::Cluster.object("default", "queue"), deletion })
}

/// Messages a second of a slow redrive: all go before a run ends.
const REDRIVE_RATE: u16 = 500;

/// What every queue keeps for its clients.
pub(super) fn labels(queue: &str) -> Labels {
    [("tag:name".into(), queue.into())].into_iter().collect()
}

fn put(history: &History, queue: &KnownQueue, mode: PutMode, attributes: QueueAttributes) -> Request {
    Request::Catalogue(CatalogueCommand::Put {
        name: queue.name.as_str().into(),
        mode,
        attributes,
        labels: labels(&queue.name),
        dead_letter_queue: queue.dead_letter.map(|dead| history.queues[dead].name.as_str().into()),
        sources_max: DEAD_LETTER_SOURCES_MAX,
        owner: owner(queue),
        recreate_wait_ms: 0,
    })
}

/// What the broker is told of a message, and its body.
fn new_message(origin: Origin, message: &SentMessage, kind: QueueKind) -> (NewMessage, Bytes) {
    let (head, text) = (head(origin), body(origin, message.bytes));
    let new = NewMessage {
        has_head: head.is_some(),
        bytes: message.bytes,
        delay_ms: message.delay_ms,
        group: message.group.clone(),
        origin: command::Origin::Client {
            priority: message.priority,
            deduplication: match kind {
                QueueKind::Standard => None,
                QueueKind::Fifo { deduplication: scope } => {
                    message.deduplication.map(|hash| in_scope(hash, scope, message.group.as_deref()))
                }
            },
        },
    };
    (new, head.map_or_else(|| text.clone(), |head| Message::with_head(&head, &text)))
}

fn take(meant: &Meant, fate: Fate, group: Option<Box<str>>) -> Request {
    let DeliveryId { queue, lane, sequence, generation } = meant.message;
    let messages = vec![Chosen { lane, sequence, generation, body: meant.body, group }];
    Request::Take { shard: meant.shard, queue, fate, messages }
}

/// What is put to the node. `progress` is what the node knows of the latest redrive of a queue.
pub(super) fn request(
    history: &History,
    shards: u16,
    id: OperationId,
    progress: impl FnOnce(QueueId) -> Option<RedriveProgress>,
) -> Request {
    let number = |queue: usize| history.queues[queue].id.unwrap_or(QueueId(u32::MAX));
    let name = |queue: usize| Box::<str>::from(history.queues[queue].name.as_str());
    match &history.operation(id).action {
        Action::Create(queue) => {
            let queue = &history.queues[*queue];
            let attributes = queue.attributes.clone();
            let is_created = queue.name.starts_with("passing") && queue.deletion.is_none();
            let mode = if is_created { PutMode::Create } else { PutMode::Declare };
            put(history, queue, mode, attributes)
        }
        Action::Change(queue, attributes) => {
            put(history, &history.queues[*queue], PutMode::Update, attributes.clone())
        }
        Action::Purge(queue) => {
            Request::Catalogue(CatalogueCommand::Purge { name: name(*queue), wait_ms: 0 })
        }
        Action::Rewind { queue, start_ms } => {
            Request::Catalogue(CatalogueCommand::Rewind { name: name(*queue), start_ms: *start_ms })
        }
        Action::Remove(queue) => {
            Request::Catalogue(CatalogueCommand::Delete { name: name(*queue), unbinds: false })
        }
        Action::Send { queue, messages, home } => {
            let kind = history.queues[*queue].attributes.kind;
            let new = |(place, message)| new_message(Origin { operation: id, place }, message, kind);
            let (messages, bodies) = (0..).zip(messages).map(new).unzip();
            Request::Send {
                queue: number(*queue),
                messages,
                bodies,
                home: home.map(|home| GroupId(1 + (home % u64::from(history.queues[*queue].shards)) as u16)),
            }
        }
        Action::Receive { queue, max, wait_ms, visibility_ms, attempt } => Request::Receive {
            ticket: id,
            receive: Receive {
                queue: number(*queue),
                max: *max,
                wait_ms: *wait_ms,
                visibility_ms: *visibility_ms,
                attempt: attempt.map(u128::from),
            },
        },
        Action::Delete { shard, handles, stale } => Request::Delete {
            shard: *shard,
            deliveries: handles.iter().map(|handle| handle.id).collect(),
            stale: *stale,
        },
        Action::Follow { shard, handle, stale, queue, message } => {
            let content = u64::from(message.bytes);
            let (message, body) =
                new_message(Origin { operation: id, place: 0 }, message, QueueKind::Standard);
            let (shard, finished, stale, queue) = (*shard, handle.id, *stale, number(*queue));
            Request::CompleteAndSend { shard, finished, stale, queue, message, content, body }
        }
        Action::ChangeVisibility { shard, changes, stale } => {
            Request::ChangeVisibility { shard: *shard, deliveries: changes.clone(), stale: *stale }
        }
        Action::RemoveOne(meant) if meant.is_by_take => take(meant, Fate::Discard, None),
        Action::ReturnOne(meant) if meant.is_by_take => take(meant, Fate::MakeReady, None),
        Action::RedriveOne(meant) if meant.is_by_take => take(meant, Fate::Move(None), None),
        Action::EraseOne(meant) => take(meant, Fate::Erase, None),
        Action::UndoOne(meant, group) => take(meant, Fate::Move(Some(number(meant.queue))), group.clone()),
        Action::DropTrash { shard, end } => Request::Remove { shard: *shard, message: *end },
        Action::RedriveOne(meant) => {
            Request::Redrive { shard: meant.shard, message: meant.message, target: None }
        }
        Action::Redrive(queue) => {
            // Half of the queues do it slowly.
            let rate = queue.is_multiple_of(2).then_some(REDRIVE_RATE);
            // Where all dead letters are of one queue, every other order names it.
            let sources =
                Vec::from_iter(history.queues.iter().filter(|source| source.dead_letter == Some(*queue)));
            let target =
                (sources.len() == 1 && id.is_multiple_of(2)).then(|| sources[0].name.as_str().into());
            let ended = progress(number(*queue));
            Request::Catalogue(CatalogueCommand::Redrive { name: name(*queue), target, rate, shards, ended })
        }
        Action::StopRedrive(queue) => {
            let number = progress(number(*queue)).map_or(0, |latest| latest.number);
            Request::Catalogue(CatalogueCommand::StopRedrive { name: name(*queue), number })
        }
        Action::Members(members) => {
            Request::Catalogue(CatalogueCommand::SetMembers { members: members.clone() })
        }
        Action::ReplicationFactor(factor) => {
            Request::Catalogue(CatalogueCommand::SetReplicationFactor(*factor))
        }
        Action::Grow(shards) => Request::Catalogue(CatalogueCommand::Grow(Growth::to(*shards))),
        Action::Replace { node, volume } => {
            Request::Catalogue(CatalogueCommand::ReplaceVolume { node: *node, volume: *volume })
        }
        Action::LookUp => Request::Refresh,
        Action::Count(queue) => Request::Count(number(*queue)),
        Action::RemoveOne(meant) => Request::Remove { shard: meant.shard, message: meant.message },
        Action::ReturnOne(meant) => Request::Return { shard: meant.shard, message: meant.message },
        Action::Withdraw(queue) => {
            let owner = owner(&history.queues[*queue]).expect("only declared queues are withdrawn");
            // It holds whatever has changed since.
            Request::Catalogue(CatalogueCommand::Withdraw { name: name(*queue), owner, revision: u64::MAX })
        }
        Action::DeleteClosed { queue, revision } => {
            Request::Catalogue(CatalogueCommand::DeleteClosed { name: name(*queue), revision: *revision })
        }
    }
}
