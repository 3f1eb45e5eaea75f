//! What HTTP subscriptions cost the others while they deliver nothing.

use std::net::TcpListener;
use std::time::{Duration, Instant};

use cmq_harness::endpoint::{self, Endpoint};
use cmq_harness::error::{Error, Result};
use cmq_harness::http::Connection;
use cmq_harness::process::Server;
use tokio::task::JoinSet;

use super::{Publish, alone, client, compared, create_topic, start_broker};
use crate::report::{Section, grouped, megabytes};
use crate::scenario::{Bench, alternate, settle};
use crate::stats::Latencies;
use crate::work::Work;

const TOPIC: &str = "pushed";
const HEALTHY_SUBSCRIPTIONS: usize = 4;
const IDLE_TOPICS: usize = 20;
const IDLE_SUBSCRIPTIONS_PER_TOPIC: usize = 500;
/// Longer than a long poll, so that its renewal is counted.
const IDLE_WINDOW: Duration = Duration::from_secs(30);

/// Two brokers with the same healthy subscriptions; one also has an endpoint that never responds.
pub(super) async fn beside_dead_endpoint(bench: &Bench, section: &mut Section) -> Result<()> {
    let (troubled, mut troubled_endpoint) = broker_with_endpoint(bench, "dead-endpoint").await?;
    let (healthy, mut healthy_endpoint) = broker_with_endpoint(bench, "healthy-endpoints").await?;
    let silent = TcpListener::bind("127.0.0.1:0").map_err(Error::io("cannot listen"))?;
    let address = silent.local_addr().map_err(Error::io("cannot listen"))?;
    endpoint::subscribe(&mut client(&troubled), TOPIC, "dead", address).await?;
    let pairs = alternate(
        bench.pairs,
        &[&troubled, &healthy],
        async || delivery_p99(bench, &troubled, &mut troubled_endpoint).await,
        async || delivery_p99(bench, &healthy, &mut healthy_endpoint).await,
    )
    .await?;
    compared(
        section,
        "p99 from publish to push beside a dead endpoint, ms; baseline: without it".into(),
        &pairs,
        2,
    );
    Ok(())
}

async fn broker_with_endpoint(bench: &Bench, name: &str) -> Result<(Server, Endpoint)> {
    let (broker, endpoint) = (start_broker(bench, name).await?, Endpoint::start().await?);
    create_topic(&broker, TOPIC, 0).await?;
    for number in 0..HEALTHY_SUBSCRIPTIONS {
        endpoint::subscribe(&mut client(&broker), TOPIC, &format!("healthy-{number}"), endpoint.address())
            .await?;
    }
    Ok((broker, endpoint))
}

/// Publishes one message at a time for a round, and times each of its deliveries.
async fn delivery_p99(bench: &Bench, broker: &Server, endpoint: &mut Endpoint) -> Result<f64> {
    let (mut connection, mut publish) = (Connection::open(broker.client).await?, Publish::new(TOPIC, 1, 0));
    let (round, mut latencies) = (Instant::now(), Latencies::default());
    while round.elapsed() < bench.plan.window {
        let start = Instant::now();
        publish.run(&mut connection).await?;
        for _ in 0..HEALTHY_SUBSCRIPTIONS {
            endpoint.next().await;
            latencies.add(start.elapsed());
        }
    }
    Ok(latencies.per_mille(990))
}

pub(super) async fn idle_subscriptions(bench: &Bench, section: &mut Section) -> Result<()> {
    let (broker, endpoint) = (start_broker(bench, "idle-subscriptions").await?, Endpoint::start().await?);
    let mut subscribers = JoinSet::new();
    for topic in (0..IDLE_TOPICS).map(|number| format!("idle-{number}")) {
        create_topic(&broker, &topic, 0).await?;
        let (mut client, address) = (client(&broker), endpoint.address());
        subscribers.spawn_local(async move {
            for number in 0..IDLE_SUBSCRIPTIONS_PER_TOPIC {
                endpoint::subscribe(&mut client, &topic, &format!("idle-{number}"), address).await?;
            }
            Ok(())
        });
    }
    subscribers.join_all().await.into_iter().collect::<Result<()>>()?;
    settle(&[&broker]).await?;
    let before = broker.usage()?.cpu_seconds;
    tokio::time::sleep(IDLE_WINDOW).await;
    let percent = 100.0 * (broker.usage()?.cpu_seconds - before) / IDLE_WINDOW.as_secs_f64();
    let what = format!("{} idle subscriptions", grouped((IDLE_TOPICS * IDLE_SUBSCRIPTIONS_PER_TOPIC) as f64));
    alone(section, format!("{what}, % of a core"), format!("{percent:.1}"));
    alone(section, format!("{what}, resident MB"), grouped(megabytes(broker.memory()?.resident_bytes)));
    broker.stop().await
}
