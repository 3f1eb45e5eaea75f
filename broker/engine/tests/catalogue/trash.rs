//! What the trash keeps, and where it lets messages go.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

use cmq_engine::catalogue::TrashCommand::{self, Erase, Evict, Expire, KeepFor, Restore, Return};
use cmq_engine::catalogue::{DEAD_COPIES_LEASE_MS, QueueEntry, TrashEntry};
use cmq_engine::codec::{Reader, Writer};
use cmq_engine::limits::TRASH_ENTRIES_MAX;
use cmq_engine::version::{ENGINE_VERSIONS, EngineVersion, TRASH_SINCE};

use super::*;

struct Site(Catalogue);

impl Site {
    fn new(engine: u32) -> Self {
        let mut site = Self(Catalogue::default());
        site.ok(CatalogueCommand::Raise(EngineVersion { number: engine, program: "test".into() }));
        _ = site.operate(KeepFor { seconds: 60 });
        site
    }

    fn run(&mut self, command: impl Into<CatalogueCommand>) -> CatalogueOutcome {
        self.0.apply(&command.into(), 1_000).0
    }

    fn operate(&mut self, command: TrashCommand) -> CatalogueOutcome {
        self.0.apply(&command.into(), 1_000).0
    }

    #[track_caller]
    fn ok(&mut self, command: impl Into<CatalogueCommand>) -> QueueId {
        self.run(command).unwrap().unwrap_or(QueueId(0))
    }

    fn latest(&self) -> TrashEntry {
        TrashEntry::clone(self.0.trash().max_by_key(|entry| entry.id).unwrap())
    }

    fn queue(&self, name: &str) -> &QueueEntry {
        self.0.queues().find(|entry| &*entry.name == name).unwrap()
    }

    fn declare(&mut self, name: &'static str, namespace: &str) -> QueueId {
        let mut command = CatalogueCommand::from(Put { mode: PutMode::Declare, ..create(name) });
        if let CatalogueCommand::Put { owner, labels, .. } = &mut command {
            (*owner, *labels) = (Some(owner_in(namespace)), labels.with_grants(Some("a/b send")));
        }
        self.ok(command)
    }
}

fn owner_in(namespace: &str) -> Owner {
    Owner { object: Realm::Cluster.object(namespace, "q"), deletion: DeletionPolicy::Delete }
}

#[test]
fn commands_are_read_as_they_were_written() {
    let (id, target) = (u64::MAX, QueueId(7));
    let all: [TrashCommand; 6] = [
        KeepFor { seconds: 60 },
        Restore { id, name: "a.fifo".into() },
        Return { id, target },
        Erase { id },
        Expire { id },
        Evict { id, messages: 3 },
    ];
    for operation in all
        .map(CatalogueCommand::Trash)
        .into_iter()
        .chain([CatalogueCommand::KeepDeadCopies(target), CatalogueCommand::EndDeadCopies(target)])
    {
        let mut out = Writer::default();
        operation.encode(&mut out);
        let read = |bytes| CatalogueCommand::decode_operation(&mut Reader::new(bytes, "an operation"));
        assert_eq!(read(&out.bytes), Ok(operation));
        assert!((0..out.bytes.len()).all(|end| read(&out.bytes[..end]).is_err()));
    }
}

#[test]
fn an_entry_keeps_the_time_that_it_was_made_with() {
    let mut site = Site::new(TRASH_SINCE);
    site.ok(create("q"));
    site.ok(purge("q", 0));
    site.operate(KeepFor { seconds: 0 }).unwrap();
    let mut restored = Catalogue::default();
    site.0.export().iter().for_each(|(key, row)| restored.restore(key, row).unwrap());
    let expire = Expire { id: site.latest().id }.into();
    assert_eq!(restored.apply(&expire, 60_999).0, Err(CatalogueRefusal::Changed));
    restored.apply(&expire, 61_000).0.unwrap();
    assert_eq!(restored.trash().count(), 0);
}

