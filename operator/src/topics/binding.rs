//! The binding Secret of a Topic.

use cmq_admin::topics::TopicRow;
use cmq_crds::queue::BindingCredentials;
use cmq_crds::queue::status::Binding;
use cmq_crds::topic::Topic;

use super::references::{broker_key, name_in};
use crate::binding::{self, Bindable, Destination, Standing, Target};
use crate::consent::InForce;
use crate::context::Context;
use crate::namespaces::is_admitted;
use crate::wakes::Key;
use crate::{apply, finalizer, labels};

/// Keeps the Secret of a Topic that its broker has, also while its deletion waits. `row` is what the broker has just said of it.
pub(super) async fn keep(
    context: &Context,
    topic: &InForce<Topic>,
    row: Option<&TopicRow>,
) -> kube::Result<Standing> {
    if labels::is_paused(topic) || finalizer::orphans(topic) {
        return Ok(Standing::noted(topic));
    }
    let Some(at) = broker_key(topic) else { return Ok(Standing::noted(topic)) };
    let broker = context.brokers.get(&at);
    let arn = row.map(|row| row.arn.as_str()).or_else(|| topic.status.as_ref()?.arn.as_deref());
    let target = match (broker.as_deref(), arn) {
        (Some(broker), Some(arn))
            // Only the Topic of an admitted namespace is declared.
            if row.is_some() || is_admitted(&context.client, broker, &Key::of(topic).namespace).await? =>
        {
            Some(Target { broker, at, destination: Destination::Topic { name: name_in(arn), arn } })
        }
        _ => None,
    };
    binding::keep(context, topic, target).await
}

impl Bindable for InForce<Topic> {
    const SUFFIX: &str = "-cmq-topic";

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
        apply::write_status(&context.client, self, &status).await
    }
}
