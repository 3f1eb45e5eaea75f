//! Who has to give way to whom, without sockets. The clock stands still until a test turns it.

use std::time::Duration;

use prometheus::IntCounter;

use super::giving_way::{IN_VAIN_PAUSE, network};
use super::*;
use crate::http::limits::MOVES_WITHIN;

const A: [u8; 4] = [10, 0, 0, 1];
const B: [u8; 4] = [10, 0, 0, 2];

/// Streams have as much as answers.
fn callers([connections, calls, requests, answers]: [usize; 4]) -> Callers {
    Callers::new([connections, calls, requests, answers, answers], IntCounter::new("closed", "help").unwrap())
}

async fn later() {
    tokio::time::advance(MOVES_WITHIN + Duration::from_millis(20)).await;
}

fn free(callers: &Callers) -> [isize; 4] {
    std::array::from_fn(|at| callers.0.free[at].load(Relaxed))
}

fn closed(callers: &Callers) -> u64 {
    callers.0.closed.get()
}

/// Connections whose tasks are ended by dropping them.
fn enter(callers: &Callers, from: &[[u8; 4]]) -> Vec<Entered> {
    from.iter().map(|peer| callers.enter((*peer).into()).unwrap()).collect()
}

#[test]
fn one_caller_may_use_everything_and_all_comes_back() {
    let callers = callers([10, 10, 1_000, 1_000]);
    let one = enter(&callers, &[A]).pop().unwrap();
    let caller = one.caller().clone();
    let mut request = caller.take(Resource::RequestBytes, 600).unwrap();
    request.grow(400).unwrap();
    assert_eq!(request.grow(1), Err(UsedUp), "nobody gives way to himself");
    request.received();
    let call = caller.take(Resource::Calls, 1).unwrap();
    let answer = caller.take(Resource::AnswerBytes, 900).unwrap().hold(Bytes::from_static(b"answer"));
    assert_eq!(free(&callers), [9, 9, 0, 100]);
    drop((request, call, one));
    assert_eq!(free(&callers), [10, 10, 1_000, 100]);
    assert_eq!(&answer[..], b"answer");
    drop(answer);
    assert_eq!(free(&callers), [10, 10, 1_000, 1_000]);
}

#[test]
fn streams_take_nothing_of_the_memory_for_answers_and_all_comes_back() {
    let callers = callers([10, 10, 0, 1_000]);
    let open = enter(&callers, &[A]);
    let free = || UNREAD.map(|resource| callers.0.free[resource as usize].load(Relaxed));
    // The second one is an overdraft.
    let streams = [600, 600].map(|bytes| open[0].caller().take_anyway(Resource::StreamBytes, bytes));
    assert_eq!(free(), [1_000, 400]);
    drop(streams);
    assert_eq!(free(), [1_000, 1_000]);
    assert!(open[0].caller().0.is_idle());
}

#[test]
fn heads_count_from_a_length_on() {
    let callers = callers([10, 10, 20_000, 0]);
    let one = enter(&callers, &[A]).pop().unwrap();
    one.caller().received(READ_BUFFER_BYTES).unwrap();
    assert_eq!(free(&callers)[2], 20_000);
    one.caller().received(1_000).unwrap();
    assert_eq!(free(&callers)[2], 20_000 - READ_BUFFER_BYTES as isize - 1_000);
    assert_eq!(one.caller().received(20_000), Err(UsedUp));
    one.caller().head_ended();
    assert_eq!(free(&callers)[2], 20_000);
    let _call = one.caller().take(Resource::Calls, 1).unwrap();
    one.caller().received(100_000).unwrap();
    assert_eq!(free(&callers)[2], 20_000, "what comes during a call is its body, which counts itself");
}

#[tokio::test(start_paused = true)]
async fn the_largest_that_does_not_move_gives_way() {
    let callers = callers([10, 10, 1_000, 0]);
    let mut open = enter(&callers, &[A, A, A, A]);
    let take = |at: usize, bytes| open[at].caller().take(Resource::RequestBytes, bytes);
    let (_small, large, mut moving) = (take(0, 100).unwrap(), take(1, 300).unwrap(), take(2, 500).unwrap());
    assert!(take(3, 200).is_err(), "all have just moved");
    later().await;
    moving.grow(100).unwrap();
    let _wanted = take(3, 200).unwrap();
    assert_eq!((closed(&callers), free(&callers)[2]), (1, 100));
    // What was given away before it came back comes back once.
    drop((large, open.remove(1)));
    assert_eq!(free(&callers)[2], 100);
}

