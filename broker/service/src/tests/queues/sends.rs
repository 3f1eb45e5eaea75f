//! Sends that meet a limit, and groups that share a lane.

use std::time::Duration;

use cmq_cluster::Rules;
use cmq_cluster::types::{Outgoing, ServiceError};
use cmq_cluster::walk::MessageQuery;
use cmq_engine::attributes::{QueueAttributes, QueueSettings};
use cmq_engine::head::MessageHead;
use cmq_engine::limits::OWN_LANES_MAX;
use futures_util::future::join_all;

use crate::testing::TestNode;

#[tokio::test]
async fn too_many_delayed_messages_do_not_fail_the_others_of_a_batch() {
    let node = TestNode::start(1, Rules::default()).await;
    let attributes = QueueAttributes::from(QueueSettings { max_delayed: 1, ..QueueSettings::default() });
    node.service.declarations().create_queue("q", attributes, Default::default(), None).await.unwrap();
    let delayed = || Outgoing { delay: Some(Duration::from_secs(100)), ..Outgoing::text("later") };
    node.service.queues().send("q", vec![delayed()]).await.unwrap();
    let sent = node.service.queues().send_each("q", vec![Outgoing::text("now"), delayed()]).await.unwrap();
    assert!(matches!(sent[..], [Ok(_), Err(ServiceError::TooManyInFlightOrDelayed)]), "{sent:?}");
    node.end().await;
}

#[tokio::test]
async fn large_sends_wait_for_room() {
    let node = TestNode::start(1, Rules::default()).await;
    for queue in ["a", "b"] {
        node.service
            .declarations()
            .create_queue(queue, QueueAttributes::default(), Default::default(), None)
            .await
            .unwrap();
    }
    let large = || vec![Outgoing { body: vec![b'x'; 1 << 20].into(), ..Outgoing::text("") }];
    let sent =
        join_all(["a", "b"].repeat(12).into_iter().map(|queue| node.service.queues().send(queue, large())))
            .await;
    assert!(sent.iter().all(Result::is_ok), "{sent:?}");
    assert_eq!(node.service.queues().describe_queue("a").await.unwrap().counts.active, 12);
    node.end().await;
}

#[tokio::test]
async fn a_group_is_found_in_the_lane_that_it_shares() {
    let node = TestNode::start(1, Rules::default()).await;
    node.service
        .declarations()
        .create_queue("q", QueueAttributes::default(), Default::default(), None)
        .await
        .unwrap();
    let message = |group: usize| {
        let head = MessageHead { group: Some(group.to_string().into()), ..MessageHead::default() };
        Outgoing { head: Some(head.into()), ..Outgoing::text("x") }
    };
    for first in (0..OWN_LANES_MAX + 6_000).step_by(2_000) {
        node.service.queues().send("q", (first..first + 2_000).map(message).collect()).await.unwrap();
    }
    for group in [0, OWN_LANES_MAX + 1].map(|group| group.to_string()) {
        let query = MessageQuery { group: Some(group.clone()), ..MessageQuery::all(10) };
        let page = node.service.triage().messages("q", query).await.unwrap();
        assert_eq!(
            Vec::from_iter(page.messages.iter().map(|seen| seen.view.group.as_deref())),
            [Some(&*group)]
        );
    }
    node.end().await;
}
