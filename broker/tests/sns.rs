//! What SNS programs see of a real broker without keys: declared topics, the links in messages, and warnings.

use std::time::Duration;

use cmq_harness::admin;
use cmq_harness::cmq::Client;
use cmq_harness::http::{Connection, get, post};
use cmq_harness::process::{Program, Server};
use cmq_harness::sns::request;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::time::timeout;

const SOON: Duration = Duration::from_secs(60);
const FORM: &str = "application/x-www-form-urlencoded";
const ARN: &str = "arn:aws:sns:eu-west-1:000000000000:t";

/// A broker, and an endpoint on loopback.
struct Site {
    broker: Server,
    endpoint: TcpListener,
    dir: TempDir,
}

impl Site {
    /// Declares the Topics `t`, `t.fifo` and `kept`, the Queue `q`, and these Subscriptions, in which `ENDPOINT` stands for its address.
    async fn start(subscriptions: &[&str]) -> Self {
        Self::start_with(&[], subscriptions).await
    }

    async fn start_with(flags: &[&str], subscriptions: &[&str]) -> Self {
        let (dir, endpoint) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap());
        let object = |kind: &str, name: &str, spec: &str| {
            format!(
                "---\napiVersion: cmq.dev/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}}}\nspec: {{{spec}}}\n"
            )
        };
        let mut yaml =
            object("Queue", "q", "brokerRef: {name: b}") + &object("Topic", "t", "brokerRef: {name: b}");
        yaml += &object("Topic", "t.fifo", "brokerRef: {name: b}, fifo: {contentBasedDeduplication: true}");
        yaml += &object("Topic", "kept", "brokerRef: {name: b}, archive: {retentionSeconds: 86400}");
        yaml.extend(
            subscriptions.iter().zip(1..).map(|(spec, nth)| object("Subscription", &format!("s{nth}"), spec)),
        );
        let file = dir.path().join("objects.yaml");
        std::fs::write(&file, yaml.replace("ENDPOINT", &endpoint.local_addr().unwrap().to_string())).unwrap();
        let program = Program::new(env!("CARGO_BIN_EXE_cmq-broker")).with(&[
            "--push-loopback-only",
            "--manifests",
            file.to_str().unwrap(),
        ]);
        let broker =
            program.with(flags).start(&dir.path().join("data"), &dir.path().join("log")).await.unwrap();
        Self { broker, endpoint, dir }
    }

    async fn send(&self, request: &[u8]) -> Result<String, String> {
        let mut connection = Connection::open(self.broker.client).await.unwrap();
        let response = connection.exchange(request).await.unwrap();
        let body = String::from_utf8_lossy(response.body).into_owned();
        if response.status == 200 { Ok(body) } else { Err(body) }
    }

    /// A signed call about the topic `t`.
    async fn call(&self, action: &str, parameters: &[(&str, &str)]) -> Result<String, String> {
        self.send(&signed("sns", &request(action, &[&[("TopicArn", ARN)], parameters].concat()))).await
    }

    async fn admin(&self, method: &str, path: &str, body: Value) -> Value {
        admin::call(&mut Client::new(self.broker.admin.unwrap()), method, path, &body).await.unwrap()
    }

    async fn set(&self, name: &str, value: &str) -> Result<String, String> {
        self.call("SetTopicAttributes", &[("AttributeName", name), ("AttributeValue", value)]).await
    }

    async fn subscribe(&self, user: &str) -> String {
        let url = format!("http://{user}{}/", self.endpoint.local_addr().unwrap());
        let parameters = [("Protocol", "http"), ("Endpoint", &url), ("ReturnSubscriptionArn", "true")];
        text(&self.call("Subscribe", &parameters).await.unwrap(), "SubscriptionArn")
    }

    async fn fetch(&self, message: &Value, link: &str) -> Result<String, String> {
        self.send(&get(message[link].as_str().unwrap().strip_prefix("http://localhost").unwrap())).await
    }

    async fn receive(&self) -> String {
        let response = self.send(&get("/?Action=ReceiveMessage&queueName=q&pollingWaitSeconds=30")).await;
        response.unwrap().parse::<Value>().unwrap()["msgBody"].as_str().unwrap().into()
    }

    /// The head of the next push, and its body if that is JSON.
    async fn pushed(&self) -> (String, Value) {
        let mut stream = BufReader::new(timeout(SOON, self.endpoint.accept()).await.unwrap().unwrap().0);
        let mut head = String::new();
        while stream.read_line(&mut head).await.unwrap() > 2 {}
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.unwrap().parse().unwrap()];
        stream.read_exact(&mut body).await.unwrap();
        stream.write_all(b"HTTP/1.1 204 \r\nconnection: close\r\n\r\n").await.unwrap();
        (head, serde_json::from_slice(&body).unwrap_or_default())
    }

    async fn publish_to_endpoint(&self) -> (String, Value) {
        self.call("Publish", &[("Message", "m")]).await.unwrap();
        self.pushed().await
    }

    async fn final_log(self) -> String {
        self.broker.stop().await.unwrap();
        std::fs::read_to_string(self.dir.path().join("log")).unwrap()
    }
}

