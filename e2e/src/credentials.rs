//! What the operator gives programs to sign with.

use serde::Deserialize;

use crate::failure::{Failure, Result};
use crate::kubectl::{self, Kubectl};

/// An access key.
#[derive(Deserialize)]
pub(crate) struct Key {
    pub(crate) id: String,
    pub(crate) secret: String,
    namespaces: Option<Vec<String>>,
}

impl Key {
    /// The generated key that reaches all queues of a Broker, also those without a Queue.
    pub(crate) fn of_broker(kubectl: &Kubectl, broker: &str) -> Result<Self> {
        let name = format!("{broker}-cmq-keys");
        let keys: Vec<Self> = serde_saphyr::from_str(&kubectl.secret_entry(&name, "keys.yaml")?)
            .map_err(|_| Failure::new(format!("Secret {name} has no list of keys")))?;
        let plain = keys.into_iter().find(|key| key.namespaces.is_none());
        plain.ok_or_else(|| Failure::new(format!("Secret {name} has no plain key")))
    }
}

/// What the binding Secret of a Queue tells a program.
pub(crate) struct Binding {
    pub(crate) endpoint: String,
    pub(crate) queue: String,
    pub(crate) key: Key,
}

impl Binding {
    /// That of the Queue with this name.
    pub(crate) fn of_queue(kubectl: &Kubectl, object: &str) -> Result<Self> {
        let queue = kubectl.get("queue", object)?;
        let entry = |name| kubectl.secret_entry(kubectl::text(&queue, "/status/binding/name"), name);
        let key = Key { id: entry("username")?, secret: entry("password")?, namespaces: None };
        Ok(Self { endpoint: entry("AWS_ENDPOINT_URL_SQS")?, queue: entry("QUEUE_NAME")?, key })
    }
}
