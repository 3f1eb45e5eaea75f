//! A history of real clients passes, and each way to doctor it is found.

use cmq_harness::history::{Call, Deletion, Delivered, Line, Recorder, read};

const START_MS: u64 = 1_800_000_000_000;
const PLAIN: &str = "plain";
const FIFO: &str = "ordered.fifo";

/// A call that takes 10 ms.
fn at(ms: u64, queue: &str, call: Call) -> Line {
    let asked_us = (START_MS + ms) * 1_000;
    Line { asked_us, answered_us: asked_us + 10_000, queue: queue.into(), call }
}

fn send(body: u64, group: Option<usize>, id: Option<u64>) -> Call {
    Call::Send { body, group, delay_s: 0, id }
}

fn message(id: u64, receive_count: u64) -> Delivered {
    let (handle, sent_ms, first_received_ms) = (10 * id + receive_count, START_MS, START_MS);
    Delivered { id, body: id, handle, receive_count, sent_ms, first_received_ms, visible_again_ms: None }
}

fn got(message: Delivered) -> Call {
    Call::Receive(Some(vec![message]))
}

fn sound() -> Vec<Line> {
    vec![
        at(0, PLAIN, Call::Create { visibility_s: 2 }),
        at(1, FIFO, Call::Create { visibility_s: 2 }),
        at(100, PLAIN, send(1, None, Some(1))),
        at(500, "", Call::Stop),
        at(505, PLAIN, Call::Receive(Some(Vec::new()))),
        at(1_000, PLAIN, got(message(1, 1))),
        at(3_500, PLAIN, Call::Delete(11, Some(Deletion::Refused))),
        at(4_000, PLAIN, got(message(1, 2))),
        at(4_100, PLAIN, Call::Delete(12, Some(Deletion::Done))),
        at(5_000, FIFO, send(2, Some(0), None)),
        at(5_100, FIFO, send(2, Some(0), Some(2))),
        at(5_200, FIFO, send(3, Some(0), Some(3))),
        // A broker that stood still answers long after the lease has ended.
        Line { answered_us: (START_MS + 14_000) * 1_000, ..at(6_000, FIFO, got(message(2, 1))) },
        at(9_000, FIFO, got(message(2, 2))),
        at(9_900, FIFO, Call::Delete(22, Some(Deletion::DoneOrGone))),
        at(10_000, FIFO, got(message(3, 1))),
        at(10_100, FIFO, Call::Delete(31, None)),
        at(14_100, FIFO, Call::Delete(21, Some(Deletion::DoneOrGone))),
        at(20_000, "", Call::Drained),
    ]
}

#[test]
fn a_sound_history_passes_by_way_of_a_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut recorder = Recorder::create(file.path()).unwrap();
    sound().iter().rev().for_each(|line| recorder.write(line));
    recorder.close().unwrap();
    assert_eq!(cmq_sim::recorded::check(read(file.path()).unwrap()), Ok(()));
}

#[test]
fn a_doctored_history_is_found() {
    let late = Delivered { visible_again_ms: Some((START_MS + 9_000, START_MS + 9_999)), ..message(1, 2) };
    let delayed = Call::Send { body: 1, group: None, delay_s: 2, id: Some(1) };
    // The rule, the time of the line that is taken out, and the line that is put in.
    let cases = [
        ("nothing acknowledged is lost", None, at(200, PLAIN, send(9, None, Some(9)))),
        ("bodies are intact", None, at(200, PLAIN, got(message(9, 1)))),
        ("nothing is invented", None, at(200, PLAIN, got(Delivered { body: 1, ..message(9, 1) }))),
        ("nothing deleted comes back", None, at(8_000, PLAIN, got(message(1, 3)))),
        ("nothing deleted comes back", None, at(15_000, FIFO, got(message(2, 3)))),
        ("no two live leases", Some(4_000), at(2_500, PLAIN, got(message(1, 2)))),
        ("empty means empty", None, at(700, PLAIN, Call::Receive(Some(Vec::new())))),
        ("a delete succeeds once", None, at(4_200, PLAIN, Call::Delete(12, Some(Deletion::Done)))),
        ("a good handle is refused", None, at(1_500, PLAIN, Call::Delete(11, Some(Deletion::Refused)))),
        (
            "a handle works after its lease",
            Some(4_100),
            at(7_000, PLAIN, Call::Delete(12, Some(Deletion::Done))),
        ),
        ("a message that is out locks those behind it", Some(10_000), at(9_500, FIFO, got(message(3, 1)))),
        ("order inside a group", Some(10_000), at(5_500, FIFO, got(message(3, 1)))),
        ("deduplication inside its window", None, at(5_300, FIFO, send(3, Some(0), Some(4)))),
        ("delays hide messages", Some(100), at(100, PLAIN, delayed)),
        ("stamps keep to the clock", Some(4_000), at(4_000, PLAIN, got(late))),
        ("the history is whole", Some(20_000), at(20_000, "", Call::Stop)),
    ];
    for (rule, out_ms, line) in cases {
        let mut lines = sound();
        lines.retain(|line| Some(line.asked_us / 1_000 - START_MS) != out_ms);
        lines.push(line);
        assert_eq!(cmq_sim::recorded::check(lines).map_err(|finding| finding.rule), Err(rule));
    }
}
