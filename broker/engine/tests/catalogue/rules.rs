//! What each command answers, as a table.

use super::*;

#[test]
fn rules() {
    use CatalogueRefusal::*;
    use DeletionPolicy::{Delete, DeleteIfEmpty, Retain};
    use PutMode::{Declare, Update};
    let declared = || Declared(object("one"));
    // Stamp, command, outcome, and whether it makes a new revision.
    let steps: Vec<(u64, CatalogueCommand, CatalogueOutcome, bool)> = vec![
        // Names.
        (0, create("a").into(), queue(0), true),
        (0, create("a").into(), Err(NameTaken), false),
        (0, create("A").into(), Err(NameTaken), false),
        (0, Put { mode: Update, ..create("A") }.into(), Err(Missing), false),
        (0, Put { mode: Declare, ..create("A") }.into(), Err(NameTaken), false),
        (0, Put { mode: Update, ..create("b") }.into(), Err(Missing), false),
        (0, delete("b"), Err(Missing), false),
        // Attributes change, but not the kind.
        (1, Put { mode: Update, delay_seconds: 5, ..create("a") }.into(), queue(0), true),
        (2, Put { mode: Update, delay_seconds: 5, ..create("a") }.into(), queue(0), false),
        (2, Put { mode: Update, kind: FIFO, ..create("a") }.into(), Err(KindIsFixed), false),
        (2, Put { kind: FIFO, ..create("f") }.into(), queue(1), true),
        (2, Put { mode: Update, kind: FIFO_BY_GROUP, ..create("f") }.into(), Err(KindIsFixed), false),
        // Dead-letter queues.
        (3, Put { dead_letters: Some("dlq"), ..create("s") }.into(), Err(DeadLetterQueueMissing), false),
        (3, Put { dead_letters: Some("s"), ..create("s") }.into(), Err(DeadLetterQueueMissing), false),
        (3, create("dlq").into(), queue(2), true),
        (3, Put { dead_letters: Some("dlq"), ..create("s") }.into(), queue(3), true),
        (3, Put { dead_letters: Some("f"), ..create("t") }.into(), Err(DeadLetterKind), false),
        (3, Put { dead_letters: Some("a"), kind: FIFO, ..create("t") }.into(), Err(DeadLetterKind), false),
        (3, Put { dead_letters: Some("s"), ..create("t") }.into(), Err(DeadLetterNesting), false),
        (
            3,
            Put { mode: Update, dead_letters: Some("a"), ..create("dlq") }.into(),
            Err(DeadLetterNesting),
            false,
        ),
        (
            3,
            Put { mode: Update, dead_letters: Some("s"), ..create("s") }.into(),
            Err(DeadLetterQueueMissing),
            false,
        ),
        (3, delete("dlq"), Err(InUseAsDeadLetterQueue), false),
        (4, Put { mode: Update, ..create("s") }.into(), queue(3), true),
        (4, delete("dlq"), queue(2), true),
        // Names that were in use a moment ago, if the caller minds.
        (1_000, delete("a"), queue(0), true),
        (1_999, Put { recreate_wait_ms: 1_000, ..create("a") }.into(), Err(RecreatedTooSoon), false),
        (2_000, Put { recreate_wait_ms: 1_000, ..create("a") }.into(), queue(4), true),
        (2_000, delete("a"), queue(4), true),
        (2_000, create("a").into(), queue(5), true),
        (2_000, Put { recreate_wait_ms: u64::MAX, ..create("dlq") }.into(), Err(RecreatedTooSoon), false),
        // Declared queues change only by declarations.
        (3_000, Put { mode: Declare, owner: Some("one"), ..create("d") }.into(), queue(6), true),
        (3_000, Put { mode: Declare, owner: Some("one"), ..create("d") }.into(), queue(6), false),
        (3_000, Put { mode: Update, delay_seconds: 1, ..create("d") }.into(), Err(declared()), false),
        (3_000, delete("d"), Err(declared()), false),
        (3_000, create("d").into(), Err(NameTaken), false),
        (
            3_000,
            Put { mode: Declare, owner: Some("two"), deletion: Delete, ..create("d") }.into(),
            queue(6),
            true,
        ),
        (
            3_000,
            Put { mode: Declare, owner: Some("one"), deletion: Delete, ..create("a") }.into(),
            queue(5),
            true,
        ),
        (3_000, delete("a"), Err(declared()), false),
        (3_000, withdraw("a", "one", Delete), queue(5), true),
        // Purges and rewinds are of the messages: they do not mind who declares the queue.
        (3_000, purge("x", 0), Err(Missing), false),
        (3_000, purge("d", 1_000), queue(6), true),
        (3_999, purge("d", 1_000), Err(PurgedTooSoon), false),
        (3_999, purge("d", 0), queue(6), true),
        (4_998, purge("d", 1_000), Err(PurgedTooSoon), false),
        (4_999, purge("d", 1_000), queue(6), true),
        (5_000, rewind("x", 5_000), Err(Missing), false),
        (5_000, rewind("d", 5_000), Err(RewindOff), false),
        (5_000, Put { kind: FIFO, rewind_seconds: 1, ..create("r") }.into(), Err(RewindFifo), false),
        (5_000, Put { rewind_seconds: 1, ..create("r") }.into(), queue(7), true),
        (5_000, rewind("r", 3_999), Err(RewindTime { earliest_ms: 4_000 }), false),
        (5_000, rewind("r", 4_000), queue(7), true),
        (5_000, rewind("r", 5_000), queue(7), true),
        (5_000, rewind("r", 5_001), Err(RewindTime { earliest_ms: 4_000 }), false),
        (5_000, Put { mode: Update, ..create("r") }.into(), queue(7), true),
        (5_000, rewind("r", 5_000), Err(RewindOff), false),
        (5_000, withdraw("d", "two", Delete), queue(6), true),
        // Owners that declare a queue no more: it stays, goes, or is closed.
        (
            6_000,
            Put { mode: Declare, owner: Some("one"), deletion: Retain, ..create("k") }.into(),
            queue(8),
            true,
        ),
        (6_000, withdraw("k", "two", Retain), Err(Declared(object("one"))), false),
        (6_000, withdraw("k", "one", Retain), queue(8), true),
        (6_000, withdraw("k", "one", Retain), Err(Changed), false),
        (6_000, delete("k"), queue(8), true),
        (6_000, withdraw("k", "one", Retain), Err(Missing), false),
        (
            7_000,
            Put { mode: Declare, owner: Some("one"), deletion: Delete, ..create("g") }.into(),
            queue(9),
            true,
        ),
        (7_000, withdraw("g", "one", Delete), queue(9), true),
        (
            8_000,
            Put { mode: Declare, owner: Some("one"), deletion: DeleteIfEmpty, ..create("e") }.into(),
            queue(10),
            true,
        ),
        (8_000, withdraw("e", "one", DeleteIfEmpty), queue(10), true),
        (8_000, withdraw("e", "one", DeleteIfEmpty), queue(10), false),
        (8_000, delete("e"), Err(Declared(object("one"))), false),
        (8_000, Put { mode: Update, ..create("e") }.into(), Err(Declared(object("one"))), false),
        // A dead-letter queue goes after its sources.
        (
            9_000,
            Put { mode: Declare, owner: Some("one"), deletion: Delete, ..create("dl") }.into(),
            queue(11),
            true,
        ),
        (
            9_000,
            Put {
                mode: Declare,
                owner: Some("one"),
                deletion: Delete,
                dead_letters: Some("dl"),
                ..create("so")
            }
            .into(),
            queue(12),
            true,
        ),
        (9_000, withdraw("dl", "one", Delete), Err(InUseAsDeadLetterQueue), false),
        (9_000, withdraw("so", "one", Delete), queue(12), true),
        (9_000, withdraw("dl", "one", Delete), queue(11), true),
    ];
    let mut catalogue = Catalogue::default();
    for (at, (stamp_ms, command, expected, is_change)) in steps.into_iter().enumerate() {
        let before = catalogue.revision();
        let (outcome, event) = catalogue.apply(&command, stamp_ms);
        assert_eq!(outcome, expected, "step {at}: {command:?}");
        assert_eq!(catalogue.revision() - before, u64::from(is_change), "step {at}: {command:?}");
        assert_eq!(event.is_some(), is_change, "step {at}: {command:?}");
        if let Some(CatalogueEvent::Put(entry)) = event {
            // Only attributes count as a change.
            let modified_ms = match command {
                CatalogueCommand::Put { .. } | CatalogueCommand::Withdraw { .. } => stamp_ms,
                _ => entry.purged_ms.map_or(5_000, |_| 3_000),
            };
            assert_eq!(entry.modified_ms, modified_ms, "step {at}: {command:?}");
            assert_eq!(entry.revision, catalogue.revision());
        }
    }
    let names: Vec<&str> = catalogue.queues().map(|entry| &*entry.name).collect();
    assert_eq!(names, ["e", "f", "r", "s"]);
    assert_same(&catalogue, &restored(&catalogue));
}
