//! Selections in every place: erase, delete, undo, move and make ready.

use cmq_engine::version::{ENGINE_VERSIONS, SERVED_SINCE};
use cmq_replication::driver::Config;
use cmq_service::testing::topics::{message, publish, queue, subscribe, topic};
use cmq_topics::{Format, Publication};
use tempfile::TempDir;

use super::dead_letters::give_up;
use super::*;

/// A broker with three shards and a manual clock.
pub(super) async fn start_on(engine: u32) -> (Broker, TempDir) {
    let dir = TempDir::new().unwrap();
    let config = Config { is_clock_manual: true, engines: 1..=engine, ..Config::standalone(3, (1, [7; 32])) };
    let node = TestNode::start_as(dir.path(), config, Rules::default()).await;
    node.service.triage().set_undo_time(Duration::from_hours(24));
    (Broker::on(node, Console::new(Settings::default())).await, dir)
}

pub(super) async fn start() -> (Broker, TempDir) {
    start_on(*ENGINE_VERSIONS.end()).await
}

/// The id of a place, once it holds messages.
pub(super) async fn place(broker: &Broker, kind: &str, name: &str) -> String {
    let find = |list: &Value| {
        let found = list["places"].as_array()?.iter().find(|it| it["kind"] == kind && it["name"] == name);
        Some(found?["id"].as_str()?.to_owned())
    };
    find(&until(broker, "places", |list| find(list).is_some()).await).unwrap()
}

/// All steps in one place. Returns how many messages were found, done and kept.
pub(super) async fn walk(broker: &Broker, place: &str, action: &str, mut step: Value) -> [u64; 3] {
    let mut sums = [0; 3];
    loop {
        let stepped = broker.call(&format!("POST places/{place}/{action}"), step.clone()).await;
        for (sum, field) in sums.iter_mut().zip(["found", "done", "kept"]) {
            *sum += stepped[field].as_u64().unwrap();
        }
        if stepped["cursor"].is_null() {
            return sums;
        }
        (step["cursor"], step["horizon"]) = (stepped["cursor"].clone(), stepped["horizon"].clone());
    }
}

async fn texts(broker: &Broker, queue: &str) -> Vec<Value> {
    each(&json!(broker.messages(queue, "body=full&limit=100").await), "/body/text")
}

async fn consume(broker: &Broker, queue: &str) {
    let mut handles = Vec::new();
    while !broker.messages(queue, "state=ready").await.is_empty() {
        handles.extend(broker.receive(queue, 10).await.into_iter().map(|it| it.receipt_handle));
    }
    broker.call(&format!("POST queues/{queue}/acknowledge"), json!({"receiptHandles": handles})).await;
}

/// Leaves a message about "Ada" and one about "Bob" in a place of each kind.
async fn fill_every_place(broker: &Broker) {
    let (service, both) = (&broker.service, ["Ada Lovelace", "Bob"]);
    let bodies = both.map(str::as_bytes);
    broker.queue("expired", |it| it.settings.retention_seconds = 60).await;
    broker.send("expired", &bodies, None).await;
    service.advance_clock(Duration::from_secs(61)).await.unwrap();
    broker.queue("history", |it| it.settings.rewind_seconds = 3_600).await;
    for name in ["discarded", "purged"] {
        broker.queue(name, |_| ()).await;
    }
    for name in ["history", "discarded", "purged"] {
        broker.send(name, &bodies, None).await;
    }
    consume(broker, "history").await;
    walk(broker, &place(broker, "queue", "discarded").await, "delete", json!({})).await;
    act(broker, "POST queues/purged/purge").await;
    give_up(broker, "source", "dead", &both.map(|name| with_region(name, "eu"))).await;

    topic(service, "t").await;
    queue(service, "small", 10).await;
    subscribe(service, "t", "small", |it| it.format = Format::Sns).await;
    subscribe(service, "t", "waits", |_| ()).await;
    act(broker, "POST topics/t/subscriptions/waits/pause").await;
    let (stop, stopped) = tokio::sync::watch::channel(false);
    let dispatchers = tokio::spawn(service.clone().run(|_, _| async {}, stopped));
    for name in both {
        publish(service, "t", message(&format!("{name}{}", ".".repeat(5_000)))).await.unwrap();
    }
    until(broker, "topics/t/subscriptions/small", |it| it["parked"] == 2 && it["backlog"] == 0).await;
    stop.send_replace(true);
    dispatchers.await.unwrap();

    // Without dispatchers, these stay in the topic. Only decoding finds the names.
    topic(service, "t.fifo").await;
    subscribe(service, "t.fifo", "later", |_| ()).await;
    for encoded in ["eyJuYW1lIjoiQWRhIExvdmVsYWNlIn0=", "eyJuYW1lIjoiQm9iIEZyYW5rc3RvbiJ9"] {
        publish(service, "t.fifo", Publication { group: Some("g".into()), ..message(encoded) })
            .await
            .unwrap();
    }
}

