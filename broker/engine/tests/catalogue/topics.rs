//! Topics and subscriptions.

use cmq_engine::attributes::QueueSettings;
use cmq_engine::catalogue::{DeliveryFailure, Health, Role, Settings, TopicCommand, TopicPut, TopicRefusal};
use cmq_engine::codec::{Reader, Writer};
use cmq_engine::limits::{SUBSCRIPTIONS_MAX, TOPIC_SUBSCRIPTIONS_MAX, TOPICS_MAX};
use cmq_engine::message::QueueEpoch;
use cmq_engine::row::RowKey;
use cmq_engine::version::EngineVersion;

use super::*;

pub(super) fn of_version(number: u32) -> Catalogue {
    let mut catalogue = Catalogue::default();
    _ = catalogue.apply(&CatalogueCommand::Raise(EngineVersion { number, program: "test".into() }), 0);
    catalogue
}

/// Applies a command as a follower would: after its way through the log.
pub(super) fn apply(catalogue: &mut Catalogue, command: TopicCommand) -> CatalogueOutcome {
    let (command, mut out) = (CatalogueCommand::Topic(command), Writer::default());
    command.encode(&mut out);
    assert_eq!(CatalogueCommand::decode(&mut Reader::new(&out.bytes, "a test")).as_ref(), Ok(&command));
    catalogue.apply(&command, 0).0
}

fn put(name: &str, topic: Option<u32>, revision: Option<u64>, max_message_bytes: u32) -> TopicCommand {
    TopicCommand::Put(Box::new(TopicPut {
        name: name.into(),
        revision,
        topic: topic.map(QueueId),
        attributes: QueueAttributes::from(QueueSettings { max_message_bytes, ..QueueSettings::default() }),
        settings: Settings("secret".into()),
        labels: Labels::default(),
        owner: Some(Owner { object: object("owner"), deletion: DeletionPolicy::Delete }),
        archive_seconds: None,
    }))
}

fn new(name: &str, topic: Option<u32>) -> TopicCommand {
    put(name, topic, None, 1_024)
}

/// Topic 0 of revision 1 with subscription 1 of revision 2.
fn subscribed() -> Catalogue {
    let mut catalogue = of_version(2);
    assert_eq!(apply(&mut catalogue, new("t:", None)), queue(0));
    assert_eq!(apply(&mut catalogue, new("s:", Some(0))), queue(1));
    catalogue
}

#[test]
fn a_change_needs_version_2_and_the_revision_that_was_read() {
    assert_eq!(apply(&mut of_version(1), new("t:", None)), Err(TopicRefusal::EngineTooOld.into()));
    let mut catalogue = subscribed();
    let delete = |revision, cascades| TopicCommand::Delete { id: QueueId(0), revision, cascades };
    for (command, outcome) in [
        (new("t:", None), Err(CatalogueRefusal::Changed)),
        (new("s:of-a-subscription", Some(1)), Err(CatalogueRefusal::Missing)),
        (put("s:", None, Some(2), 1_024), Err(CatalogueRefusal::KindIsFixed)),
        (put("t:", None, Some(1), 2_048), queue(0)),
        (put("t:", None, Some(1), 4_096), Err(CatalogueRefusal::Changed)),
        (delete(1, true), Err(CatalogueRefusal::Changed)),
        (delete(3, false), Err(TopicRefusal::HasSubscriptions.into())),
        (delete(3, true), queue(0)),
        (new("s:late", Some(0)), Err(CatalogueRefusal::Missing)),
    ] {
        let mut replica = restored(&catalogue);
        assert_eq!(apply(&mut replica, command.clone()), outcome, "{command:?}");
        assert_eq!(apply(&mut catalogue, command), outcome);
        assert_same(&catalogue, &replica);
    }
    assert_eq!(catalogue.changes_since(0, 10).2, [1, 0].map(|id| Change::Remove { queue: QueueId(id) }));
}

#[test]
fn queue_commands_and_debug_output_reach_nothing_hidden() {
    let mut catalogue = subscribed();
    assert_eq!(catalogue.apply(&create("q").into(), 0).0, queue(2));
    let takeover = Put { mode: PutMode::Declare, ..create("t:") }.into();
    let withdrawal = withdraw("s:", "owner", DeletionPolicy::Delete);
    for command in
        [takeover, withdrawal, purge("s:", 0), redrive("q", Some("s:"), 0), patch("q", bind("s:", COUNT))]
    {
        assert_eq!(catalogue.apply(&command, 0).0, Err(CatalogueRefusal::Missing), "{command:?}");
    }
    assert!(!format!("{catalogue:?}").contains("secret"));
}

