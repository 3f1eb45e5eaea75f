//! The publishers of all message groups of both topics.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use cmq_topics::Publication;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::history::{Message, Phase};
use crate::plan::Topic;
use crate::publisher::{publication, publish};

const GROUPS: usize = 3;
/// Messages take turns in so many tags.
const TAGS: usize = 3;
/// The one to which replayers subscribe.
pub(super) const WANTED_TAG: &str = "0";
/// The most that a publish takes.
const BATCH_MAX: usize = 10;
const PAUSE_MS_MAX: u64 = 300;
/// Outside a rush, a publisher lets so many pauses pass on average.
const IDLE_PAUSES: u8 = 25;
/// In a rush, a broker may stall for so long between reading the subscriptions and storing the publish. An order fits in between.
const STALL_MS_MAX: u64 = 2_000;

pub(super) struct Publishers {
    cluster: Arc<Cluster>,
    /// The number of the first message that [`Self::publish`] has not used.
    next: Cell<usize>,
    rush_ends: Cell<Instant>,
}

impl Publishers {
    pub(super) fn new(cluster: &Arc<Cluster>) -> Self {
        Self { cluster: cluster.clone(), next: Cell::new(0), rush_ends: Instant::now().into() }
    }

    /// Publishes so many messages in each group.
    pub(super) async fn publish(&self, count: usize) {
        let first = self.next.replace(self.next.get() + count);
        let publishers = groups().map(async |(topic, group)| {
            let messages =
                Vec::from_iter((first..first + count).map(|number| Message { topic, group, number }));
            for batch in messages.chunks(BATCH_MAX) {
                publish(&self.cluster, batch, async { tagged(batch) }).await;
            }
        });
        join_all(publishers).await;
    }

    /// Publishes until the drain. Each batch has a wanted message.
    pub(super) async fn run(&self) {
        let publishers = groups().map(async |(topic, group)| {
            let mut messages = (self.next.get()..).map(|number| Message { topic, group, number });
            let mut rng = self.cluster.rng();
            while self.cluster.history.phase() < Phase::Drain {
                let rushes = Instant::now() < self.rush_ends.get();
                if rushes || rng.u8(..IDLE_PAUSES) == 0 {
                    let batch = Vec::from_iter(messages.by_ref().take(TAGS));
                    let stall_ms = if rushes && rng.bool() { rng.u64(..STALL_MS_MAX) } else { 0 };
                    let publications = async {
                        sleep(Duration::from_millis(stall_ms)).await;
                        tagged(&batch)
                    };
                    publish(&self.cluster, &batch, publications).await;
                }
                sleep(Duration::from_millis(rng.u64(1..PAUSE_MS_MAX))).await;
            }
        });
        join_all(publishers).await;
    }

    /// Has a publish under way at most moments of the next `duration`.
    pub(super) fn rush(&self, duration: Duration) {
        self.rush_ends.set(Instant::now() + duration);
    }
}

fn groups() -> impl Iterator<Item = (Topic, usize)> {
    Topic::ALL.into_iter().flat_map(|topic| (0..GROUPS).map(move |group| (topic, group)))
}

pub(super) fn tag(message: &Message) -> String {
    (message.number % TAGS).to_string()
}

fn tagged(batch: &[Message]) -> Vec<Publication> {
    batch
        .iter()
        .map(|message| Publication { tags: vec![tag(message).into()], ..publication(message) })
        .collect()
}
