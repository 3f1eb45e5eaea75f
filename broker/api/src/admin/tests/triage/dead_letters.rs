//! Which dead letters can go back, and how they are repaired.

use cmq_base::testing::share;
use cmq_service::testing::topics::bodies;

use super::*;

/// Creates `queue`, and lets it give up the messages to `dead`.
pub(super) async fn give_up(broker: &Broker, queue: &str, dead: &str, messages: &[Value]) {
    if broker.service.queues().find(dead).await.is_err() {
        act(broker, &format!("PUT queues/{dead}")).await;
    }
    let spec =
        json!({"maxMessageBytes": 1_024, "deadLetter": {"queueRef": {"name": dead}, "maxReceiveCount": 1}});
    broker.call(&format!("PUT queues/{queue}"), spec).await;
    send(broker, queue, messages).await;
    let (at_once, deadline) = (Some(Duration::ZERO), Instant::now() + SOON);
    while !broker.messages(queue, "").await.is_empty() {
        assert!(Instant::now() < deadline);
        broker.service.queues().receive(queue, 10, at_once, at_once, &mut share()).await.unwrap();
    }
}

/// All steps of a redrive. Returns how many went, and how many stay.
async fn redrive(broker: &Broker, queue: &str, query: &str) -> (u64, u64) {
    let (mut rest, mut done, mut kept) = (String::new(), 0, 0);
    loop {
        let step = act(broker, &format!("POST queues/{queue}/dead-letters/redrive?{query}{rest}")).await;
        (done, kept) = (done + step["done"].as_u64().unwrap(), kept + step["kept"].as_u64().unwrap());
        let Some(cursor) = step["cursor"].as_str() else { return (done, kept) };
        rest = format!("&cursor={cursor}&sent_before={}", step["sentBeforeMs"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_letters_are_grouped_and_only_the_chosen_ones_go_back() {
    let [a, b, c] = cluster().await;
    give_up(&a, "q", "dead", &["eu", "us", "eu", "eu"].map(|region| with_region(region, region))).await;
    send(&a, "dead", &[with_region("stray", "eu")]).await;
    act(&a, "PUT topics/t").await;
    a.call("PUT topics/t/subscriptions/s", json!({"target": {"queue": "q"}, "deadLetterQueue": "dead"}))
        .await;
    for _ in 0..2 {
        a.call("POST topics/t/messages", with_region(&"large".repeat(300), "us")).await;
    }
    let groups = &until(&b, "queues/dead/dead-letters", |report| report["counted"] == 7).await["groups"];
    assert_eq!(json!(each(groups, "/source")), json!(["q", "t/s", null]));
    assert_eq!(each(groups, "/cause"), ["receive_count", "unfit", "none"]);
    assert_eq!(each(groups, "/count"), [4, 2, 1]);
    assert!(each(groups, "/obstacle").iter().map(Value::is_null).eq([true, false, false]));

    let begun = Instant::now();
    assert_eq!(redrive(&c, "dead", "attribute=region=eu&rate=2").await, (3, 1));
    assert!(begun.elapsed() >= Duration::from_millis(1_500));
    assert_eq!(bodies(&a.service, "q", 3).await, ["eu"; 3]);
    assert_eq!(redrive(&c, "dead", "source=.&to=q").await, (1, 0));
    assert_eq!(bodies(&a.service, "q", 1).await, ["stray"]);

    let copy = path_of("dead", &b.messages("dead", "source=t/s").await[0]);
    assert_eq!(
        c.call(&format!("POST {copy}/replace"), json!({"body": {"text": "small"}})).await["to"],
        "t/s"
    );
    assert_eq!(bodies(&a.service, "q", 1).await, ["small"]);
    assert_eq!(redrive(&c, "dead", "cause=unfit").await, (1, 0));
    assert_eq!(act(&b, "POST queues/dead/redrive?rate=7").await["rate"], 7);
    assert_eq!(bodies(&a.service, "q", 1).await, ["us"]);
    end([a, b, c]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_is_never_lost_to_a_refusal_or_to_deduplication() {
    let [a, b, c] = cluster().await;
    let messages = ["1", "2", "3", "4"].map(|body| {
        let mut message = with_region(body, "eu");
        for (name, value) in [("group", "g"), ("deduplicationId", body), ("traceHeader", "Root=1-a")] {
            message[name] = value.into();
        }
        message
    });
    give_up(&a, "q.fifo", "dead.fifo", &messages).await;
    let original = b.messages("dead.fifo", "body=full").await.remove(0);
    let line = format!("POST {}/replace", path_of("dead.fifo", &original));
    b.assert_fails(&line, json!({"body": {"text": "x".repeat(2_000)}}), 409, "refused").await;
    b.assert_fails(&line, json!({"body": {"text": ""}}), 400, "empty").await;
    b.assert_fails(&line, json!({"body": {"text": "x"}, "to": "missing"}), 404, "queue_not_found").await;

    let edit = json!({"body": {"text": "fixed"}});
    let replaced = c.call(&line, edit.clone()).await;
    assert!(replaced["to"] == "q.fifo" && replaced["warning"].is_null(), "{replaced}");
    b.assert_fails(&line, edit.clone(), 404, "message_not_found").await;
    // The same content once more, in its own queue.
    let id = replaced["id"].as_str().unwrap();
    b.call(&format!("POST queues/q.fifo/messages/{id}/replace"), edit.clone()).await;
    let edited = a.messages("q.fifo", "body=full").await.remove(0);
    for kept in ["group", "traceHeader", "attributes"] {
        assert!(edited[kept] == original[kept] && !edited[kept].is_null(), "{kept}");
    }
    assert_eq!(redrive(&c, "dead.fifo", "group=g").await, (3, 0));
    assert_eq!(each(&json!(a.messages("q.fifo", "body=full").await), "/body/text"), ["fixed", "2", "3", "4"]);
    a.receive("q.fifo", 1).await;
    b.assert_fails(&format!("POST {}/replace", path_of("q.fifo", &edited)), edit, 409, "cannot_go").await;
    end([a, b, c]).await;
}

#[tokio::test]
async fn no_dead_letter_overtakes_one_of_its_group_that_is_in_flight() {
    let broker = Broker::start(1, true).await;
    give_up(&broker, "q.fifo", "dead.fifo", &["1", "2", "3"].map(|body| in_group("g", body))).await;
    broker.call("POST queues/dead.fifo/receive", json!({"visibilitySeconds": 3_600})).await;
    assert_eq!(redrive(&broker, "dead.fifo", "source=q.fifo").await, (0, 3));
    give_up(&broker, "other.fifo", "dead.fifo", &[in_group("h", "4")]).await;
    assert_eq!(redrive(&broker, "dead.fifo", "rate=1").await, (1, 1));

    let first = path_of("dead.fifo", &broker.messages("dead.fifo", "").await[0]);
    act(&broker, &format!("POST {first}/return")).await;
    assert_eq!(redrive(&broker, "dead.fifo", "to=q.fifo").await, (3, 0));
    assert_eq!(each(&json!(broker.messages("q.fifo", "body=full").await), "/body/text"), ["1", "2", "3"]);
    broker.end().await;
}

#[tokio::test]
async fn a_redrive_to_the_same_queue_is_refused() {
    let broker = Broker::start(1, true).await;
    for queue in ["a", "a.fifo"] {
        act(&broker, &format!("PUT queues/{queue}")).await;
        let path = format!("queues/{queue}/dead-letters/redrive?to={queue}");
        assert_eq!(broker.refused("POST", &path, BY).await, "409 cannot_go", "{path}");
    }
    broker.end().await;
}
