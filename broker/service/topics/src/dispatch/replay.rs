//! From the archives to the subscriptions that replay them. The leader of the catalogue does it, so each record is read once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cmq_engine::attributes::QueueId;
use tokio::sync::Semaphore;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};

use super::{PAUSE_MIN, RECONCILE_PAUSE, drain_to};
use crate::replay::{BATCHES_AT_ONCE, Replayer};
use crate::{CopySender, TopicCore};

/// The longest pause of a replay that waits, and of a broker that may have to take one over.
const RECHECK: Duration = Duration::from_secs(1);

/// Keeps one task running for each subscription that has an open order, while this broker leads the catalogue.
pub(super) async fn supervise(sender: &CopySender) {
    let (core, batches) = (&sender.core, Arc::new(Semaphore::new(BATCHES_AT_ONCE)));
    let (mut changes, mut tasks) = (core.index.changes(), JoinSet::new());
    let mut running: BTreeMap<QueueId, AbortHandle> = BTreeMap::new();
    loop {
        let mut ordered = core.index.subscriptions();
        ordered.retain(|subscription| subscription.open_order().is_some());
        running.retain(|_, task| !task.is_finished());
        if !ordered.is_empty() && core.cluster.replica.leads_catalogue().await == Ok(true) {
            for subscription in &ordered {
                running.entry(subscription.id).or_insert_with(|| {
                    let replayer = Replayer::new(sender.clone(), subscription.id, batches.clone());
                    tasks.spawn(run(core.clone(), replayer))
                });
            }
        }
        drain_to(&mut tasks, usize::MAX).await;
        sleep(RECONCILE_PAUSE).await;
        if ordered.is_empty() {
            _ = changes.changed().await;
        } else {
            _ = timeout(RECHECK, changes.changed()).await;
        }
    }
}

async fn run(core: Arc<TopicCore>, mut replayer: Replayer) {
    let mut pause = PAUSE_MIN;
    while core.cluster.replica.leads_catalogue().await != Ok(false) {
        match replayer.step().await {
            Some(true) => pause = PAUSE_MIN,
            Some(false) => {
                sleep(pause).await;
                pause = RECHECK.min(2 * pause);
            }
            None => return,
        }
    }
}
