//! The binding Secret of a Queue.

pub use cmq_admin::AccessKey;
use cmq_crds::current::{Broker, Queue};
use cmq_crds::queue::BindingCredentials;
use cmq_crds::queue::status::Binding;

pub use super::compat::{entries, token_entries};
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
