//! Usage and quotas of namespaces.

use cmq_admin::quotas::QuotaList;

use super::frame::Need::Read;
use super::frame::{ApiError, Call, Route};

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /quotas", "listQuotas", Read, list)
            .for_teams()
            .about("List the queues, topics, bytes and traffic of each namespace, with its quota."),
    ]
}

async fn list(call: Call) -> Result<QuotaList, ApiError> {
    Ok(call.service()?.topics().quota_usage().await?)
}