#[tokio::test(start_paused = true)]
async fn what_the_broker_works_on_does_not_give_way() {
    let callers = callers([1, 10, 1_000, 0]);
    let open = enter(&callers, &[A]);
    let _call = open[0].caller().take(Resource::Calls, 1).unwrap();
    let mut request = open[0].caller().take(Resource::RequestBytes, 1_000).unwrap();
    request.received();
    later().await;
    for peer in [A, B] {
        assert!(callers.enter(peer.into()).is_err());
    }
    assert_eq!(closed(&callers), 0);
}

#[tokio::test(start_paused = true)]
async fn who_holds_most_gives_way_to_others() {
    let callers = callers([4, 8, 0, 0]);
    let open = enter(&callers, &[A, A, A]);
    // Long polls: four on one connection, two on each of the others.
    let _polls: Vec<Taken> =
        [0, 0, 0, 0, 1, 1, 2, 2].map(|at: usize| open[at].caller().take(Resource::Calls, 1).unwrap()).into();
    let next = callers.enter(A.into()).unwrap();
    assert!(next.caller().take(Resource::Calls, 1).is_err(), "they have just begun");
    later().await;
    next.caller().take(Resource::Calls, 1).unwrap();
    assert_eq!(closed(&callers), 1);
    assert!(!callers.0.open().callers.contains_key(&0), "the one with four");
}

#[tokio::test(start_paused = true)]
async fn a_network_with_few_connections_gets_one_from_a_network_with_many() {
    let callers = callers([4, 8, 0, 0]);
    let open = enter(&callers, &[A, A, A, A]);
    let _polls: Vec<Taken> = open.iter().map(|one| one.caller().take(Resource::Calls, 1).unwrap()).collect();
    later().await;
    assert!(callers.enter(A.into()).is_err());
    let _first = callers.enter(B.into()).unwrap();
    assert_eq!(closed(&callers), 1);
    assert_eq!(network("2001:db8::1".parse().unwrap()), network("2001:db8::2:0:0:1".parse().unwrap()));
    assert_ne!(network("2001:db8::1".parse().unwrap()), network("2001:db8:0:1::1".parse().unwrap()));
}

#[tokio::test(start_paused = true)]
async fn a_network_with_many_connections_cannot_keep_one_with_few_out() {
    let callers = callers([4, 8, 0, 1_000]);
    let open = enter(&callers, &[A, A, A, A]);
    let unread = |one: &Entered| one.caller().take(Resource::StreamBytes, 1).unwrap();
    let _just_written: Vec<Taken> = open.iter().map(unread).collect();
    assert!(callers.enter(A.into()).is_err());
    let _probe = callers.enter(B.into()).unwrap();
    let now_ms = callers.0.now_ms() + IN_VAIN_PAUSE.as_millis() as u64;
    assert!(!callers.0.make_room(Resource::Connections, 1, &open[3].caller().0, now_ms), "the probe is idle");
    assert_eq!(closed(&callers), 1);
}

#[tokio::test(start_paused = true)]
async fn a_connection_without_a_call_gives_way_before_one_with_a_call() {
    let callers = callers([3, 8, 0, 0]);
    let mut open = enter(&callers, &[A, A]);
    let _polls: Vec<Taken> = open.iter().map(|one| one.caller().take(Resource::Calls, 1).unwrap()).collect();
    later().await;
    open.extend(enter(&callers, &[A, B]));
    assert!(closed(&callers) == 1 && !callers.0.open().callers.contains_key(&2));
}

#[tokio::test(start_paused = true)]
async fn an_unused_connection_goes_first_and_one_with_a_call_last() {
    let callers = callers([8, 8, 0, 1_000]);
    let open = enter(&callers, &[A, A, A, A, A, A, A, B]);
    let take = |at: usize, resource| open[at].caller().take(resource, 1).unwrap();
    let _backup = take(0, Resource::Calls);
    later().await;
    let _being_read = Vec::from_iter((1..7).map(|at| take(at, Resource::AnswerBytes)));
    let is_open = |number| callers.0.open().callers.contains_key(&number);
    let _first = enter(&callers, &[[10, 0, 0, 3]]);
    assert!(closed(&callers) == 1 && !is_open(7));
    let _second = enter(&callers, &[[10, 0, 0, 4]]);
    assert!(closed(&callers) == 2 && is_open(0) && is_open(8));
}

