//! The catalogue, by subject. Here are the commands that all subjects use.

mod archives;
mod dead_letters;
mod members;
mod owners;
mod patches;
mod placement;
mod queues;
mod replicas;
mod rules;
mod sqs_rules;
mod topics;
mod trash;
mod users;

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::attributes::{
    AttributesPatch, DEAD_LETTER_SOURCES_MAX, DeadLetterChange, DeadLetterPolicy, DeadLetterRule,
    DeduplicationScope, QueueAttributes, QueueId, QueueKind, QueueSettings,
};
use cmq_engine::catalogue::{
    Catalogue, CatalogueCommand, CatalogueEvent, CatalogueOutcome, CatalogueRefusal, Change, DeletionPolicy,
    Growth, Labels, Member, ObjectRef, Owner, PutMode, Realm, Redrive, Rewind, Seat,
};
use cmq_engine::limits::{QUEUES_MAX, REDRIVES_MAX, REMOVALS_MAX, REWINDS_MAX};
use cmq_engine::shard::RedriveProgress;
use proptest::prelude::*;

const FIFO: QueueKind = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
const FIFO_BY_GROUP: QueueKind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
const COUNT: DeadLetterRule = DeadLetterRule::MaxReceiveCount(3);

/// A put, written as briefly as the table needs it.
#[derive(Clone)]
struct Put {
    name: &'static str,
    mode: PutMode,
    kind: QueueKind,
    delay_seconds: u32,
    rewind_seconds: u32,
    dead_letters: Option<&'static str>,
    sources_max: u16,
    owner: Option<&'static str>,
    deletion: DeletionPolicy,
    recreate_wait_ms: u64,
}

const fn create(name: &'static str) -> Put {
    Put {
        name,
        mode: PutMode::Create,
        kind: QueueKind::Standard,
        delay_seconds: 0,
        rewind_seconds: 0,
        dead_letters: None,
        sources_max: DEAD_LETTER_SOURCES_MAX,
        owner: None,
        deletion: DeletionPolicy::Retain,
        recreate_wait_ms: 0,
    }
}

impl From<Put> for CatalogueCommand {
    fn from(put: Put) -> Self {
        let queue = QueueId(u32::MAX);
        Self::Put {
            name: put.name.into(),
            mode: put.mode,
            attributes: QueueAttributes {
                kind: put.kind,
                dead_letter: put.dead_letters.map(|_| DeadLetterPolicy { queue, rule: COUNT }),
                settings: QueueSettings {
                    delay_seconds: put.delay_seconds,
                    rewind_seconds: put.rewind_seconds,
                    ..QueueSettings::default()
                },
                ..QueueAttributes::default()
            },
            labels: Labels::default(),
            dead_letter_queue: put.dead_letters.map(Into::into),
            sources_max: put.sources_max,
            owner: put.owner.map(|name| Owner { object: object(name), deletion: put.deletion }),
            recreate_wait_ms: put.recreate_wait_ms,
        }
    }
}

/// An object that declares queues.
fn object(name: &str) -> ObjectRef {
    Realm::Cluster.object("default", name)
}

fn delete(name: &str) -> CatalogueCommand {
    CatalogueCommand::Delete { name: name.into(), unbinds: false }
}

fn purge(name: &str, wait_ms: u64) -> CatalogueCommand {
    CatalogueCommand::Purge { name: name.into(), wait_ms }
}

fn rewind(name: &str, start_ms: u64) -> CatalogueCommand {
    CatalogueCommand::Rewind { name: name.into(), start_ms }
}

fn redrive(name: &str, target: Option<&str>, before: u64) -> CatalogueCommand {
    CatalogueCommand::Redrive {
        name: name.into(),
        target: target.map(Into::into),
        rate: Some(7),
        shards: 3,
        ended: (before > 0).then(|| RedriveProgress { number: before, ..RedriveProgress::default() }),
    }
}

fn stop_redrive(name: &str, number: u64) -> CatalogueCommand {
    CatalogueCommand::StopRedrive { name: name.into(), number }
}

/// A withdrawal that is not late.
fn withdraw(name: &str, owner: &str, deletion: DeletionPolicy) -> CatalogueCommand {
    let owner = Owner { object: object(owner), deletion };
    CatalogueCommand::Withdraw { name: name.into(), owner, revision: u64::MAX }
}

fn delete_closed(name: &str, revision: u64) -> CatalogueCommand {
    CatalogueCommand::DeleteClosed { name: name.into(), revision }
}

fn queue(id: u32) -> CatalogueOutcome {
    Ok(Some(QueueId(id)))
}

fn patch(name: &str, patch: AttributesPatch) -> CatalogueCommand {
    CatalogueCommand::Patch {
        name: name.into(),
        patch,
        labels: Vec::new(),
        sources_max: DEAD_LETTER_SOURCES_MAX,
        revision: None,
    }
}

fn bind(queue: &str, rule: DeadLetterRule) -> AttributesPatch {
    AttributesPatch { dead_letter: DeadLetterChange::Bind { queue: queue.into(), rule }, ..no_change() }
}

fn no_change() -> AttributesPatch {
    AttributesPatch::default()
}

fn restored(catalogue: &Catalogue) -> Catalogue {
    let mut restored = Catalogue::default();
    for (key, row) in catalogue.export().iter().rev() {
        restored.restore(key, row).expect("a row that was just exported");
    }
    restored
}

fn assert_same(one: &Catalogue, other: &Catalogue) {
    assert_eq!(one.export(), other.export());
    assert!(one.queues().eq(other.queues()));
    for since in [0, one.revision().saturating_sub(3), one.revision()] {
        assert_eq!(one.changes_since(since, 50), other.changes_since(since, 50));
    }
}
