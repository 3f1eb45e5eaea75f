//! Purge, rewind and redrive.

use cmq_admin::{QueueDone, Redrive, RedriveRequest, RedriveState, RewindRequest};
use cmq_engine::shard::RedriveProgress;
use cmq_service::triage::Redriven;

use super::call::Call;
use super::error::ApiError;
use super::query::{Parameter, Values};

/// With the bounds of a move task of SQS, which shows the same redrive.
pub(super) const RATE: Parameter =
    Parameter::new("rate", Values::Number(1, 500), "Messages a second at most. Default: no limit.");

pub(super) async fn purge(call: Call) -> Result<QueueDone, ApiError> {
    let queue = call.path("queue");
    call.service()?.purge_queue(queue).await?;
    Ok(QueueDone { queue: queue.into(), done: "purged".into() })
}

pub(super) async fn rewind(call: Call) -> Result<QueueDone, ApiError> {
    let (queue, RewindRequest { start }) =
        (call.path("queue"), call.json(r#"{"start": Unix time in seconds}"#)?);
    call.service()?.rewind_queue(queue, start).await?;
    Ok(QueueDone { queue: queue.into(), done: "rewound".into() })
}

pub(super) async fn start_redrive(call: Call) -> Result<Redrive, ApiError> {
    let (queue, to) = (call.path("queue"), redrive_target(&call)?);
    let rate = call.query.number(RATE.name).map(|rate| rate as u16);
    progress(&call, call.service()?.redrive(queue, to.as_deref(), rate).await?)
}

pub(super) async fn redrive_progress(call: Call) -> Result<Redrive, ApiError> {
    let (service, queue) = (call.service()?, call.path("queue"));
    // On a stale replica, a redrive that another broker has just begun would seem to be over.
    service.catch_up().await?;
    progress(&call, service.redrive_progress(queue).await?)
}

pub(super) async fn stop_redrive(call: Call) -> Result<Redrive, ApiError> {
    let queue = call.path("queue");
    progress(&call, call.service()?.stop_redrive(queue, None).await?)
}

pub(super) fn redrive_target(call: &Call) -> Result<Option<String>, ApiError> {
    Ok(call.json_or_default::<RedriveRequest>(r#"nothing, or {"to": name of a queue}"#)?.to)
}

fn progress(call: &Call, redriven: Redriven) -> Result<Redrive, ApiError> {
    let queue = call.path("queue");
    let RedriveProgress { number, total, moved, kept, is_running, .. } = redriven.progress;
    let state = match (number, is_running, redriven.is_stopped) {
        (0, ..) => RedriveState::None,
        (_, true, _) => RedriveState::Running,
        (_, false, true) => RedriveState::Stopped,
        (_, false, false) => RedriveState::Done,
    };
    let stop_reason = match state {
        RedriveState::Stopped => call.service()?.redrive_stop_reason(queue, number).map(Into::into),
        _ => None,
    };
    Ok(Redrive {
        queue: queue.into(),
        to: redriven.to,
        state,
        total,
        moved,
        kept,
        rate: redriven.rate,
        stop_reason,
    })
}
