//! Who has used a queue or topic.

use cmq_admin::users::Users;

use super::frame::Need::Read;
use super::frame::{ApiError, Call, Route};

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /queues/{queue}/users", "listQueueUsers", Read, of_queue)
            .for_teams()
            .about("List who has sent to or received from a queue in the last 90 days, and what else feeds it."),
        Route::new("GET /topics/{topic}/users", "listTopicUsers", Read, of_topic)
            .for_teams()
            .about("List who has published to a topic in the last 90 days. A team sees that only for its own topics."),
    ]
}

async fn of_queue(call: Call) -> Result<Users, ApiError> {
    Ok(call.service()?.monitor().users_of_queue(call.path("queue")).await?)
}

async fn of_topic(call: Call) -> Result<Users, ApiError> {
    Ok(call.service()?.monitor().users_of_topic(call.path("topic")).await?)
}
