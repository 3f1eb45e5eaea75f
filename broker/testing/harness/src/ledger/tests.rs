//! The checker bites: each fault that a queue can have is found, and what a correct queue does is not.

use std::time::Duration;

use super::counts::Expected;
use super::*;

const DONE: Answer<'static> = Answer::Done("7");

const fn s(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// A call of 10 ms that begins at this second.
fn at(second: u64) -> Span {
    Span { start: s(second), end: s(second) + Duration::from_millis(10) }
}

/// A queue with leases of 10 s.
fn ledger(rules: Rules) -> Ledger {
    Ledger::new(9, Rules { visibility: s(10), ..rules })
}

struct Sent {
    body: String,
}

fn send_late(ledger: &mut Ledger, second: u64, delay_s: u64, answer: Answer<'_>) -> Sent {
    let (number, body) = ledger.sending(s(second), s(delay_s), 300);
    ledger.sent(number, at(second).end, answer);
    Sent { body }
}

fn send(ledger: &mut Ledger, second: u64, answer: Answer<'_>) -> Sent {
    send_late(ledger, second, 0, answer)
}

fn handed(body: &str, count: u64) -> cmq::Message {
    let (msg_id, receipt_handle) = ("7".to_owned(), format!("h{count}"));
    cmq::Message {
        msg_id,
        receipt_handle,
        msg_body: body.to_owned(),
        dequeue_count: count,
        ..Default::default()
    }
}

impl Sent {
    /// Receives it for the `count`th time.
    fn receive(&self, ledger: &mut Ledger, second: u64, count: u64) -> Held {
        ledger.received(Place::Queue, at(second), handed(&self.body, count)).expect("it is of this queue")
    }

    fn receive_dead(&self, ledger: &mut Ledger, second: u64) -> Held {
        let message = handed(&self.body, 1);
        ledger.received(Place::DeadLetterQueue, at(second), message).expect("it is of this queue")
    }

    fn receive_and_delete(&self, ledger: &mut Ledger, second: u64) {
        let held = self.receive(ledger, second, 1);
        ledger.deleted(&held, at(second), DONE);
    }
}

fn check(title: &str, mut ledger: Ledger, expected: &[Finding]) {
    ledger.close();
    let found: Vec<Finding> = ledger.findings.counts.iter().map(|(finding, _)| finding).collect();
    assert_eq!(found, expected, "{title}: {:?}", ledger.findings);
}

/// A history, and the kinds of findings that it must have.
type Case = (&'static str, fn(&mut Ledger), &'static [Finding]);

const CASES: &[Case] = &[
    ("sent, received, deleted", |l| send(l, 1, DONE).receive_and_delete(l, 2), &[]),
    ("lost", |l| drop(send(l, 1, DONE)), &[Finding::Lost]),
    ("lost after it was handed out", |l| drop(send(l, 1, DONE).receive(l, 2, 1)), &[Finding::Lost]),
    (
        "lost though a refused delete was tried after the lease",
        |l| {
            let held = send(l, 1, DONE).receive(l, 2, 1);
            l.deleted(&held, at(12), Answer::Refused);
        },
        &[Finding::Lost],
    ),
    ("a send in doubt may be gone", |l| drop(send(l, 1, Answer::InDoubt)), &[]),
    (
        "a send in doubt that was handed out must not be lost after",
        |l| drop(send(l, 1, Answer::InDoubt).receive(l, 2, 1)),
        &[Finding::Lost],
    ),
    ("a refused send may be gone", |l| drop(send(l, 1, Answer::Refused)), &[]),
    (
        "a refused send that comes back",
        |l| drop(send(l, 1, Answer::Refused).receive(l, 2, 1)),
        &[Finding::Invented],
    ),
    (
        "received and deleted before the send is answered",
        |l| {
            let (number, body) = l.sending(s(1), s(0), 300);
            Sent { body }.receive_and_delete(l, 1);
            l.sent(number, s(2), DONE);
        },
        &[],
    ),
    (
        "a delete in doubt may have happened, and is refused when repeated",
        |l| {
            let held = send(l, 1, DONE).receive(l, 2, 1);
            l.deleted(&held, at(3), Answer::InDoubt);
            l.deleted(&held, at(4), Answer::Refused);
        },
        &[],
    ),
    (
        "a delete in doubt that did not happen: the message must come back for good",
        |l| {
            let sent = send(l, 1, DONE);
            let held = sent.receive(l, 2, 1);
            l.deleted(&held, at(3), Answer::InDoubt);
            sent.receive(l, 20, 2);
        },
        &[Finding::Lost],
    ),
    (
        "bodies that nobody sent here",
        |l| {
            for body in ["hello", &Bodies::new(9).body(77, 300), &Bodies::new(8).body(0, 300)] {
                assert_eq!(l.received(Place::Queue, at(2), handed(body, 1)), None);
            }
            assert_eq!(l.findings.counts.total(), 3);
        },
        &[Finding::Invented],
    ),
    (
        "a body that is cut",
        |l| {
            let sent = send(l, 1, Answer::InDoubt);
            let cut: String = sent.body.chars().take(100).collect();
            assert_eq!(l.received(Place::Queue, at(2), handed(&cut, 1)), None);
        },
        &[Finding::Corrupt],
    ),
    (
        "received after the delete",
        |l| {
            let sent = send(l, 1, DONE);
            sent.receive_and_delete(l, 2);
            sent.receive(l, 20, 2);
        },
        &[Finding::CameBack],
    ),
    (
        "an answer that was under way when another receive deleted",
        |l| {
            let sent = send(l, 1, DONE);
            sent.receive_and_delete(l, 20);
            let slow = Span { start: s(2), end: s(21) };
            l.received(Place::Queue, slow, handed(&sent.body, 1));
        },
        &[],
    ),
    (
        "a stale handle that deletes",
        |l| {
            let sent = send(l, 1, DONE);
            let held = sent.receive(l, 2, 1);
            sent.receive(l, 20, 2);
            l.deleted(&held, at(21), DONE);
        },
        &[Finding::CameBack],
    ),
    (
        "deleted twice",
        |l| {
            let held = send(l, 1, DONE).receive(l, 2, 1);
            l.deleted(&held, at(3), DONE);
            l.deleted(&held, at(4), DONE);
        },
        &[Finding::DeletedTwice],
    ),
    (
        "a second lease while the first runs",
        |l| {
            let sent = send(l, 1, DONE);
            sent.receive(l, 2, 1);
            let held = sent.receive(l, 11, 2);
            l.deleted(&held, at(12), DONE);
        },
        &[Finding::TwoLeases],
    ),
    (
        "a second lease after the first, whose handle is refused",
        |l| {
            let sent = send(l, 1, DONE);
            let first = sent.receive(l, 2, 1);
            let second = sent.receive(l, 12, 2);
            l.deleted(&first, at(13), Answer::Refused);
            l.deleted(&second, at(13), DONE);
        },
        &[],
    ),
    (
        "the handle of a running lease is refused",
        |l| {
            let held = send(l, 1, DONE).receive(l, 2, 1);
            l.deleted(&held, at(5), Answer::Refused);
            l.deleted(&held, at(6), DONE);
        },
        &[Finding::HandleRefused],
    ),
    ("a delay that ends early", |l| send_late(l, 1, 5, DONE).receive_and_delete(l, 5), &[Finding::Early]),
    ("a delay that ends in time", |l| send_late(l, 1, 5, DONE).receive_and_delete(l, 6), &[]),
    (
        "a receive count that falls",
        |l| {
            let sent = send(l, 1, DONE);
            sent.receive(l, 2, 2);
            sent.receive_and_delete(l, 20);
        },
        &[Finding::CountFell],
    ),
    (
        "a message with another number",
        |l| send(l, 1, Answer::Done("8")).receive_and_delete(l, 2),
        &[Finding::IdChanged],
    ),
];

#[test]
fn finds_each_fault_and_nothing_else() {
    for (title, history, findings) in CASES {
        let mut ledger = ledger(Rules::default());
        history(&mut ledger);
        check(title, ledger, findings);
    }
}

#[test]
fn counts_have_the_bounds_that_doubt_leaves() {
    let mut ledger = ledger(Rules::default());
    for answer in [DONE, Answer::InDoubt, Answer::Refused] {
        send(&mut ledger, 1, answer);
    }
    send_late(&mut ledger, 1, 60, DONE);
    send(&mut ledger, 1, DONE).receive(&mut ledger, 2, 1);
    let held = send(&mut ledger, 1, DONE).receive(&mut ledger, 2, 1);
    ledger.deleted(&held, at(3), Answer::InDoubt);
    ledger.receive_in_doubt(at(3).end, 4);
    assert_eq!(ledger.expected(at(4)), Expected { total: 3..=5, in_flight: 1..=6, delayed: 1..=1 });
    assert_eq!(ledger.expected(at(30)), Expected { total: 3..=5, in_flight: 0..=0, delayed: 1..=1 });
    assert_eq!(ledger.expected(at(90)), Expected { total: 3..=5, in_flight: 0..=0, delayed: 0..=0 });
    let check = |active, in_flight, delayed, second| {
        ledger.check_counts(at(second), Counts { active, in_flight, delayed }).map(|(finding, _)| finding)
    };
    assert_eq!(check(1, 1, 1, 4), None);
    assert_eq!(check(2, 2, 1, 4), None);
    assert_eq!(check(0, 1, 1, 4), Some(Finding::Missing));
    for (active, in_flight, delayed, second) in [(4, 1, 1, 4), (2, 0, 1, 4), (2, 1, 0, 4), (2, 1, 1, 30)] {
        assert_eq!(check(active, in_flight, delayed, second), Some(Finding::Miscounted));
    }
    assert_eq!(ledger.settled_at(), at(61).end + CLOCK_TOLERANCE);
}

#[test]
fn a_call_that_was_given_up_may_still_happen_for_a_while() {
    let rules = Rules { late: s(5), ..Rules::default() };
    let mut given_up = ledger(rules);
    send(&mut given_up, 1, Answer::InDoubt);
    assert_eq!(given_up.settled_at(), at(1).end + s(5) + CLOCK_TOLERANCE);
    given_up.receive_in_doubt(at(2).end, 1);
    assert_eq!(given_up.settled_at(), at(2).end + s(5 + 10) + CLOCK_TOLERANCE);
    let mut answered = ledger(rules);
    send(&mut answered, 1, DONE);
    assert_eq!(answered.settled_at(), at(1).end + CLOCK_TOLERANCE);
}

#[test]
fn messages_that_nobody_gets_in_time_are_late() {
    let mut ledger = ledger(Rules { wait: Some(s(10)), ..Rules::default() });
    let (prompt, late) = (send(&mut ledger, 1, DONE), send_late(&mut ledger, 1, 5, DONE));
    assert!(prompt.receive(&mut ledger, 3, 1).waited.is_some_and(|waited| waited.as_secs() == 2));
    assert_eq!(ledger.findings.counts.total(), 0);
    late.receive(&mut ledger, 17, 1);
    assert_eq!(ledger.findings.counts.get(Finding::Late), 1);
}

#[test]
fn expired_messages_stay_away() {
    let rules = Rules { retention: Some(s(60)), ..Rules::default() };
    let mut expiring = ledger(rules);
    let sent = send(&mut expiring, 1, DONE);
    sent.receive(&mut expiring, 60, 1);
    expiring.expire(s(62));
    assert_eq!(expiring.open(), 1);
    expiring.expire(s(63));
    assert_eq!((expiring.open(), expiring.totals.get(Event::Expired)), (0, 1));
    check("expired", expiring, &[]);

    let mut stays = ledger(rules);
    let sent = send(&mut stays, 1, DONE);
    sent.receive(&mut stays, 62, 1);
    stays.expire(s(63));
    sent.receive(&mut stays, 73, 2);
    assert_eq!(stays.findings.counts.total(), 2);
    check("received after the retention", stays, &[Finding::CameBack]);
}

#[test]
fn dead_letters_by_count_come_after_exactly_so_many_receives() {
    for (receives, findings) in [(1, &[Finding::Early][..]), (2, &[]), (3, &[Finding::Late])] {
        let rules = Rules { dead_letters: Some(DeadLetters::ByCount(2)), ..Rules::default() };
        let mut ledger = ledger(rules);
        let sent = send(&mut ledger, 1, DONE);
        for count in 1..=receives {
            sent.receive(&mut ledger, count * 10, count);
        }
        let held = sent.receive_dead(&mut ledger, receives * 10 + 10);
        assert_eq!(ledger.totals.get(Event::DeadLettered), 1);
        ledger.deleted(&held, held.span, DONE);
        check(&format!("{receives} receives"), ledger, findings);
    }
}

#[test]
fn dead_letters_by_age_come_at_their_age() {
    for (second, findings) in [(299, &[Finding::Early][..]), (302, &[]), (320, &[Finding::Late])] {
        let dead_letters = Some(DeadLetters::ByAge(s(300)));
        let mut ledger = ledger(Rules { dead_letters, wait: Some(s(10)), ..Rules::default() });
        let held = send(&mut ledger, 1, DONE).receive_dead(&mut ledger, second);
        ledger.deleted(&held, held.span, DONE);
        check(&format!("after {second} s"), ledger, findings);
    }
}

fn rewindable() -> Ledger {
    ledger(Rules { rewind: Some(s(60)), ..Rules::default() })
}

#[test]
fn a_rewind_brings_back_what_it_reaches_and_nothing_else() {
    let mut ledger = rewindable();
    let sent: Vec<Sent> = [10, 20, 30].into_iter().map(|second| send(&mut ledger, second, DONE)).collect();
    for sent in &sent {
        sent.receive_and_delete(&mut ledger, 31);
    }
    ledger.begin_rewind(s(21), s(40));
    // Sent in the second where the rewind begins: it may come back.
    sent[1].receive_and_delete(&mut ledger, 40);
    ledger.rewound(s(21), Span { start: s(40), end: s(42) });
    assert_eq!((ledger.open(), ledger.totals.get(Event::Rewound)), (1, 2));
    sent[2].receive_and_delete(&mut ledger, 43);
    assert_eq!(ledger.findings.counts.total(), 0, "{:?}", ledger.findings);
    // Out of the rewind's reach, and a second time out of the same rewind.
    sent[0].receive(&mut ledger, 45, 2);
    sent[2].receive(&mut ledger, 80, 2);
    assert_eq!(ledger.findings.counts.get(Finding::CameBack), 2);
}

#[test]
fn a_delete_during_a_rewind_may_be_undone_by_it() {
    let mut ledger = rewindable();
    let (during, after) = (send(&mut ledger, 10, DONE), send(&mut ledger, 10, DONE));
    let [first, second] = [&during, &after].map(|sent| sent.receive(&mut ledger, 19, 1));
    ledger.begin_rewind(s(5), s(20));
    ledger.deleted(&first, Span { start: s(19), end: s(21) }, DONE);
    ledger.rewound(s(5), Span { start: s(20), end: s(22) });
    ledger.deleted(&second, at(23), DONE);
    during.receive_and_delete(&mut ledger, 24);
    assert_eq!((ledger.findings.counts.total(), ledger.open()), (0, 0));
    after.receive(&mut ledger, 60, 2);
    check("deleted after the rewind", ledger, &[Finding::CameBack]);
}

#[test]
fn a_rewind_that_brings_nothing_back_is_a_loss() {
    let mut ledger = rewindable();
    send(&mut ledger, 10, DONE).receive_and_delete(&mut ledger, 11);
    ledger.begin_rewind(s(5), s(20));
    ledger.rewound(s(5), at(20));
    check("nothing came back", ledger, &[Finding::Lost]);
}

#[test]
fn cleared_messages_stay_away() {
    let mut ledger = ledger(Rules::default());
    let gone = send(&mut ledger, 1, DONE);
    let held = gone.receive(&mut ledger, 9, 1);
    let (during, _) = ledger.sending(s(10), s(0), 300);
    ledger.begin_clear();
    // A delete may be refused before the answer to the clear is here.
    ledger.deleted(&held, at(10), Answer::Refused);
    ledger.sent(during, s(11), DONE);
    ledger.cleared(Span { start: s(10), end: s(12) });
    ledger.deleted(&held, at(12), Answer::Refused);
    // A receive that began before the answer may bring what the clear had not reached yet.
    gone.receive(&mut ledger, 11, 1);
    assert_eq!(ledger.findings.counts.total(), 0, "{:?}", ledger.findings);
    gone.receive(&mut ledger, 13, 1);
    check("received after the clear", ledger, &[Finding::CameBack]);
}

#[test]
fn the_copy_of_a_publish_may_have_any_id_but_must_arrive() {
    for arrives in [true, false] {
        let mut ledger = ledger(Rules::default());
        let (number, msg_body) = ledger.sending(s(1), Duration::ZERO, 300);
        ledger.published(number, at(1).end);
        if arrives {
            let copy = cmq::Message { msg_id: "42".into(), msg_body, ..cmq::Message::default() };
            let held = ledger.received(Place::Queue, at(2), copy).unwrap();
            ledger.deleted(&held, at(3), DONE);
        }
        ledger.close();
        let (counts, lost) = (&ledger.findings.counts, u64::from(!arrives));
        assert_eq!((counts.get(Finding::Lost), counts.total()), (lost, lost));
    }
}
