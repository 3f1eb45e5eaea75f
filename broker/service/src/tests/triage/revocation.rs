//! Redrives that stop because their starter has lost a right.

use std::sync::Arc;
use std::time::Duration;

use cmq_admin::access::Right;
use cmq_base::testing::until;
use cmq_cluster::types::Outgoing;
use cmq_cluster::{Rules, Scope};
use cmq_declarations::declare::{Leaving, QueueDeclaration, Takeover};
use cmq_engine::attributes::DeadLetterRule;
use cmq_engine::catalogue::{CatalogueCommand, DeletionPolicy, Realm};
use cmq_engine::limits::REDRIVES_MAX;
use cmq_model::QueueDefinition;
use cmq_triage::redrive::revocation::{Cause, Watcher};
use serde_json::json;
use tokio::time::{sleep, timeout};

use crate::Service;
use crate::testing::TestNode;
use crate::tests::dispatch;

const BOTH: [&str; 2] = ["manage", "send"];

/// Declares `dead` and its source `jobs`, each with one right for all of `shop`.
async fn grant(service: &Service, [on_dead, on_jobs]: [&str; 2]) {
    let object = |name: &str| Realm::Cluster.object("shop", name);
    let queues = [("dead", on_dead), ("jobs", on_jobs)].map(|(name, right)| QueueDeclaration {
        name: name.into(),
        owner: object(name),
        declarer: None,
        links: Default::default(),
        takeover: Takeover::Nothing,
        definition: QueueDefinition {
            deletion_policy: DeletionPolicy::Delete,
            dead_letter: (name == "jobs").then(|| DeadLetterRule::MaxReceiveCount(1).with_target("dead")),
            grants: serde_json::from_value(json!([{"serviceAccount": "*", "rights": [right]}])).unwrap(),
            ..QueueDefinition::default()
        },
    });
    assert_eq!(
        service.declarations().declare_queues(Realm::Cluster, &queues, Leaving::Others).await.problems,
        []
    );
}

/// Stores enough for a redrive to outlast the test.
async fn fill(service: &Service) {
    grant(service, BOTH).await;
    for _ in 0..30 {
        service.queues().send("dead", vec![Outgoing::text("m"); 16]).await.unwrap();
    }
}

fn web() -> Scope {
    Scope::of_identity("shop/web".parse().unwrap())
}

async fn start(service: &Service, scope: Scope) {
    let caller = service.for_call(Arc::new(scope), Right::Manage).unwrap();
    caller.triage().redrive("dead", Some("jobs"), Some(1)).await.unwrap();
}

/// Starts a redrive of `shop/web`. Engine version 2 left its starter unrecorded.
async fn start_by_web(service: &Service, is_recorded: bool) {
    if is_recorded {
        return start(service, web()).await;
    }
    let ended =
        Some(service.triage().redrive_progress("dead").await.unwrap().progress).filter(|it| it.number > 0);
    let (name, target) = ("dead".into(), Some("jobs".into()));
    let command = Box::new(CatalogueCommand::Redrive { name, target, rate: Some(1), shards: 1, ended });
    let owners = ["dead", "jobs"].map(|name| (name.into(), "shop".into())).into();
    service
        .queues()
        .change_catalogue(CatalogueCommand::IfOwned { owners, note: None, command })
        .await
        .unwrap();
}

fn deny(service: &Service, subjects: &[&str]) {
    service.deny(&Vec::from_iter(subjects.iter().map(|subject| subject.parse().unwrap())));
}

async fn runs_on(watcher: &mut Watcher, service: &Service) -> bool {
    watcher.check(service.triage()).await.unwrap();
    service.triage().redrive_progress("dead").await.unwrap().progress.is_running
}

