//! Queues and limits that refuse calls.

use std::num::NonZeroU32;

use cmq_cluster::Rates;
use cmq_engine::attributes::QueueSettings;
use cmq_monitor::problems::ProblemQuery;

use super::*;

#[tokio::test]
async fn a_refused_delay_is_listed_for_five_minutes() {
    let stage = Stage::start().await;
    let service = &stage.node.service;
    let attributes = QueueAttributes::from(QueueSettings {
        max_delayed: 1,
        delay_seconds: 900,
        ..QueueSettings::default()
    });
    service.declarations().create_queue("later", attributes, Labels::default(), None).await.unwrap();
    while service.queues().send("later", vec![Outgoing::text("m")]).await.is_ok() {}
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
    while service.queues().find_for_send("orders").await.is_ok() {}
    while service.topics().publisher("events").await.is_ok() {}
    while service.cluster().admit_management().is_ok() {}
    let query = ProblemQuery { limit: 20, ..ProblemQuery::default() };
    let problems = service.monitor().problems("broker".into(), &query).await.unwrap().problems;
    assert_eq!(kinds(&problems), [ProblemKind::LimitReached; 3]);
    let mut subjects = Vec::from_iter(problems.iter().map(|problem| problem.subject.to_string()));
    subjects.sort();
    assert_eq!(subjects, ["events", "orders", "the broker"]);
    node.end().await;
}
