//! Calls of API 3.0 with the keys of teams.

use super::*;
use crate::cmq::v3::ACTIONS;

impl Teams {
    /// A signed call. The response is without its request id; the error is the whole object.
    pub(super) async fn api3(&self, key: &str, action: &str, fields: Value) -> Result<Value, String> {
        let version = ACTIONS.iter().find(|known| known.name == action).unwrap().version;
        let (body, scope, names) =
            (fields.to_string(), "1970-01-01/tdmq/tc3_request", "content-type;host;x-tc-action");
        let hash = |text: &str| base16ct::lower::encode_string(&Sha256::digest(text));
        let headers = format!("content-type:application/json\nhost:mq.example\nx-tc-action:{action}\n");
        let request = hash(&format!("POST\n/\n\n{}\n{names}\n{}", headers.to_lowercase(), hash(&body)));
        let secret = scope.split('/').fold(b"TC3s".to_vec(), |secret, part| mac(&secret, part));
        let signature =
            base16ct::lower::encode_string(&mac(&secret, &format!("TC3-HMAC-SHA256\n1\n{scope}\n{request}")));
        let request = format!(
            "POST / HTTP/1.1\r\n{}x-tc-version: {version}\r\nx-tc-timestamp: 1\r\nconnection: close\r\ncontent-length: {}\r\n\
             authorization: TC3-HMAC-SHA256 Credential=AKID{key}/{scope}, SignedHeaders={names}, Signature={signature}\r\n\r\n{body}",
            headers.replace('\n', "\r\n"),
            body.len()
        );
        let answer = self.broker.raw(request.as_bytes()).await;
        let mut answer: Value = serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap();
        let mut response = answer["Response"].take();
        response["RequestId"].take();
        response.get("Error").map(Value::to_string).map_or(Ok(response), Err)
    }

    /// Fields with which any action does its work.
    pub(super) fn api3_fields(&self, action: &str, queue: &str, topic: &str) -> Value {
        let named_by = if action == "UnbindCmqDeadLetter" { "SourceQueueName" } else { "QueueName" };
        json!({
            named_by: queue, "TopicName": topic, "SubscriptionName": "s", "Protocol": "queue", "Endpoint": "shop",
            "MsgContent": "m", "Trace": true, "StartConsumeTime": self.broker.service.cluster().clock().0 - 60_000,
        })
    }
}

#[tokio::test]
async fn no_action_reaches_what_is_foreign() {
    let teams = Teams::start().await;
    let call = async |key: &str, action: &str, name: &str| {
        teams.api3(key, action, teams.api3_fields(action, name, name)).await
    };
    for action in ["SendCmqMsg", "CreateCmqTopic", "CreateCmqSubscribe"] {
        call("all", action, "bank").await.unwrap();
    }
    let before = teams.state("bank").await;
    for action in &ACTIONS {
        assert_eq!(
            call("shop", action.name, "bank").await,
            call("shop", action.name, "none").await,
            "{action:?}"
        );
    }
    assert_eq!(teams.state("bank").await, before);
    assert_eq!(teams.broker.service.topics().subscriptions(Some("bank")).await.unwrap().len(), 1);
    for (key, count) in [("all", 1), ("shop", 0)] {
        let fields = json!({"QueryType": "queue", "QueueName": "shop"});
        assert_eq!(
            teams.api3(key, "DescribeCmqSubscriptionDetail", fields).await.unwrap()["TotalCount"],
            count
        );
    }
}
