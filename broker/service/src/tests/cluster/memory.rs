//! Queues and shards that would not fit into the memory of a broker.

use std::path::Path;
use std::time::Duration;

use cmq_admin::topics::DeclareTopicsRequest;
use cmq_cluster::Rules;
use cmq_cluster::types::{IfInUse, Outgoing, ServiceError};
use cmq_declarations::apply::{ApplyMode, Prune, Wanted};
use cmq_declarations::declare::{Leaving, QueueDeclaration, Takeover};
use cmq_engine::catalogue::{Labels, Realm};
use cmq_model::QueueDefinition;
use cmq_replication::driver::Config;
use cmq_topics::{Dialect, SubscriptionSettings, Target, TopicError, TopicSettings};
use futures_util::{StreamExt, stream};

use crate::Service;
use crate::testing::TestNode;
use crate::testing::topics::{bodies, message, publish, queue, subscribe, topic};

const SHARDS: u16 = 64;
/// A `--state-memory` with which queues get the least that they can.
const SMALL: usize = 1 << 20;
/// Queues that then fit on [`SHARDS`].
const ROOM: usize = 258;

async fn start(dir: &Path, shards: u16, state_bytes: usize) -> TestNode {
    let config = Config { state_bytes, ..Config::standalone(shards, (1, [7; 32])) };
    TestNode::start_as(dir, config, Rules::default()).await
}

async fn create(service: &Service, number: usize) -> Result<(), ServiceError> {
    let name = format!("q{number}");
    service.declarations().create_queue(&name, Default::default(), Labels::default(), None).await.map(drop)
}

/// Tries to create so many queues, 50 at once.
async fn create_many(service: &Service, count: usize) {
    let outcomes: Vec<_> =
        stream::iter(0..count).map(|number| create(service, number)).buffer_unordered(50).collect().await;
    assert!(outcomes.iter().all(|it| it.is_ok() || is_full(it)), "{outcomes:?}");
}

fn is_full(outcome: &Result<(), ServiceError>) -> bool {
    matches!(outcome, Err(ServiceError::QueueMemoryFull(_)))
}

fn declaration(realm: Realm, name: &str) -> QueueDeclaration {
    QueueDeclaration {
        name: name.into(),
        owner: realm.object("shop", name),
        declarer: None,
        links: Default::default(),
        takeover: Takeover::Undeclared,
        definition: QueueDefinition::default(),
    }
}

#[tokio::test]
async fn concurrent_creations_stop_at_the_limit_and_a_deletion_makes_room() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(dir.path(), SHARDS, SMALL).await;
    let service = &node.service;
    create_many(service, ROOM + 50).await;
    // A creation counts twice for a moment, so a few may have been refused too early.
    for number in 1_000..1_000 + ROOM {
        if is_full(&create(service, number).await) {
            break;
        }
    }
    assert_eq!(service.queues().all().len(), ROOM);
    service.queues().delete_queue("q0", IfInUse::Unbind).await.unwrap();
    assert_eq!(create(service, 2_000).await, Ok(()));
    assert!(is_full(&create(service, 2_001).await));
    node.end().await;
}

#[tokio::test]
async fn beyond_the_limit_all_that_exists_works_and_nothing_is_added() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(dir.path(), SHARDS, 256 << 20).await;
    create_many(&node.service, ROOM + 10).await;
    topic(&node.service, "events").await;
    subscribe(&node.service, "events", "q0", |_| ()).await;
    node.end().await;

    let node = start(dir.path(), SHARDS, SMALL).await;
    let service = &node.service;
    publish(service, "events", message("a")).await.unwrap();
    assert_eq!(bodies(service, "q0", 1).await, ["a"]);
    assert_eq!(create(service, 1).await, Err(ServiceError::QueueExists("q1".into())));
    assert!(is_full(&create(service, 1_000).await));

    let wanted = ["q1", "new"].map(|name| declaration(Realm::Cluster, name));
    let declared = service.declarations().declare_queues(Realm::Cluster, &wanted, Leaving::Named(&[])).await;
    let [problem] = &declared.problems[..] else { panic!("{declared:?}") };
    assert!(&*problem.queue == "new" && matches!(problem.error, ServiceError::QueueMemoryFull(_)));

    let topics = service.topics();
    let created = topics.create_topic("more", TopicSettings::default(), Labels::default()).await;
    assert!(matches!(created, Err(TopicError::NoMemoryForTopic(_))));
    let settings =
        SubscriptionSettings::new(Dialect::Cmq, topics.default_origin(), Target::Queue("q2".into()));
    let subscribed = topics.subscribe("events", Some("more"), settings, Labels::default()).await;
    assert!(matches!(subscribed, Err(TopicError::NoMemoryForSubscription(_))));
    node.end().await;
}

