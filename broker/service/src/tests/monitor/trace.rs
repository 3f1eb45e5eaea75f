//! Limits, losses and switches. `broker/tests/clock/trace.rs` follows whole lives.

use std::time::Duration;

use cmq_admin::trace::Trace;
use cmq_base::testing::{SOON, share};
use cmq_cluster::Rules;
use cmq_cluster::recording::consumers::{self, QUEUE_ROWS_MAX};
use cmq_cluster::recording::record::{Chunk, records};
use cmq_cluster::recording::{CallerName, Kind, Record, caller, recorder};
use cmq_cluster::trail::Object;
use cmq_cluster::types::{IfInUse, MessageId, Outgoing};
use cmq_engine::attributes::QueueId;
use cmq_engine::codec::Writer;
use cmq_monitor::trace::gossip::Gossip;
use cmq_monitor::trace::{AnyId, EVENTS_MAX, Tracer};
use cmq_queues::send;
use cmq_replication::runtime::Observer;
use cmq_replication::trace::Report;
use futures_util::future::join_all;
use proptest::prelude::*;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use crate::Service;
use crate::testing::TestNode;
use crate::testing::topics::{queue, topic};

async fn traced(service: &Service, name: &str) -> QueueId {
    queue(service, name, 1_000_000).await;
    let tracer = Tracer::new(service.monitor(), true);
    tracer.switch(Object::Queue(name), true).await.unwrap();
    tracer.id_of(Object::Queue(name)).await.unwrap()
}

async fn send(service: &Service, queue: &str) -> MessageId {
    service.queues().send(queue, vec![Outgoing::text("a")]).await.unwrap()[0]
}

async fn trace(service: &Service, id: MessageId) -> Trace {
    Tracer::new(service.monitor(), true)
        .message(AnyId::parse(&id.0.to_string()).unwrap(), None)
        .await
        .unwrap()
}

/// The kinds of the events, and the causes of the gaps.
fn outline(trace: &Trace) -> String {
    let words = trace.events.iter().map(|event| &*event.kind).chain(["|"]);
    Vec::from_iter(words.chain(trace.gaps.iter().map(|gap| &*gap.cause))).join(" ")
}

#[tokio::test]
async fn a_busy_queue_leaves_the_trace_of_a_quiet_one_whole() {
    const LIMIT: usize = 64 << 10;
    let node = TestNode::start(1, Rules::default()).await;
    let (service, recorder) = (&node.service, &node.service.cores.cluster.recorder);
    recorder.store().set_limit(LIMIT);
    let queues = [traced(service, "quiet").await, traced(service, "busy").await];
    let (quiet, busy) = (send(service, "quiet").await, send(service, "busy").await);
    let timeout = Record {
        message: busy.0,
        ..Record::new(Kind::TimedOut, queues[1], service.cluster().clock().0 + 1_000)
    };
    for _ in 0..50_000 {
        let mut store = recorder.store();
        store.add(&timeout);
        assert!(
            queues.iter().flat_map(|id| store.chunks(*id)).map(|it| it.memory_bytes()).sum::<usize>()
                <= LIMIT
        );
    }
    assert_eq!(outline(&trace(service, quiet).await), "sent |");
    let busy = trace(service, busy).await;
    assert!(outline(&busy).ends_with("timed_out | evicted") && busy.omitted > 0);
    assert_eq!((busy.events.len(), busy.locations.len()), (EVENTS_MAX, 1));
    assert_eq!(outline(&trace(service, MessageId(1)).await), "| evicted not_started");
    node.end().await;
}

#[tokio::test]
async fn peers_that_appear_between_two_ticks_get_the_notes() {
    let node = TestNode::start(1, Rules::default()).await;
    traced(&node.service, "q").await;
    let mut gossip = Gossip::new(node.service.cores.monitor.clone());
    assert_eq!(gossip.next_message(&[]).await, None);
    send(&node.service.named(CallerName::new(Some("shop/web"), None, None)), "q").await;
    let message = gossip.next_message(&[2]).await.unwrap();
    assert!(String::from_utf8_lossy(&message).contains("shop/web"));
    node.end().await;
}

#[tokio::test]
async fn lost_notes_and_snapshots_are_gaps() {
    let node = TestNode::start(1, Rules::default()).await;
    let (service, recorder) = (&node.service, &node.service.cores.cluster.recorder);
    traced(service, "q").await;
    let (mut gossip, web) = (
        Gossip::new(service.cores.monitor.clone()),
        service.named(CallerName::new(Some("shop/web"), Some("web-1"), None)),
    );
    assert_eq!(gossip.next_message(&[2]).await, None);
    let (mut ids, mut messages) = (Vec::new(), Vec::new());
    for _ in 0..3 {
        ids.push(send(&web, "q").await);
        messages.extend(gossip.next_message(&[2]).await);
    }
    gossip.take(2, &messages[0]).unwrap();
    let whole = trace(service, ids[1]).await;
    assert_eq!((&*outline(&whole), &*whole.events[0].detail), ("sent |", "shop/web, pod web-1"));
    assert_eq!(trace(service, ids[0]).await.events[0].detail, "caller unknown", "two notes for one event");
    while service.cluster().clock().0 <= whole.events[0].at_ms {
        sleep(Duration::from_millis(1)).await;
    }
    gossip.take(2, &messages[2]).unwrap();
    recorder.trace(vec![Report::Skipped { from_ms: 0, to_ms: service.cluster().clock().0 }]);
    assert_eq!(outline(&trace(service, ids[1]).await), "sent | snapshot peer");
    node.end().await;
}

