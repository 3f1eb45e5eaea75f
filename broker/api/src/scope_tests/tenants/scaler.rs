//! What an autoscaler learns on the client port.

use cmq_access::settings::read_identity;
use cmq_access::testing::TestIssuer;
use cmq_admin::access::{AccessKey, scaler_token};
use cmq_base::wall_clock;
use cmq_cluster::Rules;

use super::*;

/// The number of workers, or else the status and the message.
async fn query(broker: &Broker, headers: &str, query: &str) -> String {
    let line = format!("GET /scaler/api/v1/query?query={query}&time=2026-01-01T00:00:00Z");
    let (head, body) = exchange(broker.address, &line, headers, "").await;
    if !head.starts_with("HTTP/1.1 200") {
        return format!("{} {body}", &head[9..12]);
    }
    let response: Value = serde_json::from_str(&body).unwrap();
    response["data"]["result"][0]["value"][1].as_str().unwrap().into()
}

#[track_caller]
fn assert_begins(response: &str, expected: &str) {
    assert!(response.starts_with(expected), "{response}");
}

fn trust(site: &Site) -> TestIssuer {
    let (issuer, dir) = (TestIssuer::es256("k"), tempfile::tempdir().unwrap());
    let trusted = json!({"issuer": "cluster", "audience": "broker", "keys": [issuer.jwk()]});
    std::fs::write(dir.path().join("issuer.yaml"), trusted.to_string()).unwrap();
    std::fs::write(dir.path().join("signing.key"), "0123456789abcdef".repeat(2)).unwrap();
    site.teams.broker.access.set_exchange(read_identity(dir.path()).unwrap().0);
    issuer
}

fn bearer(issuer: &TestIssuer, account: &str, audience: &str) -> String {
    let (now_s, sub) = (wall_clock::now().as_secs(), format!("system:serviceaccount:{account}"));
    let claims = json!({"iss": "cluster", "aud": audience, "sub": sub, "iat": now_s, "exp": now_s + 3_600});
    format!("authorization: Bearer {}\r\n", issuer.token(&claims.to_string()))
}

fn token_of(id: &str, secret: &str) -> String {
    scaler_token::of(&AccessKey { id: id.into(), secret: secret.into(), namespaces: None })
}

fn sending(token: &str) -> String {
    format!("authorization: Bearer {token}\r\n")
}

#[tokio::test]
async fn a_scaler_token_has_the_scope_of_its_key_and_ends_with_it() {
    let site = Site::of_one_base("view").await;
    let broker = &site.teams.broker;
    let [all, prod, staging, app] =
        ["AKIDall", "AKIDprodkey", "AKIDstagingkey", "AKIDprod"].map(|id| sending(&token_of(id, "s")));
    site.service.queues().send("prod__jobs", vec![Outgoing::text("m")]).await.unwrap();
    assert_eq!(query(broker, &all, "prod__jobs").await, "1");
    assert_eq!(query(broker, &prod, "jobs").await, "1");
    assert_eq!(query(broker, &app, "jobs").await, "1");
    assert_eq!(query(broker, &staging, "jobs").await, "0");
    assert_begins(&query(broker, &staging, "prod__jobs").await, "404 ");
    assert_begins(&query(broker, &app, "dead").await, "404 ");
    for wrong in [
        staging.replace("AKIDstagingkey", "AKIDall"),
        sending(&token_of("AKIDall", "other")),
        sending(&token_of("AKIDstaginghook", "s")),
        sending("AKIDall:s"),
        sending("AKIDall:"),
    ] {
        assert_begins(&query(broker, &wrong, "prod__jobs").await, "401 the scalerToken belongs to no");
    }
    broker.access.replace(cmq_access::keys_in("[{id: AKIDall, secret: s}]"));
    assert_begins(&query(broker, &prod, "jobs").await, "401 the scalerToken belongs to no");
}

