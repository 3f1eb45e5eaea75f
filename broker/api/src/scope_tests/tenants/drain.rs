//! The key by which `staging` drains a queue of `prod`.

use cmq_admin::moving::SourceKey;
use cmq_admin::topics::Secret;
use cmq_base::testing::SOON;

use super::*;

pub(super) const SECRET: &str = "the-first-made-up-secret-of-a-drain-key";
const OTHER_SECRET: &str = "the-second-made-up-secret-of-a-drain-key";
const UNKNOWN: &str = "InvalidClientTokenId";

impl Site {
    async fn open() -> Self {
        let broker = Broker::open().await;
        let admin = serve_admin(&broker, Console::new(Settings::default())).await;
        let dir = tempfile::tempdir().unwrap();
        Self { service: broker.service.clone(), teams: Teams { broker }, admin, dir }
    }

    /// Declares a queue of `prod` that agrees to be drained.
    pub(super) async fn agree(&self, name: &str, mut spec: Value, secret: &str) {
        spec["drainTo"] = object("staging", "next");
        let item = json!({"namespace": "prod", "name": name, "spec": spec, "drainSecret": secret});
        assert_eq!(self.post("declare", json!({"queues": [item]})).await["problems"], json!([]));
    }

    async fn drain(&self, secret: &str, action: &str, asked: Value) -> Result<Value, String> {
        self.drain_as(&SourceKey::of_drain(Secret(secret.into())).id, secret, action, asked).await
    }

    async fn drain_as(&self, id: &str, secret: &str, action: &str, asked: Value) -> Result<Value, String> {
        let target = format!("AmazonSQS.{action}");
        let body =
            self.teams.signed_by((id, secret), "sqs", ("x-amz-target", &target), &asked.to_string()).await?;
        Ok(serde_json::from_str(&body).unwrap_or_default())
    }

    /// Receives and deletes a message, and returns it.
    async fn take(&self, secret: &str, queue: &str) -> Value {
        let asked = json!({"QueueUrl": queue, "WaitTimeSeconds": 20, "AttributeNames": ["All"]});
        let message = self.drain(secret, "ReceiveMessage", asked).await.unwrap()["Messages"][0].take();
        let asked =
            json!({"QueueUrl": queue, "ReceiptHandle": message["ReceiptHandle"], "VisibilityTimeout": 60});
        self.drain(secret, "ChangeMessageVisibility", asked).await.unwrap();
        let asked = json!({"QueueUrl": queue, "ReceiptHandle": message["ReceiptHandle"]});
        self.drain(secret, "DeleteMessage", asked).await.unwrap();
        message
    }

    async fn put(&self, queue: &str) {
        self.service.queues().send(queue, vec![Outgoing::text("m")]).await.unwrap();
    }

    async fn change_drain(&self, field: &str, value: Value) -> Value {
        let mut request =
            json!({"kind": "Queue", "namespace": "prod", "name": "jobs", "grants": [], "keepGrants": true});
        request[field] = value;
        self.post("declare/grants", request).await
    }
}

fn at(queue: &str) -> Value {
    json!({"QueueUrl": queue})
}

#[tokio::test]
async fn it_only_takes_the_messages_of_its_queue_on_every_kind_of_broker() {
    let named = Site::start().await;
    named.service.queues().set_naming(Naming::PerNamespace);
    for (site, prefix) in [(Site::start().await, ""), (Site::open().await, ""), (named, "prod__")] {
        site.agree("jobs", json!({}), SECRET).await;
        site.agree("other", json!({}), OTHER_SECRET).await;
        let (jobs, other) = (format!("{prefix}jobs"), format!("{prefix}other"));
        site.put(&jobs).await;
        let asked = json!({"QueueUrl": jobs, "AttributeNames": ["ApproximateNumberOfMessages"]});
        let counts = site.drain(SECRET, "GetQueueAttributes", asked).await.unwrap();
        assert_eq!(counts["Attributes"]["ApproximateNumberOfMessages"], "1");
        assert_eq!(site.take(SECRET, &jobs).await["Body"], "m");

        assert_refused(site.drain(SECRET, "ReceiveMessage", at(&other)).await, MISSING);
        for action in ["SendMessage", "PurgeQueue", "DeleteQueue", "TagQueue", "ListQueues", "CreateQueue"] {
            assert_refused(site.drain(SECRET, action, at(&jobs)).await, "AccessDenied");
        }
        let id = SourceKey::of_drain(Secret(SECRET.into())).id;
        assert_refused(
            site.drain_as(&id, OTHER_SECRET, "ReceiveMessage", at(&jobs)).await,
            "SignatureDoesNotMatch",
        );

        site.queue("prod", "jobs", json!({})).await;
        assert_refused(site.drain(SECRET, "ReceiveMessage", at(&jobs)).await, UNKNOWN);
    }
}

