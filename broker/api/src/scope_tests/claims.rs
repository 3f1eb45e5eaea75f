//! Attributes that promise a protection, on a broker with keys.

use cmq_admin::problems::ProblemKind;
use cmq_engine::attributes::QueueAttributes;
use cmq_engine::catalogue::Labels;
use cmq_monitor::problems::ProblemQuery;
use cmq_topics::TopicSettings;

use super::*;

const DENY: &str = r#"{"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "*"}]}"#;
const DEMAND_TLS: &str =
    r#"{"Statement": {"Effect": "Deny", "Condition": {"Bool": {"aws:SecureTransport": "false"}}}}"#;
/// Each attribute with a value, and the remedy of its refusal. Topics lack the last one.
const CLAIMS: [(&str, &str, &str); 4] = [
    ("Policy", DENY, "grants"),
    ("Policy", DEMAND_TLS, "--client-tls"),
    ("KmsMasterKeyId", "alias/cards", "--volumes-encrypted"),
    ("SqsManagedSseEnabled", "true", "--volumes-encrypted"),
];
const OF_QUEUES: [&str; 2] = ["CreateQueue", "SetQueueAttributes"];
const OF_TOPICS: [&str; 2] = ["CreateTopic", "SetTopicAttributes"];

impl Teams {
    /// Gives an attribute to a queue or topic, by any action that can.
    async fn claim(
        &self,
        key: &str,
        action: &str,
        object: &str,
        name: &str,
        value: &str,
    ) -> Result<Value, String> {
        if OF_QUEUES.contains(&action) {
            let asked = json!({"QueueName": object, "QueueUrl": object, "Attributes": {name: value}});
            return self.sqs(key, action, asked).await;
        }
        let value = encode(value);
        let form = format!(
            "Action={action}&Name={object}&Attributes.entry.1.key={name}&Attributes.entry.1.value={value}\
             &TopicArn=arn:aws:sns:r:0:{object}&AttributeName={name}&AttributeValue={value}"
        );
        self.signed(key, "sns", ("x-amzn-trace-id", "t"), &form).await.map(Value::from)
    }

    async fn false_claims(&self) -> Vec<String> {
        let query = ProblemQuery { limit: 20, ..ProblemQuery::default() };
        self.broker.come_level().await;
        let mut problems =
            self.broker.service.monitor().problems("broker".into(), &query).await.unwrap().problems;
        problems.retain(|problem| problem.kind == ProblemKind::NotEnforced);
        problems.into_iter().map(|problem| problem.summary).collect()
    }
}

#[tokio::test]
async fn no_call_stores_a_false_claim() {
    let teams = Teams::start().await;
    teams.claim("all", "CreateTopic", "events", "DisplayName", "d").await.unwrap();
    for (name, value, remedy) in CLAIMS {
        assert_refused(teams.claim("all", "CreateQueue", "new", name, value).await, remedy);
        // On a declared queue, these calls otherwise succeed without storing what the caller may not.
        for (key, queue) in [("all", "free"), ("shop", "shop")] {
            for action in OF_QUEUES {
                assert_refused(teams.claim(key, action, queue, name, value).await, remedy);
            }
        }
    }
    for (name, value, remedy) in &CLAIMS[..3] {
        assert_refused(teams.claim("all", "CreateTopic", "new", name, value).await, remedy);
        for action in OF_TOPICS {
            assert_refused(teams.claim("all", action, "events", name, value).await, remedy);
        }
    }
    let form = "Action=CreateQueue&QueueName=new&Attribute.1.Name=KmsMasterKeyId&Attribute.1.Value=k";
    let by_query = teams.signed("all", "sqs", ("x-amzn-trace-id", "t"), form).await;
    assert_refused(by_query.map(Value::from), "--volumes-encrypted");

    assert_refused(teams.sqs("all", "GetQueueUrl", json!({"QueueName": "new"})).await, MISSING);
    assert!(teams.broker.service.topics().topic("new").await.is_err());
    assert_eq!(teams.false_claims().await, [""; 0]);
}

#[tokio::test]
async fn what_promises_nothing_passes() {
    let teams = Teams::start().await;
    let allow = r#"{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "*"}]}"#;
    for (nth, (name, value, actions)) in [
        ("Policy", allow, [OF_QUEUES, OF_TOPICS].as_flattened()),
        ("KmsMasterKeyId", "", [OF_QUEUES, OF_TOPICS].as_flattened()),
        ("SqsManagedSseEnabled", "false", &OF_QUEUES),
        ("KmsDataKeyReusePeriodSeconds", "60", &OF_QUEUES),
    ]
    .into_iter()
    .enumerate()
    {
        for action in actions {
            teams.claim("all", action, &format!("n{nth}"), name, value).await.unwrap();
        }
    }
    assert_eq!(teams.false_claims().await, [""; 0]);
}

#[tokio::test]
async fn a_stored_claim_may_be_repeated_and_is_listed_until_it_is_removed() {
    let teams = Teams::start().await;
    let service = &teams.broker.service;
    let stored = [("KmsMasterKeyId", "k"), ("Policy", DENY)];
    let labels =
        |prefix| Labels::from_iter(stored.map(|(name, it)| (format!("{prefix}{name}").into(), it.into())));
    service.declarations().create_queue("old", QueueAttributes::default(), labels(""), None).await.unwrap();
    service.topics().create_topic("old", TopicSettings::default(), labels("attribute:")).await.unwrap();
    for action in [OF_QUEUES, OF_TOPICS].concat() {
        for (name, value) in stored {
            teams.claim("all", action, "old", name, value).await.unwrap();
        }
        assert_refused(teams.claim("all", action, "old", "KmsMasterKeyId", "other").await, "encrypt");
    }
    // Another team learns nothing of what is stored.
    assert_refused(teams.claim("shop", "CreateQueue", "old", "KmsMasterKeyId", "k").await, "encrypt");

    let listed = [
        "old asks for encryption with KmsMasterKeyId, which encrypts nothing.",
        "old has a Policy with a Deny, which denies nothing.",
    ];
    assert_eq!(teams.false_claims().await, listed.repeat(2));
    for action in ["SetQueueAttributes", "SetTopicAttributes"] {
        for (name, _) in stored {
            teams.claim("all", action, "old", name, "").await.unwrap();
        }
    }
    assert_eq!(teams.false_claims().await, [""; 0]);
}

#[tokio::test]
async fn encrypted_volumes_make_only_the_claim_of_encryption_true() {
    let setup = Setup { keys: Some(KEYS), has_encrypted_volumes: true, ..Setup::default() };
    let teams = Teams { broker: Broker::start(setup).await };
    for action in [OF_QUEUES, OF_TOPICS].concat() {
        teams.claim("all", action, "cards", "KmsMasterKeyId", action).await.unwrap();
        assert_refused(teams.claim("all", action, "cards", "Policy", DENY).await, "grants");
    }
    assert_eq!(teams.false_claims().await, [""; 0]);
}

#[tokio::test]
async fn a_broker_without_credentials_stores_and_lists_every_claim() {
    let teams = Teams { broker: Broker::open().await };
    for (nth, (name, value, _)) in CLAIMS.into_iter().enumerate() {
        let asked = json!({"QueueName": format!("q{nth}"), "Attributes": {name: value}});
        teams.broker.sqs("CreateQueue", asked).await.unwrap();
    }
    assert_eq!(teams.false_claims().await.len(), CLAIMS.len());
}
