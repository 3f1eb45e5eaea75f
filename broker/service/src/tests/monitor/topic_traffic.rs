//! The traffic of topics, summed over all brokers.

use cmq_cluster::Rules;
use cmq_monitor::stats::Span;

use crate::testing::TestNode;
use crate::testing::topics::{endpoint, message, publish, queue, subscribe, topic};

#[tokio::test]
async fn a_topic_has_the_publishes_and_deliveries_of_all_brokers() {
    let node = TestNode::start(1, Rules::default()).await;
    let (service, monitor) = (&node.service, node.service.monitor());
    queue(service, "audit", 1_000_000).await;
    topic(service, "prices").await;
    topic(service, "quiet").await;
    subscribe(service, "prices", "audit", |_| ()).await;
    subscribe(service, "prices", "mailer", |settings| settings.target = endpoint("mail")).await;
    monitor.sample().await.unwrap();
    for _ in 0..3 {
        publish(service, "prices", message("cheaper")).await.unwrap();
    }
    monitor.sample().await.unwrap();
    // The broker's own report stands for that of a peer.
    let report = service.cores.topics.throughput_report().await;
    assert!(service.cores.topics.throughput_report().await.is_empty());
    service.cores.topics.take_throughput_report(&report).unwrap();
    service.cores.topics.take_throughput_report(&report).unwrap();
    monitor.sample().await.unwrap();

    let (prices, quiet) =
        (service.topics().topic("prices").await.unwrap(), service.topics().topic("quiet").await.unwrap());
    let history = monitor.topic_history(&prices, Span::Hour).await.unwrap().samples;
    assert_eq!((history.sent, history.received, history.backlog), (vec![3, 6], vec![3, 6], vec![3, 3]));
    let traffic = service.monitor().topic_traffic(&prices).await.unwrap();
    assert_eq!((traffic.published, traffic.delivered, traffic.backlog), (9, 9, 3));
    assert_eq!(monitor.topic_history(&quiet, Span::Hour).await.unwrap().samples.sent, [0, 0]);
    assert_eq!(monitor.history(None).sent, [3, 0], "the sum of all queues leaves topics out");
    node.end().await;
}
