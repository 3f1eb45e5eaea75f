//! The list of problems.

use cmq_admin::QUEUES_PAGE_MAX;
use cmq_admin::problems::ProblemList;
use cmq_monitor::problems::ProblemQuery;

use super::frame::Need::Read;
use super::frame::Values::{Number, Text};
use super::frame::{ApiError, Call, Parameter, Route, TEXT_MAX};

const LIST: &[Parameter] = &[
    Parameter::new("namespace", Text(TEXT_MAX), "Only those of this namespace, and those of the cluster."),
    Parameter::new("queue", Text(TEXT_MAX), "Only those of this queue, and those of the cluster."),
    Parameter::new("limit", Number(1, QUEUES_PAGE_MAX as u64), "Problems of each kind. Default: 20."),
];

pub(super) fn routes() -> Vec<Route> {
    vec![Route::new("GET /problems", "listProblems", Read, list).for_teams().query(LIST).about(
        "List what needs attention, with remedies. The list needs no quorum. With more than 256 \
         queues and subscriptions, it is up to five seconds old.",
    )]
}

async fn list(call: Call) -> Result<ProblemList, ApiError> {
    let (service, mut query) = (call.service()?, ProblemQuery::default());
    query.namespace = call.query.get("namespace").map(Into::into);
    query.limit = call.query.limit();
    if let Some(name) = call.query.get("queue") {
        query.queue = Some(service.queues().stored_queue_name(name).into_owned());
    }
    Ok(service.monitor().problems(call.console.options().name.clone(), &query).await?)
}
