//! Limits that are problems while they refuse calls.

use cmq_admin::problems::{ProblemKind, Subject};
use cmq_engine::attributes::{QueueAttributes, QueueSettings};
use cmq_engine::limits::{QUEUES_MAX, TOPICS_MAX};
use cmq_engine::shard::Counts;

use super::*;

#[test]
fn a_full_catalogue_is_a_problem() {
    let of = |queues, topics| found(0, |findings| findings.check_catalogue(queues, topics, 0)).len();
    assert_eq!([of(QUEUES_MAX - 1, 0), of(QUEUES_MAX, 0), of(QUEUES_MAX, TOPICS_MAX)], [0, 1, 2]);
}

#[test]
fn the_state_of_a_queue_tells_what_it_refuses() {
    let of = |attributes: QueueAttributes, active, in_flight| {
        let counts = Counts { active, in_flight, ..Counts::default() };
        found(0, |findings| findings.check_intake(&Subject::queue(None, "q"), &attributes, &counts))
    };
    let plain = QueueAttributes::default;
    assert_eq!(of(QueueAttributes { closed: true, ..plain() }, 0, 0), [ProblemKind::Closed]);
    assert_eq!(of(plain(), plain().settings.max_messages - 16, 0), []);
    assert_eq!(of(plain(), plain().settings.max_messages - 5, 0), [ProblemKind::LimitReached]);
    assert_eq!(of(plain(), 1, 120_000), [ProblemKind::LimitReached]);
    let narrow =
        || QueueAttributes { settings: QueueSettings { max_in_flight: 2, ..plain().settings }, ..plain() };
    assert_eq!(of(narrow(), 1, 2), [ProblemKind::InFlightLimit]);
    assert_eq!([of(narrow(), 0, 2), of(narrow(), 1, 1)], [[], []]);
}