#[test]
fn nothing_is_kept_by_an_older_engine_or_while_the_trash_is_off() {
    let (old, mut off) = (Site::new(TRASH_SINCE - 1), Site::new(TRASH_SINCE));
    off.operate(KeepFor { seconds: 0 }).unwrap();
    for mut site in [old, off] {
        site.ok(create("q"));
        site.ok(purge("q", 0));
        site.ok(delete("q"));
        assert_eq!(site.0.trash().count(), 0);
    }
}

#[test]
fn a_deleted_queue_closes_its_name_and_comes_back_with_its_dead_letter_queue() {
    for order in [["q", "dead"], ["dead", "q"]] {
        let mut site = Site::new(TRASH_SINCE);
        let dead = site.ok(create("dead"));
        let id = site.ok(Put { dead_letters: Some("dead"), ..create("q") });
        site.ok(delete("q"));
        site.ok(delete("dead"));
        let again = Put { recreate_wait_ms: 60_000, ..create("q") };
        assert_eq!(site.run(again), Err(CatalogueRefusal::RecreatedTooSoon));
        for name in order {
            let entry = site.0.trash().find(|entry| &*entry.queue.name == name).unwrap().id;
            site.operate(Restore { id: entry, name: name.into() }).unwrap();
        }
        let policy = Some(DeadLetterPolicy { queue: dead, rule: COUNT });
        assert_eq!((site.queue("q").id, site.queue("q").attributes.dead_letter), (id, policy));
        assert_eq!((site.0.trash().count(), site.0.removed_queue(id)), (0, None));
    }
}

#[test]
fn an_undeclared_queue_comes_back_with_the_dead_letter_queue_of_a_team() {
    let mut site = Site::new(TRASH_SINCE);
    let dead = site.declare("dead", "shop");
    site.ok(Put { dead_letters: Some("dead"), ..create("q") });
    site.ok(delete("q"));
    site.operate(Restore { id: site.latest().id, name: "q".into() }).unwrap();
    assert_eq!(site.queue("q").attributes.dead_letter, Some(DeadLetterPolicy { queue: dead, rule: COUNT }));
    assert_eq!(site.queue("q").labels.detached_dead_letter(), None);
}

#[test]
fn the_time_of_an_entry_starts_anew_when_its_return_is_stopped() {
    let mut site = Site::new(TRASH_SINCE);
    let target = site.ok(create("q"));
    site.ok(purge("q", 0));
    site.operate(Return { id: site.latest().id, target }).unwrap();
    site.0.apply(&purge("q", 0), 9_000).0.unwrap();
    assert_eq!(Vec::from_iter(site.0.trash().map(|entry| entry.at_ms)), [9_000, 9_000]);
}

#[test]
fn a_declared_queue_comes_back_undeclared_and_only_to_its_tenant() {
    let mut site = Site::new(TRASH_SINCE);
    site.declare("q", "shop");
    site.ok(CatalogueCommand::Withdraw { name: "q".into(), owner: owner_in("shop"), revision: u64::MAX });
    let (id, target) = (site.latest().id, site.declare("q", "bank"));
    assert_eq!(site.operate(Return { id, target }), Err(CatalogueRefusal::NameTaken));
    assert_eq!(site.operate(Restore { id, name: "q".into() }), Err(CatalogueRefusal::NameTaken));
    site.operate(Restore { id, name: "old".into() }).unwrap();
    let old = site.queue("old");
    assert_eq!((&old.owner, old.tenant(), old.labels.grants()), (&None, Some("shop"), None));
}

#[test]
fn a_return_does_not_give_way_and_ends_when_its_queue_is_purged_or_changes_hands() {
    let ends: [fn(&mut Site) -> QueueId; 2] =
        [|site| site.ok(purge("q", 0)), |site| site.declare("q", "bank")];
    for end in ends {
        let mut site = Site::new(TRASH_SINCE);
        let target = site.declare("q", "shop");
        site.ok(purge("q", 0));
        let id = site.latest().id;
        site.operate(Return { id, target }).unwrap();
        assert_eq!(site.0.apply(&Expire { id }.into(), 99_000).0, Err(CatalogueRefusal::Changed));
        assert_eq!(site.operate(Evict { id, messages: 5 }), Err(CatalogueRefusal::Changed));
        end(&mut site);
        site.operate(Evict { id, messages: 5 }).unwrap();
        assert_eq!(site.0.trash_evictions().messages, 5);
    }
}

