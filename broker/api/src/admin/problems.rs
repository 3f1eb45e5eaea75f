//! The list of problems.

use cmq_admin::QUEUES_PAGE_MAX;
use cmq_admin::problems::ProblemList;
use cmq_service::problems::ProblemQuery;

use super::call::Call;
use super::error::ApiError;
use super::query::Values::{Number, Text};
use super::query::{Parameter, TEXT_MAX};

pub(super) const LIST: &[Parameter] = &[
    Parameter::new("namespace", Text(TEXT_MAX), "Only those of this namespace, and those of the cluster."),
    Parameter::new("queue", Text(TEXT_MAX), "Only those of this queue, and those of the cluster."),
    Parameter::new("limit", Number(1, QUEUES_PAGE_MAX as u64), "Problems of each kind. Default: 20."),
];

pub(super) async fn list(call: Call) -> Result<ProblemList, ApiError> {
    let (service, mut query) = (call.service()?, ProblemQuery::default());
    query.namespace = call.query.get("namespace").map(Into::into);
    query.limit = call.query.limit();
    if let Some(name) = call.query.get("queue") {
        query.queue = Some(service.stored_queue_name(name).into_owned());
    }
    Ok(service.problems(call.console.options().name.clone(), &query).await?)
}