fn signed(service: &str, request: &[u8]) -> Vec<u8> {
    let header = format!(
        "\r\nAuthorization: AWS4-HMAC-SHA256 Credential=any/20270101/sa-east-1/{service}/aws4_request\r\n"
    );
    String::from_utf8_lossy(request).replacen("\r\n", &header, 1).into()
}

fn text(xml: &str, element: &str) -> String {
    xml.split_once(&format!("<{element}>")).unwrap().1.split('<').next().unwrap().into()
}

#[tokio::test]
async fn declared_subscriptions_get_the_arn_of_the_publisher_and_the_address_of_the_broker() {
    let site = Site::start(&[
        "topicRef: {name: t}, queueRef: {name: q}, format: Sns",
        "topicRef: {name: t.fifo}, queueRef: {name: q}, format: Sns",
        "topicRef: {name: t}, http: {url: 'http://ENDPOINT/'}",
    ])
    .await;
    for arn in [ARN, "arn:aws-cn:sns:cn-north-1:000000000000:t.fifo"] {
        site.send(&request("Publish", &[("TopicArn", arn), ("Message", "m"), ("MessageGroupId", "g")]))
            .await
            .unwrap();
        let envelope: Value = site.receive().await.parse().unwrap();
        assert_eq!(envelope["TopicArn"], arn);
        let link = format!("http://{}/?Action=Unsubscribe&SubscriptionArn={arn}:", site.broker.client);
        assert!(envelope["UnsubscribeURL"].as_str().unwrap().starts_with(&link), "{envelope}");
    }
    let (head, _) = site.pushed().await;
    assert!(
        head.contains(&format!("topic-arn: {ARN}\r")) && head.contains(&format!("subscription-arn: {ARN}:")),
        "{head}"
    );
}

#[tokio::test]
async fn a_broker_with_a_region_has_one_arn_whoever_publishes() {
    let subscriptions = [
        "topicRef: {name: t}, queueRef: {name: q}, format: Sns",
        "topicRef: {name: t}, http: {url: 'http://ENDPOINT/'}",
    ];
    let site = Site::start_with(&["--region=cn-north-1"], &subscriptions).await;
    let arn = "arn:aws-cn:sns:cn-north-1:000000000000:t";
    assert_eq!(text(&site.call("CreateTopic", &[("Name", "t")]).await.unwrap(), "TopicArn"), arn);
    assert_eq!(site.admin("GET", "topics/t", Value::Null).await["arn"], arn);
    let listed = site.admin("GET", "subscriptions", Value::Null).await;
    assert!(listed["subscriptions"][0]["arn"].as_str().unwrap().starts_with(arn), "{listed}");

    site.call("Publish", &[("Message", "m")]).await.unwrap();
    site.send(&get("/?Action=PublishMessage&topicName=t&msgBody=m")).await.unwrap();
    site.admin("POST", "topics/t/messages", json!({"body": {"text": "m"}})).await;
    for _publisher in 0..3 {
        assert_eq!(site.receive().await.parse::<Value>().unwrap()["TopicArn"], arn);
        let (head, _) = site.pushed().await;
        assert!(head.contains(&format!("topic-arn: {arn}\r")), "{head}");
        assert!(head.contains(&format!("subscription-arn: {arn}:")), "{head}");
    }
}

