//! The binding Secret of a Queue.

use cmq_crds::broker::Broker;
use cmq_crds::queue::status::Binding;
use cmq_crds::queue::{BindingCredentials, Queue};

use crate::binding::{Bindable, Destination, Target};
use crate::consent::InForce;
use crate::context::Context;
use crate::queue_state::broker_of;
use crate::reconcile;

pub(super) fn target<'a>(queue: &Queue, broker: &'a Broker, name: &'a str) -> Target<'a> {
    Target { broker, at: broker_of(queue), destination: Destination::Queue { name } }
}

impl Bindable for InForce<Queue> {
    const SUFFIX: &str = "-cmq-queue";

    fn given_name(&self) -> Option<&String> {
        self.spec.binding_secret_name.as_ref()
    }

    fn credentials(&self) -> Option<BindingCredentials> {
        self.spec.binding_credentials
    }

    fn recorded(&self) -> Option<&Binding> {
        self.status.as_ref()?.binding.as_ref()
    }

    async fn record(&self, context: &Context, binding: Binding) -> kube::Result<()> {
        let mut status = self.status.clone().unwrap_or_default();
        status.binding = Some(binding);
        reconcile::write_status(self, context, &super::with_schedules(self, context, status)).await
    }
}

#[cfg(test)]
mod tests {
    use cmq_admin::access::AccessKey;
    use serde_json::{Value, json};

    use super::*;
    use crate::fixtures::{assert_golden, yaml};
    use crate::queue::status::stored_name;

    /// Those of a Queue with pods of its own, and of one on a secured Broker.
    #[test]
    fn secrets_are_as_in_the_golden_file() {
        let queue = |name: &str, spec: Value| -> Queue {
            let metadata = json!({ "name": name, "namespace": "shop" });
            let queue = json!({ "apiVersion": "cmq.dev/v1alpha1", "kind": "Queue", "metadata": metadata, "spec": spec });
            serde_json::from_value(queue).unwrap()
        };
        let key =
            |id: &str, secret: &str| AccessKey { id: id.into(), secret: secret.into(), namespaces: None };
        let own = queue("orders", json!({ "broker": {} }));
        let shared = queue(
            "bills",
            json!({ "brokerRef": { "name": "bus", "namespace": "bank" }, "queueName": "Bills.fifo" }),
        );
        let mut secured = Broker::new("bus", Default::default());
        secured.spec.tls.client = Some(Default::default());
        let plain = Broker::new("orders", Default::default());
        let own = target(&own, &plain, stored_name(&own));
        let shared = target(&shared, &secured, stored_name(&shared));
        let all = [
            own.entries(Some(&key("shop-0a1b2c3d", "made-up")), None),
            shared.entries(Some(&key("AKIDshop", "a b=c")), Some("(authorities)\n".into())),
            shared.entries(None, None),
            shared.token_entries(Some("(authorities)\n".into())),
        ];
        for name in all.iter().flat_map(|entries| entries.keys()) {
            // What Kubernetes before 1.34 takes for the name of a variable; it leaves out all others.
            let right = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
            assert!(name.chars().all(right) && !name.starts_with(|c: char| c.is_ascii_digit()), "{name}");
        }
        assert_golden("bindings.yaml", &all.each_ref().map(yaml).join("---\n"));
    }
}
