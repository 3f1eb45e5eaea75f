//! A change of a queue whose caller does not wait for its end.

use cmq_base::testing::until;
use cmq_cluster::Rules;
use cmq_cluster::types::Outgoing;
use cmq_cluster::walk::MessageQuery;
use cmq_triage::MessageName;
use futures_util::FutureExt;

use crate::testing::TestNode;

/// The first poll only gives the connection a turn.
fn leave_when_begun(change: impl Future) {
    let mut change = std::pin::pin!(change);
    assert!((0..2).all(|_| change.as_mut().now_or_never().is_none()));
}

#[tokio::test]
async fn a_change_is_logged_when_its_caller_has_left() {
    let node = TestNode::start(1, Rules::default()).await;
    node.service
        .declarations()
        .create_queue("q", Default::default(), Default::default(), None)
        .await
        .unwrap();
    node.service.queues().send("q", vec![Outgoing::text(vec![b'a'])]).await.unwrap();
    let page = node.service.triage().messages("q", MessageQuery::all(1)).await.unwrap();
    let message = MessageName::Reference(page.messages[0].reference);
    // With a single subscriber, tracing asks only the thread that reaches a log line first, and caches that another test wants none.
    let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new());
    let log = tempfile::NamedTempFile::new().unwrap();
    let subscriber = tracing_subscriber::fmt().with_writer(log.reopen().unwrap()).finish();
    let _logging = tracing::subscriber::set_default(subscriber);
    let logged = || std::fs::read_to_string(log.path()).unwrap();
    leave_when_begun(node.service.triage().remove_message("q", message));
    until("the line of the delete", || logged().contains("message deleted by an operator")).await;
    leave_when_begun(node.service.queues().purge_queue("q"));
    until("the line of the purge", || logged().contains("queue purged")).await;
    node.end().await;
}
