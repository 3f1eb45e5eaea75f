//! What shards and restarts make of random commands.

use super::*;

/// What a shard knows of the catalogue.
#[derive(Default)]
struct Follower {
    revision: u64,
    queues: BTreeMap<QueueId, Change>,
}

impl Follower {
    fn follow(&mut self, catalogue: &Catalogue, limit: usize) {
        let (revision, is_complete, changes) = catalogue.changes_since(self.revision, limit);
        assert!(revision > self.revision || self.revision == catalogue.revision());
        assert!(is_complete || changes.len() <= limit);
        self.revision = revision;
        if is_complete {
            self.queues.clear();
        }
        for change in changes {
            match change {
                Change::Put { queue, .. } => _ = self.queues.insert(queue, change),
                Change::Remove { queue } => _ = self.queues.remove(&queue),
            }
        }
    }
}

fn command() -> impl Strategy<Value = CatalogueCommand> {
    const NAMES: [&str; 6] = ["a", "b", "B", "c", "dlq", "fifo"];
    let name = (0..NAMES.len()).prop_map(|at| NAMES[at]);
    let mode = prop_oneof![Just(PutMode::Create), Just(PutMode::Update), Just(PutMode::Declare)];
    let kind = prop_oneof![5 => Just(QueueKind::Standard), 1 => Just(FIFO)];
    let owner = prop_oneof![4 => Just(None), 1 => Just(Some("one"))];
    let deletion = prop_oneof![
        Just(DeletionPolicy::Retain),
        Just(DeletionPolicy::Delete),
        Just(DeletionPolicy::DeleteIfEmpty)
    ];
    let target = prop::option::of((0..NAMES.len()).prop_map(|at| NAMES[at]));
    let put = (name.clone(), mode, kind, (0_u32..3, 0_u32..2), target, (owner, deletion.clone()), 0_u64..200)
        .prop_map(
            |(
                name,
                mode,
                kind,
                (delay_seconds, rewind_seconds),
                dead_letters,
                (owner, deletion),
                recreate_wait_ms,
            )| {
                Put {
                    name,
                    mode,
                    kind,
                    delay_seconds,
                    rewind_seconds,
                    dead_letters,
                    sources_max: 2,
                    owner,
                    deletion,
                    recreate_wait_ms,
                }
                .into()
            },
        );
    let change = (name.clone(), 0_u32..3, (0..NAMES.len()).prop_map(|at| NAMES[at]), 0..3).prop_map(
        |(name, seconds, target, kind)| {
            let dead_letter = match kind {
                0 => DeadLetterChange::Keep,
                1 => DeadLetterChange::Unbind,
                _ => bind(target, COUNT).dead_letter,
            };
            let patch = AttributesPatch { polling_wait_seconds: Some(seconds), dead_letter, ..no_change() };
            let label = (seconds > 0).then(|| "x".repeat(seconds as usize).into());
            CatalogueCommand::Patch {
                name: name.into(),
                patch,
                labels: vec![(target.into(), label)],
                sources_max: 2,
                revision: None,
            }
        },
    );
    prop_oneof![
        6 => put,
        2 => change,
        2 => name.clone().prop_map(delete),
        1 => (name.clone(), 0_u64..200).prop_map(|(name, wait_ms)| purge(name, wait_ms)),
        2 => (name.clone(), 0_u64..1_500).prop_map(|(name, start_ms)| rewind(name, start_ms)),
        1 => (name.clone(), 0_u64..2).prop_map(|(name, before)| redrive(name, None, before)),
        1 => (name.clone(), 1_u64..3).prop_map(|(name, number)| stop_redrive(name, number)),
        1 => (name.clone(), deletion).prop_map(|(name, deletion)| withdraw(name, "one", deletion)),
        1 => (name, 0_u64..40).prop_map(|(name, revision)| delete_closed(name, revision)),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(300) })]

    /// Followers that ask now and then, for a few changes at a time, get where the catalogue is; and a catalogue that
    /// comes back from its rows goes on as if it had never stopped.
    #[test]
    fn shards_and_restarts_follow(commands in prop::collection::vec((command(), any::<u8>()), 1..120)) {
        let mut catalogue = Catalogue::default();
        let mut rows = BTreeMap::new();
        let mut followers: Vec<(usize, Follower)> =
            [1, 2, 50].map(|limit| (limit, Follower::default())).into();
        for (at, (command, dice)) in commands.iter().enumerate() {
            _ = catalogue.apply(command, at as u64 * 10);
            if dice.is_multiple_of(8) {
                for (key, row) in catalogue.checkpoint() {
                    match row {
                        Some(row) => _ = rows.insert(key, row),
                        None => _ = rows.remove(&key),
                    }
                }
                prop_assert!(rows.iter().map(|(key, row)| (*key, row.clone())).eq(catalogue.export()));
                let restored = restored(&catalogue);
                assert_same(&catalogue, &restored);
                catalogue = restored;
            }
            for (limit, follower) in &mut followers {
                if usize::from(*dice).is_multiple_of(*limit + 1) {
                    follower.follow(&catalogue, *limit);
                }
            }
        }
        let whole = catalogue.queues().map(|entry| {
            let (epoch, rewinds) = (entry.epoch, entry.rewinds.clone());
            let attributes = entry.attributes.clone();
            (entry.id, Change::Put { queue: entry.id, epoch, rewinds, redrive: entry.redrive, attributes })
        });
        let expected: BTreeMap<QueueId, Change> = whole.collect();
        for (limit, mut follower) in followers {
            while follower.revision < catalogue.revision() {
                follower.follow(&catalogue, limit);
            }
            prop_assert_eq!(&follower.queues, &expected);
        }
    }
}
