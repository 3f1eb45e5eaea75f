//! What each team uses, and who else uses its topics.

use super::*;

#[tokio::test]
async fn usage_is_summed_by_team_and_a_team_sees_only_its_own() {
    let teams = Teams::start(false).await;
    let traffic = async || each(&teams.broker.get("quotas").await["namespaces"], "/traffic");
    // The one message of each team has entered its queue, and then its dead-letter queue.
    let before = json!({"entered": 2, "consumed": 0});
    assert_eq!(traffic().await, [before.clone(), before.clone()]);

    teams.broker.send("shop", &[b"a", b"b"], None).await;
    let received = teams.as_shop("POST queues/shop/receive", r#"{"max": 1}"#).await.1;
    let handles = json!({"receiptHandles": each(&received["messages"], "/receiptHandle")});
    teams.as_shop("POST queues/shop/acknowledge", &handles.to_string()).await;
    teams.as_shop("POST queues/shop/purge", "").await;
    let after = json!({"entered": 4, "consumed": 1});
    assert_eq!(traffic().await, [before, after.clone()]);

    let own = teams.as_shop("GET quotas", "").await.1;
    assert_eq!(each(&own["namespaces"], "/namespace"), ["shop"]);
    let own = &own["namespaces"][0];
    assert_eq!(json!([own["queues"]["used"], own["topics"], own["traffic"]]), json!([2, 1, after]));
    teams.end().await;
}

/// Lets `guest` subscribe an endpoint to the topic of `owner`. All that must stay hidden has the word `classified`.
pub(super) async fn subscribe_guest(teams: &Teams, owner: &str, guest: &str) {
    let object = json!({"namespace": owner, "name": owner});
    let topic = json!({"object": object, "topicName": owner, "subscribers": [guest]});
    let http = json!({"url": "http://127.0.0.1:1/classified", "authorization": "classified"});
    let hook =
        json!({"object": {"namespace": guest, "name": "hook"}, "topic": object, "target": {"http": http}});
    teams.broker.call("POST declare/topics", json!({"topics": [topic], "subscriptions": [hook]})).await;
}

#[tokio::test]
async fn the_owner_of_a_topic_sees_who_subscribes_and_reaches_nothing_of_it() {
    let teams = Teams::start(false).await;
    subscribe_guest(&teams, "shop", "bank").await;
    publish(&teams.broker.service, "shop", message("classified")).await.unwrap();
    let described = teams.as_shop("GET topics/shop", "").await.1;
    assert_eq!(
        described["otherSubscriptions"],
        json!([{"namespace": "bank", "object": "hook", "pushes": true, "state": "ok", "backlog": 1}])
    );
    assert!(!described.to_string().contains("classified"), "{described}");

    let listed = teams.as_shop("GET topics/shop/subscriptions", "").await.1;
    assert_eq!(each(&listed["subscriptions"], "/name"), ["shop.shop"]);
    for (method, rest) in [("GET", ""), ("GET", "/messages"), ("GET", "/parked"), ("POST", "/parked/redrive")]
    {
        let line = format!("{method} topics/shop/subscriptions/bank.hook{rest}");
        assert_eq!(teams.as_shop(&line, "").await.0, "subscription_not_found", "{line}");
    }

    let closed = json!({"object": {"namespace": "shop", "name": "shop"}, "topicName": "shop"});
    teams.broker.call("POST declare/topics", json!({"topics": [closed]})).await;
    let described = teams.as_shop("GET topics/shop", "").await.1;
    assert_eq!(each(&described["otherSubscriptions"], "/state"), ["not_admitted"]);
    teams.end().await;
}

#[tokio::test]
async fn a_subscriber_learns_nothing_of_the_other_subscribers() {
    let teams = Teams::start(false).await;
    subscribe_guest(&teams, "bank", "shop").await;
    let (outcome, described) = teams.as_shop("GET topics/bank", "").await;
    assert!(outcome == "200" && described.get("otherSubscriptions").is_none(), "{described}");
    // The platform has all subscriptions in its lists.
    assert!(teams.broker.get("topics/bank").await.get("otherSubscriptions").is_none());
    teams.end().await;
}
