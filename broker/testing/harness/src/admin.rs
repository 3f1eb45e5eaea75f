//! Calls of the admin API by a [`Client`] of the admin port, without a token.

use serde_json::Value;

use crate::cmq::Client;
use crate::error::{Error, Result};

/// Calls a `path` below `/api/v1/` that must succeed, and returns the JSON of the response. A `body` of null is left out.
///
/// # Errors
/// There is no response in time, or it is an error.
pub async fn call(client: &mut Client, method: &str, path: &str, body: &Value) -> Result<Value> {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let request = format!(
        "{method} /api/v1/{path} HTTP/1.1\r\nHost: localhost\r\nX-Requested-By: harness\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    client
        .exchange(path, request.as_bytes(), |response| {
            serde_json::from_slice(response.success()?).map_err(|error| Error::Http(error.to_string()))
        })
        .await
}
