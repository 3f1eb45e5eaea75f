//! `POST /api/v1/upgrade/finish`.

use cmq_admin::EngineInfo;
use cmq_cluster::upgrade::FinishError;
use cmq_service::Service;
use hyper::StatusCode;

use super::frame::Need::Change;
use super::frame::{ApiError, Call, Route};

pub(super) fn routes() -> Vec<Route> {
    vec![Route::new("POST /upgrade/finish", "finishUpgrade", Change, serve).about(
        "Begin the next engine version now. After that, no rollback is possible. \
         `engine.waitsFor` in `GET /broker` names the brokers that hold it up.",
    )]
}

async fn serve(call: Call) -> Result<EngineInfo, ApiError> {
    finish(call.service()?).await
}

/// Ends the time in which the brokers can be rolled back.
async fn finish(service: &Service) -> Result<EngineInfo, ApiError> {
    match service.cluster().finish_upgrade().await {
        Ok(version) => Ok(EngineInfo { version, waits_for: None }),
        Err(FinishError::Service(error)) => Err(error.into()),
        Err(error @ FinishError::MembersNotReady(_)) => {
            Err(ApiError::new(StatusCode::CONFLICT, "members_not_ready", error.to_string()))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use cmq_cluster::Rules;
    use cmq_engine::catalogue::Member;
    use cmq_engine::version::{ENGINE_VERSIONS, SERVED_SINCE};
    use cmq_replication::driver::Config;
    use cmq_service::testing::TestNode;
    use serde_json::json;

    use super::*;
    use crate::admin::testing::{BY, Broker};

    /// This program on a volume of the oldest engine version that it serves under.
    async fn upgraded(dir: &Path) -> TestNode {
        let old = Config { engines: 1..=SERVED_SINCE, ..Config::standalone(3, (1, [7; 32])) };
        TestNode::start_as(dir, old, Rules::default()).await.end().await;
        TestNode::start_in(dir, 3, Rules::default()).await
    }

    #[tokio::test]
    async fn all_shards_have_the_new_version_when_the_call_returns() {
        let dir = tempfile::tempdir().unwrap();
        let node = upgraded(dir.path()).await;
        assert_eq!(node.service.cluster().engine().await.unwrap().0, SERVED_SINCE);
        finish(&node.service).await.unwrap();
        assert!(node.handle.query(|driver| driver.has_reached_engine(*ENGINE_VERSIONS.end())).await.unwrap());
        node.end().await;
    }

    #[tokio::test]
    async fn an_unreachable_member_is_named_and_nothing_changes() {
        let dir = tempfile::tempdir().unwrap();
        let node = upgraded(dir.path()).await;
        let member = |slot: u8| Member { slot, volume: slot.into(), address: "".into(), zone: "".into() };
        node.service.cluster().order(vec![member(1), member(2)], None, None).await.unwrap();
        let refused = finish(&node.service).await.unwrap_err();
        assert_eq!((refused.status, refused.code), (StatusCode::CONFLICT, "members_not_ready"));
        assert!(refused.message.starts_with("nodes [2] "), "{}", refused.message);
        assert_eq!(node.service.cluster().engine().await.unwrap().0, SERVED_SINCE);
        node.end().await;
    }

    #[tokio::test]
    async fn the_call_succeeds_where_no_upgrade_waits() {
        let broker = Broker::start(1, true).await;
        let response = broker.ask("POST", "/api/v1/upgrade/finish", BY).await;
        assert_eq!(response, (200, json!({ "version": ENGINE_VERSIONS.end(), "waitsFor": null })));
        broker.end().await;
    }
}