#[tokio::test]
async fn a_scaler_token_does_nothing_else() {
    let site = Site::of_one_base(ALL).await;
    let (broker, token) = (&site.teams.broker, token_of("AKIDall", "s"));
    for line in
        ["POST /inbox/queues/prod__jobs", "POST /?Action=SendMessage&QueueUrl=prod__jobs&MessageBody=m"]
    {
        let (head, body) = exchange(broker.address, line, &sending(&token), "m").await;
        assert!(["400", "401", "403"].contains(&&head[9..12]), "{line}: {head} {body}");
    }
    let form = "Action=SendMessage&Nonce=1&SecretId=AKIDall&Timestamp=1&msgBody=m&queueName=prod__jobs";
    let send = async |secret: &str| {
        let signature = mac(secret.as_bytes(), &format!("POSTmq.example/v2/index.php?{form}"));
        broker.post(&format!("{form}&Signature={}", encode(&STANDARD.encode(signature)))).await["code"].take()
    };
    for secret in [&token, token.trim_start_matches("AKIDall:")] {
        assert_eq!(send(secret).await, 4100);
    }
    assert_eq!(query(broker, &sending(&token), "prod__jobs").await, "0");
    assert_eq!(send("s").await, 0);
}

#[tokio::test]
async fn a_token_reads_only_the_queues_on_which_it_has_a_grant() {
    let site = Site::of_one_base("view").await;
    let (broker, issuer) = (&site.teams.broker, trust(&site));
    let [prod, staging, other] =
        ["prod:app", "staging:app", "prod:other"].map(|account| bearer(&issuer, account, "broker"));
    site.service.queues().send("prod__jobs", vec![Outgoing::text("m")]).await.unwrap();
    assert_eq!(query(broker, &prod, "jobs").await, "1");
    assert_eq!(query(broker, &staging, "jobs").await, "0");
    assert_begins(&query(broker, &other, "jobs").await, "404 ");
    let foreign = query(broker, &staging, "prod__jobs").await;
    assert_begins(&foreign, "404 ");
    assert_eq!(foreign.replace("jobs", "none"), query(broker, &staging, "prod__none").await);
    site.service.deny(&["prod/app".parse().unwrap()]);
    assert_begins(&query(broker, &prod, "jobs").await, "403 ");
}

#[tokio::test]
async fn a_broker_with_access_control_needs_a_valid_token() {
    let site = Site::of_one_base("view").await;
    let broker = &site.teams.broker;
    let early = bearer(&TestIssuer::es256("k"), "prod:app", "broker");
    assert_begins(
        &query(broker, &early, "prod__jobs").await,
        "401 this broker takes no ServiceAccount tokens",
    );
    let issuer = trust(&site);
    for (header, expected) in [
        (String::new(), "401 send the scalerToken"),
        (bearer(&issuer, "prod:app", "api-server"), "401 the token is for"),
        (bearer(&TestIssuer::es256("k"), "prod:app", "broker"), "401 the token's signature"),
    ] {
        assert_begins(&query(broker, &header, "prod__jobs").await, expected);
    }
}

#[tokio::test]
async fn each_parameter_applies_or_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let config = Config { is_clock_manual: true, ..Config::standalone(1, (1, [7; 32])) };
    let node = TestNode::start_as(dir.path(), config, Rules::default()).await;
    let broker = Broker::serve(node, Setup::default(), Bounds::default()).await;
    broker.sqs("CreateQueue", json!({"QueueName": "q"})).await.unwrap();
    broker.service.queues().send("q", vec![Outgoing::text("m"); 12]).await.unwrap();
    broker.service.advance_clock(std::time::Duration::from_secs(55)).await.unwrap();
    for (asked, workers) in [
        ("q", "1"),
        ("q&messagesPerWorker=3", "4"),
        ("q&targetAgeSeconds=10", "5"),
        ("q&messagesPerWorker=1&concurrency=10", "2"),
        ("q&messagesPerWorker=18446744073709551615", "1"),
    ] {
        assert_eq!(query(&broker, "", asked).await, workers, "{asked}");
    }
    for (asked, expected) in [
        ("", "400 query must be"),
        ("sum(up)", "400 query must be"),
        ("%ff%00", "400 query must be"),
        ("q&messagesPerWorker=0", "400 messagesPerWorker must be"),
        ("q&targetAgeSeconds=1m", "400 targetAgeSeconds must be"),
        ("q&queueLength=5", "400 unknown parameter"),
        ("none", "404 queue none does not exist"),
    ] {
        assert_begins(&query(&broker, "", asked).await, expected);
    }
    assert_begins(&query(&broker, "origin: http://page.example\r\n", "q").await, "403 ");
}
