//! Explains whether an identity has a right on a queue or topic.

use std::sync::Arc;

use cmq_admin::access::{Decision, Identity, Right};
use cmq_cluster::Scope;
use cmq_cluster::trail::Object;
use cmq_queues::Queues;

use crate::{Topic, TopicError, Topics};

impl Topics<'_> {
    /// Explains whether an identity has a right, by the checks that its calls would meet.
    ///
    /// # Errors
    /// The object is missing, or the broker cannot take the call now.
    pub async fn decide(
        self,
        identity: &Identity,
        right: Right,
        object: Object<'_>,
    ) -> Result<Decision, TopicError> {
        let entry = match object {
            Object::Queue(name) => self.queues().find_latest(name).await?,
            Object::Topic(name) if right == Right::Receive => {
                let (topic, (namespace, _)) = (self.topic(name).await?, identity.parts());
                if !self.core.queues.denied.has_namespace(namespace) {
                    return Ok(decide_subscriptions(&topic, namespace));
                }
                topic.entry().clone()
            }
            Object::Topic(name) => self.topic(name).await?.entry().clone(),
        };
        let caller = self.queues().caller_for(Arc::new(Scope::of_identity(identity.clone())), right);
        Ok(match caller.and_then(|caller| Queues::new(&self.core.queues, &caller).authorize(&entry)) {
            Ok(()) => Decision { allowed: true, reason: format!("{object} grants {right} to {identity}") },
            Err(refusal) => Decision { allowed: false, reason: refusal.to_string() },
        })
    }
}

/// No call receives from a topic. The right lets a whole namespace declare Subscriptions.
fn decide_subscriptions(topic: &Topic, namespace: &str) -> Decision {
    let allowed = topic.admits(Some(namespace));
    let grant = format!("{{serviceAccount: \"*\", namespace: {namespace}, rights: [receive]}}");
    let reason = match allowed {
        true => format!("namespace {namespace} may declare Subscriptions"),
        false => format!(
            "namespace {namespace} may not declare Subscriptions; add {grant} to spec.grants of the Topic"
        ),
    };
    Decision { allowed, reason }
}
