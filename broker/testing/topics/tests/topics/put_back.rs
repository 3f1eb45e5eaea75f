//! Workers put jobs back into a FIFO queue by atomic sends, through any of three brokers, while these fail and are upgraded.

use std::sync::Arc;

use cmq_base::testing::share;
use cmq_cluster::types::Outgoing;
use cmq_engine::head::MessageHead;
use cmq_queues::completion::CompletionError;
use cmq_service::Service;
use cmq_sim::finding::Verdict;

use crate::cluster::{Cluster, SECOND};
use crate::plan::{Engine, Plan};
use crate::queue::{AMPLE, Queue};
use crate::run::simulate;
use crate::{QUICK_SEEDS, storm};

const JOBS: &str = "jobs.fifo";
/// Where a job waits on its way back.
const LATER: &str = "later";
const GROUPS: [&str; 4] = ["a", "b", "c", "d"];
const ROUNDS: usize = 6;

fn job(queue: &str, group: &str) -> Outgoing {
    let head = MessageHead {
        group: Some(group.into()),
        deduplication_id: Some("job".into()),
        ..MessageHead::default()
    };
    Outgoing { head: (queue == JOBS).then(|| head.into()), ..Outgoing::text(group.to_owned()) }
}

/// Finishes one job of `from` with the same job in `to`. Each call is repeated at another broker, as after a lost response.
async fn hand_on(cluster: &Cluster, from: &str, to: &str) {
    let once = async |service: Service| {
        let received =
            service.queues().receive(from, 1, Some(SECOND), Some(5 * SECOND), &mut share()).await?;
        let Some(message) = received.first() else { return Ok(false) };
        let next = job(to, str::from_utf8(&message.body).unwrap());
        let sent = cluster
            .service()
            .await
            .queues()
            .complete_and_send(to, &message.receipt_handle, next.clone())
            .await?;
        if let Ok(again) =
            cluster.service().await.queues().complete_and_send(to, &message.receipt_handle, next).await
        {
            assert_eq!(again, sent);
        }
        Ok::<_, CompletionError>(true)
    };
    let source_is_empty = async |service: &Service| {
        service
            .queues()
            .describe_queue(from)
            .await
            .is_ok_and(|it| it.counts.active + it.counts.in_flight == 0)
    };
    let attempt = async |service: Service| match once(service.clone()).await {
        Ok(true) => Ok(()),
        _ if source_is_empty(&service).await => Ok(()),
        other => Err(other),
    };
    cluster.retry(attempt).await;
}

async fn go_round(cluster: Arc<Cluster>) -> Verdict {
    let mut rng = cluster.rng();
    cluster.install_engine(5);
    cluster.start();
    let [jobs, later] = [JOBS, LATER].map(|name| Queue::new(&cluster, name.into()));
    jobs.create(AMPLE).await;
    later.create(AMPLE).await;
    for group in GROUPS {
        cluster.retry(async |service| service.queues().send(JOBS, vec![job(JOBS, group)]).await).await;
    }
    for round in 0..ROUNDS {
        hand_on(&cluster, JOBS, LATER).await;
        if round == ROUNDS / 2 {
            storm::upgrade(&cluster).await;
            let is_raised = async |service: Service| {
                service
                    .cluster()
                    .engine()
                    .await
                    .ok()
                    .filter(|(version, _)| *version > 5)
                    .ok_or("it is not raised")
            };
            cluster.retry(is_raised).await;
        } else if rng.bool() {
            cluster.crash(rng.u64(1..=cluster.plan.nodes));
            cluster.start();
        }
        for _ in GROUPS {
            hand_on(&cluster, JOBS, JOBS).await;
        }
        hand_on(&cluster, LATER, JOBS).await;
        assert_eq!(jobs.messages().await + later.messages().await, GROUPS.len() as u64, "round {round}");
    }
    Ok(())
}

#[test]
fn no_job_is_lost_or_doubled_before_and_after_an_upgrade() {
    for seed in QUICK_SEEDS {
        let plan = Plan { nodes: 3, shards: 3, engine: Engine::New, ..Plan::new(seed) };
        assert_eq!(simulate(seed, plan, go_round).finding, None, "seed {seed}");
    }
}
