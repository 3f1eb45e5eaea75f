//! The names of topics, and of the queues of subscriptions, as callers mean them.

use std::borrow::Cow;
use std::sync::Arc;

use cmq_admin::names::Naming;
use cmq_admin::topics::{DeclareTopicsRequest, Target};
use cmq_engine::catalogue::{QueueEntry, Realm};
use cmq_queues::names::{declared_name, namesake, suggest};

use crate::{SubscriptionSettings, TopicCore, Topics};

impl Topics<'_> {
    pub(crate) fn stored_topic_name<'a>(self, name: &'a str) -> Cow<'a, str> {
        self.queues().resolve(name, &|name| self.core.any_topic(name))
    }

    /// What the caller calls a topic.
    pub fn local_topic_name<'a>(self, stored: &'a str) -> Cow<'a, str> {
        self.queues().localize(stored, &|name| self.core.any_topic(name))
    }

    /// For the error about a missing topic: the qualified names of the caller's topics that other namespaces call `name`.
    pub fn suggest_topics(self, name: &str) -> Option<String> {
        if self.queues().naming() != Naming::PerNamespace {
            return None;
        }
        suggest(self.core.index.topics().iter().filter_map(|topic| {
            namesake(topic.entry().tenant(), &topic.name, name)
                .filter(|_| self.sees(topic) && !topic.is_closed())
        }))
    }

    /// Replaces the names of topics and queues in declarations by their stored names.
    pub fn resolve_declarations(self, realm: Realm, declarations: &mut DeclareTopicsRequest) {
        for topic in &mut declarations.topics {
            // Manifests always adopt, so several namespaces would compete for a client's topic.
            let (namespace, adopts) = (&topic.object.namespace, topic.adopt && realm == Realm::Cluster);
            topic.topic_name =
                declared_name(self.queues().naming(), namespace, &topic.topic_name, adopts, |name| {
                    self.core.any_topic(name)
                });
        }
        for subscription in &mut declarations.subscriptions {
            let target = if let Target::Queue(name) = &mut subscription.target { Some(name) } else { None };
            for name in target.into_iter().chain(&mut subscription.dead_letter_queue) {
                *name = self.queues().declared_queue_name(&subscription.object.namespace, name);
            }
        }
    }

    /// Resolves the queues that the caller has named in `settings`: those that differ from the `old` ones.
    pub fn resolve_destinations(
        self,
        settings: &mut SubscriptionSettings,
        old: Option<&SubscriptionSettings>,
    ) {
        if old.is_none_or(|old| old.target != settings.target)
            && let Target::Queue(name) = &mut settings.target
        {
            *name = self.queues().stored_queue_name(name).into_owned();
        }
        if old.is_none_or(|old| old.dead_letter_queue != settings.dead_letter_queue)
            && let Some(name) = &mut settings.dead_letter_queue
        {
            *name = self.queues().stored_queue_name(name).into_owned();
        }
    }
}

impl TopicCore {
    pub(crate) fn any_topic(&self, name: &str) -> Option<Arc<QueueEntry>> {
        Some(self.index.topic(name)?.entry().clone())
    }
}
