//! Topics and subscriptions follow the files. No dispatcher runs, so nothing is pushed and backlogs stay.

use cmq_admin::problems::ProblemKind;
use cmq_topics::{GiveUpReason, MessageFilter, Outbox, Publication};

use super::problems::listed;
use super::*;

const TOPIC: &str =
    "{apiVersion: cmq.dev/v1alpha1, kind: Topic, metadata: {name: events}, spec: {brokerRef: {name: a}}}\n";

fn subscription(name: &str, target: &str) -> String {
    let spec = format!("{{topicRef: {{name: events}}, {target}}}");
    format!(
        "---\n{{apiVersion: cmq.dev/v1alpha1, kind: Subscription, metadata: {{name: {name}}}, spec: {spec}}}\n"
    )
}

fn manifest() -> String {
    [
        TOPIC,
        &subscription("direct", "queueRef: {name: a}"),
        &subscription("hook", "http: {url: 'http://127.0.0.1/'}"),
    ]
    .concat()
}

/// A broker whose queue has one message, and whose endpoint has a backlog of one.
async fn published(place: &Place) -> Running {
    place.write("queue.yaml", &queue("a", ""));
    place.write("topic.yaml", &manifest());
    let broker = place.start().await;
    let message = Publication { body: "body".into(), ..Publication::default() };
    let outcomes =
        broker.service.topics().publisher("events").await.unwrap().publish(vec![message]).await.unwrap();
    assert_eq!(outcomes[0].as_ref().unwrap().matched, 2);
    broker
}

