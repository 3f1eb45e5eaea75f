//! Creating, changing and deleting the archive of a topic that no object declares.

use cmq_admin::topics::{Archive, ListedTopic, shortens_archive};
use cmq_engine::catalogue::Labels;
use cmq_topics::TopicSettings;
use hyper::StatusCode;

use crate::admin::frame::Need::Change;
use crate::admin::frame::{ApiError, Call, Parameter, Route, Values};

const FORCE: &[Parameter] =
    &[Parameter::new("force", Values::Flag, "Also if that removes archived messages for good.")];

pub(in crate::admin) fn routes() -> Vec<Route> {
    vec![
        Route::new("PUT /topics/{topic}/archive", "setArchive", Change, set).query(FORCE).body::<Archive>().about(
            "Create or change the archive of a topic that no object declares. If it has messages, a lower \
             `retentionSeconds` or `maxBytes` needs `force`.",
        ),
        Route::new("DELETE /topics/{topic}/archive", "deleteArchive", Change, delete).query(FORCE).about(
            "Delete the archive of a topic that no object declares. It needs `force` if it has messages \
             when the call begins. Those do not go to the trash.",
        ),
    ]
}

async fn set(call: Call) -> Result<ListedTopic, ApiError> {
    let archive = call.json(r#"{"retentionSeconds": …, "maxBytes", "sharesHistory"}"#)?;
    replace(&call, Some(archive)).await
}

async fn delete(call: Call) -> Result<ListedTopic, ApiError> {
    replace(&call, None).await
}

async fn replace(call: &Call, archive: Option<Archive>) -> Result<ListedTopic, ApiError> {
    let topic = super::listed(call).await?.row;
    let messages = topic.archived.map_or(0, |archived| archived.messages);
    // The service refuses a declared topic, and `force` would not help there.
    let may_shorten = messages == 0 || topic.declared_by.is_some() || call.query.flag("force");
    let edit = |settings: &mut TopicSettings, _: &mut Labels| {
        if shortens_archive(settings.archive, archive) && !may_shorten {
            let message = format!(
                "the archive has messages ({messages}) that this may remove for good; force=true allows that"
            );
            return Err(ApiError::new(StatusCode::CONFLICT, "refused", message));
        }
        settings.archive = archive;
        Ok(())
    };
    call.service()?.topics().update_topic(call.path("topic"), edit).await?;
    super::listed(call).await
}
