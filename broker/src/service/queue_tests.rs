//! Changes of queues over several nodes.

use cmq_engine::attributes::{AttributesPatch, QueueAttributes};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::Rules;
use super::types::ServiceError;
use crate::testing::{SOON, TestNode};

/// Tries again while the nodes look for a leader.
async fn change(node: &TestNode, patch: AttributesPatch) -> Result<(), ServiceError> {
    loop {
        match node.service.change_queue("q", patch.clone(), Vec::new()).await {
            Err(ServiceError::Busy(_) | ServiceError::Unknown) => {}
            changed => return changed.map(drop),
        }
    }
}

#[tokio::test]
async fn a_node_that_is_behind_checks_a_delay_by_the_latest_retention() {
    let nodes = TestNode::start_cluster(3, Rules::default()).await;
    let (ahead, behind) = (&nodes[0], &nodes[2]);
    behind.service.create_queue("q", QueueAttributes::default(), Default::default(), None).await.unwrap();
    let (hangs, is_hanging) = oneshot::channel();
    let (go_on, may_go_on) = oneshot::channel();
    let hang = behind.handle.query(move |_| {
        hangs.send(()).unwrap();
        may_go_on.blocking_recv().unwrap()
    });
    let changes = async {
        is_hanging.await.unwrap();
        change(ahead, AttributesPatch { retention_seconds: Some(60), ..Default::default() }).await.unwrap();
        let delay = change(behind, AttributesPatch { delay_seconds: Some(60), ..Default::default() });
        tokio::join!(biased; delay, async { go_on.send(()).unwrap() }).0
    };
    let (_, changed) = timeout(SOON, async { tokio::join!(hang, changes) }).await.unwrap();
    assert_eq!(changed, Err(ServiceError::DelayNotBelowRetention(60)));
}
