//! `POST /api/v1/declare/grants`.

use cmq_admin::{GrantsRequest, HandoverResponse};

use super::frame::Need::Operate;
use super::frame::{ApiError, Call, Route};

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("POST /declare/grants", "declareGrants", Operate, replace_grants)
            .large_body::<GrantsRequest>()
            .about(
                "Replace only the grants of a Queue or Topic. The queue or topic may be draining. Without \
                 room, the call still revokes, and then fails.",
            ),
    ]
}

async fn replace_grants(call: Call) -> Result<HandoverResponse, ApiError> {
    let request: GrantsRequest =
        call.json(r#"{"kind", "namespace", "name", "grants", "publishers", "subscribers"}"#)?;
    // The command repeats the settings of its queue, so no declaration may come between, even if the caller leaves.
    let declaring = call.console.begin_declaring()?;
    let work = async move { Ok(call.service()?.declarations().replace_grants(&request).await?) };
    Ok(HandoverResponse { changed: declaring.run(work).await? })
}
