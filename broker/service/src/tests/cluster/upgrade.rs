//! When an upgrade of the engine version ends, and what holds it up.

use std::path::Path;

use cmq_cluster::Rules;
use cmq_cluster::types::ServiceError;
use cmq_cluster::upgrade::FinishError;
use cmq_engine::attributes::QueueSettings;
use cmq_engine::catalogue::{Labels, Member};
use cmq_engine::version::{ENGINE_VERSIONS, SERVED_SINCE};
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
