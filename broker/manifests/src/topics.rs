//! Topic and Subscription objects: resolves their references, and turns them into declarations.

use std::collections::HashMap;

use cmq_admin::names::Naming;
use cmq_admin::topics::{DeclareTopicsRequest, DeclaredSubscription, HttpTarget, Secret, Target};
use cmq_engine::limits::LABELS_ALL_BYTES_MAX;
use cmq_topics::{TopicError, check_declared_subscription, check_declared_topic};

use super::memory::credentials_bytes;
use super::object::Object;
use super::queue::Queue;
use super::resolve::{Index, index, name_clash};
use super::{Manifests, Problem, Warning};
use spec::{Http, Reference, SecretKeyRef};

pub(super) use secrets::Secrets;
pub(super) use spec::{Subscription, Topic, read};

mod secrets;
mod spec;
#[cfg(test)]
mod tests;

/// What the Topics and Subscriptions of a set of files amount to.
#[derive(Debug, Default)]
pub(super) struct Resolved {
    pub(super) declarations: DeclareTopicsRequest,
    pub(super) problems: Vec<Problem>,
    /// What works in a cluster but not with these files alone, or the other way round.
    pub(super) warnings: Vec<Warning>,
}

pub(super) fn resolve(manifests: &Manifests, naming: Naming) -> Resolved {
    let mut resolver = Resolver {
        topics: index(&manifests.topics),
        queues: index(&manifests.objects),
        secrets: &manifests.secrets,
        wire_names: HashMap::new(),
        credentials_bytes: 0,
        resolved: Resolved::default(),
    };
    let (mut topic_names, mut subscription_names) = (HashMap::new(), HashMap::new());
    for topic in &manifests.topics {
        let problem = name_clash(&mut topic_names, topic).or_else(|| resolver.add_topic(topic, naming).err());
        resolver.resolved.problems.extend(problem);
    }
    for subscription in &manifests.subscriptions {
        let problem = name_clash(&mut subscription_names, subscription)
            .or_else(|| resolver.add_subscription(subscription).err());
        resolver.resolved.problems.extend(problem);
    }
    resolver.resolved
}

struct Resolver<'a> {
    topics: Index<'a, Topic>,
    queues: Index<'a, Queue>,
    secrets: &'a Secrets,
    wire_names: HashMap<String, &'a Object<Topic>>,
    /// What the Subscriptions so far have copied of Secrets.
    credentials_bytes: usize,
    resolved: Resolved,
}

impl<'a> Resolver<'a> {
    fn add_topic(&mut self, object: &'a Object<Topic>, naming: Naming) -> Result<(), Problem> {
        let topic = object.declaration();
        if let Some(other) =
            self.wire_names.insert(naming.new_name(&object.namespace, &topic.topic_name), object)
        {
            let problem = format!("{:?} is declared by {} already", topic.topic_name, other.source());
            let allowed = format!("each topic name once{}", super::resolve::naming_hint(object, other));
            return Err(object.problem(&["spec", "topicName"], problem, allowed));
        }
        check_declared_topic(&topic).map_err(|error| rejected(object, &["spec"], &error))?;
        self.resolved.declarations.topics.push(topic);
        Ok(())
    }

    fn add_subscription(&mut self, object: &Object<Subscription>) -> Result<(), Problem> {
        let Some(topic) = self.topic(object)? else { return Ok(()) };
        let spec = &object.content;
        let (target, lacks_secret) = match &spec.http {
            Some(http) => self.endpoint(object, http),
            None => {
                let queue = spec.queue_ref.as_ref().expect("the CRD requires one of http and queueRef");
                (Target::Queue(self.queue_name(object, &["spec", "queueRef", "name"], queue, topic)?), false)
            }
        };
        if let Target::Http(http) = &target {
            self.credentials_bytes += credentials_bytes(http);
            if self.credentials_bytes > LABELS_ALL_BYTES_MAX {
                let problem = "a broker has no room for another copy of its Secrets".into();
                let allowed = format!("at most {LABELS_ALL_BYTES_MAX} bytes of Secrets in all Subscriptions");
                return Err(object.problem(&["spec", "http"], problem, allowed));
            }
        }
        let field = ["spec", "deadLetter", "queueRef", "name"];
        let dead_letter_queue =
            spec.dead_letter.as_ref().map(|rule| self.queue_name(object, &field, &rule.queue_ref, topic));
        let (filter_field, filter) = spec.filter();
        let subscription = DeclaredSubscription {
            object: object.object_name(),
            topic: topic.object_name(),
            target,
            format: spec.format,
            filter,
            retry: spec.retry(),
            dead_letter_queue: dead_letter_queue.transpose()?,
            // Without its credentials, the endpoint would reject messages until they are given up.
            paused: spec.paused || lacks_secret,
            base_url: None,
            deletion_policy: spec.deletion_policy,
            draining: false,
            replay: spec.replay(),
        };
        check_declared_subscription(&subscription, &topic.declaration()).map_err(|error| match error {
            TopicError::Filter(_) => rejected(object, &["spec", filter_field], &error),
            TopicError::Endpoint(_) => rejected(object, &["spec", "http"], &error),
            _ => rejected(object, &["spec"], &error),
        })?;
        self.resolved.declarations.subscriptions.push(subscription);
        Ok(())
    }