#[tokio::test]
async fn a_subscription_of_the_admin_api_follows_the_publisher_with_any_retry_policy() {
    let (site, arn) = (Site::start(&[]).await, format!("{ARN}2"));
    site.admin("PUT", "topics/t2", json!({})).await;
    let target = json!({"http": {"url": format!("http://{}/", site.endpoint.local_addr().unwrap())}});
    let made =
        site.admin("PUT", "topics/t2/subscriptions/s", json!({"target": target, "format": "Sns"})).await;
    let policy = [
        ("SubscriptionArn", made["arn"].as_str().unwrap()),
        ("AttributeName", "DeliveryPolicy"),
        ("AttributeValue", r#"{"healthyRetryPolicy": {"numRetries": 5}}"#),
    ];
    site.call("SetSubscriptionAttributes", &policy).await.unwrap();
    site.send(&request("Publish", &[("TopicArn", &arn), ("Message", "m")])).await.unwrap();
    assert_eq!(site.pushed().await.1["TopicArn"], arn);
}

#[tokio::test]
async fn ignored_tags_roles_and_retentions_cause_warnings() {
    let site = Site::start(&[]).await;
    site.call("CreateTopic", &[("Name", "t"), ("Tags.member.1.Key", "team")]).await.unwrap();
    let arn = site.subscribe("").await;
    let role =
        [("SubscriptionArn", &*arn), ("AttributeName", "SubscriptionRoleArn"), ("AttributeValue", "r")];
    site.call("SetSubscriptionAttributes", &role).await.unwrap();
    for (action, fields) in [
        ("CreateCmqQueue", json!({"QueueName": "n", "RetentionSizeInMB": 10_240})),
        ("CreateCmqTopic", json!({"TopicName": "n", "MsgRetentionSeconds": 60})),
    ] {
        let request =
            String::from_utf8(post("/", "application/json", fields.to_string().as_bytes())).unwrap();
        let headers = format!("\r\nX-TC-Version: 2020-02-17\r\nX-TC-Action: {action}\r\n");
        site.send(request.replacen("\r\n", &headers, 1).as_bytes()).await.unwrap();
    }
    let log = site.final_log().await;
    for warning in ["stores no tags", "assume no role", "RetentionSizeInMB", "retention of a topic"] {
        assert!(log.contains(warning), "{warning}: {log}");
    }
}

#[tokio::test]
async fn an_empty_default_is_delivered_and_makes_no_duplicate() {
    let site = Site::start(&[
        "topicRef: {name: t.fifo}, queueRef: {name: q}",
        "topicRef: {name: t}, http: {url: 'http://ENDPOINT/'}",
    ])
    .await;
    let publish = async |arn: &str, message: Value| {
        let message = message.to_string();
        let parameters =
            [("TopicArn", arn), ("Message", &message), ("MessageStructure", "json"), ("MessageGroupId", "g")];
        site.send(&request("Publish", &parameters)).await
    };
    for body in ["a", "b"] {
        for _repetition in 0..2 {
            publish(&format!("{ARN}.fifo"), json!({"default": "", "sqs": body})).await.unwrap();
        }
        assert_eq!(site.receive().await, body);
    }
    let refusal = publish(&format!("{ARN}.fifo"), json!({"default": ""})).await.unwrap_err();
    assert!(refusal.contains("give a text"), "{refusal}");
    publish(ARN, json!({"default": "", "email": "e"})).await.unwrap();
    assert!(site.pushed().await.0.contains("content-length: 0\r"));
}

#[tokio::test]
async fn a_client_orders_the_replay_of_a_declared_archive_but_cannot_remove_it() {
    let site = Site::start(&["topicRef: {name: kept}, queueRef: {name: q}"]).await;
    let topic = ("TopicArn", "arn:aws:sns:eu-west-1:000000000000:kept");
    let set = async |action: &str, object: (&str, &str), name: &str, value: &str| {
        site.send(&request(action, &[object, ("AttributeName", name), ("AttributeValue", value)])).await
    };
    set("SetTopicAttributes", topic, "ArchivePolicy", r#"{"MessageRetentionPeriod":1}"#).await.unwrap();
    let refusal = set("SetTopicAttributes", topic, "ArchivePolicy", "{}").await.unwrap_err();
    assert_eq!(text(&refusal, "Code"), "InvalidState");

    let listed = site.send(&request("ListSubscriptionsByTopic", &[topic])).await.unwrap();
    let arn = text(&listed, "SubscriptionArn");
    let (subscription, start) = (("SubscriptionArn", arn.as_str()), "2020-01-01T00:00:00.000Z");
    let policy = json!({"PointType": "Timestamp", "StartingPoint": start}).to_string();
    set("SetSubscriptionAttributes", subscription, "ReplayPolicy", &policy).await.unwrap();
    let shown = site.send(&request("GetSubscriptionAttributes", &[subscription])).await.unwrap();
    assert!(shown.contains(start) && shown.contains("<key>ReplayStatus<"), "{shown}");
}

#[tokio::test]
async fn a_framework_starts_on_a_declared_topic_and_is_warned_once() {
    let site = Site::start(&[]).await;
    for (name, value) in
        [("Policy", "{}"), ("KmsMasterKeyId", "k"), ("SignatureVersion", "1"), ("TracingConfig", "Active")]
            .repeat(2)
    {
        site.set(name, value).await.unwrap();
        let shown = site.call("GetTopicAttributes", &[]).await.unwrap();
        assert!(shown.contains(&format!("<key>{name}</key><value>{value}<")), "{shown}");
    }
    let create =
        [("Name", "t"), ("Attributes.entry.1.key", "SignatureVersion"), ("Attributes.entry.1.value", "2")];
    site.call("CreateTopic", &create).await.unwrap();
    assert!(site.call("GetTopicAttributes", &[]).await.unwrap().contains("SignatureVersion</key><value>2<"));
    site.call("TagResource", &[("ResourceArn", ARN), ("Tags.member.1.Key", "team")]).await.unwrap();
    assert_eq!(
        text(&site.call("ListTagsForResource", &[("ResourceArn", ARN)]).await.unwrap(), "Key"),
        "team"
    );
    site.set("MaximumMessageSize", "262144").await.unwrap();
    for (name, value) in [("MaximumMessageSize", "2048"), ("WhenBacklogFull", "Suspend")] {
        assert_eq!(text(&site.set(name, value).await.unwrap_err(), "Code"), "InvalidState");
    }
    let log = site.final_log().await;
    for warning in
        ["access policy", "encrypt its volumes", "SignatureVersion 1", "nothing is signed", "X-Ray"]
    {
        assert_eq!(log.matches(warning).count(), 1, "{warning}: {log}");
    }
}

#[tokio::test]
async fn a_queue_that_asks_for_encryption_causes_a_warning() {
    for (name, value) in
        [("SqsManagedSseEnabled", false), ("SqsManagedSseEnabled", true), ("KmsMasterKeyId", true)]
    {
        let site = Site::start(&[]).await;
        let create =
            format!("/?Action=CreateQueue&QueueName=n&Attribute.1.Name={name}&Attribute.1.Value={value}");
        site.send(&get(&create)).await.unwrap();
        assert_eq!(site.final_log().await.contains("encrypt its volumes"), value, "{name}");
    }
}

#[tokio::test]
async fn a_password_reaches_only_its_endpoint() {
    let (site, basic) = (Site::start(&[]).await, "Basic bWU6c2VzYW1l");
    let arn = site.subscribe("me:sesame@").await;
    site.fetch(&site.pushed().await.1, "SubscribeURL").await.unwrap();
    assert!(site.publish_to_endpoint().await.0.contains(basic));
    assert_eq!(site.subscribe("me:sesame@").await, arn);
    assert_ne!(site.subscribe("me:other@").await, arn);
    assert!(!site.pushed().await.0.contains(basic));

    let mut admin = Connection::open(site.broker.admin.unwrap()).await.unwrap();
    let shown = [
        site.call("ListSubscriptions", &[]).await.unwrap(),
        site.call("GetSubscriptionAttributes", &[("SubscriptionArn", &arn)]).await.unwrap(),
        site.send(&get("/?Action=ListSubscriptionByTopic&topicName=t")).await.unwrap(),
        String::from_utf8_lossy(admin.call(&get("/api/v1/subscriptions")).await.unwrap()).into(),
        site.final_log().await,
    ]
    .concat();
    assert!(shown.contains("//me:****@") && !shown.contains("sesame") && !shown.contains(basic), "{shown}");
}

#[tokio::test]
async fn a_token_undoes_the_link_but_not_a_signed_unsubscribe() {
    let site = Site::start(&[]).await;
    let arn = site.subscribe("").await;
    site.fetch(&site.pushed().await.1, "SubscribeURL").await.unwrap();
    let (_, envelope) = site.publish_to_endpoint().await;
    assert!(arn.starts_with(envelope["TopicArn"].as_str().unwrap()), "it keeps the region of its call");
    site.fetch(&envelope, "UnsubscribeURL").await.unwrap();
    let (_, notice) = site.pushed().await;
    assert!(notice["Message"].as_str().unwrap().contains("visit the SubscribeURL"));
    assert!(!site.call("ListSubscriptions", &[]).await.unwrap().contains("<member>"));
    let missing = site.call("GetSubscriptionAttributes", &[("SubscriptionArn", &arn)]).await;
    assert_eq!(text(&missing.unwrap_err(), "Code"), "NotFound");
    assert_eq!(text(&site.fetch(&notice, "SubscribeURL").await.unwrap(), "SubscriptionArn"), arn);
    assert_eq!(site.publish_to_endpoint().await.1["Message"], "m");

    site.call("Unsubscribe", &[("SubscriptionArn", &arn)]).await.unwrap();
    for notice in [notice, site.pushed().await.1] {
        assert!(site.fetch(&notice, "SubscribeURL").await.unwrap_err().contains("token is invalid"));
    }
}

#[tokio::test]
async fn subscribing_after_the_link_asks_to_confirm_the_same_subscription() {
    let site = Site::start(&[]).await;
    let arn = site.subscribe("").await;
    site.fetch(&site.pushed().await.1, "SubscribeURL").await.unwrap();
    site.fetch(&site.publish_to_endpoint().await.1, "UnsubscribeURL").await.unwrap();
    site.pushed().await;
    assert_eq!(site.subscribe("").await, arn);
    assert!(site.call("ListSubscriptions", &[]).await.unwrap().contains("PendingConfirmation"));
    assert_eq!(site.pushed().await.1["Type"], "SubscriptionConfirmation");
}

#[tokio::test]
async fn the_admin_api_drops_the_backlog_of_a_deactivated_subscription_only_by_force() {
    let site = Site::start(&[]).await;
    site.subscribe("").await;
    site.fetch(&site.pushed().await.1, "SubscribeURL").await.unwrap();
    let (_, envelope) = site.publish_to_endpoint().await;
    let mut client = Client::new(site.broker.admin.unwrap());
    let mut call = async |method, path: &str| admin::call(&mut client, method, path, &Value::Null).await;
    let list = call("GET", "subscriptions").await.unwrap();
    let path = format!("topics/t/subscriptions/{}", list["subscriptions"][0]["name"].as_str().unwrap());
    site.call("Publish", &[("Message", "unanswered")]).await.unwrap();
    site.fetch(&envelope, "UnsubscribeURL").await.unwrap();
    assert!(call("DELETE", &path).await.unwrap_err().to_string().contains("undelivered copies"));
    call("DELETE", &format!("{path}?force=true")).await.unwrap();
}

#[tokio::test]
async fn authenticate_on_unsubscribe_disables_the_link() {
    let site = Site::start(&[]).await;
    let (arn, (_, asked)) = (site.subscribe("").await, site.pushed().await);
    let parameters = [("Token", asked["Token"].as_str().unwrap()), ("AuthenticateOnUnsubscribe", "true")];
    site.call("ConfirmSubscription", &parameters).await.unwrap();
    site.fetch(&asked, "SubscribeURL").await.unwrap();
    let refusal = site.fetch(&site.publish_to_endpoint().await.1, "UnsubscribeURL").await.unwrap_err();
    assert_eq!(text(&refusal, "Code"), "AuthorizationError");
    site.call("Unsubscribe", &[("SubscriptionArn", &arn)]).await.unwrap();
    assert_eq!(site.pushed().await.1["Type"], "UnsubscribeConfirmation");
}

#[tokio::test]
async fn a_signed_token_exchange_reaches_the_token_service() {
    let site = Site::start(&[]).await;
    let call = async |form: &str| site.send(&signed("sts", &post("/", FORM, form.as_bytes()))).await;
    assert!(call("Action=AssumeRoleWithWebIdentity").await.unwrap_err().contains("exchanges no tokens"));
    assert_eq!(text(&call("Action=GetCallerIdentity").await.unwrap(), "Account"), "000000000000");
}
