//! Rights that end while a call is on its way.

use std::sync::Arc;
use std::time::Duration;

use cmq_base::testing::SOON;
use cmq_cluster::types::ServiceError;
use cmq_cluster::{Rules, Scope};
use cmq_engine::catalogue::CatalogueEvent;
use cmq_service::{Feed, Service};
use tokio::time::{sleep, timeout};

use super::*;

impl Teams {
    /// A long poll of the shop on its queue, during which something happens.
    async fn poll_during(&self, change: impl Future<Output = ()>) -> Result<Value, String> {
        let poll = self.sqs("shop", "ReceiveMessage", json!({"QueueUrl": "shop", "WaitTimeSeconds": 20}));
        let change = async {
            self.until_waiting(1, SOON).await;
            change.await;
            // Well before its time is over: a receive that stayed would take a message from those who may have it.
            self.until_waiting(0, Duration::from_secs(15)).await;
        };
        tokio::join!(poll, change).0
    }

    pub(super) async fn until_waiting(&self, receives: usize, within: Duration) {
        let wait = async {
            while self.broker.waiters().await != receives {
                sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(within, wait).await.unwrap();
    }
}

#[tokio::test]
async fn a_long_poll_ends_when_its_queue_passes_to_another_team() {
    let teams = Teams::start().await;
    assert_refused(teams.poll_during(teams.declare("bank", "shop", None)).await, MISSING);
}

#[tokio::test]
async fn a_long_poll_ends_when_its_key_changes() {
    let teams = Teams::start().await;
    for (keys, then) in [
        ("[{id: AKIDshop, secret: s, namespaces: [bank]}]", MISSING),
        ("[{id: AKIDshop, secret: t, namespaces: [shop]}]", "SignatureDoesNotMatch"),
        ("[{id: AKIDall, secret: s}]", "InvalidClientTokenId"),
    ] {
        teams.broker.replace_keys(KEYS).await;
        let change = async {
            teams.broker.replace_keys(KEYS).await;
            teams.broker.replace_keys(keys).await;
        };
        assert_refused(teams.poll_during(change).await, "ServiceUnavailable");
        assert_refused(teams.sqs("shop", "ReceiveMessage", json!({"QueueUrl": "shop"})).await, then);
    }
}

#[tokio::test]
async fn a_long_poll_outlasts_changes_of_other_keys_and_queues() {
    let teams = Teams::start().await;
    let changes = async {
        teams.broker.replace_keys("[{id: AKIDshop, secret: s, namespaces: [shop]}]").await;
        teams.declare("bank", "free", None).await;
        teams.broker.service.queues().send("shop", vec![Outgoing::text("mine")]).await.unwrap();
    };
    assert_eq!(teams.poll_during(changes).await.unwrap()["Messages"][0]["Body"], "mine");
}

#[tokio::test]
async fn a_broker_that_is_behind_purges_no_queue_of_another_team() {
    let teams = Teams::start().await;
    let feed = Feed::default();
    feed.listener()(CatalogueEvent::Reloaded(teams.broker.service.queues().all()));
    let behind = Service::new(teams.broker.node.handle.clone(), feed, Rules::default());
    let behind = behind.within(Arc::new(Scope::new(vec!["shop".into()])));
    assert_eq!(behind.queues().purge_queue("shop").await, Ok(()));
    teams.declare("bank", "shop", None).await;
    assert_eq!(behind.queues().purge_queue("shop").await, Err(ServiceError::QueueMissing("shop".into())));
}
