//! No body takes more memory than the budget has, and the largest honest ones fit that of the smallest pod.

use serde_json::{Value, json};

use super::{BY, Broker};
use crate::admin::ROUTES;
use crate::admin::frame::{BODY_BYTES_MAX, PREFIX};

/// Bodies of at most 10 MiB that would take many times as much.
fn costly_bodies() -> [String; 4] {
    let list = |item: &str, count| format!(r#"{{"messages": [{}0]}}"#, item.repeat(count));
    [
        list("{},", 100_000),
        list(r#""","#, 600_000),
        list("[[[[0]]]],", 150_000),
        format!(r#"{{"messages": "{}"}}"#, "\x7f".repeat(8 << 20)),
    ]
}

async fn apply(broker: &Broker, files: impl IntoIterator<Item = (String, String)>) -> (u16, Value) {
    let files = Value::from_iter(files.into_iter().map(|(name, text)| json!({"name": name, "text": text})));
    broker.try_call("POST apply", json!({"files": files, "dryRun": true})).await
}

#[tokio::test]
async fn every_route_refuses_a_costly_body_unread() {
    let (broker, bodies) = (Broker::start(1, true).await, costly_bodies());
    for route in ROUTES.iter() {
        let target = format!("{PREFIX}{}", route.path.replace(['{', '}'], ""));
        let (code, bodies) = match route.body_bytes_max {
            BODY_BYTES_MAX => ("unreadable_body", &bodies[..1]),
            _ => ("over_budget", &bodies[..]),
        };
        for body in bodies {
            let (status, response) = broker.ask_with(route.method, &target, BY, body).await;
            assert_eq!((status, &response["error"]["code"]), (413, &json!(code)), "{} {body:.20}", route.id);
        }
    }
    broker.end().await;
}

#[tokio::test]
async fn aliases_count_across_all_files() {
    let broker = Broker::start(1, true).await;
    let text = format!("a: &a [{}]\nb: [{}]", "0, ".repeat(100), "*a, ".repeat(100));
    let files = |count| (0..count).map(|number| (format!("{number}.yaml"), text.clone()));
    assert_eq!(apply(&broker, files(1)).await.1["error"]["code"], "invalid_manifests");
    assert_eq!(apply(&broker, files(30)).await.1["error"]["code"], "over_budget");
    broker.end().await;
}

#[tokio::test]
async fn problems_do_not_multiply_the_name_of_their_file() {
    let broker = Broker::start(1, true).await;
    let (status, response) = apply(&broker, [("n".repeat(100_000), "1\n---\n".repeat(100))]).await;
    assert_eq!(status, 400);
    assert!(response.to_string().len() < 100_000);
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn large_sends_at_once_are_all_stored() {
    let broker = Broker::start(1, true).await;
    broker.queue("q", |_| ()).await;
    let send = async |count| {
        let messages = vec![json!({"body": {"text": ",{".repeat(1 << 19)}}); count];
        let sent = broker.call_until_admitted("POST queues/q/messages", json!({"messages": messages})).await;
        assert!(sent["results"][count - 1]["sent"].is_object(), "{sent}");
    };
    futures_util::future::join_all([15, 1, 1, 1, 1, 1, 1].map(&send)).await;
    broker.end().await;
}

#[tokio::test]
async fn a_declaration_of_as_many_subscriptions_as_a_broker_has_is_read() {
    let broker = Broker::start(1, true).await;
    let subscription = |number| {
        let object = json!({"namespace": "shop", "name": format!("subscription-{number}")});
        json!({"object": object, "topic": object, "target": {"queue": "orders"}, "format": "Sns"})
    };
    let request = json!({"subscriptions": Value::from_iter((0..10_000).map(subscription))});
    let response = broker.call("POST declare/topics", request).await;
    assert_eq!(response["subscriptions"][9_999]["problem"]["code"], "topic_missing");
    broker.end().await;
}

impl Broker {
    /// On a busy machine, a call may wait for memory in vain.
    async fn call_until_admitted(&self, line: &str, body: Value) -> Value {
        loop {
            match self.try_call(line, body.clone()).await {
                (200, response) => return response,
                (_, refusal) => assert_eq!(refusal["error"]["code"], "busy", "{refusal}"),
            }
        }
    }
}