    /// The Topic of a Subscription. One of another namespace may be absent, because a team checks only its own files.
    fn topic(&mut self, object: &Object<Subscription>) -> Result<Option<&'a Object<Topic>>, Problem> {
        let (namespace, name) = object.content.topic_ref.within(&object.namespace);
        let field = ["spec", "topicRef", "name"];
        match self.topics.get(&(namespace, name)).copied() {
            None if namespace == object.namespace => Err(undeclared(object, &field, "Topic", name)),
            None => {
                self.warn(
                    object,
                    &format!("Topic {namespace}/{name} is not in these files, so --manifests skips it"),
                );
                Ok(None)
            }
            Some(topic) if topic.admits_subscriber(&object.namespace) => Ok(Some(topic)),
            Some(topic) => {
                let problem = format!("{} does not list namespace {}", topic.source(), object.namespace);
                Err(object.problem(&field, problem, "a Topic with this namespace in spec.subscribers"))
            }
        }
    }

    fn queue_name(
        &mut self,
        object: &Object<Subscription>,
        field: &[&str],
        reference: &Reference,
        topic: &Object<Topic>,
    ) -> Result<String, Problem> {
        let (namespace, name) = reference.within(&object.namespace);
        let queue =
            *self.queues.get(&(namespace, name)).ok_or_else(|| undeclared(object, field, "Queue", name))?;
        if topic.broker().is_some_and(|broker| broker != queue.broker()) {
            self.warn(
                object,
                &format!(
                    "Queue {name} is not on the Topic's Broker, which a cluster reports as QueueOnOtherBroker"
                ),
            );
        }
        Ok(queue.content.wire_name().to_owned())
    }

    /// The HTTP target, and whether one of its Secrets is missing.
    fn endpoint(&mut self, object: &Object<Subscription>, http: &Http) -> (Target, bool) {
        let mut lacks_secret = false;
        let mut secret = |reference: &Option<SecretKeyRef>| {
            let SecretKeyRef { name, key } = reference.as_ref()?;
            let value = self.secrets.get(&object.namespace, name, key);
            if value.is_none() {
                lacks_secret = true;
                self.warn(
                    object,
                    &format!(
                        "these files have no Secret {name} with text under {key}, so --manifests pauses it"
                    ),
                );
            }
            value
        };
        let target = HttpTarget {
            url: http.url.clone(),
            max_concurrency: Some(http.max_concurrency),
            ca: secret(&http.ca_ref).map(|Secret(pem)| pem),
            authorization: secret(&http.authorization_secret_ref),
            signing_secret: secret(&http.signing_secret_ref),
        };
        (Target::Http(target), lacks_secret)
    }

    fn warn(&mut self, object: &Object<Subscription>, text: &str) {
        self.resolved.warnings.push(object.warning(text));
    }
}

fn undeclared(object: &Object<Subscription>, field: &[&str], kind: &str, name: &str) -> Problem {
    let allowed = format!("metadata.name of a {kind} of namespace {} in these files", object.namespace);
    object.problem(field, format!("{name:?} is not declared"), allowed)
}

fn rejected<T>(object: &Object<T>, field: &[&str], error: &TopicError) -> Problem {
    object.problem(field, error.to_string(), "see docs/topics.md")
}