#[tokio::test]
async fn an_erased_message_is_in_no_place_and_nothing_brings_it_back() {
    let (broker, _dir) = start().await;
    fill_every_place(&broker).await;
    place(&broker, "expired", "expired").await;
    let listed = broker.get("places").await;
    let (places, kinds) = (&listed["places"], each(&listed["places"], "/kind"));
    assert_eq!(kinds, ["topic", "backlog", "parked", "queue", "history", "trash", "expired", "discarded"]);
    assert_eq!(listed["isSettled"], true);

    broker.send("dead", &[b"Ada Lovelace, after the confirmation"], None).await;
    let step = json!({"selection": {"search": "ada lovelace"}, "horizon": listed["horizon"]});
    for (id, kind) in each(places, "/id").iter().zip(&kinds) {
        let id = id.as_str().unwrap();
        assert_eq!(walk(&broker, id, "count", step.clone()).await, [1, 0, 0], "{kind}");
        let erased = broker.call(&format!("POST places/{id}/erase"), step.clone()).await;
        assert!(erased["done"] == 1 && erased["cursor"].is_null(), "{kind}: {erased}");
        // No dispatcher has the copies of a paused subscription.
        assert_eq!(erased["waitMs"].is_u64(), kind == "topic", "{kind}");
        assert_eq!(walk(&broker, id, "count", step.clone()).await, [0; 3], "{kind}");
    }
    assert_eq!(each(&broker.get("places").await["places"], "/messages"), [1, 1, 1, 2, 1, 1, 1, 1]);

    let entry = &broker.get("trash").await["entries"][0]["id"];
    act(&broker, &format!("POST trash/{entry}/undo")).await;
    act(&broker, "POST queues/dead/redrive").await;
    let kept = broker.get(&format!("places/{}/messages", place(&broker, "history", "history").await)).await;
    broker
        .service
        .queues()
        .rewind_queue("history", kept["messages"][0]["sentMs"].as_u64().unwrap() / 1_000)
        .await
        .unwrap();
    for name in ["expired", "discarded"] {
        assert_eq!(walk(&broker, &place(&broker, name, name).await, "move", json!({})).await, [1, 1, 0]);
    }
    for name in ["purged", "source", "history", "expired", "discarded"] {
        place(&broker, "queue", name).await;
        assert_eq!(texts(&broker, name).await, ["Bob"], "{name}");
    }
    broker.end().await;
}

#[tokio::test]
async fn an_erase_finds_the_copies_that_are_made_after_its_horizon() {
    let (broker, _dir) = start().await;
    topic(&broker.service, "t").await;
    queue(&broker.service, "q", 10).await;
    subscribe(&broker.service, "t", "q", |_| ()).await;
    let step = json!({"horizon": broker.get("places").await["horizon"]});
    publish(&broker.service, "t", message("late")).await.unwrap();
    let id = place(&broker, "queue", "q").await;
    assert_eq!(walk(&broker, &id, "delete", step.clone()).await, [0; 3]);
    assert_eq!(walk(&broker, &id, "erase", step).await, [1, 1, 0]);
    broker.end().await;
}

#[tokio::test]
async fn expired_fifo_messages_come_back_in_order_until_the_trash_is_emptied() {
    let (broker, _dir) = start().await;
    broker.call("PUT queues/q.fifo", json!({"retentionSeconds": 60})).await;
    send(&broker, "q.fifo", &["a1", "b1", "a2", "b2", "a3"].map(|body| in_group(&body[..1], body))).await;
    let ids = each(&json!(broker.messages("q.fifo", "group=a").await), "/id");
    let expire = async || {
        broker.service.advance_clock(Duration::from_secs(61)).await.unwrap();
        until(&broker, "queues/q.fifo/messages", |list| list["messages"] == json!([])).await;
        place(&broker, "expired", "q.fifo").await
    };
    let expired = expire().await;
    let listed = &broker.get(&format!("places/{expired}/messages?group=b&body=full")).await["messages"];
    assert_eq!(each(listed, "/body/text"), ["b1", "b2"]);
    assert!(listed[0]["state"] == "expired" && listed[0]["removedMs"].is_u64(), "{listed}");

    assert_eq!(walk(&broker, &expired, "move", json!({"selection": {"group": "a"}})).await, [3, 3, 0]);
    assert_eq!(texts(&broker, "q.fifo").await, ["a1", "a2", "a3"]);
    assert_eq!(each(&json!(broker.messages("q.fifo", "group=a").await), "/id"), ids);
    expire().await;
    assert_eq!(act(&broker, "DELETE trash").await["messages"], 5);
    assert_eq!(broker.get("places").await["places"], json!([]));
    broker.end().await;
}