async fn backlogs(broker: &Running) -> Vec<u64> {
    let mut backlogs = Vec::new();
    for subscription in broker.service.topics().subscriptions(None).await.unwrap() {
        backlogs.push(broker.service.topics().subscription_backlog(&subscription).await.unwrap());
    }
    backlogs
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_subscriptions_stay_for_the_grace_period_even_without_a_backlog() {
    let place = Place { grace: GRACE_DEFAULT, ..Place::new() };
    let broker = published(&place).await;
    broker.receive_and_delete("a").await;
    place.write("topic.yaml", "# none");
    broker.until("the removal waits", |it| it.metrics.held.get() == 2).await;
    assert_eq!(backlogs(&broker).await, [0, 1]);
    place.write("topic.yaml", &manifest());
    broker.until("the removal is cancelled", |it| it.metrics.held.get() == 0).await;
    assert_eq!(backlogs(&broker).await, [0, 1]);
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unquoted_filter_value_stops_a_reload_and_at_a_start_only_its_subscription() {
    let place = Place::new();
    let write = |countries: &str, more: &str| {
        let spec = format!("queueRef: {{name: a}}, filterPolicy: {{country: [{countries}]}}");
        place.write("a.yaml", &[TOPIC, &subscription("direct", &spec), &queue("a", ""), more].concat());
    };
    let is_filter = async |broker: &Running, countries: &str| {
        let filter = MessageFilter::AttributePolicy(format!(r#"{{"country":[{countries}]}}"#));
        broker.service.topics().subscriptions(None).await.unwrap()[0].settings.filter == filter
    };
    write("DE, NO", "");
    let refusal = place.try_start().await.err().expect("a new broker has nothing to keep serving");
    assert!(refusal.contains("spec.filterPolicy.country[1]: NO is read as false"), "{refusal}");

    write("DE", "");
    let broker = place.start().await;
    write("DE, NO", &queue("b", ""));
    listed(&broker.service, &[ProblemKind::FilesRefused]).await;
    assert_eq!(broker.names(), ["a"]);
    broker.end().await;

    let broker = place.start().await;
    assert_eq!(broker.names(), ["a", "b"]);
    assert!(is_filter(&broker, r#""DE""#).await);
    let problem = listed(&broker.service, &[ProblemKind::NotAsDeclared]).await.remove(0);
    assert!(problem.summary.contains("NO is read as false"), "{problem}");

    write("DE, 'NO'", "");
    listed(&broker.service, &[]).await;
    assert!(is_filter(&broker, r#""DE","NO""#).await);
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscription_stays_while_the_one_that_replaces_it_is_refused() {
    let place = Place::new();
    let write = |name: &str, target: &str, countries: &str| {
        let spec = format!("queueRef: {{name: {target}}}, filterPolicy: {{country: [{countries}]}}");
        place
            .write("a.yaml", &[TOPIC, &subscription(name, &spec), &queue("a", ""), &queue("b", "")].concat());
    };
    write("old", "a", "DE");
    place.start().await.end().await;
    write("new", "b", "DE, NO");
    let broker = place.start().await;
    let subscriptions = broker.service.topics().subscriptions(None).await.unwrap();
    assert_eq!(subscriptions.len(), 1);
    assert!(subscriptions[0].settings.target.endpoint() == "a" && !subscriptions[0].is_draining());
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rest_of_a_subscription_applies_while_its_omitted_fields_stay() {
    let place = Place::new();
    let write = |spec: &str| {
        let direct = subscription("direct", &format!("queueRef: {{name: a}}, {spec}"));
        place.write("a.yaml", &[TOPIC, &direct, &queue("a", ""), &queue("dead", "")].concat());
    };
    write(
        "filterPolicy: {country: [DE]}, filterPolicyScope: MessageBody, deadLetter: {queueRef: {name: dead}}",
    );
    place.start().await.end().await;
    write("filterPolicy: {country: [DE, FR]}");
    let broker = place.start().await;
    let settings = broker.service.topics().subscriptions(None).await.unwrap()[0].settings.clone();
    assert_eq!(settings.filter, MessageFilter::BodyPolicy(r#"{"country":["DE","FR"]}"#.into()));
    assert_eq!(settings.dead_letter_queue.as_deref(), Some("dead"));
    listed(&broker.service, &[ProblemKind::NotAsDeclared]).await;
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_file_removes_nothing_and_a_comment_everything() {
    let place = Place::new();
    published(&place).await.end().await;
    place.write("topic.yaml", &manifest().replace("http: ", "deletionPolicy: Delete, http: "));
    place.start().await.end().await;
    place.write("topic.yaml", "");
    let broker = place.start().await;
    assert_eq!((backlogs(&broker).await, broker.metrics.pending.get()), (vec![0, 1], 3));
    place.write("topic.yaml", "# none");
    broker.until("the removal", |it| it.metrics.pending.get() == 0).await;
    assert!(broker.service.topics().all().await.unwrap().is_empty());
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_subscription_drains_and_does_not_hold_up_a_start() {
    let place = Place::new();
    published(&place).await.end().await;
    place.write("topic.yaml", "# none");
    let broker = place.start().await;
    let is_draining =
        async || broker.service.topics().subscriptions(None).await.unwrap().pop().unwrap().is_draining();
    assert_eq!((backlogs(&broker).await, broker.metrics.pending.get()), (vec![1], 2));
    assert!(is_draining().await);
    place.write("topic.yaml", &manifest());
    broker.until("the removal is cancelled", |it| it.metrics.pending.get() == 0).await;
    assert_eq!((backlogs(&broker).await, is_draining().await), (vec![0, 1], false));
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscription_that_cannot_drain_stays_on_its_topic_instead_of_moving() {
    let place = Place::new();
    let broker = published(&place).await;
    let (stop, stopped) = tokio::sync::watch::channel(false);
    let park = |outbox: Outbox, _| {
        let stop = stop.clone();
        async move {
            let leased = outbox.receive(1).await.unwrap().remove(0);
            outbox.give_up(leased, GiveUpReason::RetriesExhausted).await;
            stop.send_replace(true);
        }
    };
    broker.service.clone().run(park, stopped).await;
    broker.end().await;
    place.write("topic.yaml", &manifest().replace("events", "other"));
    let broker = place.start().await;
    assert!(broker.service.topics().publisher("events").await.unwrap().has_subscriptions());
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_publish_reaches_a_subscription_or_its_replacement() {
    let place = Place::new();
    let files = |name| [TOPIC, &subscription(name, &format!("queueRef: {{name: {name}}}"))].concat();
    for name in ["a", "b"] {
        place.write(&format!("{name}.yaml"), &queue(name, ""));
    }
    place.write("topic.yaml", &files("a"));
    let broker = place.start().await;
    place.write("topic.yaml", &files("b"));
    let publish_until_replaced = async {
        while broker
            .service
            .topics()
            .subscriptions(None)
            .await
            .unwrap()
            .iter()
            .all(|it| it.settings.target.endpoint() == "a")
        {
            let message = Publication { body: "body".into(), ..Publication::default() };
            let outcomes = broker
                .service
                .topics()
                .publisher("events")
                .await
                .unwrap()
                .publish(vec![message])
                .await
                .unwrap();
            assert_ne!(outcomes[0].as_ref().map(|it| it.matched), Ok(0));
        }
    };
    timeout(SOON, publish_until_replaced).await.unwrap();
    broker.end().await;
}
