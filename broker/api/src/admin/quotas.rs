//! Usage and quotas of namespaces.

use cmq_admin::quotas::QuotaList;

use super::call::Call;
use super::error::ApiError;

pub(super) async fn list(call: Call) -> Result<QuotaList, ApiError> {
    Ok(call.service()?.quota_usage().await?)
}
