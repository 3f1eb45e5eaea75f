//! How many queues there are, what is remembered of them, and where their messages go.

use super::*;
use cmq_engine::attributes::GroupLimits;
use cmq_engine::attributes::QueueSettings;

#[test]
fn a_broker_takes_so_many_queues() {
    let mut catalogue = Catalogue::default();
    let put = |name: String| CatalogueCommand::Put {
        name: name.into(),
        mode: PutMode::Declare,
        attributes: QueueAttributes::default(),
        labels: Labels::default(),
        dead_letter_queue: None,
        sources_max: 1,
        owner: None,
        recreate_wait_ms: 0,
    };
    for at in 0..QUEUES_MAX {
        catalogue.apply(&put(format!("queue-{at}")), 0).0.unwrap();
    }
    assert_eq!(catalogue.apply(&put("more".into()), 0).0, Err(CatalogueRefusal::TooManyQueues));
    catalogue.apply(&delete("queue-7"), 0).0.unwrap();
    assert_eq!(catalogue.apply(&put("more".into()), 0).0, queue(QUEUES_MAX as u32));
}

#[test]
fn only_the_latest_removals_are_remembered() {
    let mut catalogue = Catalogue::default();
    catalogue.apply(&create("stays").into(), 0).0.unwrap();
    for _ in 0..REMOVALS_MAX + 10 {
        catalogue.apply(&create("goes").into(), 0).0.unwrap();
        catalogue.apply(&delete("goes"), 0).0.unwrap();
    }
    // Machine, one queue, and the removals.
    assert_eq!(catalogue.export().len(), 2 + REMOVALS_MAX);
    let (revision, is_complete, changes) = catalogue.changes_since(19, 100);
    assert_eq!((revision, is_complete, changes.len()), (catalogue.revision(), true, 1));
    let (_, is_complete, changes) = catalogue.changes_since(21, 100);
    assert_eq!((is_complete, changes.len()), (false, 100));
    assert_same(&catalogue, &restored(&catalogue));
}

#[test]
fn what_must_be_on_one_shard_stays_there() {
    let mut catalogue = Catalogue::default();
    catalogue.apply(&CatalogueCommand::Grow(Growth::to(3)), 0).0.unwrap();
    let all = BTreeSet::from([Some(1), Some(2), Some(3)]);
    for (name, kind, groups, due) in [
        ("standard", QueueKind::Standard, None, BTreeSet::from([None])),
        ("limited", QueueKind::Standard, Some(GroupLimits { max_in_flight: 3 }), all.clone()),
        ("one", FIFO, None, BTreeSet::from([Some(3)])),
        ("by-group", FIFO_BY_GROUP, None, all),
    ] {
        let attributes = QueueAttributes {
            kind,
            settings: QueueSettings { groups, ..QueueSettings::default() },
            ..QueueAttributes::default()
        };
        let put = |delay_seconds| CatalogueCommand::Put {
            name: name.into(),
            mode: PutMode::Declare,
            attributes: QueueAttributes {
                settings: QueueSettings { delay_seconds, ..attributes.settings },
                ..attributes.clone()
            },
            labels: Labels::default(),
            dead_letter_queue: None,
            sources_max: 1,
            owner: None,
            recreate_wait_ms: 0,
        };
        let homes = |catalogue: &Catalogue| -> Vec<Option<u16>> {
            let entry = catalogue.queues().find(|entry| &*entry.name == name).expect("it was just put");
            (0..5_000).map(|group| entry.home(Some(group))).collect()
        };
        catalogue.apply(&put(0), 0).0.unwrap();
        let before = homes(&catalogue);
        let mut grown = catalogue.clone();
        grown.apply(&CatalogueCommand::Grow(Growth::to(7)), 0).0.unwrap();
        grown.apply(&put(1), 0).0.unwrap();
        assert_eq!(homes(&restored(&grown)), before);
        let used: BTreeSet<Option<u16>> = before.into_iter().collect();
        assert_eq!(used, due, "{name}");
    }
}

#[test]
fn shards_only_grow_and_keep_their_first_members() {
    let mut catalogue = Catalogue::default();
    for (shards, voter) in [(3, 7), (3, 8), (2, 8), (4, 9)] {
        let growth = Growth { shards, voters: vec![voter], learners: vec![5] };
        catalogue.apply(&CatalogueCommand::Grow(growth), 0).0.unwrap();
    }
    let voters =
        |catalogue: &Catalogue| [1, 2, 3, 4].map(|had| Some(catalogue.growth_beyond(had)?.voters[0]));
    assert_eq!(voters(&restored(&catalogue)), [Some(7), Some(7), Some(9), None]);
    assert!(catalogue.changes_since(0, 1).1, "a new shard gets the whole catalogue at once");
    catalogue.begin_elsewhere(1, [0; 32]);
    assert_eq!(voters(&catalogue), [Some(1), Some(1), Some(1), None], "the nodes of a backup are gone");
}

#[test]
fn rewinds_are_remembered_in_order_and_the_oldest_as_one() {
    let mut catalogue = Catalogue::default();
    catalogue.apply(&Put { rewind_seconds: 60, ..create("r") }.into(), 0).0.unwrap();
    let rewinds = |catalogue: &Catalogue| {
        let (_, _, changes) = catalogue.changes_since(0, 10);
        let [Change::Put { rewinds, .. }] = &changes[..] else { panic!("one queue: {changes:?}") };
        rewinds.clone()
    };
    let starts = [7_000, 3_000].into_iter().chain(10_000..10_000 + REWINDS_MAX as u64);
    for start_ms in starts {
        catalogue.apply(&rewind("r", start_ms), 20_000).0.unwrap();
    }
    let kept = rewinds(&restored(&catalogue));
    assert_eq!(kept.len(), REWINDS_MAX);
    assert_eq!(kept[0], Rewind { number: 3, start_ms: 3_000 });
    assert_eq!(kept[1], Rewind { number: 4, start_ms: 10_001 });
    // What a shorter rewind time put out of reach stays so: for later rewinds, and for those that become one.
    let reach = |rewind_seconds| Put { mode: PutMode::Update, rewind_seconds, ..create("r") };
    catalogue.apply(&reach(10).into(), 20_000).0.unwrap();
    catalogue.apply(&reach(60).into(), 20_000).0.unwrap();
    let mut catalogue = restored(&catalogue);
    catalogue.apply(&rewind("r", 5_000), 20_000).0.unwrap();
    let kept = rewinds(&catalogue);
    assert_eq!(kept[0], Rewind { number: 4, start_ms: 10_001 });
    assert_eq!(*kept.last().unwrap(), Rewind { number: REWINDS_MAX as u64 + 3, start_ms: 10_001 });
    // So does what was there when rewinding was turned off. A purge leaves the numbers as they are.
    catalogue.apply(&reach(0).into(), 30_000).0.unwrap();
    catalogue.apply(&reach(60).into(), 30_000).0.unwrap();
    catalogue.apply(&purge("r", 0), 30_000).0.unwrap();
    catalogue.apply(&rewind("r", 5_000), 40_000).0.unwrap();
    let last = rewinds(&catalogue).pop().unwrap();
    assert_eq!(last, Rewind { number: REWINDS_MAX as u64 + 4, start_ms: 30_001 });
}
