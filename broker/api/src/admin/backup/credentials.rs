//! Keeps the credentials of webhooks out of a backup for the people on call, whom no other call shows them either.

use cmq_engine::catalogue::{Catalogue, Role};
use cmq_engine::codec::Writer;
use cmq_engine::row::RowKey;
use cmq_replication::backup::Row;
use cmq_topics::{HttpTarget, Target};
use hyper::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{ApiError, COMPLETE, Call, Principal};

/// Whether the caller's backup would omit credentials now. That is an error if it asks for a complete one.
pub(super) async fn are_omitted(call: &Call) -> Result<bool, ApiError> {
    if call.principal != Principal::Key {
        return Ok(false);
    }
    let has_any =
        |target: &Target| matches!(target, Target::Http(http) if http.without_credentials().is_some());
    let subscriptions = call.service()?.topics().subscriptions(None).await?;
    match subscriptions.iter().find(|one| has_any(&one.settings.target)) {
        Some(found) if call.query.flag(COMPLETE.name) => {
            let message = format!(
                "the console key may not read the credentials of subscription {}/{} here: use spec.backup of the Broker, \
                 or an admin port that allows changes, with a certificate if it has --admin-tls",
                found.topic_name, found.name
            );
            Err(ApiError::new(StatusCode::FORBIDDEN, "backup_has_secrets", message))
        }
        found => Ok(found.is_some()),
    }
}

/// Removes the credentials from a row of the catalogue.
pub(super) fn omit((_, key, row): &mut Row) {
    let mut catalogue = Catalogue::default();
    RowKey::decode(key)
        .and_then(|key| catalogue.restore(&key, row))
        .expect("this broker has just encoded the row");
    if let Some(Role::Subscription { settings, .. }) = catalogue.queues().next().map(|entry| &entry.role)
        && let Some(redacted) = redact(&settings.0)
    {
        let [old, new] =
            [&*settings.0, &*redacted].map(|text| Writer::default().blob(text.as_bytes()).bytes.clone());
        let start = memchr::memmem::find(row, &old).expect("the settings were read from this row");
        *row = [&row[..start], &new[..], &row[start + old.len()..]].concat().into();
    }
}

/// None: the stored settings have no credentials.
fn redact(settings: &str) -> Option<String> {
    let mut stored: Value = serde_json::from_str(settings).ok()?;
    let http = stored.pointer_mut("/settings/target/http")?;
    *http = match HttpTarget::deserialize(&*http) {
        Ok(target) => json!(target.without_credentials()?),
        // Any field of a newer release may be a credential.
        Err(_) => Value::Null,
    };
    Some(stored.to_string())
}
