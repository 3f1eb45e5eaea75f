//! Access keys that reach only the queues of some namespaces, over a real broker.

mod actions;
mod api3;
mod claims;
mod grants;
mod relations;
mod tenants;
mod topics;
mod waits;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cmq_base::testing::share;
use cmq_cluster::types::Outgoing;
use cmq_declarations::declare::{Leaving, QueueDeclaration, Takeover};
use cmq_engine::attributes::{DeadLetterRule, QueueSettings};
use cmq_engine::catalogue::{DeletionPolicy, Realm};
use cmq_model::QueueDefinition;
use hmac::{Hmac, KeyInit, Mac};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::testing::{Broker, Setup, encode};

const KEYS: &str = "
- {id: AKIDall, secret: s}
- {id: AKIDshop, secret: s, namespaces: [shop]}
- {id: AKIDboth, secret: s, namespaces: [bank, shop]}
- {id: AKIDweb, secret: s, serviceAccount: shop/web}
- {id: AKIDempty, secret: s, namespaces: []}
- id: AKIDblank
  secret: s
  namespaces:
";
const MISSING: &str = "QueueDoesNotExist";

/// A broker on which the teams `shop` and `bank` each have a queue of their name, which takes the dead letters of `TEAM-source`.
/// Nobody declares the queue `free`.
struct Teams {
    broker: Broker,
}

impl Teams {
    async fn start() -> Self {
        let teams = Self { broker: Broker::start(Setup { keys: Some(KEYS), ..Setup::default() }).await };
        for team in ["shop", "bank"] {
            teams.declare(team, team, None).await;
            teams.declare(team, &format!("{team}-source"), Some(team)).await;
        }
        teams.sqs("all", "CreateQueue", json!({"QueueName": "free"})).await.unwrap();
        teams
    }

    /// Also takes the queue from another team.
    async fn declare(&self, team: &str, name: &str, dead_letter_queue: Option<&str>) {
        let object = |name| Realm::Cluster.object(team, name);
        let wanted = QueueDeclaration {
            name: name.into(),
            owner: object(name),
            declarer: None,
            links: Default::default(),
            takeover: Takeover::Realm,
            definition: QueueDefinition {
                deletion_policy: DeletionPolicy::Retain,
                settings: QueueSettings { rewind_seconds: 600, ..QueueSettings::default() },
                dead_letter: dead_letter_queue
                    .map(|name| DeadLetterRule::MaxReceiveCount(1).with_target(name)),
                ..QueueDefinition::default()
            },
        };
        let declared = self
            .broker
            .service
            .declarations()
            .declare_queues(Realm::Cluster, &[wanted], Leaving::Named(&[]))
            .await;
        assert_eq!(declared.problems, []);
    }

    /// Sends so many messages, and gives the receipt handle of one.
    async fn fill(&self, queue: &str, count: usize) -> String {
        let service = &self.broker.service;
        service.queues().send(queue, vec![Outgoing::text("m"); count]).await.unwrap();
        let hidden = Some(std::time::Duration::from_secs(3_600));
        service.queues().receive(queue, 1, None, hidden, &mut share()).await.unwrap().remove(0).receipt_handle
    }

    /// All that a call could change of a queue.
    async fn state(&self, queue: &str) -> String {
        let service = &self.broker.service;
        format!("{:?} {:?}", service.queues().find(queue).await, service.queues().describe_queue(queue).await)
    }

    /// A signed call of SQS; the error is its whole body.
    async fn sqs(&self, key: &str, action: &str, asked: Value) -> Result<Value, String> {
        let target = ("x-amz-target", &*format!("AmazonSQS.{action}"));
        let body = self.signed(key, "sqs", target, &asked.to_string()).await?;
        Ok(serde_json::from_str(&body).unwrap_or_default())
    }

    /// A request with Signature Version 4, and one more header that sorts after `x-amz-date`. Gives the body of the response.
    async fn signed(
        &self,
        key: &str,
        service: &str,
        header: (&str, &str),
        body: &str,
    ) -> Result<String, String> {
        self.signed_by((&format!("AKID{key}"), "s"), service, header, body).await
    }

    /// As [`Teams::signed`], with any id and secret.
    async fn signed_by(
        &self,
        (id, secret): (&str, &str),
        service: &str,
        (name, value): (&str, &str),
        body: &str,
    ) -> Result<String, String> {
        let (stamp, scope) = ("20260101T000000Z", format!("20260101/r/{service}/aws4_request"));
        let names = format!("host;x-amz-date;{name}");
        let hash = |text: &str| base16ct::lower::encode_string(&Sha256::digest(text));
        let host = if self.broker.access.is_open() { "mq.test" } else { "mq.example" };
        let headers = format!("host:{host}\nx-amz-date:{stamp}\n{name}:{value}\n");
        let request = hash(&format!("POST\n/\n\n{headers}\n{names}\n{}", hash(body)));
        let secret =
            scope.split('/').fold(format!("AWS4{secret}").into_bytes(), |secret, part| mac(&secret, part));
        let signature = base16ct::lower::encode_string(&mac(
            &secret,
            &format!("AWS4-HMAC-SHA256\n{stamp}\n{scope}\n{request}"),
        ));
        let request = format!(
            "POST / HTTP/1.1\r\n{}connection: close\r\ncontent-length: {}\r\nauthorization: AWS4-HMAC-SHA256 \
             Credential={id}/{scope}, SignedHeaders={names}, Signature={signature}\r\n\r\n{body}",
            headers.replace('\n', "\r\n"),
            body.len()
        );
        let answer = self.broker.raw(request.as_bytes()).await;
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        if head.starts_with("HTTP/1.1 200") { Ok(body.into()) } else { Err(body.into()) }
    }

    /// A signed call of CMQ; the error is its code and its message.
    async fn cmq(&self, key: &str, action: &str, parameters: &str) -> Result<Value, String> {
        let form = format!("Action={action}&Nonce=1&SecretId=AKID{key}&Timestamp=1&{parameters}");
        let mut sorted = Vec::from_iter(form.split_terminator('&'));
        sorted.sort_unstable();
        let form = sorted.join("&");
        let signature = STANDARD.encode(mac(b"s", &format!("POSTmq.example/v2/index.php?{form}")));
        let answer = self.broker.post(&format!("{form}&Signature={}", encode(&signature))).await;
        if answer["code"] == 0 {
            Ok(answer)
        } else {
            Err(format!("{} {}", answer["code"], answer["message"]))
        }
    }
}

fn mac(secret: &[u8], text: &str) -> Vec<u8> {
    Hmac::<Sha256>::new_from_slice(secret).unwrap().chain_update(text).finalize().into_bytes().to_vec()
}

fn arn(queue: &str) -> String {
    format!("arn:aws:sqs:r:000000000000:{queue}")
}

#[track_caller]
fn assert_refused(answer: Result<Value, String>, with: &str) {
    assert!(answer.as_ref().is_err_and(|error| error.contains(with)), "{with}: {answer:?}");
}
