//! Two teams on the console's port. All that belongs to `bank` has that word in its name or body.

mod archives;
mod forwards;
mod people;
mod places;
mod usage;

use std::fs::{self, File};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use cmq_access::audit::{Audit, AuditWriter, Level};
use cmq_access::settings::read_identity;
use cmq_access::testing::TestIssuer;
use cmq_access::{Access, Keys, LENIENT};
use cmq_base::testing::SOON;
use cmq_base::wall_clock;
use cmq_cluster::credentials::Credentials;
use cmq_metrics::Metrics;
use cmq_service::testing::topics::{message, publish};
use prometheus::IntCounter;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::{BY, Broker, each};
use crate::admin::testing::exchange;
use crate::admin::{Console, ConsoleKey, ConsoleOptions, ConsolePort, ROUTES, Settings, VolumeState, serve};

const KEY: &str = "0123456789abcdef";
/// The calls that a team may make. All others must be refused.
const FOR_TEAMS: &str = "listQueues getQueue getTotals listQuotas getHistory purgeQueue rewindQueue getRedrive startRedrive \
    stopRedrive listMessages sendMessages receiveMessages acknowledgeMessages getMessage deleteMessage returnMessage redriveMessage \
    listTopics getTopic publishMessage listAllSubscriptions listSubscriptions getSubscription listOutbox listParked redriveParked \
    listBlockedGroups groupDeadLetters redriveSelected replaceMessage testFilters getSample changeVisibility \
    purgeParked redriveDeadLetters redriveCopies getAccess canI getBroker getCluster listProblems \
    listPlaces listPlaceMessages countMessages deleteMessages eraseMessages moveMessages makeMessagesReady \
    listTrash undo eraseTrashEntry emptyTrash countReplay startReplay stopReplay \
    listQueueUsers listTopicUsers \
    getTrace listConsumers getQueueTrace getTopicTrace listSchedules getSchedules getOpenApi";

/// A broker with an open admin port for the operator, and a second one that takes the key and tokens.
struct Teams {
    broker: Broker,
    address: SocketAddr,
    console: Arc<Console>,
    issuer: TestIssuer,
    access: Access,
    audit: AuditWriter,
    dir: TempDir,
}

impl Teams {
    async fn start(is_read_only: bool) -> Self {
        Self::start_with(is_read_only, |console| console).await
    }

    async fn start_with(is_read_only: bool, adjust: fn(Console) -> Console) -> Self {
        let (broker, dir, issuer) =
            (Broker::start(1, true).await, TempDir::new().unwrap(), TestIssuer::es256("k"));
        let trusted = json!({"issuer": "cluster", "audience": "broker", "keys": [issuer.jwk()]});
        for (name, text) in
            [("issuer.yaml", trusted.to_string()), ("signing.key", KEY.repeat(2)), ("key", KEY.into())]
        {
            fs::write(dir.path().join(name), text).unwrap();
        }
        let (log, lost) =
            (File::create(dir.path().join("audit")).unwrap(), IntCounter::new("a", "a").unwrap());
        let (handle, audit) = Audit::start(Level::Changes, log, lost).unwrap();
        let access = Access::signed(Keys::default(), LENIENT).with_audit(handle);
        let port = ConsolePort::Admin(Some(ConsoleKey::new(dir.path().join("key"))));
        let options =
            ConsoleOptions { port, is_read_only, access: access.clone(), ..ConsoleOptions::default() };
        let console = Arc::new(adjust(Console::with_options(Settings::default(), options)));
        let volume = VolumeState { takes_sends: true, is_damaged: false, free_bytes: 1, total_bytes: 2 };
        console.open(broker.service.clone(), move || volume);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, stop) = (listener.local_addr().unwrap(), broker.stop.subscribe());
        let served = console.clone();
        tokio::spawn(async move {
            serve(listener, &Metrics::new(), served, watch::channel(Ok(())).1, stop).await
        });
        tokio::spawn(broker.service.clone().run(|_, _| async {}, broker.stop.subscribe()));

