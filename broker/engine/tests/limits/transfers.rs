//! Watermarks, and the order of a relay.

use cmq_engine::attributes::QueueSettings;
use cmq_engine::codec::{Reader, Writer};
use cmq_engine::shard::Admission;
use cmq_engine::transfer::{Sequence, Transfer};
use cmq_engine::version::EngineVersion;

use super::*;

impl Bench {
    /// Moves messages from the FIFO queue to the standard one, through the codec of the log. Returns how many are stored.
    fn transfer(&mut self, stream: u32, numbers: &[u64]) -> Result<usize, Refusal> {
        let message = |number: &u64| {
            let sequence = Sequence::new(FIFO, stream, *number);
            NewMessage { origin: Origin::SequencedTransfer { kind: Transfer::Move, sequence }, ..PLAIN }
        };
        let mut out = Writer::default();
        Command::Send { queue: STANDARD, messages: numbers.iter().map(message).collect() }.encode(&mut out);
        match self
            .apply(&Command::decode(&mut Reader::new(&out.bytes, "a send")).expect("it was just written"))
        {
            (Outcome::Sent(stored), effects) => {
                assert_eq!(stored.len() + effects.dead_bodies.len(), numbers.len());
                Ok(stored.len())
            }
            (Outcome::Refused(refusal), _) => Err(refusal),
            other => panic!("{other:?}"),
        }
    }

    fn take_change(&mut self, change: Change) {
        self.apply(&Command::Catalogue {
            revision: self.shard.revision() + 1,
            is_complete: false,
            changes: vec![change],
        });
    }

    pub(super) fn redefine(&mut self, queue: QueueId, epoch: u32, attributes: QueueAttributes) {
        self.take_change(Change::Put { queue, epoch, rewinds: Vec::new(), redrive: None, attributes });
    }

    pub(super) fn reopen(&mut self) {
        let rows = std::mem::take(&mut self.shard).export();
        rows.iter().for_each(|(key, row)| self.shard.restore(key, row).expect("it was just written"));
        self.shard.finish_restore();
    }
}

#[test]
fn a_watermark_outlives_time_purges_and_restarts_but_not_its_source() {
    let mut bench = Bench::new();
    assert_eq!(bench.transfer(1, &[0, 5]), Ok(2));
    assert_eq!(bench.shard.sizes().deduplication_ids, 0);
    bench.now_ms += 100 * DEDUPLICATION_WINDOW_MS;
    bench.redefine(
        STANDARD,
        1,
        QueueAttributes::from(QueueSettings { max_messages: 2, ..QueueSettings::default() }),
    );
    bench.reopen();
    assert_eq!(bench.transfer(1, &[5, 6, 7, 8]), Err(Refusal::HeapFull));
    assert_eq!(bench.transfer(1, &[0, 5, 6]), Ok(1), "a refusal does not raise it");
    assert_eq!(bench.transfer(2, &[0]), Ok(1));
    assert_eq!(bench.transfer(1, &[6]), Ok(0), "a repetition needs no room");
    bench.shard.forget_watermarks();
    assert_eq!(bench.transfer(1, &[6]), Err(Refusal::HeapFull), "after a repair it is new");
    bench.take_change(Change::Remove { queue: FIFO });
    assert_eq!(bench.transfer(1, &[6]), Err(Refusal::QueueMissing));
}

#[test]
fn a_relay_hands_out_its_former_groups_first_and_then_one_ordered_lane() {
    let mut bench = Bench::new();
    let send = |groups: &[(&str, u32)]| {
        let message =
            |&(group, bytes): &(&str, u32)| NewMessage { group: Some(group.into()), bytes, ..PLAIN };
        Command::Send { queue: FIFO, messages: groups.iter().map(message).collect() }
    };
    bench.apply(&send(&[("a", 1)]));
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
    bench.redefine(FIFO, 0, QueueAttributes { kind, is_relay: true, ..QueueAttributes::default() });
    bench.apply(&send(&[("a", 2), ("b", 3), ("a", 4)]));
    bench.reopen();
    for expected in [&[1][..], &[2, 3, 4]] {
        let receive =
            Command::Receive { queue: FIFO, max: 256, max_bytes: 100, visibility_ms: None, attempt: None };
        let (Outcome::Received { deliveries, .. }, _) = bench.apply(&receive) else {
            panic!("it is refused")
        };
        assert_eq!(Vec::from_iter(deliveries.iter().map(|delivery| delivery.bytes)), expected);
        let deliveries = deliveries.iter().map(|delivery| delivery.id).collect();
        bench.apply(&Command::Delete { deliveries, stale: StaleHandle::Refuse });
    }
}

#[test]
fn transfers_leave_a_quarter_of_the_memory_budget_to_clients() {
    const BUDGET: usize = 100_000;
    let mut bench = Bench::new();
    bench.apply(&Command::Raise(EngineVersion { number: 3, program: "test".into() }));
    for group in 0_u32.. {
        let origin = Origin::Transfer { kind: Transfer::Move, deduplication: None };
        let messages = vec![NewMessage { group: Some(group.to_string().into()), origin, ..PLAIN }];
        if bench.shard.admission(FIFO, &messages, [&bench.shard].into_iter(), 0, BUDGET) == Admission::Refused
        {
            break;
        }
        bench.apply(&Command::Send { queue: FIFO, messages });
    }
    assert!((74_000..76_000).contains(&bench.shard.sizes().memory_bytes));
}
