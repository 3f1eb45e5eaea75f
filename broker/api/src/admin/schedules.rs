//! The schedules of queues. Only declarations change them.

use cmq_admin::schedules::{QueueSchedules, SchedulePage};

use super::call::Call;
use super::error::ApiError;
use super::query::cursor_after;

pub(super) async fn list(call: Call) -> Result<SchedulePage, ApiError> {
    let mut page = call.service()?.schedule_page(call.query.after()?.as_deref(), call.query.limit()).await?;
    page.cursor = page.cursor.map(cursor_after);
    Ok(page)
}

pub(super) async fn get(call: Call) -> Result<QueueSchedules, ApiError> {
    Ok(call.service()?.schedules(call.path("queue"), call.shows_bodies()).await?)
}
