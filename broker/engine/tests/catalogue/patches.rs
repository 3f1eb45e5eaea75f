//! Changes of single attributes.

use cmq_engine::attributes::DelayError;
use cmq_engine::attributes::QueueSettings;

use super::*;

/// Each patch finds what the ones before it left.
#[test]
fn patches() {
    use CatalogueRefusal::*;
    const AGE: DeadLetterRule = DeadLetterRule::MaxTimeToLiveSeconds(600);
    let unbind = || AttributesPatch { dead_letter: DeadLetterChange::Unbind, ..no_change() };
    let retention = |seconds| AttributesPatch { retention_seconds: Some(seconds), ..no_change() };
    let rewind = |seconds| AttributesPatch { rewind_seconds: Some(seconds), ..no_change() };
    let delay = |seconds| AttributesPatch { delay_seconds: Some(seconds), ..no_change() };
    let hidden = |seconds| AttributesPatch { visibility_timeout_seconds: Some(seconds), ..no_change() };
    let mut catalogue = Catalogue::default();
    for put in [
        create("a"),
        create("dlq"),
        Put { kind: FIFO, ..create("f") },
        Put { mode: PutMode::Declare, owner: Some("d"), ..create("d") },
    ] {
        catalogue.apply(&put.into(), 0).0.unwrap();
    }
    let steps: Vec<(CatalogueCommand, CatalogueOutcome, bool)> = vec![
        (patch("none", hidden(1)), Err(Missing), false),
        (patch("A", hidden(1)), Err(Missing), false),
        (patch("d", hidden(1)), Err(Declared(object("d"))), false),
        (patch("a", no_change()), queue(0), false),
        (patch("a", hidden(1)), queue(0), true),
        (patch("a", hidden(1)), queue(0), false),
        (patch("f", AttributesPatch { content_based_deduplication: Some(true), ..delay(9) }), queue(2), true),
        (patch("f", delay(9)), queue(2), false),
        (
            patch("f", AttributesPatch { content_based_deduplication: Some(true), ..no_change() }),
            queue(2),
            false,
        ),
        (patch("a", rewind(60)), queue(0), true),
        (patch("a", retention(60)), queue(0), true),
        (patch("a", rewind(61)), Err(RewindAboveRetention), false),
        (patch("a", retention(59)), Err(RewindAboveRetention), false),
        (patch("a", bind("dlq", AGE)), Err(TimeToLiveNotBelowRetention), false),
        (patch("a", retention(600)), queue(0), true),
        (patch("a", bind("dlq", AGE)), Err(TimeToLiveNotBelowRetention), false),
        (patch("a", AttributesPatch { retention_seconds: Some(601), ..bind("dlq", AGE) }), queue(0), true),
        (patch("a", retention(600)), Err(TimeToLiveNotBelowRetention), false),
        (patch("a", hidden(2)), queue(0), true),
        (delete("dlq"), Err(InUseAsDeadLetterQueue), false),
        (patch("dlq", bind("d", COUNT)), Err(DeadLetterNesting), false),
        (patch("a", bind("none", COUNT)), Err(DeadLetterQueueMissing), false),
        (patch("a", bind("a", COUNT)), Err(DeadLetterQueueMissing), false),
        (patch("a", bind("f", COUNT)), Err(DeadLetterKind), false),
        (patch("a", unbind()), queue(0), true),
        (patch("a", unbind()), queue(0), false),
        (patch("a", retention(60)), queue(0), true),
        (patch("a", delay(60)), Err(DelayTooLong(DelayError::NotBelowRetention(60))), false),
        (delete("dlq"), queue(1), true),
    ];
    for (at, (command, expected, is_change)) in steps.into_iter().enumerate() {
        let before = catalogue.revision();
        let (outcome, event) = catalogue.apply(&command, 7);
        assert_eq!(outcome, expected, "step {at}: {command:?}");
        assert_eq!(
            (catalogue.revision() - before, event.is_some()),
            (u64::from(is_change), is_change),
            "step {at}"
        );
    }
    let entry = catalogue.queues().find(|entry| &*entry.name == "a").expect("it was never deleted");
    let due = QueueAttributes::from(QueueSettings {
        visibility_timeout_seconds: 2,
        retention_seconds: 60,
        rewind_seconds: 60,
        ..QueueSettings::default()
    });
    assert_eq!((&entry.attributes, entry.modified_ms), (&due, 7));
    let fifo = catalogue.queues().find(|entry| &*entry.name == "f").expect("it was never deleted");
    assert_eq!(
        (fifo.attributes.content_based_deduplication, fifo.attributes.settings.delay_seconds),
        (true, 9)
    );
    assert_same(&catalogue, &restored(&catalogue));
}
