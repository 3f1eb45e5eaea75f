//! Divides an account among namespaces. What concerns two teams is noted for both.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use cmq_model::grant::{GRANTS_MAX, Grant, Right};
use serde_json::{Value, json};

use super::homes::{Home, Homes};
use super::manifests::Manifests;
use super::map::Map;
use super::names::Identity;
use super::policy::{Granted, QUEUE_ACTIONS, TOPIC_ACTIONS, Translator};
use super::source::{self, Account, Skipped, Tags, Topic};

/// Characters of the name of a label or annotation, and of a label's value.
const LABEL_LENGTH_MAX: usize = 63;

pub(super) struct Teams<'a> {
    /// By namespace.
    pub(super) manifests: BTreeMap<&'a str, Manifests>,
    /// The queues and topics that no rule matches.
    pub(super) unplaced: Vec<String>,
    /// The warnings that belong into no file.
    pub(super) warnings: Vec<String>,
    homes: Homes<'a>,
}

impl<'a> Teams<'a> {
    /// `broker` is `NAMESPACE/NAME`.
    pub(super) fn new(map: &'a Map, account: &'a Account, broker: &str) -> Result<Self> {
        let homes = Homes::new(map, account)?;
        let namespaces = homes.queues.values().chain(homes.topics.values()).map(|home| home.namespace);
        let manifests =
            namespaces.map(|namespace| (namespace, Manifests::of_team(namespace, broker))).collect();
        let topics = account.topics.iter().filter(|(name, _)| homes.topics.contains_key(name.as_str()));
        let topics = topics.filter_map(|(_, topic)| topic.attributes.get("TopicArn")).collect();
        let translator = Translator { roles: &map.roles, topics };
        let mut teams = Self { manifests, unplaced: Vec::new(), warnings: Vec::new(), homes };
        teams.add_queues(account, &translator)?;
        for (name, topic) in &account.topics {
            teams.add_topic(name, topic, &translator).with_context(|| format!("topic {name}"))?;
        }
        account.skipped.iter().for_each(|skipped| teams.note_skipped(skipped));
        Ok(teams)
    }

    fn add_queues(&mut self, account: &Account, translator: &Translator<'_>) -> Result<()> {
        let homes = &self.homes.queues;
        for (namespace, manifests) in &mut self.manifests {
            let is_own = |name: &str| homes.get(name).is_some_and(|home| home.namespace == *namespace);
            manifests.add_queues(account.queues.iter().filter(|(name, _)| is_own(name)))?;
        }
        for (name, queue) in &account.queues {
            let Some(home) = self.homes.queues.get(name.as_str()).copied() else {
                self.unplaced.push(format!("queue {name}"));
                continue;
            };
            let arn = queue.attributes.get("QueueArn").unwrap_or_default();
            let granted = translator.translate(queue.attributes.get("Policy"), arn, QUEUE_ACTIONS);
            let (label, identity) = (format!("queue {name}"), Identity::Queue(name.clone()));
            self.complete(&label, &identity, home, &queue.tags, granted).context(label)?;
        }
        Ok(())
    }

    fn add_topic(&mut self, name: &str, topic: &Topic, translator: &Translator<'_>) -> Result<()> {
        let (identity, home) = (Identity::Topic(name.into()), self.homes.topics.get(name).copied());
        let mut owner = None;
        if let Some(home) = home {
            owner = self.team(home.namespace).add_topic(name, &topic.attributes)?.then_some(home.namespace);
            let arn = topic.attributes.get("TopicArn").unwrap_or_default();
            let granted = translator.translate(topic.attributes.get("Policy"), arn, TOPIC_ACTIONS);
            self.complete(&format!("topic {name}"), &identity, home, &topic.tags, granted)?;
        } else {
            self.unplaced.push(format!("topic {name}"));
        }
        let mut subscribers: BTreeSet<&str> = BTreeSet::new();
        for (subscription, attributes) in &topic.subscriptions {
            let subscriber = self.homes.of_subscription(name, subscription).map(|home| home.namespace);
            let added = owner.context("its topic is not imported").and_then(|owner| {
                let team = subscriber.context("its queue is not imported")?;
                let foreign = (team != owner).then_some(owner);
                self.team(team).add_subscription(name, foreign, topic, subscription, attributes)
            });
            match added {
                Ok(()) => subscribers.extend(subscriber.filter(|team| Some(*team) != owner)),
                Err(reason) => {
                    let warning = format!("{} is skipped: {reason:#}", source::label(name, subscription));
                    self.warn([home.map(|home| home.namespace), subscriber], &warning);
                }
            }
        }
        if let Some(owner) = owner.filter(|_| !subscribers.is_empty())
            && let Some(object) = self.team(owner).object(&identity)
        {
            object["spec"]["subscribers"] = json!(subscribers);
        }
        Ok(())
    }

