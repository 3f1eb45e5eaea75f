//! A FIFO fan-out on a disk that is too slow for its leases.

use std::sync::Arc;

use cmq_engine::catalogue::Labels;
use cmq_sim::finding::{Finding, Verdict};
use cmq_topics::{DeduplicationScope, Dialect, Publication, SubscriptionSettings, Target, TopicSettings};
use tokio::time::sleep;

use crate::cluster::{Cluster, SECOND};
use crate::plan::{Engine, Plan};
use crate::queue::{AMPLE, Queue};
use crate::run::simulate;

const TOPIC: &str = "orders.fifo";
const SUBSCRIBERS: usize = 200;
const BODY_BYTES: usize = 250_000;
/// Each copy is written to its outbox, and then to its queue.
const NEEDED_BYTES: usize = 2 * SUBSCRIBERS * BODY_BYTES;

#[test]
fn no_copy_is_written_again_because_it_was_slow() {
    for bytes_per_ms in [4_000, 1_000] {
        let plan = Plan { nodes: 1, shards: 1, engine: Engine::New, turn_ms_max: 2, ..Plan::new(0) };
        assert_eq!(simulate(0, plan, |cluster| fan_out(cluster, bytes_per_ms)).finding, None);
    }
}

async fn fan_out(cluster: Arc<Cluster>, bytes_per_ms: usize) -> Verdict {
    cluster.start();
    let fifo = Some(DeduplicationScope::Queue);
    let settings = TopicSettings { fifo, content_based_deduplication: true, ..TopicSettings::default() };
    cluster
        .retry(async |service| {
            service.topics().create_topic(TOPIC, settings.clone(), Labels::default()).await
        })
        .await;
    let (service, mut queues) = (cluster.service().await, Vec::new());
    for name in (0..SUBSCRIBERS).map(|number| format!("q{number}.fifo")) {
        let queue = Queue::new(&cluster, name.clone());
        queue.create(AMPLE).await;
        queues.push(queue);
        let settings =
            SubscriptionSettings::new(Dialect::Sns, service.topics().default_origin(), Target::Queue(name));
        service.topics().subscribe(TOPIC, None, settings, Labels::default()).await.unwrap();
    }
    let machine = &cluster.machines[&1];
    machine.throttle(bytes_per_ms);
    for body in ["x".repeat(BODY_BYTES), "next".into()] {
        let publication =
            Publication { body: body.into(), group: Some("g".into()), ..Publication::default() };
        let publish = cluster.retry(async |service| {
            let publisher = service.topics().publisher(TOPIC).await.map_err(drop)?;
            publisher.publish(vec![publication.clone()]).await.map_err(drop)?.remove(0).map_err(drop)
        });
        publish.await;
    }
    // Half as long again as the disk needs.
    sleep(SECOND * u32::try_from(NEEDED_BYTES / bytes_per_ms * 3 / 2_000).unwrap()).await;
    let (written, mut complete) = (machine.throttled_bytes(), 0);
    for queue in &queues {
        complete += usize::from(queue.messages().await == 2);
    }
    let detail =
        format!("{bytes_per_ms} kB/s: {complete} queues have both, after {written} of {NEEDED_BYTES} bytes");
    println!("{detail}");
    if complete < SUBSCRIBERS || written > NEEDED_BYTES + NEEDED_BYTES / 10 {
        return Err(Finding::new("each copy is written once", detail));
    }
    Ok(())
}
