//! When an upgrade of the engine version ends, and what holds it up.

use std::path::Path;

use cmq_admin::moving::Source;
use cmq_admin::topics::Secret;
use cmq_cluster::Rules;
use cmq_cluster::types::ServiceError;
use cmq_cluster::upgrade::FinishError;
use cmq_declarations::declare::{Leaving, Links, QueueDeclaration, Takeover};
use cmq_engine::attributes::QueueSettings;
use cmq_engine::catalogue::{Labels, Member, Realm};
use cmq_engine::version::{ENGINE_VERSIONS, SERVED_SINCE};
use cmq_model::QueueDefinition;
use cmq_model::moving::QueueLink;
use cmq_replication::driver::Config;

use crate::testing::TestNode;

/// This program on a volume of an engine version.
async fn start_on(dir: &Path, engine: u32) -> TestNode {
    let old = Config { engines: 1..=engine, ..Config::standalone(3, (1, [7; 32])) };
    TestNode::start_as(dir, old, Rules::default()).await.end().await;
    TestNode::start_in(dir, 3, Rules::default()).await
}

#[tokio::test]
async fn earlier_upgrades_end_at_once_and_the_latest_keeps_its_wait() {
    for engine in ENGINE_VERSIONS {
        let dir = tempfile::tempdir().unwrap();
        let TestNode { service, .. } = &start_on(dir.path(), engine).await;
        service.cluster().finish_earlier_upgrades().await.unwrap();
        assert_eq!(service.cluster().engine().await.unwrap().0, engine.max(SERVED_SINCE));
        assert!(service.cores.cluster.replica.all_groups_have_reached(SERVED_SINCE).await.unwrap());
    }
}

#[tokio::test]
async fn a_receive_rate_is_refused_until_the_upgrade_is_finished() {
    let dir = tempfile::tempdir().unwrap();
    let TestNode { service, .. } = &start_on(dir.path(), SERVED_SINCE).await;
    let settings = QueueSettings { receives_per_second: Some(5), ..QueueSettings::default() };
    let create = || service.declarations().create_queue("q", settings.into(), Labels::default(), None);
    assert_eq!(create().await, Err(ServiceError::EngineWaits("receivesPerSecond")));
    service.cluster().finish_upgrade().await.unwrap();
    create().await.unwrap();
    assert_eq!(service.queues().find("q").await.unwrap().attributes.settings, settings);
}

#[tokio::test]
async fn a_source_and_a_drain_key_are_refused_until_the_upgrade_is_finished() {
    let dir = tempfile::tempdir().unwrap();
    let TestNode { service, .. } = &start_on(dir.path(), SERVED_SINCE).await;
    let queue = |name: &str, links| QueueDeclaration {
        name: name.into(),
        owner: Realm::Cluster.object("shop", name),
        declarer: None,
        takeover: Takeover::Nothing,
        definition: QueueDefinition {
            drain_to: Some(QueueLink { name: "next".into(), namespace: None }),
            ..QueueDefinition::default()
        },
        links,
    };
    let wanted = [
        queue("new", Links { source: Some(Source::default()), drain_secret: None }),
        queue("old", Links { source: None, drain_secret: Some(Secret("made-up".into())) }),
    ];
    let declare = || service.declarations().declare_queues(Realm::Cluster, &wanted, Leaving::Named(&[]));
    let errors = Vec::from_iter(declare().await.problems.into_iter().map(|problem| problem.error));
    assert_eq!(errors, ["source", "drainTo"].map(ServiceError::EngineWaits));
    service.cluster().finish_upgrade().await.unwrap();
    assert_eq!(declare().await.problems, []);
}

#[tokio::test]
async fn an_unreachable_member_holds_up_only_a_version_that_is_too_old() {
    for (engine, expected) in
        [(SERVED_SINCE - 1, Err(FinishError::MembersNotReady(vec![2]))), (SERVED_SINCE, Ok(()))]
    {
        let dir = tempfile::tempdir().unwrap();
        let TestNode { service, .. } = &start_on(dir.path(), engine).await;
        let member = |slot: u8| Member { slot, volume: slot.into(), address: "".into(), zone: "".into() };
        service.cluster().order(vec![member(1), member(2)], None, None).await.unwrap();
        assert_eq!(service.cluster().finish_earlier_upgrades().await, expected);
        assert_eq!(service.cluster().engine().await.unwrap().0, engine);
    }
}