#[tokio::test]
async fn a_trace_outlasts_its_switch_and_its_queue_for_a_while() {
    let node = TestNode::start(1, Rules::default()).await;
    let (service, tracer) = (&node.service, Tracer::new(node.service.monitor(), true));
    let _ = (traced(service, "off").await, traced(service, "gone").await);
    let (off, gone) = (send(service, "off").await, send(service, "gone").await);
    tracer.switch(Object::Queue("off"), false).await.unwrap();
    for name in ["off", "gone"] {
        service.queues().delete_queue(name, IfInUse::Refuse).await.unwrap();
    }
    assert_eq!(outline(&trace(service, off).await), "sent | off");
    assert_eq!(outline(&trace(service, gone).await), "sent queue_deleted |");
    service.cores.cluster.recorder.store().expire(u64::MAX);
    assert_eq!(outline(&trace(service, gone).await), "|");

    topic(service, "t").await;
    for is_on in [true, false] {
        tracer.switch(Object::Topic("t"), is_on).await.unwrap();
        let (id, found) = (
            tracer.id_of(Object::Topic("t")).await.unwrap(),
            tracer.is_on(Object::Topic("t")).await.unwrap(),
        );
        assert_eq!([found, service.cores.cluster.recorder.is_traced(id)], [is_on; 2]);
    }
    node.end().await;
}

#[tokio::test]
async fn callers_beyond_the_limit_share_a_row_and_a_dropped_poll_waits_no_more() {
    let node = TestNode::start(1, Rules::default()).await;
    queue(&node.service, "q", 1_000_000).await;
    let mut polls = tokio::task::JoinSet::new();
    for number in 0..QUEUE_ROWS_MAX + 3 {
        let service = node.service.named(CallerName::new(Some(&number.to_string()), None, None));
        polls.spawn(async move { service.queues().receive("q", 1, Some(SOON), None, &mut share()).await });
    }
    let list = async || Tracer::new(node.service.monitor(), true).consumers("q").await.unwrap().consumers;
    let all_wait = async {
        while list()
            .await
            .get(QUEUE_ROWS_MAX)
            .is_none_or(|last| (&*last.caller.name, last.waiting) != ("others", 3))
        {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(SOON, all_wait).await.unwrap();
    polls.shutdown().await;
    assert_eq!(Vec::from_iter(list().await.iter().map(|row| row.waiting)), [0; QUEUE_ROWS_MAX + 1]);
    node.end().await;
}

#[tokio::test]
async fn the_driver_goes_on_while_the_store_is_locked() {
    let node = TestNode::start(1, Rules::default()).await;
    let (service, recorder) = (&node.service, node.service.cores.cluster.recorder.clone());
    let (id, first) = (traced(service, "q").await, send(service, "q").await);
    let ((locked, is_locked), (release, released)) = (oneshot::channel(), oneshot::channel::<()>());
    std::thread::spawn(move || drop((recorder.store(), locked.send(()), released.blocking_recv())));
    is_locked.await.unwrap();
    let parts = send::parts(&service.queues().find("q").await.unwrap(), Outgoing::text("a"));
    for _ in 0..=recorder::PENDING_EVENTS_MAX / 512 {
        let sends =
            (0..32).map(|_| node.handle.send(id, vec![parts.0.clone(); 16], vec![parts.1.clone(); 16], None));
        timeout(SOON, join_all(sends)).await.unwrap();
    }
    drop(release);
    assert_eq!(outline(&trace(service, first).await), "sent | snapshot");
    node.end().await;
}

#[tokio::test]
async fn a_note_about_an_unknown_subscription_is_a_gap() {
    let node = TestNode::start(1, Rules::default()).await;
    let (service, mut notes, mut message) = (&node.service, Chunk::default(), Writer::default());
    traced(service, "q").await;
    let id = send(service, "q").await;
    let sent_ms = trace(service, id).await.events[0].at_ms;
    while service.cluster().clock().0 <= sent_ms {
        sleep(Duration::from_millis(1)).await;
    }
    notes.push(&Record::new(Kind::Delivered, QueueId(99), sent_ms));
    Gossip::new(service.cores.monitor.clone())
        .take(2, &message.int(0).blob(notes.bytes()).blob(&[]).blob(&[]).bytes)
        .unwrap();
    assert_eq!(outline(&trace(service, id).await), "sent | peer");
    node.end().await;
}

proptest! {
    #[test]
    fn records_read_back(fields in prop::collection::vec((any::<[u64; 3]>(), ".{0,9}", "[ab]?"), 0..9)) {
        let written = Vec::from_iter(fields.iter().map(|([at_ms, message, delivery], text, caller)| Record {
            message: *message,
            delivery: *delivery,
            text,
            caller: caller.as_bytes(),
            ..Record::new(Kind::GivenUp, QueueId(7), *at_ms)
        }));
        let mut chunk = Chunk::default();
        written.iter().for_each(|record| chunk.push(record));
        prop_assert_eq!(Vec::from_iter(records(chunk.bytes())), written);
    }

    #[test]
    fn wrong_bytes_of_a_peer_make_no_more_than_they_hold(bytes in prop::collection::vec(prop_oneof![9 => 0..3_u8, 1 => any::<u8>()], 0..200)) {
        let consumers = consumers::Consumers::default();
        _ = consumers.merge(2, &bytes);
        let callers = records(&bytes).filter_map(|record| caller::shown(record.caller));
        prop_assert!(callers.count() + consumers.rows(QueueId(0)).len() <= bytes.len());
    }
}
