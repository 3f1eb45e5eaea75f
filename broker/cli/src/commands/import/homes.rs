//! The namespace of each queue, topic and subscription.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use anyhow::{Result, ensure};
use cmq_model::grant::Grant;

use super::map::{Map, Rule};
use super::source::{self, Account};
use crate::aws::Attributes;
use crate::aws::sns::Subscription;

/// For each dead-letter queue, the label and the home of each source.
type Sources<'a> = BTreeMap<&'a str, Vec<(String, Home<'a>)>>;

#[derive(Clone, Copy)]
pub(super) struct Home<'a> {
    pub(super) namespace: &'a str,
    pub(super) grants: &'a [Grant],
}

/// What no rule places has no entry.
pub(super) struct Homes<'a> {
    pub(super) queues: HashMap<&'a str, Home<'a>>,
    pub(super) topics: HashMap<&'a str, Home<'a>>,
    /// The name of each queue, by ARN.
    names: HashMap<&'a str, &'a str>,
}

impl<'a> Home<'a> {
    fn of(rule: &'a Rule) -> Self {
        Self { namespace: &rule.namespace, grants: &rule.grants }
    }
}

impl<'a> Homes<'a> {
    /// Fails if a dead-letter queue would not be in the namespace of all its sources.
    pub(super) fn new(map: &'a Map, account: &'a Account) -> Result<Self> {
        let mut homes = Self { queues: HashMap::new(), topics: HashMap::new(), names: HashMap::new() };
        for (name, queue) in &account.queues {
            homes.queues.extend(map.rule(name, &queue.tags).map(|rule| (name.as_str(), Home::of(rule))));
            homes.names.extend(queue.attributes.get("QueueArn").map(|arn| (arn, name.as_str())));
        }
        for (name, topic) in &account.topics {
            homes.topics.extend(map.rule(name, &topic.tags).map(|rule| (name.as_str(), Home::of(rule))));
        }
        let ruled: HashSet<&str> = homes.queues.keys().copied().collect();
        // Each round reaches one more link of a chain of dead-letter queues.
        loop {
            let (sources, mut has_changed) = (homes.sources(account), false);
            for (&queue, sources) in sources.iter().filter(|(queue, _)| !ruled.contains(**queue)) {
                has_changed |= !homes.queues.contains_key(queue);
                let home = homes.queues.entry(queue).or_insert(sources[0].1);
                // The grants of one source must not open the dead letters of another.
                if !home.grants.is_empty() && sources.iter().any(|(_, source)| source.grants != home.grants) {
                    home.grants = &[];
                    has_changed = true;
                }
            }
            if !has_changed {
                homes.check(&sources)?;
                return Ok(homes);
            }
        }
    }

    /// That of its queue, or for an endpoint that of its topic.
    pub(super) fn of_subscription(&self, topic: &str, subscription: &Subscription) -> Option<Home<'a>> {
        if subscription.protocol == "sqs" {
            self.of_queue_arn(&subscription.endpoint)
        } else {
            self.topics.get(topic).copied()
        }
    }

    pub(super) fn of_queue_arn(&self, arn: &str) -> Option<Home<'a>> {
        self.queues.get(*self.names.get(arn)?).copied()
    }

    /// Those that have a home so far.
    fn sources(&self, account: &Account) -> Sources<'a> {
        let mut sources: Sources<'a> = BTreeMap::new();
        let mut add = |label: String, home: Option<Home<'a>>, attributes: &Attributes| {
            let policy = attributes.json("RedrivePolicy").unwrap_or_default();
            let queue = policy["deadLetterTargetArn"].as_str().and_then(|arn| self.names.get(arn).copied());
            if let Some((queue, home)) = queue.zip(home) {
                sources.entry(queue).or_default().push((label, home));
            }
        };
        for (name, queue) in &account.queues {
            add(format!("queue {name}"), self.queues.get(name.as_str()).copied(), &queue.attributes);
        }
        for (name, topic) in account.topics.iter().filter(|(name, _)| self.topics.contains_key(name.as_str()))
        {
            for (subscription, attributes) in &topic.subscriptions {
                add(source::label(name, subscription), self.of_subscription(name, subscription), attributes);
            }
        }
        sources
    }

    fn check(&self, sources: &Sources<'a>) -> Result<()> {
        let mut problems = BTreeSet::new();
        for (queue, sources) in sources {
            let namespace = self.queues[*queue].namespace;
            for (label, home) in sources.iter().filter(|(_, home)| home.namespace != namespace) {
                problems.insert(format!("{queue} of {namespace} serves {label} of {}", home.namespace));
            }
        }
        ensure!(
            problems.is_empty(),
            "a dead-letter queue must be in the namespace of its sources; change the map, or give each team its own at the source:\n{}",
            Vec::from_iter(problems).join("\n")
        );
        Ok(())
    }
}
