//! Backups beside transfers between shards.

use cmq_cluster::Rules;

use super::*;
use crate::Service;
use crate::tests::dispatch;

/// A FIFO topic and its target, on different shards.
async fn start_with_distant_target() -> (Service, (TestNode, tempfile::TempDir)) {
    let dir = tempfile::tempdir().unwrap();
    let config = Config { is_clock_manual: true, ..Config::standalone(2, (1, [7; 32])) };
    let node = TestNode::start_as(dir.path(), config, Rules::default()).await;
    topic(&node.service, "t.fifo").await;
    queue(&node.service, "q.fifo", ROOMY).await;
    subscribe(&node.service, "t.fifo", "q.fifo", |_| ()).await;
    (node.service.clone(), (node, dir))
}

#[tokio::test]
async fn a_copy_stays_in_its_outbox_while_shards_are_captured() {
    let (service, _node) = start_with_distant_target().await;
    let _dispatchers = dispatch::start(&service);
    let capture = async {
        publish(&service, "t.fifo", message("m")).await?;
        assert_eq!(bodies(&service, "q.fifo", 1).await, ["m"]);
        tokio::time::sleep(Duration::from_millis(200)).await;
        Ok(status(&service, "t.fifo", "q.fifo").await.backlog)
    };
    assert_eq!(service.cores.topics.behind_barrier(capture).await, Ok(1));
    until_status(&service, "t.fifo", "q.fifo", |status| status.backlog == 0).await;
    assert!(bodies(&service, "q.fifo", 0).await.is_empty());
}

#[tokio::test]
async fn a_backup_that_stalls_fails_and_stops_no_transfer() {
    let (service, _node) = start_with_distant_target().await;
    let stall = async {
        service.advance_clock(Duration::from_secs(60)).await.unwrap();
        let passed =
            tokio::time::timeout(Duration::from_millis(200), service.cores.topics.pass_barrier()).await;
        assert!(passed.is_err(), "a wall clock that is ahead lifts no barrier");
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(15)).await;
        tokio::time::resume();
        service.cores.topics.pass_barrier().await
    };
    assert!(matches!(service.cores.topics.behind_barrier(stall).await, Err(ServiceError::Busy(_))));
    service.begin_backup().await.unwrap();
    assert!(service.cores.topics.index.barrier().is_none());
}

#[tokio::test]
async fn concurrent_backups_take_turns() {
    let (service, _node) = start_with_distant_target().await;
    let barrier_id = || {
        service.cores.topics.behind_barrier(async { Ok(service.cores.topics.index.barrier().unwrap().id) })
    };
    let (first, second) = tokio::try_join!(barrier_id(), barrier_id()).unwrap();
    assert_ne!(first, second);
}