    /// Gives a Queue or Topic its grants and its tags.
    fn complete(
        &mut self,
        label: &str,
        identity: &Identity,
        home: Home<'_>,
        tags: &Tags,
        granted: Granted,
    ) -> Result<()> {
        let manifests = self.team(home.namespace);
        let Some(object) = manifests.object(identity) else { return Ok(()) };
        let Granted { mut rights, mut warnings } = granted;
        for grant in home.grants {
            let subject = grant.subject(home.namespace).map_err(anyhow::Error::msg)?;
            rights.entry(subject).or_default().extend(grant.rights.iter().copied());
        }
        ensure!(
            rights.len() <= GRANTS_MAX,
            "it would have more than {GRANTS_MAX} grants; map roles to NAMESPACE/*"
        );
        let grants =
            rights.into_iter().map(|(subject, rights)| grant(subject.as_str(), rights, home.namespace));
        let grants = Vec::from_iter(grants);
        if grants.is_empty() {
            warnings.push("no ServiceAccount may use it; name grants in its rule".into());
        } else {
            object["spec"]["grants"] = json!(grants);
        }
        warnings.extend(add_tags(&mut object["metadata"], tags));
        warnings.iter().for_each(|warning| manifests.warn(format!("{label}: {warning}")));
        Ok(())
    }

    fn note_skipped(&mut self, skipped: &Skipped) {
        let Some((topic, endpoint)) = &skipped.subscription else {
            // It has no known team, and its subscriptions may concern any.
            self.manifests.values_mut().for_each(|manifests| manifests.warn(skipped.warning.clone()));
            return;
        };
        let homes = [self.homes.topics.get(topic.as_str()).copied(), self.homes.of_queue_arn(endpoint)];
        self.warn(homes.map(|home| home.map(|home| home.namespace)), &skipped.warning);
    }

    fn warn(&mut self, namespaces: [Option<&str>; 2], warning: &str) {
        let namespaces = BTreeSet::from_iter(namespaces.into_iter().flatten());
        if namespaces.is_empty() {
            self.warnings.push(warning.into());
        }
        namespaces.into_iter().for_each(|namespace| self.team(namespace).warn(warning.into()));
    }

    fn team(&mut self, namespace: &str) -> &mut Manifests {
        self.manifests.get_mut(namespace).expect("each home has manifests")
    }
}

fn grant(subject: &str, mut rights: BTreeSet<Right>, own_namespace: &str) -> Grant {
    let (namespace, name) = subject.split_once('/').expect("a subject is NAMESPACE/NAME");
    // Each other right includes it.
    if rights.len() > 1 {
        rights.remove(&Right::View);
    }
    Grant {
        service_account: name.into(),
        namespace: (namespace != own_namespace).then(|| namespace.into()),
        rights: rights.into_iter().collect(),
    }
}

/// A tag becomes a label, or an annotation if its value fits no label. Returns warnings about the rest.
///
/// A key with `/` is left out, because controllers obey such keys, as ours does `cmq.dev/adopt`. Those with `aws:` describe the old place.
fn add_tags(metadata: &mut Value, tags: &Tags) -> Vec<String> {
    let is_plain = |text: &str| {
        text.len() <= LABEL_LENGTH_MAX
            && text.trim_matches(['-', '_', '.']) == text
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
    };
    let mut warnings = Vec::new();
    for (key, value) in tags.iter().filter(|(key, _)| !key.starts_with("aws:")) {
        if !key.is_empty() && is_plain(key) {
            metadata[if is_plain(value) { "labels" } else { "annotations" }][key.as_str()] = json!(value);
        } else {
            warnings.push(format!("tag {key} is not imported; a key may have letters, digits, -, _ and ."));
        }
    }
    warnings
}

#[cfg(test)]
mod tests;