#[tokio::test(start_paused = true)]
async fn a_small_unread_answer_gives_way_where_that_is_enough() {
    let callers = callers([10, 10, 0, 1_000]);
    let open = enter(&callers, &[A, B]);
    let _unread = open[0].caller().take(Resource::AnswerBytes, 200).unwrap();
    later().await;
    let _large = open[1].caller().take(Resource::AnswerBytes, 900).unwrap();
    assert_eq!(closed(&callers), 1);
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_keeps_its_answer_and_a_trickle_does_not() {
    let callers = callers([10, 10, 0, 3_200]);
    let open = enter(&callers, &[A, B]);
    let _answer = open[0].caller().take(Resource::AnswerBytes, 3_200).unwrap();
    let gives_way_after = async |bytes| {
        open[0].caller().sent(bytes);
        tokio::time::advance(ANSWERS_MOVE_WITHIN * 9 / 10).await;
        open[1].caller().take(Resource::AnswerBytes, 1).is_ok()
    };
    for _ in 0..10 {
        assert!(!gives_way_after(100).await);
    }
    assert!(gives_way_after(99).await);
}

#[tokio::test(start_paused = true)]
async fn a_long_poll_does_not_protect_the_unread_answers_of_its_connection() {
    let callers = callers([20, 20, 0, 1_000]);
    let open = enter(&callers, &[A; 11]);
    let hold = |one: &Entered| {
        [(Resource::Calls, 1), (Resource::AnswerBytes, 100)]
            .map(|(resource, amount)| one.caller().take(resource, amount).unwrap())
    };
    let _held: Vec<_> = open[..10].iter().map(hold).collect();
    later().await;
    let _answer = open[10].caller().take(Resource::AnswerBytes, 150).unwrap();
    assert_eq!(closed(&callers), 2);
}

#[tokio::test(start_paused = true)]
async fn a_long_poll_does_not_protect_the_unfinished_bodies_of_its_connection() {
    let callers = callers([20, 30, 1_000, 0]);
    let open = enter(&callers, &[A; 11]);
    let hold = |one: &Entered| {
        let mut body = one.caller().begin_body();
        body.grow(100).unwrap();
        [one.caller().take(Resource::Calls, 2).unwrap(), body]
    };
    let _held: Vec<_> = open[..10].iter().map(hold).collect();
    later().await;
    let _body = open[10].caller().take(Resource::RequestBytes, 150).unwrap();
    assert_eq!(closed(&callers), 2);
}

#[tokio::test(start_paused = true)]
async fn compressed_heads_that_come_and_go_are_no_progress() {
    let callers = callers([10, 10, 1_001, 0]);
    let open = enter(&callers, &[A, B]);
    later().await;
    let mut body = open[0].caller().begin_body();
    body.grow(1).unwrap();
    let head =
        |bytes| (open[0].caller().take_for_compressed_head(bytes).unwrap(), open[0].caller().begin_body());
    let [_stays, goes] = [880, 120].map(head);
    drop(goes);
    let _other = open[1].caller().take(Resource::RequestBytes, 600).unwrap();
    assert_eq!(closed(&callers), 1);
}

#[tokio::test(start_paused = true)]
async fn networks_do_not_end_each_others_pause() {
    let callers = callers([10, 10, 0, 1_000]);
    let open = enter(&callers, &[A, A, B]);
    let _unread = open[0].caller().take(Resource::AnswerBytes, 1_000).unwrap();
    let now_ms = callers.0.now_ms() + MOVES_WITHIN.as_millis() as u64;
    let search = |by: usize, bytes, at_ms| {
        callers.0.make_room(Resource::AnswerBytes, bytes, &open[by].caller().0, at_ms)
    };
    assert!(!search(1, 2_000, now_ms) && !search(2, 2_000, now_ms), "nobody has so much");
    assert!(!search(1, 1, now_ms + 1), "it does not look again so soon");
    assert!(search(1, 1, now_ms + IN_VAIN_PAUSE.as_millis() as u64));
}

#[tokio::test(start_paused = true)]
async fn who_has_to_give_way_cannot_keep_his_neighbours_from_asking() {
    let callers = callers([10, 10, 1_000, 0]);
    let entered = enter(&callers, &[A, A]);
    let mut stalled = entered[0].caller().take(Resource::RequestBytes, 1_000).unwrap();
    later().await;
    assert_eq!(stalled.grow(1), Err(UsedUp));
    assert!(entered[1].caller().take(Resource::RequestBytes, 1).is_ok());
}

#[tokio::test(start_paused = true)]
async fn an_overdraft_costs_only_who_leaves_it_unread() {
    let callers = callers([10, 10, 0, 1_000]);
    let open = enter(&callers, &[A, A, A, B]);
    let overdraw = |at: usize| open[at].caller().take_anyway(Resource::AnswerBytes, 2_000);
    let _unread = [0, 1, 2].map(overdraw);
    drop(overdraw(3));
    assert_eq!((closed(&callers), free(&callers)[3]), (0, 1_000), "all have just moved");
    later().await;
    open[1].caller().sent(1_000);
    let _more = overdraw(2);
    assert_eq!((closed(&callers), free(&callers)[3]), (1, 1_000));
    assert!(!callers.0.open().callers.contains_key(&0), "the one that neither reads nor asks");
}
