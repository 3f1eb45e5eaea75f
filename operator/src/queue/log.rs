//! The lines that the reconcile loop logs for a Queue.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use crate::condition::State;
use crate::reconcile::Line;
use crate::wakes::Key;

const TARGET: &str = "cmq_operator::queue";

pub(super) fn write(line: Line<'_>) {
    match line {
        Line::Skipped(error) => tracing::debug!(target: TARGET, %error, "a queue was not looked at"),
        Line::TimedOut(key, _) => {
            let (namespace, name) = parts(key);
            tracing::warn!(target: TARGET, namespace, name, "reconciling a queue took too long and was stopped");
        }
        Line::Forbidden(key, error) => {
            let (namespace, name) = parts(key);
            tracing::warn!(target: TARGET, namespace, name, error, "the API server refuses a call");
        }
        Line::Failed { key, error, attempts } => {
            let (namespace, name) = parts(key);
            tracing::warn!(target: TARGET, namespace, name, %error, attempts, "reconciling a queue failed; trying again");
        }
        Line::Released { key, reason, note } => {
            tracing::info!(target: TARGET, queue = %key, %reason, "the queue object goes: {note}");
        }
        // `Ready` is the first condition.
        Line::StatusChanges { key, before: Some(before), after: [ready, ..] } => {
            let Condition { status, reason, message: detail, .. } = ready;
            if before.first().is_none_or(|old| (&old.status, &old.reason) != (status, reason)) {
                let ready = status == State::True.as_str();
                tracing::info!(target: TARGET, queue = %key, ready, reason, detail, "the state of a queue changed");
            }
        }
        Line::StatusChanges { .. } => {}
    }
}

fn parts(key: &Key) -> (&str, &str) {
    (&key.namespace, &key.name)
}
