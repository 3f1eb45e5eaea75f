//! The answer that is as long as the data of the broker: a backup.

mod credentials;

use std::time::Instant;

use cmq_admin::LastBackup;
use cmq_base::wall_clock;
use cmq_net::http::callers::Resource;
use tokio::sync::mpsc;

use super::frame::Need::Backup;
use super::frame::{ApiError, Backups, Body, Call, Parameter, Principal, Route, Values};

const COMPLETE: Parameter =
    Parameter::new("complete", Values::Flag, "Refuse the call if the backup would omit credentials.");

/// Blocks of about 1 MiB that wait for the caller.
const BLOCKS_MAX: usize = 1;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::new("POST /backup", "backUp", Backup, stream).query(&[COMPLETE]).about(
        "Stream a backup of everything. If it fails, the response is cut off, and a restore \
         refuses the file. A broker works on one backup at a time. With the console key, the \
         backup omits the credentials of webhooks, except on an admin port without TLS. With \
         `--admin-tls`, this call alone also accepts a client certificate for `backup.cmq.dev`, \
         or for all DNS names of the broker.",
    )]
}

/// Makes a backup while its caller reads it.
async fn stream(call: Call) -> Result<Body, ApiError> {
    if !call.shows_bodies() {
        return Err(ApiError::bodies_off());
    }
    let Backups { running, last } = call.console.backups();
    let alone = running
        .clone()
        .try_lock_owned()
        .map_err(|_| ApiError::busy("another backup is being made; retry"))?;
    let slot =
        call.caller.take(Resource::Calls, 1).map_err(|_| ApiError::busy("too many calls at once; retry"))?;
    // Twice, because a subscription may come or go while the backup begins.
    credentials::are_omitted(&call).await?;
    let (backup, last) = (call.service()?.begin_backup().await?, last.clone());
    if credentials::are_omitted(&call).await? {
        tracing::warn!("this backup omits the credentials of webhooks, which the console key may not read");
    }
    let is_redacted = call.principal == Principal::Key;
    let (sender, blocks) = mpsc::channel(BLOCKS_MAX);
    let making = tokio::spawn(async move {
        let (_alone, started) = (alone, Instant::now());
        let made = if is_redacted {
            backup.make_edited(&sender, credentials::omit).await
        } else {
            backup.make(&sender).await
        };
        let seconds = started.elapsed().as_secs_f64();
        match &made {
            Ok(bytes) => {
                last.send_replace(Some(LastBackup { completed_ms: wall_clock::now_ms(), bytes: *bytes }));
                tracing::info!(bytes, seconds, "made a backup");
            }
            Err(error) => tracing::warn!(%error, seconds, "a backup was not made to its end"),
        }
        made
    });
    Ok(Body::Backup { blocks, making, _call: slot })
}
