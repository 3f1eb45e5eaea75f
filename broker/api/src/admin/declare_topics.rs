//! `POST /api/v1/declare/topics`.

use cmq_admin::topics::{DeclareTopicsRequest, DeclareTopicsResponse};
use cmq_engine::catalogue::Realm;

use super::declare::OBJECTS_MAX;
use super::frame::Need::Operate;
use super::frame::{ApiError, Call, Route, object_of};

/// What is allowed as the body of a declare call.
const FORM: &str =
    r#"{"topics": […], "subscriptions": […], "withdrawTopics": […], "withdrawSubscriptions": […]}"#;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("POST /declare/topics", "declareTopics", Operate, declare)
            .large_body::<DeclareTopicsRequest>()
            .about(
                "Declare and withdraw Topic and Subscription objects. Each list may have 10,000. \
                 Withdrawals come first.",
            ),
    ]
}

async fn declare(call: Call) -> Result<DeclareTopicsResponse, ApiError> {
    let (service, request) = (call.service()?, read_declaration(&call.body)?);
    let outcomes = service.topics().declare_topics(Realm::Cluster, &request).await?;
    if outcomes.problems().next().is_some() {
        service.note_refusal();
    }
    Ok(outcomes)
}

pub(super) fn read_declaration(body: &[u8]) -> Result<DeclareTopicsRequest, ApiError> {
    let request: DeclareTopicsRequest = object_of(body, FORM)?;
    let DeclareTopicsRequest { topics, subscriptions, withdraw_topics, withdraw_subscriptions } = &request;
    let lengths = [topics.len(), subscriptions.len(), withdraw_topics.len(), withdraw_subscriptions.len()];
    if lengths.into_iter().any(|length| length > OBJECTS_MAX) {
        return Err(ApiError::body(
            "a list is too long",
            format!("at most {OBJECTS_MAX} objects in each list"),
        ));
    }
    Ok(request)
}
