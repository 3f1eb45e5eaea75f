//! The archive of a topic: its settings, its replay, and its place in a search and an erase.

use cmq_engine::version::SERVED_SINCE;
use cmq_service::testing::topics::{bodies, message, publish, queue, subscribe};
use cmq_topics::{LEASE, Publication};

use super::places::{place, start, start_on, walk};
use super::*;

fn for_an_hour() -> Value {
    json!({"retentionSeconds": 3_600})
}

async fn create_topic(broker: &Broker, name: &str) {
    let new = json!({"archive": for_an_hour(), "contentBasedDeduplication": name.ends_with(".fifo")});
    broker.call(&format!("PUT topics/{name}"), new).await;
}

async fn count_replay(broker: &Broker, subscription: &str) -> u64 {
    let (mut step, mut found) = (json!({"span": {"fromMs": 0}}), 0);
    loop {
        let counted = broker.call(&format!("POST {subscription}/replay/count"), step.clone()).await;
        found += counted["found"].as_u64().unwrap();
        if counted["cursor"].is_null() {
            return found;
        }
        step["cursor"] = counted["cursor"].clone();
    }
}

#[tokio::test]
async fn an_archive_with_messages_shrinks_or_goes_only_with_consent() {
    let broker = Broker::start(1, true).await;
    assert!(act(&broker, "PUT topics/t").await["archive"].is_null());
    broker.assert_fails("PUT topics/t/archive", json!({"retentionSeconds": 1}), 400, "invalid_body").await;
    broker.call("PUT topics/t/archive", json!({"retentionSeconds": 7_200})).await;
    assert_eq!(broker.call("PUT topics/t/archive", for_an_hour()).await["archive"], for_an_hour());
    publish(&broker.service, "t", message("kept")).await.unwrap();

    let bounded = json!({"retentionSeconds": 3_600, "maxBytes": 1 << 30});
    for less in [json!({"retentionSeconds": 600}), bounded.clone()] {
        broker.assert_fails("PUT topics/t/archive", less, 409, "force=true").await;
    }
    for path in ["topics/t/archive", "topics/t", "topics/t?force=true"] {
        assert_eq!(broker.refused("DELETE", path, BY).await, "409 refused", "{path}");
    }
    let topic = broker.get("topics/t").await;
    assert!(topic["archive"] == for_an_hour() && topic["archived"]["messages"] == 1, "{topic}");

    broker.call("PUT topics/t/archive?force=true", bounded).await;
    broker.call("PUT topics/t/archive", for_an_hour()).await;
    assert!(act(&broker, "DELETE topics/t/archive?force=true").await["archived"].is_null());
    assert_eq!(broker.get("places").await["places"], json!([]));
    act(&broker, "DELETE topics/t").await;
    broker.end().await;
}

#[tokio::test]
async fn a_topic_and_its_archive_go_together_or_not_at_all() {
    let broker = Broker::start(1, true).await;
    create_topic(&broker, "t").await;
    queue(&broker.service, "q", 10).await;
    subscribe(&broker.service, "t", "q", |_| ()).await;
    publish(&broker.service, "t", message("kept")).await.unwrap();
    for query in ["archive=delete", "force=true&archive=refuse", "force=true&archive=delete_if_empty"] {
        assert_eq!(
            broker.refused("DELETE", &format!("topics/t?{query}"), BY).await,
            "409 refused",
            "{query}"
        );
        assert_eq!(broker.get("topics/t").await["archived"]["messages"], 1, "{query}");
    }
    act(&broker, "DELETE topics/t?force=true&archive=delete").await;

    create_topic(&broker, "t").await;
    assert_eq!(broker.get("topics/t").await["archived"]["messages"], 0);
    assert_eq!(broker.refused("DELETE", "topics/t?force=true", BY).await, "409 refused");
    act(&broker, "DELETE topics/t?archive=delete_if_empty").await;
    broker.end().await;
}

