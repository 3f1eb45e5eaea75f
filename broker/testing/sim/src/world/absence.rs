//! One node is away for 10 seconds: the others serve meanwhile, and it catches up without a snapshot.

use cmq_engine::command::StaleHandle;
use cmq_replication::leadership::fitness::{DISK_HANGS_MS, STALL_MS_MAX, STALLS_KEPT_MS};
use cmq_replication::requests::forwarder::CALL_WITHIN_MS;
use cmq_replication::{NodeId, Reply};

use super::{Phase, World};
use crate::disk::Loss;
use crate::finding::{Finding, Verdict};
use crate::history::{Action, Operation, OperationId, Overtaken};
use crate::tally::{Blow, Sight};

const AWAY_US: u64 = 10_000_000;
/// Time after that in which only clients reach a node that was cut off, microseconds.
const UNHEARD_US: u64 = 10_000;
/// No call may fail that comes so long after a node went away, microseconds. A send that comes sooner has this time at least: a disk
/// hangs only from its next batch on.
const ELECTION_US: u64 = 2_000_000;
/// Time after a node went away in which those sends are done, microseconds.
pub(super) const OUTAGE_US: u64 = 3_000_000;
/// What each election after the first adds to both, microseconds: by chance, votes are split several times in a row.
const SPLIT_VOTE_US: u64 = 1_300_000;
/// What a leader that is deaf adds, microseconds: if it offers its lead just then, it notices later that nobody answers.
const DEAF_US: u64 = 600_000;
/// How much later a hung disk may count as away if the other disks have stalled lately, microseconds.
const AFTER_STALLS_US: u64 = (2 * STALL_MS_MAX - DISK_HANGS_MS) * 1_000;

/// The node that is away.
#[derive(Debug)]
pub(super) struct Absent {
    node: NodeId,
    since_us: u64,
    /// The term of each group until then.
    terms: Vec<u64>,
}

impl World {
    /// Keeps a node away, if the plan says so and the others are a majority that is well.
    pub(super) fn be_away(&mut self) -> Verdict {
        let Some(kind) = self.plan.absence else { return Ok(()) };
        self.phase = Phase::Calm;
        let mut noticed_after_us = 0;
        if kind == Blow::HungSync {
            if self.rng.bool() {
                noticed_after_us = AFTER_STALLS_US;
            } else {
                self.run_for(STALLS_KEPT_MS * 1_000)?;
            }
        }
        self.come_level()?;
        if self.running().len() < 3 || !self.may_mark() {
            return Ok(());
        }
        // A stale read needs a deposed leader of the catalogue, and few seeds have a pause: chance must not choose the node.
        let deposed = self.leaders()[0].first().copied().filter(|_| kind == Blow::Pause);
        let (node, until_us) = (deposed.unwrap_or_else(|| self.victim()), self.now_us + AWAY_US);
        let snapshots = self.tally.sights[Sight::Snapshot as usize];
        self.trace.note(self.now_us, || format!("node {node} is away: {kind}"));
        self.tally.sight(Sight::Absence);
        let since_us = self.now_us + noticed_after_us;
        let absent = Absent { node, since_us, terms: self.terms(self.running()[0]) };
        (self.phase, self.absent) = (Phase::Absence, Some(absent));
        self.node(node).down_until_us = until_us;
        match kind {
            Blow::Kill => self.crash(node, Loss::None),
            Blow::PowerCut => self.crash(node, Loss::Unsynced),
            Blow::Pause => {
                self.node(node).process().into_iter().for_each(|process| process.paused_until_us = until_us);
                // It wakes as the leader that it was, and hears its clients first.
                self.partition(node, false);
            }
            Blow::HungSync => self.node(node).hangs_until_us = until_us,
            _ => self.partition(node, kind == Blow::AsymmetricPartition),
        }
        self.run_for(AWAY_US)?;
        self.ask(None, node, Action::LookUp);
        self.run_for(UNHEARD_US)?;
        self.network.heal();
        self.phase = Phase::Calm;
        self.come_level()?;
        self.absent = None;
        if self.tally.sights[Sight::Snapshot as usize] > snapshots {
            return Err(Finding::new("10 s of absence need no snapshot", format!("node {node}: {kind}")));
        }
        Ok(())
    }

    /// The term of each group, as a node knows it.
    fn terms(&self, node: NodeId) -> Vec<u64> {
        let driver = self.driver(node);
        driver.into_iter().flat_map(|driver| driver.figures().groups).map(|group| group.term).collect()
    }

    /// How much longer than usual an outage may last, which began in these terms. A group that was added since has had all its own.
    fn bad_luck_us(&self, node: NodeId, before: &[u64]) -> u64 {
        let terms = self.terms(node).into_iter().zip(before.iter().chain(std::iter::repeat(&0)));
        let split_votes = terms.map(|(now, before)| now.saturating_sub(before + 1)).max().unwrap_or(0);
        let may_be_deaf = self.plan.absence == Some(Blow::AsymmetricPartition);
        split_votes * SPLIT_VOTE_US + u64::from(may_be_deaf) * DEAF_US
    }

    /// Whether a delete that accepts stale handles has named a message of a receive's queue since that receive began.
    fn meets_late_delete(&self, receive: &Operation) -> bool {
        let Action::Receive { queue, .. } = receive.action else { return false };
        let queue = self.history.queues[queue].id;
        self.history.operations.iter().any(|other| {
            let Action::Delete { handles, stale: StaleHandle::Accept, .. } = &other.action else {
                return false;
            };
            (other.reply.is_none() || other.answered_us >= receive.asked_us)
                && handles.iter().any(|handle| Some(handle.id.queue.queue) == queue)
        })
    }

    /// The nodes that are not away answer in time, and for certain.
    pub(super) fn check_served(&mut self, node: NodeId, id: OperationId, reply: &Reply) {
        let read_ended_us = self.node(node).process().map_or(0, |process| process.read_ended_us);
        let Some(Absent { node: absent, since_us, ref terms }) = self.absent else { return };
        let operation = self.history.operation(id);
        let wait_ms = if let Action::Receive { wait_ms, .. } = operation.action { wait_ms } else { 0 };
        let took_ms = (self.now_us - operation.asked_us) / 1_000;
        // Others may have finished some of the messages before their bodies came: from a holder to a witness, or from a cold read.
        let is_of_witness = |one: &Overtaken| one.witness == node && one.told_us >= operation.asked_us;
        let may_be_overtaken = matches!(operation.action, Action::Receive { max: 2.., .. })
            && took_ms < CALL_WITHIN_MS
            && (self.history.overtaken.iter().any(is_of_witness)
                || read_ended_us >= operation.asked_us && self.meets_late_delete(operation));
        let has_failed = took_ms > wait_ms + CALL_WITHIN_MS
            || *reply == Reply::NoLeader
            || *reply == Reply::Unknown && !may_be_overtaken;
        let is_wrong = if since_us + ELECTION_US <= operation.asked_us {
            has_failed
        } else {
            let due_us = (since_us + OUTAGE_US).max(operation.asked_us + ELECTION_US);
            matches!(operation.action, Action::Send { .. })
                && self.now_us > due_us + self.bad_luck_us(node, terms)
        };
        if is_wrong && node != absent {
            let detail =
                format!("node {node}, operation {id} after {took_ms} ms, without node {absent}: {reply:?}");
            self.find("no call waits over 3 s while a majority is well", detail);
        }
    }
}
