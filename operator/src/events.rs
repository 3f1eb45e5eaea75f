//! Events: what the operator tells users about changes, seen with `kubectl describe`.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use kube::{Client, Resource};
use tokio::time::timeout;

use crate::reason::Reason;

/// Time for an event. Clusters throttle them apart from other calls, and the step that it tells of waits meanwhile.
const PUBLISHED_WITHIN: Duration = Duration::from_secs(3);

/// Publishes events; repeats of one are folded.
pub(crate) struct Events {
    recorder: Recorder,
}

impl Events {
    /// Publishes by this client.
    pub(crate) fn new(client: Client) -> Self {
        let reporter =
            Reporter { controller: "cmq-operator".into(), instance: std::env::var("HOSTNAME").ok() };
        Self { recorder: Recorder::new(client, reporter) }
    }

    /// Something happened as it should. Never fails: a lost event is logged.
    pub(crate) async fn normal(
        &self,
        object: &impl Resource<DynamicType = ()>,
        reason: Reason,
        action: &str,
        note: String,
    ) {
        self.publish(object, EventType::Normal, reason, action, note).await;
    }

    /// Something wants attention. Never fails: a lost event is logged.
    pub(crate) async fn warning(
        &self,
        object: &impl Resource<DynamicType = ()>,
        reason: Reason,
        action: &str,
        note: String,
    ) {
        self.publish(object, EventType::Warning, reason, action, note).await;
    }

    /// One event for each reason that is new in the conditions of an object and needs a person.
    pub(crate) async fn troubles(
        &self,
        object: &impl Resource<DynamicType = ()>,
        before: &[Condition],
        after: &[Condition],
    ) {
        for (at, condition) in after.iter().enumerate() {
            let says = |other: &Condition| other.reason == condition.reason;
            let told = before.iter().any(says) || after[..at].iter().any(says);
            if let Some(reason) =
                Reason::named(&condition.reason).filter(|reason| reason.needs_a_person() && !told)
            {
                self.report(object, reason, "Reconcile", condition.message.clone()).await;
            }
        }
    }

    /// A warning if the reason needs a person, else a normal event.
    pub(crate) async fn report(
        &self,
        object: &impl Resource<DynamicType = ()>,
        reason: Reason,
        action: &str,
        note: String,
    ) {
        let type_ = if reason.needs_a_person() { EventType::Warning } else { EventType::Normal };
        self.publish(object, type_, reason, action, note).await;
    }

    async fn publish(
        &self,
        object: &impl Resource<DynamicType = ()>,
        type_: EventType,
        reason: Reason,
        action: &str,
        mut note: String,
    ) {
        note.truncate(note.floor_char_boundary(1_024));
        let event = Event {
            type_,
            reason: reason.as_str().into(),
            note: Some(note),
            action: action.into(),
            secondary: None,
        };
        match timeout(PUBLISHED_WITHIN, self.recorder.publish(&event, &object.object_ref(&()))).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::debug!(%error, %reason, "an event was not published"),
            Err(_) => tracing::debug!(%reason, "an event was not published in time"),
        }
    }
}
