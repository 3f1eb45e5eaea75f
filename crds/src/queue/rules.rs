//! The CEL rules of `Queue`.

use kube::core::Rule;

use crate::bounds::{WIRE_NAME_LENGTH_MAX, WIRE_NAME_PATTERN};
use crate::grant::rights_not_empty;
use crate::rule::{once_declared, rule, unchanged};

/// The field of the status that shows that a broker has accepted the queue.
const PROOF: &str = "attributes";

/// Where `metadata.name` is the name on the wire, it must be able to be one; the schema has the same of `queueName`.
///
/// Of all that an object's name can have, only a dot can be wrong. That is asked first, for a broker compiles the pattern at each use.
pub(super) fn object_name() -> Rule {
    let pattern = WIRE_NAME_PATTERN.replace('\\', r"\\");
    rule(
        &format!(
            "has(self.spec.queueName) || (self.metadata.name.size() <= {WIRE_NAME_LENGTH_MAX} && \
             (!self.metadata.name.contains('.') || self.metadata.name.matches('{pattern}')))"
        ),
        &format!(
            "without spec.queueName metadata.name is the name on the wire: at most {WIRE_NAME_LENGTH_MAX} letters, digits, \
             '-' and '_', and it may end in '.fifo'; set spec.queueName where metadata.name cannot be that"
        ),
    )
    .field_path(".metadata.name")
}

pub(super) fn fifo_object_name() -> Rule {
    rule(
        "has(self.spec.queueName) || self.metadata.name.endsWith('.fifo') == has(self.spec.fifo)",
        "without spec.queueName metadata.name ends in '.fifo' for a queue with spec.fifo, and only for such a queue",
    )
    .field_path(".metadata.name")
}

/// Messages never leave their shard.
pub(super) fn broker_shards_only_grow() -> Rule {
    rule(
        "!has(oldSelf.spec.broker) || !has(self.spec.broker) || self.spec.broker.shards >= oldSelf.spec.broker.shards",
        "shards can only grow",
    )
    .field_path(".spec.broker.shards")
}

pub(super) fn fifo_queue_name() -> Rule {
    rule(
        "!has(self.queueName) || self.queueName.endsWith('.fifo') == has(self.fifo)",
        "queueName ends in '.fifo' for a queue with fifo, and only for such a queue",
    )
    .field_path(".queueName")
}

pub(super) fn dead_letter_elsewhere() -> Rule {
    rule(
        "!has(self.spec.deadLetter) || self.spec.deadLetter.queueRef.name != self.metadata.name",
        "spec.deadLetter.queueRef.name names another queue than this one",
    )
    .field_path(".spec.deadLetter.queueRef.name")
}

pub(super) fn one_broker() -> Rule {
    rule("!(has(self.brokerRef) && has(self.broker))", "at most one of brokerRef and broker")
}

pub(super) fn broker_kept() -> Rule {
    once_declared(
        PROOF,
        &unchanged("brokerRef", ""),
        "brokerRef cannot be added, changed or removed: to move, declare a new Queue with source.queueRef, and name it in drainTo \
         of this one",
    )
    .field_path(".spec")
}

/// A Queue's own Broker may have volumes with messages before the queue is declared. Until the status names a Broker, the operator
/// may write the default one.
pub(super) fn own_broker_kept() -> Rule {
    rule(
        "has(oldSelf.spec.brokerRef) || !has(self.spec.brokerRef) || \
         !(has(oldSelf.spec.broker) || (has(oldSelf.status) && has(oldSelf.status.broker)))",
        "brokerRef cannot be added: this Queue has a Broker of its own",
    )
    .field_path(".spec")
}

/// A block that is dropped by mistake must not scale the Broker down and replace its keys.
pub(super) fn broker_settings_kept() -> Rule {
    rule(
        "has(self.broker) || !has(oldSelf.broker)",
        "broker cannot be removed; write 'broker: {}' for the defaults",
    )
    .field_path(".broker")
}

pub(super) fn queue_name_kept() -> Rule {
    once_declared(PROOF, &unchanged("queueName", ""), "queueName cannot be changed")
        .field_path(".spec.queueName")
}

pub(super) fn fifo_kept() -> Rule {
    once_declared(
        PROOF,
        &unchanged("fifo", ".deduplicationScope"),
        "whether a queue is FIFO, and its deduplicationScope, cannot be changed",
    )
    .field_path(".spec.fifo")
}