#[test]
fn fifo_messages_return_only_to_a_queue_with_the_same_homes() {
    let mut site = Site::new(TRASH_SINCE);
    site.ok(CatalogueCommand::Grow(Growth::to(2)));
    let fifo = Put { kind: FIFO, ..create("q") };
    site.ok(fifo.clone());
    site.ok(delete("q"));
    let (id, target) = (site.latest().id, site.ok(fifo.clone()));
    assert_eq!(site.operate(Return { id, target }), Err(CatalogueRefusal::RedriveKind));
    site.ok(delete("q"));
    let target = site.ok(fifo);
    site.operate(Return { id, target }).unwrap();
}

#[test]
fn a_fifo_queue_that_is_created_again_takes_its_messages_back_with_any_shards() {
    for (shards, kind) in (1..8).flat_map(|shards| [(shards, FIFO), (shards, FIFO_BY_GROUP)]) {
        let mut site = Site::new(*ENGINE_VERSIONS.end());
        site.ok(CatalogueCommand::Grow(Growth::to(shards)));
        let fifo = Put { kind, ..create("q") };
        site.ok(fifo.clone());
        site.ok(purge("q", 0));
        site.ok(delete("q"));
        site.ok(create("other"));
        site.ok(CatalogueCommand::Grow(Growth::to(11)));
        let target = site.ok(fifo);
        for id in Vec::from_iter(site.0.trash().map(|entry| entry.id)) {
            site.operate(Return { id, target }).unwrap();
        }
        assert!(site.ok(create("next")) > target);
    }
}

#[test]
fn a_return_goes_on_into_a_queue_that_is_closed() {
    let mut site = Site::new(*ENGINE_VERSIONS.end());
    let target = site.ok(Put { mode: PutMode::Declare, owner: Some("q"), ..create("q") });
    site.ok(purge("q", 0));
    site.operate(Return { id: site.latest().id, target }).unwrap();
    site.ok(withdraw("q", "q", DeletionPolicy::DeleteIfEmpty));
    assert_eq!((site.queue("q").attributes.closed, site.latest().returns_to), (true, Some(target)));
}

#[test]
fn the_retention_of_dead_copies_ends_after_its_lease_or_with_a_lowered_retention() {
    let (keep, end) =
        (CatalogueCommand::KeepDeadCopies(QueueId(0)), CatalogueCommand::EndDeadCopies(QueueId(0)));
    let retention =
        |days: u32| patch("dead", AttributesPatch { retention_seconds: Some(days * 86_400), ..no_change() });
    let mut site = Site::new(*ENGINE_VERSIONS.end());
    site.ok(create("dead"));
    site.0.apply(&keep, 1_000).0.unwrap();
    site.ok(retention(5));
    assert!(site.queue("dead").keeps_dead_copies());
    site.ok(retention(1));
    assert!(!site.queue("dead").keeps_dead_copies());

    for stamp_ms in [1_000, 5_000] {
        site.0.apply(&keep, stamp_ms).0.unwrap();
    }
    assert_eq!(site.0.apply(&end, 4_999 + DEAD_COPIES_LEASE_MS).0, Err(CatalogueRefusal::Changed));
    site.0.apply(&end, 5_000 + DEAD_COPIES_LEASE_MS).0.unwrap();
    assert!(!site.queue("dead").keeps_dead_copies());
}

#[test]
fn a_full_trash_keeps_no_more_and_takes_no_place_of_a_queue() {
    let mut site = Site::new(TRASH_SINCE);
    for _ in 0..=TRASH_ENTRIES_MAX.max(QUEUES_MAX) {
        site.ok(create("q"));
        site.ok(delete("q"));
    }
    assert_eq!(site.0.trash().count(), TRASH_ENTRIES_MAX);
}
