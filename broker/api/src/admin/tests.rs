//! The calls of the console and of `cmq`, over HTTP on a whole broker.

mod access;
mod apply;
mod budget;
mod copies;
mod large_bodies;
mod lists;
pub(super) mod openapi;
mod routes;
mod schedules;
mod teams;
mod traffic;
mod triage;

use serde_json::Value;

use super::testing::{BY, Broker};

impl Broker {
    async fn try_call(&self, line: &str, body: Value) -> (u16, Value) {
        let (method, path) = line.split_once(' ').unwrap();
        self.ask_with(method, &format!("/api/v1/{path}"), BY, &body.to_string()).await
    }

    async fn call(&self, line: &str, body: Value) -> Value {
        let (status, response) = self.try_call(line, body).await;
        assert_eq!(status, 200, "{line}: {response}");
        response
    }

    async fn assert_fails(&self, line: &str, body: Value, status: u16, saying: &str) {
        let (found, response) = self.try_call(line, body).await;
        assert!(
            found == status && response["error"].to_string().contains(saying),
            "{saying}: {found} {response}"
        );
    }
}

/// The value at a JSON pointer in each item of a list.
fn each(list: &Value, pointer: &str) -> Vec<Value> {
    list.as_array().unwrap().iter().map(|item| item.pointer(pointer).cloned().unwrap_or_default()).collect()
}
