//! What was done through one node is seen on every node.
//!
//! Clients notice an old answer only if what it lacks concerns their queue. So this looks at the replicas that it comes from.

use cmq_engine::attributes::QueueAttributes;
use cmq_engine::outcome::Refusal;
use cmq_replication::driver::Driver;
use cmq_replication::{NodeId, Reply};

use super::World;
use crate::history::{Action, OperationId, SentMessage};

/// Queues that are created at the same moment, and how their names begin.
const SUDDEN_QUEUES: usize = 6;
const SUDDEN: &str = "sudden";

/// What was true when a call reached its node.
#[derive(Debug)]
pub(super) struct Arrival {
    /// The newest entry of each group that any node had applied, and so may have answered.
    applied: Vec<u64>,
    /// The revision of the node's catalogue.
    revision: u64,
    /// Whether it is a send to a queue of that catalogue.
    knows_queue: bool,
}

impl World {
    /// Creates several queues at once, so that shards are several changes behind the catalogue.
    pub(super) fn create_many(&mut self) {
        let node = self.whom();
        for number in 0..SUDDEN_QUEUES {
            self.history
                .queues
                .push(crate::clients::queue(&format!("{SUDDEN}-{number}"), QueueAttributes::default()));
            self.ask(None, node, Action::Create(self.history.queues.len() - 1));
        }
    }

    /// Each of these gets a message as soon as it is there, and is looked up at any node.
    pub(super) fn use_at_once(&mut self, node: NodeId, id: OperationId, reply: &Reply) {
        if let (&Action::Create(queue), Reply::Catalogue(Ok(_))) = (&self.history.operation(id).action, reply)
            && self.history.queues[queue].name.starts_with(SUDDEN)
        {
            self.ask(None, node, Action::Send { queue, messages: vec![SentMessage::PLAIN], home: None });
            let any = self.whom();
            self.ask(None, any, Action::LookUp);
        }
    }

    pub(super) fn note_arrival(&mut self, node: NodeId, id: OperationId) {
        let Some(catalogue) = self.nodes[node as usize - 1].driver().and_then(Driver::catalogue) else {
            return;
        };
        let knows_queue = match self.history.operation(id).action {
            Action::Send { queue, .. } => {
                self.history.queues[queue].id.is_some_and(|queue| catalogue.has(queue))
            }
            _ => false,
        };
        self.arrivals.insert(
            id,
            Arrival { applied: self.replicas.applied(), revision: catalogue.revision(), knows_queue },
        );
    }

    pub(super) fn check_fresh(&mut self, node: NodeId, id: OperationId, reply: &Reply) {
        let Some(arrival) = self.arrivals.remove(&id) else { return };
        let Some(process) = self.nodes[node as usize - 1].process() else { return };
        let replicas = || process.driver.replicas();
        // Of a shard that it lacks, the node has applied nothing.
        let own = || replicas().map(|replica| replica.applied).chain(std::iter::repeat(0));
        let behind = || own().zip(&arrival.applied).map(|(own, applied)| own < *applied);
        let is_old = match (&self.history.operation(id).action, reply) {
            (_, Reply::Refreshed) => behind().next() == Some(true),
            (_, Reply::Counted(_)) => behind().skip(1).any(|is_behind| is_behind),
            (_, Reply::Received(received)) if received.is_empty() && !process.is_stopping => {
                behind().skip(1).any(|is_behind| is_behind)
            }
            (Action::Purge(_) | Action::Remove(_), Reply::Catalogue(Ok(_))) => {
                replicas().filter_map(|shard| shard.revision).any(|revision| revision <= arrival.revision)
            }
            (Action::Send { queue, .. }, Reply::Refused(Refusal::QueueMissing)) => {
                arrival.knows_queue && self.history.queues[*queue].removal_asked_us.is_none()
            }
            _ => false,
        };
        if is_old {
            let detail = format!(
                "node {node}, operation {id}: {reply:?} after {arrival:?}, by {:?}",
                Vec::from_iter(replicas())
            );
            self.find("writes are seen on every node", detail);
        }
    }
}
