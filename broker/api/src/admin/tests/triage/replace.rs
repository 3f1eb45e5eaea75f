//! Edits that meet a consumer or another edit, and those of a subscription's dead letters.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use cmq_admin::triage::Replaced;
use cmq_cluster::types::{IfInUse, MessageId};
use cmq_cluster::walk::TriageError;
use cmq_service::testing::topics::bodies;
use cmq_triage::MessageName;
use futures_util::future::maybe_done;

use super::*;

async fn edit(
    broker: &Broker,
    queue: &str,
    message: &Value,
    body: &'static str,
) -> Result<Replaced, TriageError> {
    let name = MessageName::Id(MessageId(message["id"].as_str().unwrap().parse().unwrap()));
    broker.service.triage().replace_message(queue, name, body.into(), None, None).await
}

/// A broker where `t.fifo/s` delivers to `q.fifo`, and gives up to `dead.fifo`.
async fn with_subscription() -> Broker {
    let broker = Broker::start(1, true).await;
    tokio::spawn(broker.service.clone().run(|_, _| async {}, broker.stop.subscribe()));
    broker.call("PUT queues/q.fifo", json!({"maxMessageBytes": 1_024})).await;
    act(&broker, "PUT queues/dead.fifo").await;
    act(&broker, "PUT topics/t.fifo").await;
    let subscription = json!({"target": {"queue": "q.fifo"}, "deadLetterQueue": "dead.fifo"});
    broker.call("PUT topics/t.fifo/subscriptions/s", subscription).await;
    broker
}

async fn unfit_copy(broker: &Broker, number: usize) -> Value {
    let mut message = in_group("g", &"x".repeat(2_000));
    message["deduplicationId"] = number.to_string().into();
    broker.call("POST topics/t.fifo/messages", message).await;
    until(broker, "queues/dead.fifo/messages", |page| page["messages"] != json!([])).await["messages"][0]
        .take()
}

#[tokio::test]
async fn a_consumer_keeps_an_original_that_it_receives_during_the_edit() {
    let (broker, deadline) = (Broker::start(1, true).await, Instant::now() + SOON);
    // The receive comes one step of the edit later each time, until it falls between the read and the removal.
    for round in 0.. {
        assert!(Instant::now() < deadline);
        let queue = format!("q{round}.fifo");
        broker.call(&format!("PUT queues/{queue}"), json!({"visibilityTimeoutSeconds": 3_600})).await;
        send(&broker, &queue, &[in_group("g", "original")]).await;
        let original = broker.messages(&queue, "").await.remove(0);
        let mut editing = pin!(maybe_done(edit(&broker, &queue, &original, "edit")));
        let mut steps = 0..round % 16;
        poll_fn(|context| steps.next().map_or(Poll::Ready(()), |_| editing.as_mut().poll(context))).await;
        let received = broker.receive(&queue, 1).await[0].id.0.to_string();
        editing.as_mut().await;
        match editing.take_output().unwrap() {
            Err(error) => {
                assert!(matches!(error, TriageError::CannotGo), "{error}")
            }
            Ok(replaced) if original["id"] != received => assert_eq!(replaced.warning, None),
            Ok(replaced) => {
                assert!(replaced.warning.unwrap().contains("received the original"));
                assert_eq!(each(&json!(broker.messages(&queue, "").await), "/state"), ["in_flight", "ready"]);
                break;
            }
        }
    }
    broker.end().await;
}

#[tokio::test]
async fn each_acknowledged_edit_of_a_fifo_copy_arrives() {
    let (broker, deadline) = (with_subscription().await, Instant::now() + SOON);
    // Until both edits read the original before one deletes it.
    for round in 0.. {
        assert!(Instant::now() < deadline);
        let (copy, texts) = (unfit_copy(&broker, round).await, ["e1", "e2"]);
        let outcomes = join_all(texts.map(|text| edit(&broker, "dead.fifo", &copy, text))).await;
        let stored =
            Vec::from_iter(texts.into_iter().zip(outcomes).filter_map(|(text, it)| it.ok().and(Some(text))));
        let mut arrived = bodies(&broker.service, "q.fifo", stored.len()).await;
        arrived.sort();
        assert_eq!(arrived, stored);
        if stored == texts {
            break;
        }
    }
    broker.end().await;
}

#[tokio::test]
async fn an_edited_copy_must_fit_its_target_and_has_no_origin_in_another_queue() {
    let broker = with_subscription().await;
    let line = format!("POST {}/replace", path_of("dead.fifo", &unfit_copy(&broker, 0).await));
    let obstacle =
        async || broker.get("queues/dead.fifo/dead-letters").await["groups"][0]["obstacle"].to_string();
    assert!(obstacle().await.contains("does not fit"));
    broker.assert_fails(&line, json!({"body": {"text": "x".repeat(1_500)}}), 409, "refused").await;
    broker.service.queues().delete_queue("q.fifo", IfInUse::Refuse).await.unwrap();
    assert!(obstacle().await.contains("is missing"));
    broker.assert_fails(&line, json!({"body": {"text": "x"}}), 409, "cannot_go").await;

    act(&broker, "PUT queues/other.fifo").await;
    broker.call(&line, json!({"body": {"text": "x"}, "to": "other.fifo"})).await;
    let moved = broker.messages("other.fifo", "body=full").await.remove(0);
    assert!(moved["origin"].is_null(), "{moved}");
    assert_eq!(edit(&broker, "other.fifo", &moved, "y").await.unwrap().to, "other.fifo");
    broker.end().await;
}

#[tokio::test]
async fn the_dead_letter_of_a_subscription_is_marked_in_its_dead_letter_queue() {
    let broker = with_subscription().await;
    unfit_copy(&broker, 0).await;
    let history = until(&broker, "history?queue=dead.fifo", |history| history["marks"] != json!([])).await;
    assert_eq!(each(&history["marks"], "/kind"), ["dead_lettered"]);
    assert_eq!(broker.get("history?queue=q.fifo").await["marks"], json!([]));
    broker.end().await;
}
