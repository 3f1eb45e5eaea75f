//! What becomes of a call, whoever dies on the way.

use super::*;

const SHARD: GroupId = GroupId(1);

fn call(caller: u64) -> Call<u64> {
    let work = Work::Shard(Command::Expire, vec![vec![0; 100].into()]);
    Call { caller: ReplyTo::Client(caller), group: SHARD, work, until_ms: 3_000 }
}

fn callers(calls: Vec<Call<u64>>) -> Vec<u64> {
    let of = |call: Call<u64>| match call.caller {
        ReplyTo::Client(token) => token,
        other => panic!("{other:?}"),
    };
    calls.into_iter().map(of).collect()
}

#[test]
fn a_call_goes_to_the_next_leader_only_when_the_log_says_that_it_never_happened() {
    let mut calls = Forwarder::new(1 << 20);
    (1..=3).for_each(|token| calls.wait(call(token)));
    let numbers = calls.take_fresh();
    assert!(calls.take_fresh().is_empty());
    for number in &numbers[..2] {
        assert_eq!(calls.put(*number, 5, 0, 0).unwrap().term, 5);
        assert!(calls.put(*number, 6, 0, 0).is_none(), "the leader of term 5 may have done it");
    }
    assert_eq!(calls.due(0), [numbers[2]], "nobody has the third one");
    assert_eq!(calls.due(REPEAT_MS), numbers, "the others may have got lost on the way");
    // The log of term 5 has the first one; an entry of term 6 says that there is no more of term 5.
    assert_eq!(callers(calls.settle(numbers[0]).into_iter().collect()), [1]);
    assert!(calls.settle_before(SHARD, 5).is_empty());
    assert!(calls.settle_before(GroupId(2), 6).is_empty());
    assert_eq!(callers(calls.settle_before(SHARD, 6)), [2]);
    let (sent, unsent) = calls.settle_overdue(3_000);
    assert_eq!((callers(sent), callers(unsent)), (vec![], vec![3]));
    assert!(calls.is_empty() && calls.bytes == 0);
}

#[test]
fn only_the_leader_that_has_a_call_can_reject_it() {
    let mut calls = Forwarder::new(0);
    calls.wait(call(1));
    let number = calls.take_fresh()[0];
    assert!(calls.settle_rejected(number, 0).is_none());
    calls.put(number, 5, 0, 0);
    assert!(calls.settle_rejected(number, 4).is_none());
    assert!(calls.settle_rejected(number, 5).is_some());
}

#[test]
fn calls_are_bounded_by_number_and_bytes() {
    let mut calls = Forwarder::new(0);
    assert!(calls.has_room(2 * CALL_BYTES_MAX), "one may be as large as it is");
    while calls.has_room(100) {
        calls.wait(call(0));
    }
    assert_eq!(calls.open.len(), CALLS_MAX);
    assert!(calls.bytes <= CALL_BYTES_MAX);
    calls.settle_overdue(3_000);
    assert!(calls.has_room(100), "room comes back");
}

#[test]
fn a_leader_takes_each_call_once() {
    let message = |first, settled, number| {
        let work = Work::Shard(Command::Expire, Vec::new());
        PeerCall { term: 1, first, settled, number, revision: 0, work }
    };
    let mut seen = SeenCalls::default();
    assert!(seen.is_new(2, &message(10, 10, 10)));
    assert!(!seen.is_new(2, &message(10, 10, 10)));
    assert!(seen.is_new(3, &message(10, 10, 10)), "of another node");
    assert!(seen.is_new(2, &message(10, 12, 15)));
    assert!(!seen.is_new(2, &message(10, 10, 11)), "the caller has its outcome");
    assert!(seen.is_new(2, &message(10, 10, 12)), "it was overtaken");
    assert!(seen.is_new(2, &message(90, 90, 90)), "of another process");
    assert!(!seen.is_new(2, &message(10, 12, 15)), "the process before is not forgotten");
    (100..200).for_each(|first| assert!(seen.is_new(2, &message(first, first, first))));
    assert!(seen.processes.len() <= PROCESSES_MAX + 2);
}