#[tokio::test]
async fn a_plan_that_does_not_fit_is_not_carried_out_in_part() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(dir.path(), SHARDS, SMALL).await;
    for (count, mode, problems) in [(ROOM, ApplyMode::DryRun, 0), (ROOM + 1, ApplyMode::Lossless, ROOM + 1)] {
        let queues = (0..count).map(|number| declaration(Realm::Manifests, &format!("q{number}")));
        let wanted = Wanted::new(queues.collect(), DeclareTopicsRequest::default(), Prune::Nothing);
        let response = node.service.declarations().apply(&wanted, mode, None).await.unwrap();
        assert_eq!(response.objects.iter().filter(|step| step.problem.is_some()).count(), problems);
    }
    assert_eq!(node.service.queues().all().len(), 0);
    node.end().await;
}

#[tokio::test]
async fn an_order_with_too_many_shards_is_refused_first() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(dir.path(), 1, SMALL).await;
    create_many(&node.service, 100).await;
    assert!(is_full(&node.service.cluster().order(Vec::new(), None, Some(400)).await));
    assert_eq!(node.service.cores.cluster.check_shards(SHARDS).await, Ok(()));
    assert_eq!(node.service.cluster().shards(), 1);
    node.end().await;
}

/// Fills the memory with queues, and sweeps the empty trash.
async fn start_full(dir: &Path, state_bytes: usize) -> TestNode {
    let node = start(dir, SHARDS, state_bytes).await;
    queue(&node.service, "q", 100).await;
    for number in 1..ROOM {
        create(&node.service, number).await.unwrap();
    }
    assert_eq!(kept_after_purges(&node.service, 0).await, 0);
    node
}

async fn kept_after_purges(service: &Service, purges: usize) -> usize {
    service.triage().set_undo_time(Duration::from_hours(1));
    for _ in 0..purges {
        service.queues().send("q", vec![Outgoing::text("a")]).await.unwrap();
        service.queues().purge_queue("q").await.unwrap();
    }
    service.cluster().catch_up().await.unwrap();
    service.cores.triage.trash.sweep(&service.cores.triage).await.unwrap();
    service.triage().trash().await.unwrap().entries.len()
}

#[tokio::test]
async fn the_trash_keeps_as_many_entries_as_fit_beside_the_queues() {
    let dir = tempfile::tempdir().unwrap();
    let node = start_full(dir.path(), SMALL).await;
    assert_eq!(kept_after_purges(&node.service, 40).await, 33, "entries of 192 KiB in an eighth of 50 MiB");
    node.end().await;
}

#[tokio::test]
async fn a_start_with_less_memory_evicts_no_entry_but_stops_the_growth() {
    let dir = tempfile::tempdir().unwrap();
    let node = start_full(dir.path(), 256 << 20).await;
    assert_eq!(kept_after_purges(&node.service, 40).await, 40);
    node.end().await;
    let node = start(dir.path(), SHARDS, 32 << 20).await;
    assert_eq!(kept_after_purges(&node.service, 0).await, 40);
    assert_eq!(kept_after_purges(&node.service, 5).await, 40);
    node.end().await;
}
