//! `POST /api/v1/handover`.

use cmq_admin::{HandoverRequest, HandoverResponse};

use super::declare::{NAME_LENGTH_MAX, check_name};
use super::frame::Need::Operate;
use super::frame::{ApiError, Call, Route};

pub(super) fn routes() -> Vec<Route> {
    vec![Route::new("POST /handover", "handOver", Operate, hand_over).body::<HandoverRequest>().about(
        "Make a renamed object the owner of what its predecessor declared. Call this in place of \
         the withdrawal, and then declare the successor.",
    )]
}

async fn hand_over(call: Call) -> Result<HandoverResponse, ApiError> {
    let request: HandoverRequest = call.json(r#"{"kind", "namespace", "from", "to"}"#)?;
    check_name("the body", "to", &request.to, NAME_LENGTH_MAX)?;
    Ok(HandoverResponse { changed: call.service()?.declarations().hand_over(&request).await? })
}

#[cfg(test)]
mod tests {
    use cmq_service::testing::topics::{message, publish};
    use serde_json::{Value, json};

    use crate::admin::testing::{BY, Broker};

    async fn post(broker: &Broker, path: &str, body: Value) -> (u16, Value) {
        broker.ask_with("POST", &format!("/api/v1/{path}"), BY, &body.to_string()).await
    }

    fn object(name: &str) -> Value {
        json!({"namespace": "shop", "name": name})
    }

    fn topic_objects(name: &str) -> Value {
        let target = json!({"http": {"url": "http://127.0.0.1:1/"}});
        json!({
            "topics": [{"object": object(name), "topicName": "t"}],
            "subscriptions": [{"object": object(name), "topic": object(name), "target": target}],
        })
    }

    #[tokio::test]
    async fn only_the_owner_changes() {
        let broker = Broker::start(1, true).await;
        let spec = json!({
            "queueName": "q", "deadLetter": {"queueRef": {"name": "dead"}, "maxReceiveCount": 3},
            "grants": [{"serviceAccount": "worker", "rights": ["receive"]}],
        });
        let queue = |name, spec| json!({"namespace": "shop", "name": name, "spec": spec});
        post(&broker, "declare", json!({"queues": [queue("dead", json!({})), queue("old", spec)]})).await;
        let (_, declared) = post(&broker, "declare/topics", topic_objects("old")).await;
        publish(&broker.service, "t", message("waits")).await.unwrap();
        let before = broker.service.queues().all().pop().unwrap();

        let request = |kind, to| json!({"kind": kind, "namespace": "shop", "from": "old", "to": to});
        assert_eq!(post(&broker, "handover", request("Queue", "dead")).await.0, 400);
        assert_eq!(post(&broker, "handover", request("Queue", "")).await.0, 400);
        for kind in ["Queue", "Topic", "Subscription"] {
            for changed in [true, false] {
                let response = post(&broker, "handover", request(kind, "new")).await;
                assert_eq!(response, (200, json!({"changed": changed})), "{kind}");
            }
        }

        let after = broker.service.queues().all().pop().unwrap();
        assert_eq!(
            (after.id, &after.attributes, &after.labels),
            (before.id, &before.attributes, &before.labels)
        );
        assert_eq!(&*after.owner.as_ref().unwrap().object.name, "new");
        let (_, again) = post(&broker, "declare/topics", topic_objects("new")).await;
        let [old, new] = [&declared, &again].map(|response| &response["subscriptions"][0]["done"]);
        assert_eq!((&new["arn"], &new["backlog"]), (&old["arn"], &json!(1)), "{again}");
        broker.end().await;
    }
}