#[test]
fn each_role_has_its_own_limit() {
    let (mut catalogue, too_many) = (of_version(2), Err(TopicRefusal::TooManySubscriptions.into()));
    for number in 0..TOPICS_MAX {
        assert!(apply(&mut catalogue, new(&format!("t:{number}"), None)).is_ok());
    }
    assert_eq!(apply(&mut catalogue, new("t:", None)), Err(TopicRefusal::TooManyTopics.into()));
    for number in 0..SUBSCRIPTIONS_MAX {
        if number == TOPIC_SUBSCRIPTIONS_MAX {
            assert_eq!(apply(&mut catalogue, new("s:", Some(0))), too_many);
        }
        let topic = (number / TOPIC_SUBSCRIPTIONS_MAX) as u32;
        assert!(apply(&mut catalogue, new(&format!("s:{number}"), Some(topic))).is_ok());
    }
    assert_eq!(apply(&mut catalogue, new("s:", Some(99))), too_many);
    assert_eq!(apply(&mut catalogue, put("t:0", None, Some(1), 1 << 20)), too_many);
    assert_eq!(apply(&mut catalogue, put("t:0", None, Some(1), 256 << 10)), queue(0));
    assert!(catalogue.apply(&create("q").into(), 0).0.is_ok());
}

#[test]
fn reports_add_up_and_the_latest_observation_wins() {
    let mut catalogue = subscribed();
    let failure = |since_ms, error: &str| Some(DeliveryFailure { since_ms, cause: 1, error: error.into() });
    for (observed_ms, failure) in [(10, failure(10, "first")), (30, failure(30, "last")), (20, None)] {
        let report = Health { observed_ms, failure, dead_lettered: 1, dropped: 2 };
        assert_eq!(apply(&mut catalogue, TopicCommand::Report(QueueId(1), report)), queue(1));
    }
    assert_eq!(
        apply(&mut catalogue, put("s:", Some(0), Some(2), 1_024)),
        queue(1),
        "reports make no revision"
    );
    let expected = Health { observed_ms: 30, failure: failure(10, "last"), dead_lettered: 3, dropped: 6 };
    let role = restored(&catalogue).queues().next().unwrap().role.clone();
    assert!(matches!(&role, Role::Subscription { health, .. } if *health == expected), "{role:?}");
}

#[test]
fn the_outbox_of_a_subscription_whose_topic_is_lost_becomes_a_queue() {
    let epoch = |id| QueueEpoch { queue: QueueId(id), epoch: 0 };
    let mut whole = subscribed();
    whole.mend();
    assert_same(&whole, &subscribed());
    let mut damaged = Catalogue::default();
    for (key, row) in whole.export().iter().filter(|(key, _)| *key != RowKey::Queue(epoch(0))) {
        damaged.restore(key, row).unwrap();
    }
    damaged.mend();
    assert!(damaged.keep_queue(epoch(1), &QueueAttributes::default(), 1));
    let entries = Vec::from_iter(damaged.queues().map(|entry| (&*entry.name, &entry.role)));
    assert_eq!(entries, [("recovered-1", &Role::Queue)]);
}

#[test]
fn a_declared_queue_takes_a_policy_from_version_2_on_and_other_annotations_from_3() {
    let refused = || Err(CatalogueRefusal::Declared(object("owner")));
    for (version, label, outcome) in [
        (1, "Policy", refused()),
        (2, "Policy", queue(0)),
        (2, "tag:team", refused()),
        (2, "KmsMasterKeyId", refused()),
        (3, "tag:team", queue(0)),
        (3, "KmsMasterKeyId", queue(0)),
        (3, "RedriveAllowPolicy", refused()),
    ] {
        let mut catalogue = of_version(version);
        _ = catalogue.apply(&Put { mode: PutMode::Declare, owner: Some("owner"), ..create("q") }.into(), 0);
        let labels = vec![(label.into(), Some("{}".into()))];
        let command = CatalogueCommand::Patch {
            name: "q".into(),
            patch: no_change(),
            labels,
            sources_max: 1,
            revision: None,
        };
        assert_eq!(catalogue.apply(&command, 0).0, outcome);
    }
}

#[test]
fn version_3_makes_relays_and_parked_copies_go_with_their_subscription() {
    let mut catalogue = subscribed();
    assert_eq!(apply(&mut catalogue, new("parked:s", Some(1))), Err(TopicRefusal::EngineTooOld.into()));
    assert!(!catalogue.queues().any(|entry| entry.attributes.is_relay));
    _ = catalogue.apply(&CatalogueCommand::Raise(EngineVersion { number: 3, program: "test".into() }), 0);
    assert_eq!(apply(&mut catalogue, new("parked:t", Some(0))), Err(CatalogueRefusal::Missing));
    assert_eq!(apply(&mut catalogue, new("parked:s", Some(1))), queue(2));
    catalogue.mend();
    assert_eq!(catalogue.queues().filter(|entry| entry.attributes.is_relay).count(), 3);
    assert_eq!(
        apply(&mut catalogue, TopicCommand::Delete { id: QueueId(0), revision: 4, cascades: true }),
        queue(0)
    );
    assert_eq!(catalogue.queues().count(), 0);
}

#[test]
fn a_repair_that_raises_the_version_makes_relays_too() {
    let mut catalogue = subscribed();
    catalogue.keep_founding(1, EngineVersion { number: 3, program: "test".into() });
    assert!(catalogue.queues().all(|entry| entry.attributes.is_relay));
}
