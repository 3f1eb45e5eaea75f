//! Tasks that send dead letters back.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::TriageError;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::limits::REDRIVES_MAX;
use cmq_triage::Redriven;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use uuid::Uuid;

use super::error::{Error, Kind};
use super::value::Integer;
use super::{Context, names};
use crate::rules::Right;

const RATE_MAX: i64 = 500;
/// Bytes of the JSON in a task handle; those of this broker are far shorter.
///
/// Beyond it: the caller gets `InvalidParameterValue`.
const HANDLE_BYTES_MAX: usize = 1_024;
const TARGET_GONE: &str = "AWS.SimpleQueueService.NonExistentQueue";
const SOME_STAY: &str = "Some messages stay: their queue is unknown, deleted, full or out of reach.";

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct StartMessageMoveTask {
    source_arn: Option<String>,
    destination_arn: Option<String>,
    max_number_of_messages_per_second: Option<Integer>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CancelMessageMoveTask {
    task_handle: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListMessageMoveTasks {
    source_arn: Option<String>,
    max_results: Option<Integer>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Started {
    task_handle: String,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Cancelled {
    approximate_number_of_messages_moved: u64,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Tasks {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    results: Vec<Task>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Task {
    #[serde(skip_serializing_if = "Option::is_none")]
    task_handle: Option<String>,
    status: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    failure_reason: Option<&'static str>,
    source_arn: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    destination_arn: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_number_of_messages_per_second: Option<u16>,
    approximate_number_of_messages_moved: u64,
    approximate_number_of_messages_to_move: u64,
    started_timestamp: u64,
}

impl StartMessageMoveTask {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<Started, Error> {
        let (source, source_arn) = source(context, self.source_arn).await?;
        if context.service.queues().list_source_names(source.id, None, 1).await?.0.is_empty() {
            let text = "Source queue must be configured as a Dead Letter Queue.";
            let has_identity = context.client.key.as_ref().is_some_and(|key| key.identity().is_some());
            let hint = if has_identity {
                " If it is one, the caller needs a grant on a queue that uses it."
            } else {
                ""
            };
            return Err(Error::invalid_parameter([text, hint].concat()));
        }
        let to = match &self.destination_arn {
            None => None,
            Some(arn) => {
                let name = names::of_arn(arn).ok_or_else(|| malformed("DestinationArn"))?;
                let found = context.service.needing(Right::Send).queues().find_latest(name).await;
                Some(found.map_err(|error| missing(error, "DestinationArn"))?)
            }
        };
        let rate = match self.max_number_of_messages_per_second {
            None => None,
            Some(Integer(rate)) if (1..=RATE_MAX).contains(&rate) => Some(rate as u16),
            Some(Integer(rate)) => {
                let reason = "MaxNumberOfMessagesPerSecond must be between 1 and 500.";
                return Err(Error::invalid(rate, "MaxNumberOfMessagesPerSecond", reason));
            }
        };
        let begun =
            context.service.triage().redrive(&source.name, to.as_ref().map(|to| &*to.name), rate).await;
        let begun = begun.map_err(of_triage)?;
        Ok(Started { task_handle: handle(&begun, &source_arn) })
    }
}

impl CancelMessageMoveTask {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<Cancelled, Error> {
        let given = self.task_handle.ok_or_else(|| Error::lacking("TaskHandle"))?;
        let bytes = STANDARD.decode(&given).ok().filter(|bytes| bytes.len() <= HANDLE_BYTES_MAX);
        let task: Option<Value> = bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let queue = task.as_ref().and_then(|task| names::of_arn(task["sourceArn"].as_str()?));
        let queue =
            queue.ok_or_else(|| Error::invalid_parameter("Value for parameter TaskHandle is invalid."))?;
        let unknown = || Error::new(Kind::ResourceNotFound, "Task does not exist.");
        let known = context.service.triage().redrives(queue).await.map_err(|error| match error {
            TriageError::Service(ServiceError::QueueMissing(_)) => unknown(),
            error => of_triage(error),
        })?;
        let is_meant = |known: &&Redriven| task.as_ref().is_some_and(|task| task["taskId"] == task_id(known));
        let meant = known.iter().find(is_meant).ok_or_else(unknown)?.progress;
        let is_over = || Error::invalid_parameter("Only active tasks can be cancelled.");
        if !meant.is_running {
            return Err(is_over());
        }
        let stopped =
            context.service.triage().stop_redrive(queue, Some(meant.number)).await.map_err(of_triage)?;
        if stopped.progress.number != meant.number {
            return Err(is_over());
        }
        Ok(Cancelled { approximate_number_of_messages_moved: stopped.progress.moved })
    }
}

impl ListMessageMoveTasks {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<Tasks, Error> {
        let Integer(max) = self.max_results.unwrap_or(Integer(1));
        if !(1..=REDRIVES_MAX as i64).contains(&max) {
            return Err(Error::invalid(max, "MaxResults", "MaxResults must be between 1 and 10."));
        }
        let (source, source_arn) = source(context, self.source_arn).await?;
        let tasks = context.service.triage().redrives(&source.name).await.map_err(of_triage)?;
        let tasks = tasks.into_iter().take(max as usize).map(|task| {
            let destination =
                task.to.as_deref().or(context.service.triage().former_target(&source, task.progress.number));
            Task::new(
                &task,
                &source_arn,
                destination.map(|name| context.service.queues().local_queue_name(name)).as_deref(),
                context.service.triage().redrive_stop_reason(&source.name, task.progress.number),
            )
        });
        Ok(Tasks { results: tasks.collect() })
    }
}

impl Task {
    fn new(
        task: &Redriven,
        source_arn: &str,
        destination: Option<&str>,
        stop_reason: Option<&'static str>,
    ) -> Self {
        // Both queues of a task are in one partition, region and account.
        let prefix = source_arn.trim_end_matches(|character| character != ':');
        let (status, failure_reason) = match (task.progress.is_running, task.is_stopped, task.progress.kept) {
            (true, ..) => ("RUNNING", None),
            (false, true, _) if stop_reason.is_some() => ("FAILED", stop_reason),
            (false, true, _) => ("CANCELLED", None),
            (false, false, 0) => ("COMPLETED", None),
            (false, false, _) => ("FAILED", Some(if task.is_target_gone { TARGET_GONE } else { SOME_STAY })),
        };
        Self {
            task_handle: task.progress.is_running.then(|| handle(task, source_arn)),
            status,
            failure_reason,
            destination_arn: destination.map(|name| format!("{prefix}{name}")),
            max_number_of_messages_per_second: task.rate,
            approximate_number_of_messages_moved: task.progress.moved,
            approximate_number_of_messages_to_move: task.progress.total,
            started_timestamp: task.started_ms.unwrap_or_default(),
            source_arn: source_arn.to_owned(),
        }
    }
}

/// The queue whose messages a task moves, and its ARN as the caller wrote it.
async fn source(context: &Context<'_>, arn: Option<String>) -> Result<(Arc<QueueEntry>, String), Error> {
    let arn = arn.ok_or_else(|| Error::lacking("SourceArn"))?;
    let name = names::of_arn(&arn).ok_or_else(|| malformed("SourceArn"))?;
    let queue =
        context.service.queues().find_latest(name).await.map_err(|error| missing(error, "SourceArn"))?;
    Ok((queue, arn))
}

fn malformed(parameter: &str) -> Error {
    let form = "arn:<partition>:<service>:<region>:<account-id>:<resource-id>";
    let text = format!("You must use this format to specify the {parameter}: {form}");
    Error::invalid_parameter(text)
}

fn missing(error: ServiceError, parameter: &str) -> Error {
    match error {
        ServiceError::QueueMissing(_) => {
            let text =
                format!("The resource that you specified for the {parameter} parameter doesn't exist.");
            Error::new(Kind::ResourceNotFound, text)
        }
        other => other.into(),
    }
}

/// Names a task to those who cancel it.
fn handle(task: &Redriven, source_arn: &str) -> String {
    STANDARD.encode(json!({ "taskId": task_id(task), "sourceArn": source_arn }).to_string())
}

fn task_id(task: &Redriven) -> String {
    // A queue that is created again counts its tasks from the start.
    Uuid::from_u64_pair(task.started_ms.unwrap_or(0), task.progress.number).to_string()
}

fn of_triage(error: TriageError) -> Error {
    match error {
        TriageError::Service(error) => error.into(),
        TriageError::RedriveRunning => {
            let text = "There is already a task running. Only one active task is allowed for a source queue arn at a given time.";
            Error::invalid_parameter(text)
        }
        other => Error::new(Kind::UnsupportedOperation, other.to_string()),
    }
}
