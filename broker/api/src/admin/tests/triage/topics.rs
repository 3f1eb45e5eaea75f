//! Trying a topic, and finding out why a subscription gets nothing.

use cmq_service::testing::topics::bodies;
use cmq_topics::{MessageFilter, SubscriptionKey, TopicError};

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn every_broker_counts_all_matches_and_names_the_failed_condition() {
    const SUBSCRIPTION: &str = "topics/t/subscriptions/s";
    let [a, b, c] = cluster().await;
    a.queue("q", |_| ()).await;
    act(&a, "PUT topics/t").await;
    let filter = json!({"attributePolicy": r#"{"region":["eu"]}"#});
    b.call(&format!("PUT {SUBSCRIPTION}"), json!({"target": {"queue": "q"}, "filter": filter})).await;
    let result = &c.call("POST topics/t/test", json!({"message": with_region("", "EU")})).await["results"][0];
    assert!(result["subscription"] == "s" && result["matches"] == false, "{result}");
    assert_eq!(
        result["failed"][0]["explanation"],
        r#"Attribute region is "EU", but the filter needs one of ["eu"]."#
    );
    let mut test = json!({"message": with_region("", "eu"), "filter": filter});
    assert_eq!(c.call("POST topics/t/test", test.clone()).await["results"][0]["matches"], true);
    test["filter"] = json!({"bodyPolicy": "{"});
    c.assert_fails("POST topics/t/test", test, 400, "failed to parse JSON").await;

    for (broker, region) in [(&a, "eu"), (&b, "us"), (&c, "us")] {
        broker.call("POST topics/t/messages", with_region("m", region)).await;
    }
    for broker in [&a, &b, &c] {
        until(broker, SUBSCRIPTION, |status| [&status["matched"], &status["filtered"]] == [1, 2]).await;
    }
    assert_eq!(act(&a, &format!("POST {SUBSCRIPTION}/pause")).await["filtered"], 2);
    let change = a.service.topics().update_subscription("t", SubscriptionKey::Name("s"), |settings, _| {
        settings.filter = MessageFilter::All;
        Ok::<_, TopicError>(())
    });
    change.await.unwrap();
    assert_eq!(b.get(SUBSCRIPTION).await["filtered"], 0, "another filter starts anew");
    end([a, b, c]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_is_created_subscribed_paused_and_deleted() {
    let [a, b, c] = cluster().await;
    for name in ["Try", "Try.fifo"] {
        let (topic, target) = (format!("topics/{name}"), json!({"target": {"queue": name}}));
        let (subscription, publish) = (format!("{topic}/subscriptions/s"), format!("POST {topic}/messages"));
        let (subscribe, message) =
            (format!("PUT {subscription}"), json!({"body": {"text": "m"}, "group": "g"}));
        act(&a, &format!("PUT {topic}")).await;
        assert_eq!(b.refused("PUT", &topic, BY).await, "409 topic_exists");
        assert_eq!(each(&c.get("topics?search=tRY").await["topics"], "/name"), [name]);
        b.assert_fails(&subscribe, target.clone(), 404, "queue_not_found").await;
        act(&a, &format!("PUT queues/{name}")).await;
        b.call(&subscribe, target.clone()).await;
        c.assert_fails(&subscribe, target.clone(), 409, "subscription_exists").await;

        act(&c, &format!("POST {subscription}/pause")).await;
        assert_eq!(b.get(&subscription).await["paused"], true);
        a.call(&publish, message.clone()).await;
        until(&b, &format!("{subscription}/messages?state=ready"), |page| page["messages"][0].is_object())
            .await;
        for path in [&subscription, &topic] {
            assert_eq!(b.refused("DELETE", path, BY).await, "409 refused");
        }
        assert!(b.messages(name, "").await.is_empty());
        act(&c, &format!("POST {subscription}/resume")).await;
        assert_eq!(bodies(&a.service, name, 1).await, ["m"]);
        until(&b, &subscription, |status| status["backlog"] == 0).await;
        act(&b, &format!("DELETE {subscription}")).await;

        b.call(&subscribe, target).await;
        act(&c, &format!("POST {subscription}/pause")).await;
        a.call(&publish, message).await;
        let (status, response) = b.ask("DELETE", &format!("/api/v1/{topic}?force=true"), BY).await;
        if status != 200 {
            // On a busy machine, the dispatcher that the pause ended can leave a lease on the copy.
            assert!(response.to_string().contains("first delivers its last messages"), "{response}");
            sleep(cmq_topics::LEASE).await;
            until(&b, "topics", |page| page["topics"] == json!([])).await;
        }
        assert_eq!(c.refused("GET", &topic, "").await, "404 topic_not_found");
        assert_eq!(bodies(&a.service, name, 1).await, ["m"], "the pause ended with the topic");
    }
    end([a, b, c]).await;
}

#[tokio::test]
async fn what_an_object_declares_stays_as_it_is() {
    let broker = Broker::start(1, true).await;
    let (object, target) = (json!({"namespace": "a", "name": "b"}), json!({"queue": "q"}));
    let declared = json!({
        "topics": [{"object": object, "topicName": "t"}],
        "subscriptions": [{"object": object, "topic": object, "target": target}],
    });
    broker.call("POST declare/topics", declared).await;
    for line in [
        "DELETE topics/t?force=true",
        "PUT topics/t/subscriptions/s",
        "POST topics/t/subscriptions/a.b/pause",
        "DELETE topics/t/subscriptions/a.b?force=true",
    ] {
        broker.assert_fails(line, json!({"target": target}), 409, "a/b").await;
    }
    broker.end().await;
}
