//! Conservation, read from the ledgers of every replica while a run goes on.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cmq_engine::attributes::QueueId;
use cmq_engine::ledger::{Ledger, RemovalCause};
use cmq_engine::shard::Shard;
use cmq_engine::version::LEDGER_SINCE;
use cmq_replication::NodeId;
use cmq_sim::finding::{Finding, Verdict};
use tokio::time::sleep;

use crate::cluster::{Cluster, SECOND};

const LEDGERS_BALANCE: &str = "what a queue took in is held, deleted, moved or counted";
pub(crate) const NO_COPY_LEAVES_EARLY: &str =
    "no copy leaves before its age limit, unless it is stored elsewhere or the run asked for it";

/// What one replica has counted.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Books {
    /// By shard and queue, each with the messages that it holds.
    pub(crate) ledgers: BTreeMap<(usize, QueueId), (Ledger, u64)>,
    /// Also of the queues that are gone.
    pub(crate) removed: BTreeMap<RemovalCause, u64>,
}

impl Books {
    fn read<'a>(shards: impl Iterator<Item = &'a Shard>) -> Self {
        let mut books = Self::default();
        for (at, shard) in shards.enumerate().filter(|(_, shard)| shard.engine().number >= LEDGER_SINCE) {
            for queue in shard.queues() {
                let counts = shard.counts(queue).unwrap();
                let held = counts.active + counts.in_flight + counts.delayed;
                books.ledgers.insert((at, queue), (shard.ledger(queue).unwrap(), held));
            }
            for cause in RemovalCause::ALL {
                *books.removed.entry(*cause).or_default() += shard.removals().of(*cause).messages;
            }
        }
        books
    }

    /// A count of one queue, summed over shards.
    pub(crate) fn sum(&self, queue: QueueId, count: impl Fn(&Ledger) -> u64) -> u64 {
        self.ledgers.iter().filter(|((_, id), _)| *id == queue).map(|(_, (ledger, _))| count(ledger)).sum()
    }
}

pub(crate) struct Audit {
    cluster: Arc<Cluster>,
    /// The causes for which the run has given a reason so far.
    given: RefCell<BTreeSet<RemovalCause>>,
}

impl Audit {
    pub(crate) fn new(cluster: &Arc<Cluster>) -> Self {
        Self { cluster: cluster.clone(), given: RefCell::default() }
    }

    pub(crate) fn allow(&self, cause: RemovalCause) {
        self.given.borrow_mut().insert(cause);
    }

    /// Runs a script, and checks all replicas every second and at its end.
    pub(crate) async fn watch(&self, script: impl Future<Output = Verdict>) -> Verdict {
        let check_often = async {
            loop {
                sleep(SECOND).await;
                self.check().await?;
            }
        };
        tokio::select! {
            biased;
            verdict = check_often => verdict,
            verdict = script => verdict.and(self.check().await),
        }
    }

    /// None: the node does not run.
    pub(crate) async fn books(&self, node: NodeId) -> Option<Books> {
        self.cluster.handle(node)?.query(|driver| Books::read(driver.shard_machines())).await.ok()
    }

    async fn check(&self) -> Verdict {
        for node in self.cluster.machines.keys() {
            let Some(Books { ledgers, removed }) = self.books(*node).await else { continue };
            if let Some(wrong) = ledgers.iter().find(|(_, (ledger, held))| !ledger.balances(*held)) {
                return Err(Finding::new(LEDGERS_BALANCE, format!("node {node} has {wrong:?}")));
            }
            let given = self.given.borrow();
            if let Some((cause, count)) =
                removed.iter().find(|(cause, count)| **count > 0 && !given.contains(cause))
            {
                return Err(Finding::new(
                    NO_COPY_LEAVES_EARLY,
                    format!("node {node} counts {count} as {cause:?}"),
                ));
            }
        }
        Ok(())
    }
}
