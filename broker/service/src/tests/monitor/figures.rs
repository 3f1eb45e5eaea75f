//! What the metrics of several brokers show.

use cmq_cluster::Rules;
use cmq_cluster::types::Outgoing;

use crate::testing::TestNode;

/// Else a sum over the brokers has only a part of a queue.
#[tokio::test(flavor = "multi_thread")]
async fn all_brokers_show_the_same_queues() {
    let nodes = TestNode::start_cluster(3, Rules::default()).await;
    for name in ["empty", "full"] {
        nodes[0]
            .service
            .declarations()
            .create_queue(name, Default::default(), Default::default(), None)
            .await
            .unwrap();
    }
    nodes[0].service.queues().send("full", vec![Outgoing::text("m")]).await.unwrap();
    for node in &nodes {
        node.service.cluster().catch_up().await.unwrap();
        assert_eq!(&*node.service.monitor().figures(1).await.unwrap().queues.shown[0].name, "full");
    }
}