#[tokio::test]
async fn a_move_to_another_fifo_queue_keeps_each_group_in_order() {
    let (broker, _dir) = start().await;
    for name in ["from.fifo", "plain"] {
        act(&broker, &format!("PUT queues/{name}")).await;
    }
    broker.call("PUT queues/to.fifo", json!({"maxMessageBytes": 1_024})).await;
    let large = "x".repeat(2_000);
    let messages = [("a", "a1"), ("a", "a2"), ("a", "a3"), ("b", "b1"), ("b", &large), ("b", "b3")];
    send(&broker, "from.fifo", &messages.map(|(group, body)| in_group(group, body))).await;
    let (from, to) = (place(&broker, "queue", "from.fifo").await, json!({"to": "to.fifo"}));
    assert_eq!(walk(&broker, &from, "move", to.clone()).await, [6, 4, 2]);
    let mut moved = texts(&broker, "to.fifo").await;
    moved.sort_by_key(|text| text.to_string().contains('b'));
    assert_eq!(moved, ["a1", "a2", "a3", "b1"]);

    assert_eq!(walk(&broker, &from, "move", json!({"to": "plain"})).await, [2, 2, 0]);
    broker.send("plain", &[b"without a group"], None).await;
    let step = json!({"to": "to.fifo", "selection": {"contains": "group"}});
    let stepped =
        broker.call(&format!("POST places/{}/move", place(&broker, "queue", "plain").await), step).await;
    assert!(
        stepped["kept"] == 1 && stepped["obstacle"].to_string().contains("no message group"),
        "{stepped}"
    );
    broker.end().await;
}

#[tokio::test]
async fn one_step_takes_more_messages_than_a_page_shows() {
    let broker = Broker::start(1, true).await;
    broker.queue("q", |_| ()).await;
    broker.send("q", &[&b"m"[..]; 1_100], None).await;
    let line = format!("POST places/{}/delete", place(&broker, "queue", "q").await);
    let first = broker.call(&line, json!({})).await;
    assert_eq!(first["done"], 1_024);
    assert_eq!(broker.call(&line, json!({"cursor": first["cursor"]})).await["done"], 76);
    broker.end().await;
}

#[tokio::test]
async fn both_engine_versions_delete_move_and_make_ready() {
    for engine in [SERVED_SINCE, *ENGINE_VERSIONS.end()] {
        let (broker, _dir) = start_on(engine).await;
        give_up(&broker, "q.fifo", "dead.fifo", &["1", "2", "3", "4"].map(|body| in_group("g", body))).await;
        act(&broker, "PUT queues/other.fifo").await;
        let dead = place(&broker, "queue", "dead.fifo").await;
        let ids = each(&json!(broker.messages("dead.fifo", "").await), "/id");
        assert_eq!(walk(&broker, &dead, "delete", json!({"selection": {"id": ids[1]}})).await, [1, 1, 0]);
        broker.receive("dead.fifo", 1).await;
        assert_eq!(walk(&broker, &dead, "move", json!({})).await, [3, 0, 3]);
        assert_eq!(walk(&broker, &dead, "ready", json!({})).await, [1, 1, 0]);
        assert_eq!(walk(&broker, &dead, "move", json!({"selection": {"ids": ids[..3]}})).await, [2, 2, 0]);
        assert_eq!(walk(&broker, &dead, "move", json!({"to": "other.fifo"})).await, [1, 1, 0]);
        assert_eq!(texts(&broker, "q.fifo").await, ["1", "3"]);
        assert_eq!(texts(&broker, "other.fifo").await, ["4"]);

        broker.queue("later", |_| ()).await;
        broker.send("later", &[b"m"], Some(Duration::from_mins(10))).await;
        let later = place(&broker, "queue", "later").await;
        assert_eq!(walk(&broker, &later, "ready", json!({})).await, [1, 1, 0]);
        assert_eq!(broker.receive("later", 1).await.len(), 1);
        if engine == SERVED_SINCE {
            broker
                .assert_fails(&format!("POST places/{later}/erase"), json!({}), 409, "cmq upgrade finish")
                .await;
        }
        broker.end().await;
    }
}

#[tokio::test]
async fn a_wrong_selection_takes_nothing_and_is_not_repeated() {
    let broker = Broker::start(1, false).await;
    broker.queue("q", |_| ()).await;
    broker.send("q", &[b"m"], None).await;
    let id = place(&broker, "queue", "q").await;
    for (selection, code) in [
        (json!({"ids": []}), "invalid_body"),
        (json!({"ids": ["secret"]}), "invalid_body"),
        (json!({"group": ""}), "invalid_body"),
        (json!({"serach": "secret"}), "invalid_body"),
        (json!({"state": "secret"}), "invalid_body"),
        (json!({"search": "secret".repeat(100)}), "invalid_body"),
        (json!({"sentBeforeMs": 1_700_000_000}), "invalid_body"),
        (json!({"search": "secret"}), "bodies_off"),
    ] {
        let (_, response) =
            broker.try_call(&format!("POST places/{id}/delete"), json!({"selection": selection})).await;
        assert!(response["error"]["code"] == code && !response.to_string().contains("secret"), "{response}");
    }
    broker.assert_fails(&format!("POST places/{id}/erase"), json!({}), 403, "bodies_off").await;
    broker.assert_fails("POST places/q/delete", json!({}), 400, "invalid_parameter").await;
    assert_eq!(broker.messages("q", "").await.len(), 1);
    broker.end().await;
}
