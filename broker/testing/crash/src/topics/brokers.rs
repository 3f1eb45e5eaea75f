//! Calls between two faults. They are repeated, because a broker that is ready may still wait for a leader.

use std::time::{Duration, Instant};

use cmq_harness::cmq::Client;
use cmq_harness::error::{Error, Result};
use cmq_harness::process::Ports;
use cmq_harness::{admin, sqs};
use serde_json::{Value, json};

/// The namespace of all declared objects.
pub(super) const NAMESPACE: &str = "crash";
const RESPONSE_WITHIN: Duration = Duration::from_secs(30);
/// Longer than the lease of a killed dispatcher and the longest pause of a circuit breaker together.
const SUCCESS_WITHIN: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_millis(100);

pub(super) struct Brokers {
    pub(super) client: Client,
    admin: Client,
}

impl Brokers {
    pub(super) fn new(ports: &[Ports]) -> Self {
        Self {
            client: Client::of_cluster(ports.iter().map(|ports| ports.client), RESPONSE_WITHIN),
            admin: Client::of_cluster(ports.iter().map(|ports| ports.admin), RESPONSE_WITHIN),
        }
    }

    pub(super) async fn sqs(&mut self, call: &'static str, parameters: Value) -> Result<Value> {
        let response = sqs::call(&mut self.client, call, &parameters).await?;
        response.map_err(|refusal| Error::Refused { call, answer: refusal.answer })
    }

    pub(super) async fn post(&mut self, path: &str, body: &Value) -> Result<Value> {
        admin::call(&mut self.admin, "POST", path, body).await
    }

    /// Declares one of the `topics` or `subscriptions`.
    pub(super) async fn declare(&mut self, list: &str, object: Value) -> Result<()> {
        let response = self.post("declare/topics", &json!({ list: [object] })).await?;
        require(response[list][0]["done"].is_object(), "a declaration failed", &response)
    }

    pub(super) async fn trash(&mut self) -> Result<Value> {
        admin::call(&mut self.admin, "GET", "trash", &Value::Null).await
    }

    /// The status of each subscription.
    pub(super) async fn subscriptions(&mut self) -> Result<Vec<Value>> {
        let mut page = admin::call(&mut self.admin, "GET", "subscriptions", &Value::Null).await?;
        serde_json::from_value(page["subscriptions"].take()).map_err(|error| Error::Http(error.to_string()))
    }
}

/// The name of a declared object.
pub(super) fn object(name: &str) -> Value {
    json!({ "namespace": NAMESPACE, "name": name })
}

/// Fails with the `problem` and what was `seen`, unless a condition holds.
pub(super) fn require(holds: bool, problem: &str, seen: &Value) -> Result<()> {
    if holds { Ok(()) } else { Err(Error::Server(format!("{problem}: {seen}"))) }
}

/// Repeats an attempt until it succeeds. After [`SUCCESS_WITHIN`] its last error is returned.
pub(super) async fn eventually<T>(mut attempt: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    let start = Instant::now();
    loop {
        match attempt().await {
            Err(_) if start.elapsed() < SUCCESS_WITHIN => tokio::time::sleep(PAUSE).await,
            result => return result,
        }
    }
}
