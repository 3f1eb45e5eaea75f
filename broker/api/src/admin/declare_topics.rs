//! `POST /api/v1/declare/topics`.

use cmq_admin::topics::{DeclareTopicsRequest, DeclareTopicsResponse};
use cmq_engine::catalogue::Realm;

use super::call::{Call, object_of};
use super::declare::OBJECTS_MAX;
use super::error::ApiError;

/// What is allowed as the body of a declare call.
const FORM: &str =
    r#"{"topics": […], "subscriptions": […], "withdrawTopics": […], "withdrawSubscriptions": […]}"#;

pub(super) async fn declare(call: Call) -> Result<DeclareTopicsResponse, ApiError> {
    let (service, request) = (call.service()?, read_declaration(&call.body)?);
    let outcomes = service.declare_topic_objects(Realm::Cluster, &request).await?;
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
