//! The trash: listing, undoing and erasing.

use cmq_admin::people::Role;
use cmq_admin::trash::{Erased, Trash, UndoRequest, Undone};
use cmq_triage::trash::UndoError;
use hyper::StatusCode;

use super::frame::Need::{Change, Read};
use super::frame::{ApiError, Call, Route};
use super::queues::manage::{Spec, read_spec};

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /trash", "listTrash", Read, list)
            .for_teams()
            .about("List the purges and deletions that can be undone."),
        Route::new("POST /trash/{entry}/undo", "undo", Change, undo)
            .role(Role::Operate)
            .for_teams()
            .computes()
            .optional_body::<UndoRequest>()
            .about(
                "Undo a purge or deletion. A deleted queue exists again if its name is free. Otherwise \
                 the messages return in the background to the queue or subscription of that name, behind \
                 newer ones.",
            ),
        Route::new("DELETE /trash/{entry}", "eraseTrashEntry", Change, erase)
            .for_teams()
            .about("Erase one entry of the trash for good, with the messages that had expired or were discarded before."),
        Route::new("DELETE /trash", "emptyTrash", Change, empty)
            .for_teams()
            .about(
                "Erase all entries of the trash for good, and all expired and discarded messages. A team \
                 erases only its own.",
            ),
    ]
}

async fn list(call: Call) -> Result<Trash, ApiError> {
    Ok(call.service()?.triage().trash().await?)
}

async fn undo(call: Call) -> Result<Undone, ApiError> {
    let UndoRequest { new_name } = call.json_or_default(r#"nothing, or {"newName": name of the queue}"#)?;
    if let Some(name) = new_name.clone() {
        read_spec(name, Spec::new())?;
    }
    Ok(call.service()?.triage().undo(entry(&call)?, new_name.as_deref()).await?)
}

async fn erase(call: Call) -> Result<Erased, ApiError> {
    Ok(call.service()?.triage().erase_trash(Some(entry(&call)?)).await?)
}

async fn empty(call: Call) -> Result<Erased, ApiError> {
    Ok(call.service()?.triage().erase_trash(None).await?)
}

fn entry(call: &Call) -> Result<u64, ApiError> {
    let text = call.path("entry");
    text.parse().map_err(|_| ApiError::parameter("entry", text, "the id of an entry in GET /api/v1/trash"))
}

impl From<UndoError> for ApiError {
    fn from(error: UndoError) -> Self {
        match error {
            UndoError::Service(error) => error.into(),
            UndoError::Missing(_) => Self::new(StatusCode::NOT_FOUND, "entry_not_found", error.to_string()),
            _ => Self::new(StatusCode::CONFLICT, "refused", error.to_string()),
        }
    }
}
