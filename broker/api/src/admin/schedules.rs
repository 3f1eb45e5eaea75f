//! The schedules of queues. Only declarations change them.

use cmq_admin::people::Role;
use cmq_admin::schedules::{QueueSchedules, SchedulePage};

use super::frame::Need::Read;
use super::frame::{ApiError, CURSOR, Call, LIMIT, Route, cursor_after};

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /schedules", "listSchedules", Read, list)
            .for_teams()
            .query(&[CURSOR, LIMIT])
            .about("List the schedules of all queues, without bodies. The list needs no quorum."),
        Route::new("GET /queues/{queue}/schedules", "getSchedules", Read, get)
            .shows_content()
            .role(Role::View)
            .for_teams()
            .about("Get the schedules of a queue, with their last and next ticks."),
    ]
}

async fn list(call: Call) -> Result<SchedulePage, ApiError> {
    let mut page =
        call.service()?.queues().schedule_page(call.query.after()?.as_deref(), call.query.limit()).await?;
    page.cursor = page.cursor.map(cursor_after);
    Ok(page)
}

async fn get(call: Call) -> Result<QueueSchedules, ApiError> {
    Ok(call.service()?.queues().schedules(call.path("queue"), call.shows_bodies()).await?)
}
