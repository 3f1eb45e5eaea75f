//! Queues and limits that refuse calls.

use std::num::NonZeroU32;

use cmq_engine::attributes::QueueSettings;
use cmq_engine::limits::{QUEUES_MAX, TOPICS_MAX};

use super::*;
use crate::Rates;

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

#[test]
fn a_full_catalogue_is_a_problem() {
    let of = |queues, topics| found(0, |findings| findings.check_catalogue(queues, topics, 0)).len();
    assert_eq!([of(QUEUES_MAX - 1, 0), of(QUEUES_MAX, 0), of(QUEUES_MAX, TOPICS_MAX)], [0, 1, 2]);
}

#[tokio::test]
async fn a_refused_delay_is_listed_for_five_minutes() {
    let stage = Stage::start().await;
    let service = &stage.node.service;
    let attributes = QueueAttributes::from(QueueSettings {
        max_delayed: 1,
        delay_seconds: 900,
        ..QueueSettings::default()
    });
    service.create_queue("later", attributes, Labels::default(), None).await.unwrap();
    while service.send("later", vec![Outgoing::text("m")]).await.is_ok() {}
    service.advance_clock(Duration::from_mins(4)).await.unwrap();
    assert_eq!(
        stage.after(0).await,
        ["A call to later was refused 4 minutes ago, because it has as many delayed messages as allowed."]
    );
    service.advance_clock(Duration::from_mins(1)).await.unwrap();
    assert_eq!(stage.after(0).await, [""; 0]);
    stage.node.end().await;
}

#[tokio::test]
async fn each_rate_names_what_was_called() {
    let rates = Rates { queue: NonZeroU32::new(1), manage: NonZeroU32::new(1) };
    let node = TestNode::start(1, Rules { rates, ..Rules::default() }).await;
    let service = &node.service;
    queue(service, "orders", 1_000_000).await;
    topic(service, "events").await;
    while service.find_for_send("orders").await.is_ok() {}
    while service.publisher("events").await.is_ok() {}
    while service.admit_management().is_ok() {}
    let query = ProblemQuery { limit: 20, ..ProblemQuery::default() };
    let problems = service.problems("broker".into(), &query).await.unwrap().problems;
    assert_eq!(kinds(&problems), [ProblemKind::LimitReached; 3]);
    let mut subjects = Vec::from_iter(problems.iter().map(|problem| problem.subject.to_string()));
    subjects.sort();
    assert_eq!(subjects, ["events", "orders", "the broker"]);
    node.end().await;
}