#[tokio::test]
async fn an_archive_waits_for_the_end_of_an_upgrade() {
    let (broker, _dir) = start_on(SERVED_SINCE).await;
    act(&broker, "PUT topics/t").await;
    broker.assert_fails("PUT topics/t/archive", for_an_hour(), 409, "upgrade_unfinished").await;
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_delivers_what_it_has_counted_and_nothing_that_is_erased() {
    let [a, b, c] = cluster().await;
    for name in ["t", "t.fifo"] {
        let subscription = format!("topics/{name}/subscriptions/s");
        create_topic(&a, name).await;
        act(&a, &format!("PUT queues/{name}")).await;
        for (text, region) in [("Ada", "eu"), ("Bob", "eu"), ("Cy", "us")] {
            let mut message = with_region(text, region);
            message["group"] = "g".into();
            b.call(&format!("POST topics/{name}/messages"), message).await;
        }
        until(&c, &format!("topics/{name}"), |topic| topic["archived"]["messages"] == 3).await;
        let filter = json!({"attributePolicy": r#"{"region":["eu"]}"#});
        let new = json!({"target": {"queue": name}, "filter": filter, "replay": {"fromMs": 0}});
        assert!(
            c.call(&format!("PUT {subscription}"), new).await["replay"]["span"]["fromMs"].as_u64() > Some(0)
        );
        until(&a, &subscription, |status| status["replay"]["state"] == "Completed").await;
        let mut replayed = bodies(&a.service, name, 2).await;
        replayed.sort();
        assert_eq!(replayed, ["Ada", "Bob"]);
        assert_eq!(count_replay(&b, &subscription).await, 2);

        let (archive, ada) = (place(&c, "archive", name).await, json!({"selection": {"search": "ada"}}));
        assert_eq!(walk(&c, &archive, "erase", ada).await, [1, 1, 0]);
        assert_eq!(count_replay(&c, &subscription).await, 1);
        b.call(&format!("POST {subscription}/replay"), json!({"fromMs": 0})).await;
        until(&b, &subscription, |status| status["replay"]["state"] == "Completed").await;
        assert_eq!(bodies(&a.service, name, 1).await, ["Bob"]);
        assert!(act(&c, &format!("DELETE {subscription}/replay")).await["replay"].is_null());
    }
    end([a, b, c]).await;
}

#[tokio::test]
async fn a_wrong_span_orders_nothing() {
    let broker = Broker::start(1, true).await;
    create_topic(&broker, "t").await;
    subscribe(&broker.service, "t", "s", |_| ()).await;
    let time = 1_800_000_000_000_u64;
    for (span, saying) in [
        (json!({}), "fromMs"),
        (json!({"fromMs": time / 1_000}), "milliseconds"),
        (json!({"fromMs": time, "untilMs": time - 1}), "invalid_body"),
        (json!({"fromMs": 0, "untilMs": time, "endsDelivery": true}), "SNS"),
    ] {
        broker.assert_fails("POST topics/t/subscriptions/s/replay", span, 400, saying).await;
    }
    assert!(broker.get("topics/t/subscriptions/s").await["replay"].is_null());
    broker.end().await;
}

#[tokio::test]
async fn a_search_finds_every_part_of_an_archived_publish_and_nothing_moves_it() {
    let broker = Broker::start(1, true).await;
    create_topic(&broker, "t").await;
    let publication = Publication {
        http_body: Some("for Ada".into()),
        subject: Some("about Bob".into()),
        tags: vec!["Cy".into()],
        ..message("default")
    };
    let id = publish(&broker.service, "t", publication).await.unwrap().id.to_string();
    let archive = place(&broker, "archive", "t").await;
    for (text, found) in [("default", 1), ("ada", 1), ("bob", 1), ("cy", 1), ("nobody", 0)] {
        let step = json!({"selection": {"search": text}});
        assert_eq!(walk(&broker, &archive, "count", step).await, [found, 0, 0], "{text}");
    }
    for action in ["delete", "move", "ready"] {
        broker.assert_fails(&format!("POST places/{archive}/{action}"), json!({}), 409, "replay").await;
    }
    let listed = &broker.get(&format!("places/{archive}/messages?body=full")).await["messages"][0];
    let shown = ["/body/text", "/tags/0", "/publish/subject", "/publish/id"].map(|at| listed.pointer(at));
    assert_eq!(json!(shown), json!(["default", "Cy", "about Bob", id]));
    broker.end().await;
}

#[tokio::test]
async fn an_erase_is_not_settled_while_a_replay_may_have_the_message() {
    let (broker, _dir) = start().await;
    create_topic(&broker, "t").await;
    queue(&broker.service, "q", 10).await;
    subscribe(&broker.service, "t", "q", |_| ()).await;
    publish(&broker.service, "t", message("Ada")).await.unwrap();
    // Without dispatchers, the replay never ends.
    broker.call("POST topics/t/subscriptions/q/replay", json!({"fromMs": 0})).await;
    let listed = until(&broker, "places", |list| list["isSettled"] == true).await;
    assert_eq!(each(&listed["places"], "/kind"), ["archive", "queue"]);
    let of_queue = broker.get("places?queue=q").await;
    assert!(of_queue["unreachable"][2].to_string().contains("A replay can deliver"), "{of_queue}");

    let erase = format!("POST places/{}/erase", place(&broker, "archive", "t").await);
    assert_eq!(broker.call(&erase, json!({})).await["waitMs"], LEASE.as_millis() as u64);
    assert!(broker.call(&erase, json!({})).await["waitMs"].is_null());
    assert_eq!(broker.get("places").await["isSettled"], false);
    broker.service.advance_clock(LEASE).await.unwrap();
    until(&broker, "places", |list| list["isSettled"] == true).await;
    broker.end().await;
}
