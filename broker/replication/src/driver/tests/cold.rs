//! Bodies that are read beside the driver.

use super::*;
use crate::bodies::ColdRead;

/// A broker with a queue of so many messages, none of which is in memory.
fn with_backlog(messages: usize) -> (Bench, QueueId) {
    let mut bench = Bench::new(1);
    let queue = bench.create("backlog");
    (0..messages).for_each(|_| bench.send(queue, 1, 0));
    bench.driver.shared.bodies = BodyCache::new(1 << 20);
    bench.driver.read_apart();
    (bench, queue)
}

/// Makes receives of one message each, which must wait. Gives the one read for them.
fn begin_receives(bench: &mut Bench, queue: QueueId, count: u64) -> ColdRead {
    let receive = Receive { queue, max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
    let inputs = (0..count).map(|ticket| Input::Request(ticket, Request::Receive { ticket, receive }));
    assert_eq!(bench.settle(inputs.collect()), []);
    let [read] = bench.driver.begin_reads().try_into().unwrap();
    read
}

fn end(bench: &mut Bench, read: ColdRead) -> Result<Vec<Reply>, Fatal> {
    bench.driver.end_read(read, bench.world)?;
    // An empty receive is confirmed in a turn of its own.
    Ok([bench.settle(Vec::new()), bench.settle(Vec::new())].concat())
}

fn has_message(reply: &Reply) -> bool {
    matches!(reply, Reply::Received(received) if received.len() == 1 && received[0].body == "x")
}

#[test]
fn other_queues_are_served_while_a_backlog_is_read() {
    let (mut bench, backlog) = with_backlog(20);
    let scans = bench.disk.scans.load(Relaxed);
    let mut read = begin_receives(&mut bench, backlog, 3);
    let quiet = bench.create("quiet");
    bench.send(quiet, 1, 0);
    assert_eq!(bench.receive(quiet).body, "x");
    assert_eq!(bench.disk.scans.load(Relaxed), scans);

    // This one comes too late for the read, which reads ahead for it.
    let receive = Receive { queue: backlog, max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
    assert_eq!(bench.settle(vec![Input::Request(9, Request::Receive { ticket: 9, receive })]), []);
    assert!(bench.driver.begin_reads().is_empty(), "one read at a time");
    read.run(&*bench.disk);
    bench.disk.is_damaged.store(true, Relaxed);
    let replies = end(&mut bench, read).unwrap();
    assert!(replies.len() == 4 && replies.iter().all(has_message), "{replies:?}");
    (4..20).for_each(|_| _ = bench.receive(backlog));
    assert_eq!(bench.disk.scans.load(Relaxed), scans + 1);
}

#[test]
fn a_message_that_is_purged_before_its_read_is_no_corruption() {
    let (mut bench, queue) = with_backlog(1);
    let mut read = begin_receives(&mut bench, queue, 1);
    bench.ask(Request::Catalogue(CatalogueCommand::Purge { name: "backlog".into(), wait_ms: 0 }));
    for _ in 0..30 {
        bench.world.monotonic_ms += 100;
        bench.settle(Vec::new());
    }
    assert!(!bench.disk.deleted.lock().is_empty());
    read.run(&*bench.disk);
    assert_eq!(end(&mut bench, read).unwrap(), [Reply::Received(Vec::new())]);
}

#[test]
fn a_message_that_is_purged_during_its_read_is_not_handed_out() {
    let (mut bench, queue) = with_backlog(1);
    let mut read = begin_receives(&mut bench, queue, 1);
    read.run(&*bench.disk);
    bench.ask(Request::Catalogue(CatalogueCommand::Purge { name: "backlog".into(), wait_ms: 0 }));
    assert_eq!(end(&mut bench, read).unwrap(), [Reply::Received(Vec::new())]);
}

#[test]
fn a_sole_voter_stops_at_a_body_that_is_missing_or_unreadable() {
    let lose = |disk: &Memory| disk.with(|rows| rows.retain(|(tree, _), _| *tree != Tree::Log));
    for harm in [lose, |disk: &Memory| disk.is_damaged.store(true, Relaxed)] {
        let (mut bench, queue) = with_backlog(1);
        let mut read = begin_receives(&mut bench, queue, 1);
        harm(&bench.disk);
        read.run(&*bench.disk);
        assert!(matches!(end(&mut bench, read), Err(Fatal::Store(StoreError::Damaged { .. }))));
    }
}

#[test]
fn a_stop_waits_for_a_read() {
    let (mut bench, queue) = with_backlog(1);
    let mut read = begin_receives(&mut bench, queue, 1);
    bench.settle(vec![Input::Stop]);
    assert!(!bench.driver.may_end());
    read.run(&*bench.disk);
    assert!(has_message(&end(&mut bench, read).unwrap()[0]));
    assert!(bench.driver.may_end());
}
