//! Purge, rewind and redrive.

use cmq_admin::people::Role;
use cmq_admin::{QueueDone, Redrive, RedriveRequest, RedriveState, RewindRequest};
use cmq_engine::shard::RedriveProgress;
use cmq_triage::Redriven;

use super::frame::Need::{Change, Read};
use super::frame::{ApiError, Call, Parameter, Route, Values};

/// With the bounds of a move task of SQS, which shows the same redrive.
pub(super) const RATE: Parameter =
    Parameter::new("rate", Values::Number(1, 500), "Messages a second at most. Default: no limit.");

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("POST /queues/{queue}/purge", "purgeQueue", Change, purge)
            .role(Role::Operate)
            .for_teams()
            .about("Delete all messages. They go to the trash, and a rewind does not bring them back."),
        Route::new("POST /queues/{queue}/rewind", "rewindQueue", Change, rewind)
            .role(Role::Operate)
            .for_teams()
            .body::<RewindRequest>()
            .about(
                "Bring deleted messages back. The queue needs `rewindSeconds` above 0, and `start` is in \
                 Unix seconds. Lists and counts may then also show older deleted messages as ready. Those \
                 are not delivered, but count towards `maxMessages` until consumers reach them.",
            ),
        Route::new("GET /queues/{queue}/redrive", "getRedrive", Read, redrive_progress)
            .for_teams()
            .about("Get the progress of the latest redrive."),
        Route::new("POST /queues/{queue}/redrive", "startRedrive", Change, start_redrive)
            .role(Role::Operate)
            .for_teams()
            .query(&[RATE])
            .optional_body::<RedriveRequest>()
            .about(
                "Send dead letters back, in the background. Their receive count and retention start \
                 again.",
            ),
        Route::new("DELETE /queues/{queue}/redrive", "stopRedrive", Change, stop_redrive)
            .role(Role::Operate)
            .for_teams()
            .about("Stop a redrive."),
    ]
}

async fn purge(call: Call) -> Result<QueueDone, ApiError> {
    let queue = call.path("queue");
    call.service()?.queues().purge_queue(queue).await?;
    Ok(QueueDone { queue: queue.into(), done: "purged".into() })
}

async fn rewind(call: Call) -> Result<QueueDone, ApiError> {
    let (queue, RewindRequest { start }) =
        (call.path("queue"), call.json(r#"{"start": Unix time in seconds}"#)?);
    call.service()?.queues().rewind_queue(queue, start).await?;
    Ok(QueueDone { queue: queue.into(), done: "rewound".into() })
}

async fn start_redrive(call: Call) -> Result<Redrive, ApiError> {
    let (queue, to) = (call.path("queue"), redrive_target(&call)?);
    let rate = call.query.number(RATE.name).map(|rate| rate as u16);
    progress(&call, call.service()?.triage().redrive(queue, to.as_deref(), rate).await?)
}

async fn redrive_progress(call: Call) -> Result<Redrive, ApiError> {
    let (service, queue) = (call.service()?, call.path("queue"));
    // On a stale replica, a redrive that another broker has just begun would seem to be over.
    service.cluster().catch_up().await?;
    progress(&call, service.triage().redrive_progress(queue).await?)
}

async fn stop_redrive(call: Call) -> Result<Redrive, ApiError> {
    let queue = call.path("queue");
    progress(&call, call.service()?.triage().stop_redrive(queue, None).await?)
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
        RedriveState::Stopped => call.service()?.triage().redrive_stop_reason(queue, number).map(Into::into),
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
