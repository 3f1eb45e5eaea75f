//! The publisher of one message group.

use std::sync::Arc;
use std::time::Duration;

use cmq_topics::Publication;
use tokio::time::sleep;

use crate::cluster::Cluster;
use crate::history::{Event, Message, Phase};
use crate::plan::Topic;

/// Publishes one batch after the other until the drain. It repeats none, so every duplicate is the broker's.
pub(crate) async fn run(cluster: Arc<Cluster>, topic: Topic, group: usize) {
    let (history, mut rng) = (&cluster.history, cluster.rng());
    let mut messages = (0..).map(|number| Message { topic, group, number });
    while history.phase() < Phase::Drain {
        let batch = Vec::from_iter(messages.by_ref().take(rng.usize(1..=3)));
        publish(&cluster, &batch, async { batch.iter().map(publication).collect() }).await;
        sleep(Duration::from_millis(rng.u64(..6_000))).await;
    }
}

/// Publishes messages of one topic in one call, and records the outcomes. It awaits `publications` once the broker has read the subscriptions.
pub(crate) async fn publish(
    cluster: &Cluster,
    batch: &[Message],
    publications: impl Future<Output = Vec<Publication>>,
) {
    batch.iter().for_each(|message| cluster.history.add(Event::Published(*message)));
    let publish = async {
        let publisher = cluster.service().await.topics().publisher(&batch[0].topic.name()).await?;
        publisher.publish(publications.await).await
    };
    let outcomes = publish.await;
    for (at, &message) in batch.iter().enumerate() {
        cluster.history.add(match outcomes.as_ref().map(|outcomes| &outcomes[at]) {
            Ok(Ok(_)) => Event::Acknowledged(message),
            Ok(Err(error)) => Event::Refused(message, error.to_string()),
            Err(error) => Event::Refused(message, error.to_string()),
        });
    }
}

pub(crate) fn publication(message: &Message) -> Publication {
    let group = (message.topic == Topic::Fifo).then(|| message.group.to_string().into());
    Publication { body: message.body().into(), group, ..Publication::default() }
}