/// Else every send without a delay of its own would be refused.
pub(super) fn delay_within_retention() -> Rule {
    rule("self.delaySeconds < self.retentionSeconds", "delaySeconds is less than retentionSeconds")
        .field_path(".delaySeconds")
}

pub(super) fn delay_within_time_to_live() -> Rule {
    rule(
        "!has(self.deadLetter) || !has(self.deadLetter.maxTimeToLiveSeconds) || \
         self.delaySeconds < self.deadLetter.maxTimeToLiveSeconds",
        "delaySeconds is less than deadLetter.maxTimeToLiveSeconds",
    )
    .field_path(".delaySeconds")
}

pub(super) fn rewind_within_retention() -> Rule {
    rule("self.rewindSeconds <= self.retentionSeconds", "rewindSeconds is at most retentionSeconds")
        .field_path(".rewindSeconds")
}

pub(super) fn no_rewind_of_fifo() -> Rule {
    rule("!has(self.fifo) || self.rewindSeconds == 0", "rewindSeconds is 0 for a FIFO queue")
        .field_path(".rewindSeconds")
}

pub(super) fn no_groups_of_fifo() -> Rule {
    rule(
        "!has(self.fifo) || !has(self.groups)",
        "groups is for standard queues: a FIFO queue hands out each message group in its order",
    )
    .field_path(".groups")
}

/// What a rewind brings back is in no group any more.
pub(super) fn no_rewind_with_groups() -> Rule {
    rule("!has(self.groups) || self.rewindSeconds == 0", "rewindSeconds is 0 for a queue with groups")
        .field_path(".rewindSeconds")
}

pub(super) fn dead_letter_within_retention() -> Rule {
    rule(
        "!has(self.deadLetter) || !has(self.deadLetter.maxTimeToLiveSeconds) || \
         self.deadLetter.maxTimeToLiveSeconds < self.retentionSeconds",
        "deadLetter.maxTimeToLiveSeconds is less than retentionSeconds",
    )
    .field_path(".deadLetter.maxTimeToLiveSeconds")
}

/// The rules of single fields of the spec, whose types know nothing of Kubernetes.
pub(crate) fn of_fields() -> [(&'static str, Rule); 3] {
    [
        ("retryBackoff", retry_backoff_grows()),
        ("deadLetter", one_dead_letter_rule()),
        ("grants", rights_not_empty()),
    ]
}

fn retry_backoff_grows() -> Rule {
    rule("self.minSeconds <= self.maxSeconds", "minSeconds is at most maxSeconds")
}

fn one_dead_letter_rule() -> Rule {
    rule(
        "has(self.maxReceiveCount) != has(self.maxTimeToLiveSeconds)",
        "exactly one of maxReceiveCount and maxTimeToLiveSeconds",
    )
}

pub(super) fn kept_queue_keeps_volumes() -> Rule {
    rule(
        "!has(self.broker) || self.deletionPolicy != 'Retain' || self.broker.storage.deletionPolicy == 'Retain'",
        "broker.storage.deletionPolicy is Retain where deletionPolicy is Retain: else what is to stay would be deleted",
    )
    .field_path(".broker.storage.deletionPolicy")
}

pub(super) fn one_source() -> Rule {
    rule(
        "!has(self.source) || has(self.source.url) != has(self.source.queueRef)",
        "source has exactly one of url and queueRef",
    )
    .field_path(".source")
}

pub(super) fn source_url_has_key() -> Rule {
    rule(
        "!has(self.source) || !has(self.source.url) || has(self.source.secretRef)",
        "source.url needs source.secretRef, a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
    )
    .field_path(".source.secretRef")
}

pub(super) fn source_settings_need_url() -> Rule {
    rule(
        "!has(self.source) || has(self.source.url) || \
         !(has(self.source.secretRef) || has(self.source.region) || has(self.source.caRef))",
        "source has secretRef, region and caRef only with url",
    )
    .field_path(".source")
}

/// The messages of a standard queue have no order to keep, and need have no group.
pub(super) fn fifo_source() -> Rule {
    rule(
        "!has(self.fifo) || !has(self.source) || !has(self.source.url) || self.source.url.endsWith('.fifo')",
        "the source of a FIFO queue is a FIFO queue, whose url ends in '.fifo'",
    )
    .field_path(".source.url")
}

/// So no cycle of Queues can form.
pub(super) fn no_chain_of_moves() -> Rule {
    rule(
        "!has(self.drainTo) || !has(self.source) || !has(self.source.queueRef)",
        "drainTo excludes source.queueRef: finish one move, and remove its source, before the next begins",
    )
    .field_path(".drainTo")
}