#[tokio::test]
async fn a_redrive_stops_with_each_right_of_its_starter_and_survives_an_earlier_denial() {
    for is_recorded in [false, true] {
        let (node, mut watcher) = (TestNode::start(1, Rules::default()).await, Watcher::default());
        let service = &node.service;
        fill(service).await;
        let cases = [
            (BOTH, "shop/web", Cause::Denied),
            (BOTH, "shop/*", Cause::Denied),
            (["view", "send"], "bank/*", Cause::Grant),
            (["manage", "view"], "bank/*", Cause::Grant),
        ];
        for (number, (rights, denied, cause)) in (1..).zip(cases) {
            grant(service, BOTH).await;
            deny(service, &["shop/old"]);
            watcher.check(service.triage()).await.unwrap();
            start_by_web(service, is_recorded).await;
            deny(service, &["shop/old", "shopping/web"]);
            assert!(runs_on(&mut watcher, service).await, "{is_recorded}, {number}");
            grant(service, rights).await;
            deny(service, &[denied]);
            assert!(!runs_on(&mut watcher, service).await, "{is_recorded}, {number}");
            assert_eq!(service.triage().redrive_stop_reason("dead", number), Some(cause.text()));
        }
    }
}

#[tokio::test]
async fn a_denial_during_a_restart_stops_a_redrive() {
    for (is_recorded, denied, runs) in
        [(false, "shop/web", false), (true, "shop/web", false), (true, "shop/other", true)]
    {
        let dir = tempfile::tempdir().unwrap();
        let node = TestNode::start_in(dir.path(), 1, Rules::default()).await;
        fill(&node.service).await;
        start_by_web(&node.service, is_recorded).await;
        node.end().await;
        let node = TestNode::start_in(dir.path(), 1, Rules::default()).await;
        deny(&node.service, &[denied]);
        assert_eq!(runs_on(&mut Watcher::default(), &node.service).await, runs, "{is_recorded}, {denied}");
    }
}

#[tokio::test]
async fn a_denial_at_any_of_three_brokers_stops_a_redrive_and_all_say_why() {
    let nodes = TestNode::start_cluster(3, Rules::default()).await;
    let _watchers = Vec::from_iter(nodes.iter().map(|node| dispatch::start(&node.service)));
    fill(&nodes[0].service).await;
    for (number, denier) in (1..).zip(&nodes) {
        start(&nodes[0].service, web()).await;
        deny(&denier.service, &["shop/web"]);
        for TestNode { service, .. } in &nodes {
            until("the stop", || {
                service.triage().redrive_stop_reason("dead", number) == Some(Cause::Denied.text())
            })
            .await;
        }
        until_over(&nodes[0].service).await;
        deny(&denier.service, &[]);
    }
}

async fn until_over(service: &Service) {
    let over = async {
        while service.triage().redrive_progress("dead").await.unwrap().progress.is_running {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(cmq_base::testing::SOON, over).await.unwrap();
}

#[tokio::test]
async fn a_denial_touches_neither_a_finished_redrive_nor_a_later_one_and_old_reasons_are_forgotten() {
    let (node, mut watcher) = (TestNode::start(1, Rules::default()).await, Watcher::default());
    let service = &node.service;
    grant(service, BOTH).await;
    start(service, web()).await;
    until_over(service).await;
    deny(service, &["shop/*"]);
    watcher.check(service.triage()).await.unwrap();
    assert!(!service.triage().redrive_progress("dead").await.unwrap().is_stopped);

    fill(service).await;
    start(service, Scope::of_console("shop")).await;
    assert!(!runs_on(&mut watcher, service).await);
    for _ in 0..REDRIVES_MAX {
        assert_eq!(service.triage().redrive_stop_reason("dead", 2), Some(Cause::Denied.text()));
        start(service, Scope::new(vec!["shop".into()])).await;
        assert!(runs_on(&mut watcher, service).await);
        service.triage().stop_redrive("dead", None).await.unwrap();
    }
    assert_eq!([2, 3].map(|number| service.triage().redrive_stop_reason("dead", number)), [None; 2]);
}
