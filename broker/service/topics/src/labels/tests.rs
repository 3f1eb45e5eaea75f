//! The codec writes what the releases wrote, and judges what it cannot read as they did.

use std::collections::BTreeSet;
use std::process::Command;
use std::sync::Arc;

use cmq_cluster::grants::{self, subscriber_namespace};
use cmq_engine::attributes::{QueueAttributes, QueueId};
use cmq_engine::catalogue::{Catalogue, CatalogueCommand, DeletionPolicy, Owner, PutMode, QueueEntry, Realm};
use cmq_engine::row::RowKey;
use cmq_queues::schedules;
use cmq_replication::GroupId;
use cmq_replication::backup::format::{Block, BlockReader};

use super::*;

/// The queues, topics and subscriptions in the backup that a release wrote.
fn entries_of(release: &str) -> Vec<Arc<QueueEntry>> {
    let archive = format!("{}/../../tests/releases/{release}.tar.gz", env!("CARGO_MANIFEST_DIR"));
    let backup = Command::new("tar").args(["-xzOf", &archive, "./backup"]).output().unwrap().stdout;
    let (mut blocks, mut catalogue, mut group) = (BlockReader::new(&backup[..]), Catalogue::default(), None);
    loop {
        match blocks.next_block().unwrap() {
            Block::Group { id, .. } => group = Some(id),
            Block::Rows(rows) if group == Some(GroupId::CATALOGUE) => {
                for (_, key, row) in rows {
                    catalogue.restore(&RowKey::decode(&key).unwrap(), &row).unwrap();
                }
            }
            Block::End { .. } => return catalogue.queues().cloned().collect(),
            _ => {}
        }
    }
}

/// Decodes and encodes every label that the service parses.
fn round_trip(stored: &Labels) -> Labels {
    let mut labels = stored.clone();
    macro_rules! rewrite {
        ($($key:expr),*) => { $($key.write(&mut labels, $key.read(stored));)* };
    }
    rewrite!(DELETION, DRAINING, WHEN_BACKLOG_FULL, SIGNATURE_VERSION, ACTIVATION, ADOPTED);
    rewrite!(AUTHORIZED_QUEUES, BY_ADMIN_API, CONFINED, MASKED_USER, QUEUE_OWNERS, SHORT_TOPIC_NAME);
    rewrite!(SUBSCRIBER, UNSUBSCRIBE_TOKEN);
    labels
}

#[test]
fn every_label_of_the_releases_survives_a_round_trip() {
    let mut keys = BTreeSet::new();
    for entry in ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0"].into_iter().flat_map(entries_of) {
        let labels = &entry.labels;
        assert_eq!(round_trip(labels), *labels, "{}", entry.name);
        assert_eq!(grants::encode(&grants::of(&entry), "").as_deref(), labels.grants());
        let lines = labels.schedules().unwrap_or_default().lines();
        let read = Vec::from_iter(lines.filter_map(schedules::decode));
        assert_eq!(schedules::encode(&read).as_deref(), labels.schedules());
        keys.extend(labels.iter().map(|(key, _)| key.to_owned()));
    }
    for key in ["engine:grants", "engine:schedules", QUEUE_OWNERS.0] {
        assert!(keys.contains(key), "the archives lack {key}: {keys:?}");
    }
}

#[test]
fn each_value_has_the_key_and_text_of_0_3_0() {
    let stored = [
        ("authorized-queues", "a shop\nb \n"),
        ("engine:adopted", ""),
        ("engine:by-admin-api", ""),
        ("engine:confined", ""),
        ("engine:deactivated", "resubscribed"),
        ("engine:deletion-drops-backlog", ""),
        ("engine:draining", ""),
        ("engine:of-a-later-release", "stays"),
        ("engine:queue-owners", "a cluster/shop\nb manifests/shop\nc #7\nd later/shop\ne #07\nf ?\n"),
        ("engine:short-topic-name", "orders"),
        ("engine:subscriber", "shop/web"),
        ("engine:unsubscribe-token", ""),
        ("engine:when-backlog-full", "Suspend"),
    ];
    let labels = Labels::from_iter(stored.map(|(key, text)| (key.into(), text.into())));
    assert_eq!(round_trip(&labels), labels);
    let state = SubscriptionState::read(&labels);
    assert!(state.is_adopted && state.is_by_admin_api && state.is_confined && state.is_draining);
    assert!(state.has_unsubscribe_token && state.activation == Activation::Resubscribed);
    assert_eq!(state.short_topic_name.as_deref(), Some("orders"));
    assert_eq!([subscriber_namespace(&labels), state.subscriber_namespace()], [Some("shop"); 2]);
    assert_eq!(state.authorized_queues.unwrap().of("b").map(|it| &**it), Some(""));
    assert_eq!(state.queue_owners.of("c"), Some(&QueueOwner::Undeclared(QueueId(7))));
    assert_eq!(DELETION.read(&labels), SubscriptionDeletion::Delete);
    assert_eq!(WHEN_BACKLOG_FULL.read(&labels), Some(WhenBacklogFull::Suspend));
}

#[test]
fn an_owner_is_succeeded_by_its_own_queues_also_if_it_is_unreadable() {
    let queue = |realm: Option<Realm>| {
        let owner =
            realm.map(|realm| Owner { object: realm.object("shop", "q"), deletion: DeletionPolicy::Retain });
        let put = CatalogueCommand::Put {
            name: "q".into(),
            mode: PutMode::Create,
            attributes: QueueAttributes::default(),
            labels: Labels::default(),
            dead_letter_queue: None,
            sources_max: 1,
            owner,
            recreate_wait_ms: 0,
        };
        let mut catalogue = Catalogue::default();
        catalogue.apply(&put, 0).0.unwrap();
        QueueEntry { id: QueueId(7), ..QueueEntry::clone(catalogue.queues().next().unwrap()) }
    };
    let queues = [Some(Realm::Cluster), Some(Realm::Manifests), None].map(queue);
    for (text, successors, keeps_claim) in [
        ("cluster/shop", [true, false, true], true),
        ("cluster/bank", [false, false, true], true),
        ("manifests/shop", [true, true, true], true),
        ("later/shop", [true, true, true], true),
        ("later/bank", [false, false, true], true),
        ("#7", [true, true, true], false),
        ("#8", [false, true, true], false),
        ("#07", [true, true, true], false),
        ("?", [false, true, true], true),
    ] {
        let owner = QueueOwner::from(text);
        assert_eq!(queues.each_ref().map(|queue| owner.is_succeeded_by(queue)), successors, "{text}");
        assert_eq!(owner.keeps_claim(), keeps_claim, "{text}");
    }
}