        let teams = Self { broker, address, console, issuer, access, audit, dir };
        teams.set_policy("selfService: true");
        teams.declare("shop").await;
        teams.declare("bank").await;
        teams
    }

    fn set_policy(&self, text: &str) {
        fs::write(self.dir.path().join("tokens.yaml"), text).unwrap();
        self.access.set_exchange(read_identity(self.dir.path()).unwrap().0);
    }

    /// A queue, a topic and a subscription with the name of the team, a dead letter in `TEAM-dead`, and a parked copy.
    async fn declare(&self, team: &str) {
        let (broker, dead) = (&self.broker, format!("{team}-dead"));
        let mut spec = json!({"trace": true, "maxMessageBytes": 1024, "deadLetter": {"queueRef": {"name": dead}, "maxReceiveCount": 1}});
        spec["schedules"] = json!([{"name": team, "cron": "@daily", "body": team, "suspend": true}]);
        let queue = |name: &str, spec| json!({"namespace": team, "name": name, "spec": spec});
        broker.call("POST declare", json!({"queues": [queue(&dead, json!({})), queue(team, spec)]})).await;
        let object = json!({"namespace": team, "name": team});
        let topics = json!([{"object": object, "topicName": team, "trace": true}]);
        let subscriptions = json!([{"object": object, "topic": object, "target": {"queue": team}}]);
        broker.call("POST declare/topics", json!({"topics": topics, "subscriptions": subscriptions})).await;
        broker.send(team, &[team.as_bytes()], None).await;
        publish(&broker.service, team, message(&team.repeat(2_000))).await.unwrap();
        let given_up = async {
            while broker.messages(&dead, "").await.is_empty()
                || broker.get(&format!("topics/{team}/subscriptions/{team}.{team}")).await["parked"] != 1
            {
                broker.call(&format!("POST queues/{team}/receive"), json!({"visibilitySeconds": 0})).await;
                sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(SOON, given_up).await.expect("a dead letter and a parked copy");
    }

    fn token(&self, account: &str, audience: &str) -> String {
        let (now_s, sub) = (wall_clock::now().as_secs(), format!("system:serviceaccount:{account}"));
        let claims = json!({"iss": "cluster", "aud": audience, "sub": sub, "jti": "7", "iat": now_s, "exp": now_s + 3_600});
        self.issuer.token(&claims.to_string())
    }

    /// The error code or else the status, and the response.
    async fn ask(&self, bearer: &str, line: &str, body: &str) -> (String, Value) {
        let headers = format!("{BY}authorization: Bearer {bearer}\r\n");
        let line = if line.contains(" /") { line.into() } else { line.replacen(' ', " /api/v1/", 1) };
        let (head, response) = exchange(self.address, &line, &headers, body).await;
        let response: Value = serde_json::from_str(&response).unwrap_or_default();
        (response["error"]["code"].as_str().unwrap_or(&head[9..12]).into(), response)
    }

    async fn as_shop(&self, line: &str, body: &str) -> (String, Value) {
        self.ask(&self.token("shop:cmq-console", "broker"), line, body).await
    }

    async fn dead_letter(&self, team: &str) -> String {
        self.broker.messages(&format!("{team}-dead"), "").await[0]["ref"].as_str().unwrap().into()
    }

    /// The first place of a queue that holds messages.
    async fn place(&self, queue: &str) -> String {
        self.broker.get(&format!("places?queue={queue}")).await["places"][0]["id"].as_str().unwrap().into()
    }

    /// Returns the audit log.
    async fn end(self) -> Vec<Value> {
        self.broker.end().await;
        drop(self.audit);
        let log = fs::read_to_string(self.dir.path().join("audit")).unwrap();
        log.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }
}

#[tokio::test]
async fn every_route_is_closed_or_confined_to_the_namespace() {
    let teams = Teams::start(false).await;
    teams.broker.service.deny(&["bank/thief".parse().unwrap()]);
    let reference = teams.dead_letter("bank").await;
    teams.broker.service.triage().set_undo_time(Duration::from_hours(1));
    teams.broker.send("bank", &[b"bank"], None).await;
    teams.broker.service.queues().purge_queue("bank").await.unwrap();
    let entry = teams.broker.get("trash").await["entries"][0]["id"].to_string();
    let place = teams.place("bank-dead").await;
    for route in ROUTES.iter() {
        let (query, body) = match route.id {
            "getHistory" | "getTrace" => ("?queue={queue}", ""),
            "canI" => ("?identity=a/b&right=send&queue={queue}", ""),
            "rewindQueue" => ("", r#"{"start": 1}"#),
            "countReplay" => ("", r#"{"span": {"fromMs": 0}}"#),
            "startReplay" => ("", r#"{"fromMs": 0}"#),
            "sendMessages" => ("", r#"{"messages": [{"body": {"text": "a"}}]}"#),
            "testFilters" => ("", r#"{"message": {"body": {"text": "a"}}}"#),
            "publishMessage" | "replaceMessage" => ("", r#"{"body": {"text": "a"}}"#),
            "changeVisibility" => ("", r#"{"receiptHandles": ["a"], "visibilitySeconds": 0}"#),
            "acknowledgeMessages" => ("", r#"{"receiptHandles": ["a"]}"#),
            _ if route.method == "POST" && route.path.contains("{place}") => ("", "{}"),
            _ => ("", ""),
        };
        let line = format!("{} {}{query}", route.method, &route.path[1..])
            .replace("{ref}", &reference)
            .replace("{place}", &place)
            .replace("{entry}", &entry);
        let about = |team: &str| {
            line.replace("{queue}", &format!("{team}-dead"))
                .replace("{topic}", team)
                .replace("{name}", &format!("{team}.{team}"))
        };
        let (on_own, on_foreign) = match route.id {
            id if !FOR_TEAMS.split(' ').any(|open| open == id) => ("not_for_teams", "not_for_teams"),
            "rewindQueue" => ("refused", "queue_not_found"),
            // These topics have no archive.
            "countReplay" | "startReplay" => ("invalid_body", "topic_not_found"),
            _ if route.path.contains("{entry}") => ("entry_not_found", "entry_not_found"),
            _ if route.path.contains("{ref}") => ("message_not_found", "queue_not_found"),
            _ if line.contains("{queue}") => ("200", "queue_not_found"),
            _ if line.contains("{topic}") => ("200", "topic_not_found"),
            _ => ("200", "200"),
        };
        assert_eq!(teams.as_shop(&about("bank"), body).await.0, on_foreign, "{line}");
        let (outcome, response) = teams.as_shop(&about("shop"), body).await;
        assert!(outcome == on_own && !response.to_string().contains("\"bank"), "{line}: {response}");
        assert_eq!(
            teams.ask(&teams.token("shop:web", "broker"), &about("shop"), body).await.0,
            "access_denied"
        );
    }
    assert_eq!(teams.dead_letter("bank").await, reference);
    assert_eq!(each(&teams.broker.get("trash").await["entries"], "/name"), ["bank"]);
    assert_eq!(teams.as_shop("GET totals", "").await.1["queues"], 2);
    assert_eq!(teams.as_shop("GET problems?namespace=bank", "").await.1["problems"], json!([]));
    assert_eq!(
        each(&teams.as_shop("GET queues?sort=age&dead_letters=true", "").await.1["queues"], "/name"),
        ["shop-dead"]
    );
    teams.end().await;
}

#[tokio::test]
async fn a_team_sees_only_its_own_problems() {
    let teams = Teams::start(false).await;
    let subjects = |list: &Value, kind: &str| {
        let of_kind = list["problems"].as_array().unwrap().iter().filter(|problem| problem["kind"] == kind);
        Vec::from_iter(of_kind.map(|problem| problem["subject"].clone()))
    };
    let all = teams.broker.get("problems?limit=1").await;
    assert!(
        all["omitted"].as_array().unwrap().contains(&json!({"kind": "dead_letters", "count": 1})),
        "{all}"
    );
    // The limit applies after the scope, so another team's problems take no place.
    let own = teams.as_shop("GET problems?limit=1", "").await.1;
    assert_eq!(subjects(&own, "dead_letters"), [json!({"namespace": "shop", "queue": "shop-dead"})]);
    assert_eq!(
        subjects(&own, "parked"),
        [json!({"namespace": "shop", "topic": "shop", "subscription": "shop.shop"})]
    );
    assert!(own["omitted"] == json!([]) && !own.to_string().contains("bank"), "{own}");
    assert_eq!(teams.as_shop("GET problems?queue=bank-dead", "").await.1["problems"], json!([]));
    assert_eq!(
        each(&teams.broker.get("problems?queue=bank-dead").await["problems"], "/kind"),
        ["dead_letters"]
    );
    teams.end().await;
}

#[tokio::test]
async fn a_team_redrives_only_within_its_namespace_and_is_named_in_the_audit_log() {
    let teams = Teams::start(false).await;
    let parked = "topics/shop/subscriptions/shop.shop/parked";
    for path in ["queues/shop-dead/messages", parked] {
        let (_, page) = teams.as_shop(&format!("GET {path}?body=prefix&prefix=4"), "").await;
        assert_eq!(each(&page["messages"], "/body/text"), ["shop"]);
    }
    let one = format!("POST queues/shop-dead/messages/{}/redrive", teams.dead_letter("shop").await);
    for line in [one.as_str(), "POST queues/shop-dead/redrive"] {
        assert_eq!(teams.as_shop(line, r#"{"to": "bank"}"#).await.0, "queue_not_found");
    }
    assert_eq!(teams.as_shop(&one, "").await.0, "200");
    assert_eq!(teams.broker.receive("shop", 10).await.len(), 1);
    assert_eq!(teams.as_shop(&format!("POST {parked}/redrive"), "").await.1["done"], 1);
    teams.as_shop("POST queues/shop/acknowledge", r#"{"receiptHandles": ["a"]}"#).await;
    teams.as_shop("POST backup", "").await;

    let log = teams.end().await;
    assert!(
        log.iter().all(|line| line["identity"] == "shop/cmq-console" && line["keyId"] == "JTI=7"),
        "{log:?}"
    );
    for expected in [
        json!(["redriveMessage", "OK", ["queue/shop-dead", "queue/shop"]]),
        json!(["startRedrive", "queue_not_found", ["queue/shop-dead", "queue/bank"]]),
        json!(["acknowledgeMessages", "Refused", ["queue/shop"]]),
        json!(["backUp", "not_for_teams", null]),
    ] {
        let is_expected = |line: &Value| json!([line["action"], line["result"], line["objects"]]) == expected;
        assert!(log.iter().any(is_expected), "{expected}: {log:?}");
    }
}

#[tokio::test]
async fn a_dead_letter_does_not_follow_its_source_out_of_the_namespace() {
    let teams = Teams::start(false).await;
    let released = json!({"namespace": "shop", "name": "shop", "deletionPolicy": "Retain"});
    teams.broker.call("POST declare", json!({"withdraw": [released]})).await;
    let line = format!("POST queues/shop-dead/messages/{}/redrive", teams.dead_letter("shop").await);
    assert_eq!(teams.as_shop(&line, "").await.0, "cannot_go");
    let replace = line.replace("/redrive", "/replace");
    assert_eq!(teams.as_shop(&replace, r#"{"body": {"text": "a"}}"#).await.0, "cannot_go");
    assert_eq!(
        teams.as_shop(&replace, r#"{"body": {"text": "a"}, "to": "bank"}"#).await.0,
        "queue_not_found"
    );
    let (_, report) = teams.as_shop("GET queues/shop-dead/dead-letters", "").await;
    assert!(
        each(&report["groups"], "/source").iter().all(Value::is_null) && report["counted"] == 1,
        "{report}"
    );
    for (source, kept) in [("shop", 0), (".", 1)] {
        let (_, step) =
            teams.as_shop(&format!("POST queues/shop-dead/dead-letters/redrive?source={source}"), "").await;
        assert_eq!([&step["done"], &step["kept"]], [0, kept]);
    }
    teams.broker.service.queues().purge_queue("bank").await.unwrap();
    assert_eq!(teams.as_shop("GET history", "").await.1["marks"], json!([]));
    assert_eq!(teams.as_shop("GET history?topic=shop", "").await.0, "200");
    assert_eq!(teams.as_shop("GET history?topic=bank", "").await.0, "topic_not_found");
    assert_eq!(teams.ask(KEY, &line, "").await.0, "200");
    teams.end().await;
}

#[tokio::test]
async fn a_token_counts_only_as_far_as_the_owner_of_the_broker_allows() {
    let teams = Teams::start(true).await;
    assert_eq!(teams.as_shop("GET broker", "").await.1["namespace"], "shop");
    assert_eq!(teams.as_shop("POST queues/shop/purge", "").await.0, "changes_off");
    assert_eq!(
        teams.ask(&teams.token("shop:cmq-console", "other"), "GET queues", "").await.0,
        "token_refused"
    );
    assert_eq!(teams.as_shop("GET /metrics", "").await.0, "not_for_teams");
    assert_eq!(teams.ask("none", "GET /metrics", "").await.0, "key_wrong");
    teams.broker.service.deny(&["shop/*".parse().unwrap()]);
    assert_eq!(teams.as_shop("GET queues", "").await.0, "access_denied");
    teams.set_policy("{}");
    assert_eq!(teams.as_shop("GET queues", "").await.0, "token_refused");
    assert_eq!(teams.ask("none", "GET /metrics", "").await.0, "200");
    teams.end().await;
}

#[tokio::test]
async fn the_consoles_port_gives_no_backup_with_the_credentials_of_a_webhook() {
    let teams = forwards::on_console_port().await;
    let object = |name| json!({"namespace": "shop", "name": name});
    for (field, value, expected) in [
        ("authorization", "hidden", "backup_has_secrets"),
        ("signingSecret", "aGlkZGVu", "backup_has_secrets"),
        ("url", "http://127.0.0.1:1/?hidden", "backup_has_secrets"),
        ("url", "http://127.0.0.1:1/", "200"),
    ] {
        let mut http = json!({"url": "http://127.0.0.1:1/"});
        http[field] = value.into();
        let hook = json!({"object": object("hook"), "topic": object("shop"), "target": {"http": http}});
        teams.broker.call("POST declare/topics", json!({"subscriptions": [hook]})).await;
        assert_eq!(teams.ask(KEY, "POST backup?complete=true", "").await.0, expected, "{field}");
    }
    teams.end().await;
}

#[tokio::test]
async fn a_trace_shows_a_team_only_its_own_part() {
    let teams = Teams::start(false).await;
    let trace = async |id: &str| teams.as_shop(&format!("GET trace?id={id}"), "").await.1;
    let id = async |queue| teams.broker.messages(queue, "").await[0]["id"].as_str().unwrap().to_owned();
    assert_eq!(each(&trace(&id("shop-dead").await).await["locations"], "/queue"), ["shop-dead"]);
    assert_eq!(trace(&id("bank-dead").await).await, trace("1").await);

    let object = |namespace, name| json!({"namespace": namespace, "name": name});
    for (owner, guest, seen) in
        [("shop", "bank", &["published", "delivered", "sent"][..]), ("bank", "shop", &["delivered", "sent"])]
    {
        let topic = json!({"object": object(owner, owner), "topicName": owner, "trace": true, "subscribers": [guest]});
        let subscription = json!({"object": object(guest, "guest"), "topic": object(owner, owner), "target": {"queue": guest}});
        teams
            .broker
            .call("POST declare/topics", json!({"topics": [topic], "subscriptions": [subscription]}))
            .await;
        let id = publish(&teams.broker.service, owner, message("a")).await.unwrap().id.to_string();
        assert_eq!(each(&teams.broker.get(&format!("trace?id={id}")).await["locations"], "/queue").len(), 2);
        let own = trace(&id).await;
        assert_eq!(each(&own["events"], "/kind"), seen);
        assert_eq!(each(&own["locations"], "/queue"), ["shop"]);
        assert!(owner == "bank" || !own.to_string().contains("bank"), "{own}");
    }
    teams.end().await;
}

#[tokio::test]
async fn a_team_lists_messages_while_its_redrive_waits_for_the_rate() {
    let teams = Teams::start(false).await;
    // A busy machine may need the whole second for one try.
    let tries = async {
        loop {
            let begun = Instant::now();
            let listing = async {
                while teams.as_shop("GET queues/shop-dead/messages", "").await.1["messages"] != json!([]) {}
                begun.elapsed()
            };
            let step = teams.as_shop("POST queues/shop-dead/dead-letters/redrive?to=shop&rate=1", "");
            let ((_, step), listed_after) = tokio::join!(step, listing);
            assert_eq!(step["done"], 1);
            if listed_after < Duration::from_secs(1) {
                break;
            }
            teams.broker.send("shop-dead", &[b"again"], None).await;
        }
    };
    timeout(SOON, tries).await.expect("a list within the pause");
    teams.end().await;
}

#[tokio::test]
async fn a_team_gets_half_of_the_memory_for_calls() {
    let teams = Teams::start(false).await;
    let body = format!(r#"{{"messages": [{}{{}}]}}"#, "{},".repeat(40_000));
    assert_eq!(teams.as_shop("POST queues/shop/messages", &body).await.0, "over_budget");
    assert_eq!(teams.ask(KEY, "POST queues/shop/messages", &body).await.0, "invalid_body");

    // The largest call of `cmq load`: 6 MiB, each byte with an escape.
    let load = json!({"messages": vec![json!({"body": {"text": "\"".repeat(1 << 20)}}); 6]});
    let (_, sent) = teams.as_shop("POST queues/shop-dead/messages", &load.to_string()).await;
    assert!(sent["results"][5]["sent"].is_object(), "{sent}");
    teams.end().await;
}

#[tokio::test]
async fn the_redrive_of_a_team_ends_with_its_self_service() {
    let teams = Teams::start(false).await;
    teams.broker.service.triage().set_credentials(Arc::new(teams.access.clone()));
    for _ in 0..30 {
        teams.broker.send("shop-dead", &[&b"m"[..]; 16], None).await;
    }
    let (_, started) = teams.as_shop("POST queues/shop-dead/redrive?rate=1", r#"{"to": "shop"}"#).await;
    assert_eq!(started["state"], "running", "{started}");
    assert!(Credentials::has_self_service(&teams.access, "shop"));
    teams.set_policy("{selfService: true, selfServiceNamespaces: [bank]}");
    let status = async || teams.broker.get("queues/shop-dead/redrive").await;
    let stopped = async {
        while status().await["state"] != "stopped" {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(SOON, stopped).await.unwrap();
    assert!(status().await["stopReason"].as_str().unwrap().starts_with("Self-service ended"));
    teams.end().await;
}
