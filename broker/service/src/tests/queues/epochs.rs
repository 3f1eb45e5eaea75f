//! What operators do through the service, over whole nodes with their storage: purge, rewind, and look at messages.

use std::time::Duration;

use cmq_base::testing::{SOON, share};
use cmq_cluster::types::{IfInUse, Outgoing, ServiceError};
use cmq_cluster::walk::MessageQuery;
use cmq_cluster::{Rules, Waits};
use cmq_engine::attributes::{QueueAttributes, QueueSettings};
use cmq_engine::catalogue::CatalogueEvent;
use cmq_engine::command::StaleHandle;
use cmq_engine::shard::Counts;
use tokio::time::timeout;

use crate::testing::{TestNode, hold_driver};
use crate::{Feed, Service};

/// A node of three shards.
async fn start(waits: Waits) -> (Service, TestNode) {
    let node = TestNode::start(3, Rules { waits, ..Rules::default() }).await;
    (node.service.clone(), node)
}

fn now_seconds() -> u64 {
    cmq_base::wall_clock::now().as_secs()
}

impl Service {
    async fn send_all(&self, bodies: &[&'static str]) {
        for body in bodies {
            self.queues().send("q", vec![Outgoing::text(*body)]).await.unwrap();
        }
    }

    /// Receives everything that is there at once, in order; deletes it if `deletes`. Shards are served one by one.
    async fn take_all(&self, deletes: bool) -> Vec<String> {
        let mut bodies = Vec::new();
        loop {
            let messages =
                self.queues().receive("q", 16, Some(Duration::ZERO), None, &mut share()).await.unwrap();
            if messages.is_empty() {
                bodies.sort();
                return bodies;
            }
            for message in messages {
                bodies.push(String::from_utf8(message.body.to_vec()).unwrap());
                if deletes {
                    let verdicts = self
                        .queues()
                        .delete("q", &[&message.receipt_handle], StaleHandle::Refuse)
                        .await
                        .unwrap();
                    assert_eq!(verdicts, [Ok(())]);
                }
            }
        }
    }

    async fn counts(&self) -> Counts {
        let counts = self.queues().describe_queue("q").await.unwrap().counts;
        Counts { oldest_ms: None, waiting_since_ms: None, bytes: 0, ..counts }
    }
}

#[tokio::test]
async fn a_purge_is_seen_by_the_next_call() {
    let (service, _node) = start(Waits { purge: Duration::from_secs(60), ..Waits::default() }).await;
    assert_eq!(service.queues().purge_queue("q").await, Err(ServiceError::QueueMissing("q".into())));
    service
        .declarations()
        .create_queue("q", QueueAttributes::default(), Default::default(), None)
        .await
        .unwrap();
    service.send_all(&["a", "b", "c", "d", "e"]).await;
    let held = service.queues().receive("q", 1, None, None, &mut share()).await.unwrap().remove(0);
    service.queues().purge_queue("q").await.unwrap();
    assert_eq!(service.counts().await, Counts::default());
    let verdicts = service.queues().delete("q", &[&held.receipt_handle], StaleHandle::Refuse).await.unwrap();
    assert_eq!(verdicts, [Err(ServiceError::MessageGone)]);
    service.send_all(&["f"]).await;
    assert_eq!(service.take_all(true).await, ["f"]);
    assert_eq!(service.queues().purge_queue("q").await, Err(ServiceError::PurgedTooSoon("q".into(), 60)));
}

#[tokio::test]
async fn a_purge_lets_long_polls_wait_on() {
    let (service, _node) = start(Waits::default()).await;
    service
        .declarations()
        .create_queue("q", QueueAttributes::default(), Default::default(), None)
        .await
        .unwrap();
    let waits = tokio::spawn({
        let service = service.clone();
        async move { service.queues().receive("q", 1, Some(SOON), None, &mut share()).await }
    });
    while service.monitor().figures(0).await.unwrap().driver.waiters == 0 {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    service.queues().purge_queue("q").await.unwrap();
    service.send_all(&["a"]).await;
    assert_eq!(timeout(SOON, waits).await.unwrap().unwrap().unwrap()[0].body, "a");
}

/// Some hundred of them in one entry would be more than a row can hold.
#[tokio::test]
async fn a_name_that_no_queue_can_have_does_not_get_into_the_log() {
    let node = TestNode::start(1, Rules::default()).await;
    let applied = async || node.handle.query(|driver| driver.figures().groups[0].applied).await.unwrap();
    node.service.cluster().catch_up().await.unwrap();
    let (before, name) = (applied().await, "a".repeat(60_000));
    for _ in 0..10 {
        assert!(matches!(node.service.queues().purge_queue(&name).await, Err(ServiceError::QueueMissing(_))));
        assert!(matches!(
            node.service.queues().rewind_queue(&name, 0).await,
            Err(ServiceError::QueueMissing(_))
        ));
    }
    assert!(applied().await < before + 10);
    node.end().await;
}

#[tokio::test]
async fn a_rewind_brings_deleted_messages_back() {
    let (service, _node) = start(Waits::default()).await;
    let kept = QueueAttributes::from(QueueSettings { rewind_seconds: 60, ..QueueSettings::default() });
    service.declarations().create_queue("q", kept.clone(), Default::default(), None).await.unwrap();
    service
        .declarations()
        .create_queue("plain", QueueAttributes::default(), Default::default(), None)
        .await
        .unwrap();
    let bodies = ["a", "b", "c", "d", "e", "f", "g"];
    service.send_all(&bodies).await;
    assert_eq!(service.take_all(true).await, bodies);
    assert_eq!(service.counts().await, Counts { rewindable: 7, ..Counts::default() });
    // Only what is deleted comes back, as often as it is asked for.
    service.send_all(&["h"]).await;
    for _ in 0..2 {
        service.queues().rewind_queue("q", now_seconds() - 30).await.unwrap();
        assert_eq!(service.counts().await.active, 8);
        let back = service.take_all(true).await;
        assert_eq!(back, ["a", "b", "c", "d", "e", "f", "g", "h"]);
        service.send_all(&["h"]).await;
        assert_eq!(service.take_all(false).await, ["h"]);
        service.queues().purge_queue("q").await.unwrap();
        assert_eq!(service.counts().await, Counts::default());
        service.send_all(&bodies).await;
        assert_eq!(service.take_all(true).await, bodies);
        service.send_all(&["h"]).await;
    }
    let before = now_seconds();
    let refused = service.queues().rewind_queue("q", before - 100).await;
    assert!(matches!(refused, Err(ServiceError::RewindTime { earliest }) if earliest + 62 > before));
    let refused = service.queues().rewind_queue("q", now_seconds() + 100).await;
    assert!(matches!(refused, Err(ServiceError::RewindTime { .. })));
    assert_eq!(
        service.queues().rewind_queue("plain", now_seconds()).await,
        Err(ServiceError::RewindOff("plain".into()))
    );
    assert_eq!(
        service.queues().rewind_queue("gone", now_seconds()).await,
        Err(ServiceError::QueueMissing("gone".into()))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_sees_what_another_broker_has_acknowledged() {
    let nodes = TestNode::start_cluster(3, Rules::default()).await;
    nodes[0]
        .service
        .declarations()
        .create_queue("q", QueueAttributes::default(), Default::default(), None)
        .await
        .unwrap();
    for sent in 1..=60 {
        nodes[sent % 3].service.send_all(&["a"]).await;
        let page =
            nodes[(sent + 1) % 3].service.triage().messages("q", MessageQuery::all(100)).await.unwrap();
        assert_eq!(page.messages.len(), sent);
    }
}

/// Makes a call at a broker that is behind: it learns what is new after the call has begun, and before the driver answers.
async fn while_behind<T>(node: &TestNode, call: impl Future<Output = T>, learn: impl FnOnce()) -> T {
    let held = hold_driver(&node.handle).await;
    let meanwhile = async {
        learn();
        drop(held);
    };
    tokio::join!(biased; call, meanwhile).0
}

#[tokio::test]
async fn a_broker_that_is_behind_does_not_call_the_handle_of_a_new_queue_invalid() {
    let (service, node) = start(Waits::default()).await;
    let create = async || {
        service.declarations().create_queue("q", Default::default(), Default::default(), None).await.unwrap()
    };
    create().await;
    let feed = Feed::default();
    let learn = || feed.listener()(CatalogueEvent::Reloaded(service.queues().all()));
    let behind = Service::new(node.handle.clone(), feed.clone(), Rules::default());
    let key = node.handle.query(|driver| *driver.catalogue().unwrap().handle_key());
    feed.listener()(CatalogueEvent::HandleKey(key.await.unwrap()));
    learn();
    service.queues().delete_queue("q", IfInUse::Refuse).await.unwrap();
    create().await;
    service.send_all(&["a"]).await;
    let handle =
        service.queues().receive("q", 1, None, None, &mut share()).await.unwrap().remove(0).receipt_handle;
    let handles = [&*handle];
    let deleted =
        while_behind(&node, behind.queues().delete("q", &handles, StaleHandle::Refuse), learn).await;
    assert!(matches!(deleted, Err(ServiceError::Busy(_))), "{deleted:?}");
    assert_eq!(behind.queues().delete("q", &handles, StaleHandle::Refuse).await, Ok(vec![Ok(())]));

    // Nor when it cannot find out.
    service.queues().delete_queue("q", IfInUse::Refuse).await.unwrap();
    create().await;
    service.send_all(&["b"]).await;
    let handle =
        service.queues().receive("q", 1, None, None, &mut share()).await.unwrap().remove(0).receipt_handle;
    node.end().await;
    assert_eq!(
        behind.queues().delete("q", &[&handle], StaleHandle::Refuse).await,
        Err(ServiceError::Stopping)
    );
}

#[tokio::test]
async fn a_broker_that_is_behind_does_not_call_a_new_queue_empty() {
    let (service, node) = start(Waits::default()).await;
    let create = async || {
        service.declarations().create_queue("q", Default::default(), Default::default(), None).await.unwrap()
    };
    create().await;
    let feed = Feed::default();
    feed.listener()(CatalogueEvent::HandleKey([7; 32]));
    let learn = || feed.listener()(CatalogueEvent::Reloaded(service.queues().all()));
    let behind = Service::new(node.handle.clone(), feed.clone(), Rules::default());
    learn();
    service.queues().delete_queue("q", IfInUse::Refuse).await.unwrap();
    create().await;
    service.send_all(&["a"]).await;
    let receive = async || behind.queues().receive("q", 1, Some(Duration::ZERO), None, &mut share()).await;
    let received = while_behind(&node, receive(), learn).await;
    assert!(matches!(received, Err(ServiceError::Busy(_))), "{received:?}");
    assert_eq!(receive().await.unwrap().len(), 1);
}

#[tokio::test]
async fn a_broker_that_is_behind_knows_which_queues_exist_where_calls_create_none() {
    let (service, node) = start(Waits::default()).await;
    let create = async |service: &Service| {
        service.declarations().create_queue("q", Default::default(), Default::default(), None).await
    };
    let feed = Feed::default();
    let learn = || feed.listener()(CatalogueEvent::Reloaded(service.queues().all()));
    let rules = Rules { creates_queues: false, ..Rules::default() };
    let behind = Service::new(node.handle.clone(), feed.clone(), rules);
    create(&service).await.unwrap();
    let created = while_behind(&node, create(&behind), learn).await;
    assert_eq!(created, Err(ServiceError::QueueExists("q".into())));
    service.queues().delete_queue("q", IfInUse::Refuse).await.unwrap();
    let created = while_behind(&node, create(&behind), learn).await;
    assert_eq!(created, Err(ServiceError::QueuesAreDeclared("q".into())));
}
