//! The binding Secret of a Queue.

use std::collections::BTreeMap;

pub use cmq_admin::AccessKey;
use cmq_crds::broker::Broker;
use cmq_crds::queue::status::Binding;
use cmq_crds::queue::{BindingCredentials, Queue, QueueStatus};

use super::neighbours::broker_of;
use super::status::stored_name;
use crate::binding::{Bindable, Destination, Target};
use crate::context::Context;

/// What the Secret holds for programs that authenticate with an access key. Pure.
pub fn entries(
    queue: &Queue,
    broker: &Broker,
    key: Option<&AccessKey>,
    authorities: Option<String>,
) -> BTreeMap<String, String> {
    target(queue, broker, stored_name(queue)).entries(key, authorities)
}

/// What it holds for programs that authenticate with their ServiceAccount token. Pure.
pub fn token_entries(
    queue: &Queue,
    broker: &Broker,
    authorities: Option<String>,
) -> BTreeMap<String, String> {
    target(queue, broker, stored_name(queue)).token_entries(authorities)
}

pub(super) fn target<'a>(queue: &Queue, broker: &'a Broker, name: &'a str) -> Target<'a> {
    Target { broker, at: broker_of(queue), destination: Destination::Queue { name } }
}

impl Bindable for Queue {
    fn secret_name(&self) -> Option<&String> {
        self.spec.binding_secret_name.as_ref()
    }

    fn credentials(&self) -> Option<BindingCredentials> {
        self.spec.binding_credentials
    }

    fn recorded(&self) -> Option<&Binding> {
        self.status.as_ref()?.binding.as_ref()
    }

    async fn record(&self, context: &Context, binding: Binding) -> kube::Result<()> {
        let status = QueueStatus { binding: Some(binding), ..self.status.clone().unwrap_or_default() };
        super::write_status(self, context, status).await
    }
}
