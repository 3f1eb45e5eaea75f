//! The lasting users of queues and topics.

use std::sync::Arc;

use cmq_admin::users::{FeederKind, Users};
use cmq_cluster::recording::CallerName;
use cmq_cluster::recording::uses::Unstored;
use cmq_cluster::types::Outgoing;
use cmq_cluster::{Rules, Scope};
use cmq_engine::version::USERS_SINCE;
use cmq_replication::driver::Config;

use crate::Service;
use crate::testing::TestNode;
use crate::testing::topics::{message, publish, queue, subscribe, take, topic};

fn named(service: &Service, name: &str) -> Service {
    service.named(CallerName::new(Some(name), Some("pod"), None))
}

async fn send(service: &Service) {
    service.queues().send("orders", vec![Outgoing::text("a")]).await.unwrap();
}

/// Each identity, with whether it has sent, and whether it has received.
fn outline(list: Users) -> Vec<String> {
    let mut lines = Vec::from_iter(list.users.iter().map(|user| {
        format!("{} {} {}", user.identity, user.last_send_ms.is_some(), user.last_receive_ms.is_some())
    }));
    lines.sort();
    lines
}

async fn of_orders(service: &Service) -> Users {
    service.monitor().users_of_queue("orders").await.unwrap()
}

#[tokio::test]
async fn a_use_shows_at_once_and_at_every_broker_once_it_is_stored() {
    let nodes = TestNode::start_cluster(3, Rules::default()).await;
    let (here, there) = (&nodes[0].service, &nodes[1].service);
    queue(here, "orders", 100).await;
    topic(here, "news").await;
    take(&named(here, "shop/idle"), "orders", 0).await;
    send(&named(here, "shop/web")).await;
    send(here).await;
    publish(&named(here, "shop/editor"), "news", message("a")).await.unwrap();
    let expected = ["shop/idle false true", "shop/web true false"];
    assert_eq!(outline(of_orders(here).await), expected);
    assert!(of_orders(there).await.users.is_empty());
    here.monitor().store_users(Unstored::Due).await;
    assert_eq!(outline(of_orders(there).await), expected);
    assert_eq!(outline(there.monitor().users_of_topic("news").await.unwrap()), ["shop/editor true false"]);
    assert!(there.cores.cluster.replica.queue_memory().await.unwrap().user_bytes > 0);
}

#[tokio::test]
async fn uses_wait_for_the_upgrade_and_then_outlast_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let old = Config { engines: 1..=USERS_SINCE - 1, ..Config::standalone(1, (1, [7; 32])) };
    TestNode::start_as(dir.path(), old, Rules::default()).await.end().await;
    let node = TestNode::start_in(dir.path(), 1, Rules::default()).await;
    queue(&node.service, "orders", 100).await;
    send(&named(&node.service, "shop/web")).await;
    node.service.monitor().store_users(Unstored::All).await;
    assert!(!of_orders(&node.service).await.stored);
    node.service.cluster().finish_upgrade().await.unwrap();
    node.service.monitor().store_users(Unstored::Due).await;
    node.end().await;
    let node = TestNode::start_in(dir.path(), 1, Rules::default()).await;
    let list = of_orders(&node.service).await;
    assert!(list.stored);
    assert_eq!(outline(list), ["shop/web true false"]);
    node.end().await;
}

#[tokio::test]
async fn a_queue_names_its_subscriptions_and_only_to_its_own_team() {
    let node = TestNode::start(1, Rules::default()).await;
    let service = &node.service;
    for name in ["orders", "other"] {
        queue(service, name, 100).await;
    }
    topic(service, "news").await;
    subscribe(service, "news", "orders", |_| {}).await;
    subscribe(service, "news", "other", |it| it.dead_letter_queue = Some("orders".into())).await;
    let feeders = of_orders(service).await.feeders;
    assert_eq!(
        Vec::from_iter(feeders.iter().map(|it| (it.kind, it.name.as_deref()))),
        [
            (FeederKind::Subscription, Some("news/orders")),
            (FeederKind::DeadLettersOfSubscription, Some("news/other"))
        ]
    );
    let team = service.within(Arc::new(Scope::of_console("bank")));
    team.monitor().users_of_queue("orders").await.unwrap_err();
    team.monitor().users_of_topic("news").await.unwrap_err();
    node.end().await;
}
