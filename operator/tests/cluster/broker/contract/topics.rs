//! The simulated broker accepts and refuses the same declarations of topics as the real one.

use cmq_admin::topics::{DeclareTopicsRequest, DeclareTopicsResponse, Outcome, ProblemCode};
use cmq_service::testing::topics::{message, publish};
use serde_json::{Value, json};

use super::real::Real;
use crate::cluster::broker::topics::Topics;

fn problems(response: &DeclareTopicsResponse) -> Vec<Option<ProblemCode>> {
    fn code<T>(outcome: &Outcome<T>) -> Option<ProblemCode> {
        if let Outcome::Problem(problem) = outcome { Some(problem.code) } else { None }
    }
    let withdrawals = response.withdraw_topics.iter().chain(&response.withdraw_subscriptions).map(code);
    withdrawals
        .chain(response.topics.iter().map(code))
        .chain(response.subscriptions.iter().map(code))
        .collect()
}

#[tokio::test]
async fn declarations_and_withdrawals_agree() {
    let object = |namespace: &str, name: &str| json!({ "namespace": namespace, "name": name });
    let topic = |name, subscribers: Value| json!({ "topics": [{ "object": object("shop", name), "topicName": "events", "subscribers": subscribers }] });
    let subscription = |namespace| {
        let (own, topic) = (object(namespace, "billing"), object("shop", "events"));
        json!({ "subscriptions": [{ "object": own, "topic": topic, "target": { "queue": namespace } }] })
    };
    let (Real { broker, client, pod }, mut simulated) = (Real::start().await, Topics::default());
    for request in [
        subscription("shop"),
        topic("events", json!([])),
        topic("rival", json!([])),
        subscription("shop"),
        subscription("bank"),
        topic("events", json!(["bank"])),
        subscription("bank"),
        json!({ "withdrawTopics": [object("shop", "rival")] }),
        json!({ "withdrawSubscriptions": [object("shop", "billing")] }),
        json!({ "withdrawTopics": [object("shop", "events")] }),
        json!({ "withdrawSubscriptions": [object("bank", "billing")] }),
    ] {
        let request: DeclareTopicsRequest = serde_json::from_value(request).unwrap();
        let real = client.declare_topics(&pod, &request).await.unwrap();
        assert_eq!(problems(&real), problems(&simulated.apply(&request)), "{request:?}");
        let listed = client.subscriptions(&pod, None).await.unwrap().subscriptions;
        let owners = listed.iter().map(|row| &row.declared_by.as_ref().unwrap().namespace);
        assert!(owners.eq(simulated.subscriptions.keys().map(|object| &object.namespace)), "{request:?}");
    }
    broker.end().await;
}

#[tokio::test]
async fn withdrawals_with_a_backlog_agree() {
    let object = json!({ "namespace": "shop", "name": "events" });
    let subscription = json!({ "object": object, "topic": object, "target": { "queue": "missing" } });
    let both =
        json!({ "topics": [{ "object": object, "topicName": "events" }], "subscriptions": [subscription] });
    let both = serde_json::from_value(both).unwrap();
    let (Real { broker, client, pod }, mut simulated) = (Real::start().await, Topics::default());
    simulated.statuses.entry("events".into()).or_default().parked = 1;
    for list in ["withdrawSubscriptions", "withdrawTopics"] {
        simulated.apply(&both);
        client.declare_topics(&pod, &both).await.unwrap();
        publish(&broker.service, "events", message("waits")).await.unwrap();
        for policy in ["DeleteIfEmpty", "Delete"] {
            let request =
                json!({ list: [{ "namespace": "shop", "name": "events", "deletionPolicy": policy }] });
            let request = serde_json::from_value(request).unwrap();
            let [real, simulated] =
                [client.declare_topics(&pod, &request).await.unwrap(), simulated.apply(&request)]
                    .map(|response| (problems(&response), response.not_empty.len(), response.dropped));
            assert_eq!(real, simulated, "{list} {policy}");
        }
    }
    broker.end().await;
}

#[tokio::test]
async fn what_needs_or_drops_an_archive_agrees() {
    use ProblemCode::{ArchiveMissing, ConsentRequired};

    let object = json!({ "namespace": "shop", "name": "events" });
    let topic = |seconds: Option<u32>, consents: bool| {
        let archive = seconds.map(|seconds| json!({ "retentionSeconds": seconds }));
        json!({ "topics": [{ "object": object, "topicName": "events", "archive": archive, "mayShortenArchive": consents }] })
    };
    let replay = json!({ "subscriptions": [{ "object": object, "topic": object, "target": { "queue": "q" }, "replay": { "fromMs": 0 } }] });
    let withdrawal = |list: &str, policy: &str| json!({ list: [{ "namespace": "shop", "name": "events", "deletionPolicy": policy }] });
    let (Real { broker, client, pod }, mut simulated) = (Real::start().await, Topics::default());
    let mut check = async |request: Value, expected: Option<ProblemCode>, archived: u64| {
        let request: DeclareTopicsRequest = serde_json::from_value(request).unwrap();
        simulated.archived = archived;
        for response in [client.declare_topics(&pod, &request).await.unwrap(), simulated.apply(&request)] {
            assert_eq!(problems(&response), [expected], "{request:?}: {response:?}");
        }
    };
    check(topic(None, false), None, 0).await;
    check(replay.clone(), Some(ArchiveMissing), 0).await;
    check(topic(Some(86_400), false), None, 0).await;
    check(replay.clone(), None, 0).await;
    check(topic(None, false), Some(ConsentRequired), 0).await;
    check(topic(None, true), None, 0).await;
    check(replay, None, 0).await;
    check(withdrawal("withdrawSubscriptions", "Delete"), None, 0).await;

    check(topic(Some(86_400), false), None, 0).await;
    publish(&broker.service, "events", message("archived")).await.unwrap();
    check(topic(Some(3_600), false), Some(ConsentRequired), 1).await;
    check(withdrawal("withdrawTopics", "DeleteIfEmpty"), Some(ConsentRequired), 1).await;
    check(withdrawal("withdrawTopics", "Delete"), None, 1).await;
    broker.end().await;
}
