//! The rules for what refuses calls: closed queues and topics, and limits. No I/O and no clock.

use cmq_admin::problems::{ProblemKind, Subject};
use cmq_cluster::refusals::Limit;
use cmq_cluster::types::{BATCH_MESSAGES_MAX, stored};
use cmq_engine::attributes::{MAX_IN_FLIGHT, QueueAttributes};
use cmq_engine::limits::{QUEUES_MAX, SUBSCRIPTIONS_MAX, TOPICS_MAX};
use cmq_engine::shard::Counts;
use cmq_metrics::quotas::{QuotaStats, Resource};

use super::rules::{Findings, count, duration};

impl Findings {
    /// Finds why a queue refuses sends or receives.
    pub(super) fn check_intake(&mut self, queue: &Subject, attributes: &QueueAttributes, counts: &Counts) {
        let held = stored(counts);
        let messages = || count(held, "message");
        if attributes.closed {
            let summary = format!(
                "{queue} is closed and refuses sends, because its manifest is gone. It holds {}.",
                messages()
            );
            let remedy = "Apply its manifest again, or consume its messages. It is deleted once it is empty, unless it is \
                another queue's dead-letter queue.";
            self.add(ProblemKind::Closed, queue, held, summary, remedy);
        // A batch is refused as a whole, so a full queue may stay just below its limit.
        } else if held > 0 && held + BATCH_MESSAGES_MAX as u64 > attributes.settings.max_messages {
            let summary = format!("{queue} is full and refuses sends. It holds {}.", messages());
            let remedy = "Consume its messages, or raise its `maxMessages`.";
            self.add(ProblemKind::LimitReached, queue, u64::MAX, summary, remedy);
        }
        if counts.active > 0 && counts.in_flight >= attributes.settings.max_in_flight.into() {
            let in_flight = count(counts.in_flight, "message");
            let summary = format!("{queue} has {in_flight} in flight, and its `maxInFlight` allows no more.");
            // A lower limit is how a queue protects what its consumers call.
            let (kind, remedy) = match attributes.settings.max_in_flight < *MAX_IN_FLIGHT.end() {
                true => (ProblemKind::InFlightLimit, "Raise it, unless it is meant to slow the consumers."),
                false => (ProblemKind::LimitReached, "Have its consumers delete what they have handled."),
            };
            self.add(kind, queue, counts.active, summary, remedy);
        }
    }

    pub(super) fn add_closed_topic(&mut self, topic: &Subject) {
        let summary = format!("{topic} is being deleted, and refuses publishes.");
        let remedy = "Apply its manifest again, or let its subscriptions deliver their last messages.";
        self.add(ProblemKind::Closed, topic, 0, summary, remedy);
    }

    /// Finds what the catalogue has no more room for.
    pub(super) fn check_catalogue(&mut self, queues: usize, topics: usize, subscriptions: usize) {
        for (number, max, noun) in [
            (queues, QUEUES_MAX, "queue"),
            (topics, TOPICS_MAX, "topic"),
            (subscriptions, SUBSCRIPTIONS_MAX, "subscription"),
        ] {
            if number >= max {
                let summary = format!("The broker has {}, and refuses more.", count(number as u64, noun));
                let remedy = "Delete those that are unused, or use a second broker.";
                self.add(ProblemKind::LimitReached, &Subject::default(), u64::MAX, summary, remedy);
            }
        }
    }

    /// Adds a limit for which this broker refused a call at `at_ms`.
    pub(super) fn add_refusal(&mut self, subject: &Subject, limit: Limit, at_ms: u64) {
        let (cause, remedy) = match limit {
            Limit::Delayed(_) => {
                ("it has as many delayed messages as allowed", "Raise its `maxDelayed`, or delay less.")
            }
            Limit::Memory(_) => (
                "it has used up its share of the memory for delays, message groups and deduplication ids",
                "Consume its messages, or raise `--state-memory` or the memory limit of the pods.",
            ),
            Limit::Shard(_) => ("a shard has too many messages in flight or delayed", "Add shards."),
            Limit::Rate(_) => ("it is called too often", "Use batches, or raise `--queue-rate`."),
            Limit::ManageRate => (
                "too many calls manage queues",
                "Have clients keep their queue URLs, or raise `--manage-rate`.",
            ),
        };
        let ago = duration(self.since(at_ms));
        let summary = format!("A call to {subject} was refused {ago} ago, because {cause}.");
        self.add(ProblemKind::LimitReached, subject, at_ms, summary, remedy);
    }

    /// Adds a quota that refuses calls.
    pub(super) fn add_quota(&mut self, quota: &QuotaStats) {
        let QuotaStats { namespace, resource, limit, used, refusals } = quota;
        let (kind, refused) = match resource {
            Resource::Queues => (ProblemKind::LimitReached, "New queues"),
            Resource::SendRate | Resource::Backlog => (ProblemKind::QuotaExceeded, "Sends"),
        };
        let (reason, remedy) = match resource {
            Resource::Queues => {
                (format!("has reached its quota of {}", count(*limit, "queue")), "Delete one")
            }
            Resource::SendRate => {
                (format!("exceeds its quota of {} a second", count(*limit, "message")), "Send less")
            }
            Resource::Backlog => (
                format!("has reached its backlog quota of {}", count(*limit, "byte")),
                "Consume its messages",
            ),
        };
        let mut summary = format!("{refused} are refused, because namespace {namespace} {reason}.");
        if *resource == Resource::Backlog && *used >= Some(limit.saturating_mul(2)) {
            summary += " It stores twice as much, so it may lose rewind history and the messages of other teams' topics.";
        }
        let remedy = format!("{remedy}, or have the quota raised.");
        self.add(kind, &Subject::namespace(Some(namespace)), *refusals, summary, remedy);
    }
}