#[tokio::test]
async fn it_is_revoked_and_replaced_as_grants_are() {
    let site = Site::start().await;
    site.agree("jobs", json!({}), SECRET).await;
    let poll = site.drain(SECRET, "ReceiveMessage", json!({"QueueUrl": "jobs", "WaitTimeSeconds": 20}));
    let revoke = async {
        site.teams.until_waiting(1, SOON).await;
        site.change_drain("endDrain", true.into()).await;
    };
    assert_refused(tokio::join!(poll, revoke).0, MISSING);
    assert_refused(site.drain(SECRET, "ReceiveMessage", at("jobs")).await, UNKNOWN);

    let weak = site.change_drain("drain", json!({"to": "staging/next", "secret": "short"})).await;
    assert!(weak["error"].is_object(), "{weak}");
    site.change_drain("drain", json!({"to": "staging/next", "secret": OTHER_SECRET})).await;
    site.drain(OTHER_SECRET, "ReceiveMessage", at("jobs")).await.unwrap();
}

#[tokio::test]
async fn a_withdrawn_queue_waits_and_delivers_whatever_its_policy() {
    for policy in ["Delete", "Retain"] {
        let site = Site::start().await;
        site.agree("jobs", json!({"deletionPolicy": policy}), SECRET).await;
        site.put("jobs").await;
        assert_eq!(site.withdraw("prod", "jobs", policy).await, "waiting");
        assert_eq!(site.take(SECRET, "jobs").await["Body"], "m");
        let gone = async { while site.withdraw("prod", "jobs", policy).await != "gone" {} };
        tokio::time::timeout(SOON, gone).await.unwrap();
        assert_refused(site.drain(SECRET, "ReceiveMessage", at("jobs")).await, UNKNOWN);
    }
}

#[tokio::test]
async fn a_fifo_queue_gives_other_consumers_nothing() {
    let (site, spec) = (Site::start().await, json!({"fifo": {"contentBasedDeduplication": true}}));
    site.queue("prod", "jobs.fifo", spec.clone()).await;
    let receive =
        |key| site.teams.sqs(key, "ReceiveMessage", json!({"QueueUrl": "jobs.fifo", "WaitTimeSeconds": 20}));
    let begin = async {
        site.teams.until_waiting(1, SOON).await;
        site.agree("jobs.fifo", spec, SECRET).await;
        site.teams.until_waiting(0, std::time::Duration::from_secs(15)).await;
        let message = json!({"QueueUrl": "jobs.fifo", "MessageBody": "m", "MessageGroupId": "g"});
        site.teams.sqs("all", "SendMessage", message).await.unwrap();
    };
    let earlier = tokio::join!(receive("all"), begin).0;
    for response in [earlier, receive("all").await, receive("prodkey").await] {
        assert_eq!(response.unwrap()["Messages"][0], Value::Null);
    }
    assert_eq!(site.take(SECRET, "jobs.fifo").await["Body"], "m");
}

#[tokio::test]
async fn a_dead_letter_names_its_origin() {
    let site = Site::start().await;
    site.agree("dead", json!({}), SECRET).await;
    site.queue("prod", "jobs", json!({"deadLetter": {"queueRef": {"name": "dead"}, "maxReceiveCount": 1}}))
        .await;
    site.put("jobs").await;
    for _ in 0..2 {
        site.teams
            .sqs("all", "ReceiveMessage", json!({"QueueUrl": "jobs", "VisibilityTimeout": 0}))
            .await
            .unwrap();
    }
    assert_eq!(site.take(SECRET, "dead").await["Attributes"]["DeadLetterQueueSourceArn"], arn("jobs"));
}
