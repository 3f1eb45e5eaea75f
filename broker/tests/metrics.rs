//! The metrics of a running broker, the page that documents them, and the dashboard and alerts that use them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use cmq_harness::blocking::Broker;
use cmq_harness::process::Program;
use serde_json::Value;
use tempfile::TempDir;

mod archives;
mod quotas;
mod reference;

fn project(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)
}

fn start(dir: &TempDir, arguments: &[&str]) -> Broker {
    let program = Program::new(env!("CARGO_BIN_EXE_cmq-broker")).with(arguments);
    Broker::start(&program, &dir.path().join("data"))
}

fn until(what: &str, holds: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !holds() {
        assert!(Instant::now() < deadline, "{what}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

fn page(broker: &Broker) -> Page {
    let (status, text) = broker.admin("/metrics");
    assert_eq!(status, 200, "{text}");
    Page::read(&text)
}

/// A metrics page: type, labels and help text of each family, and the value of each series.
struct Page {
    families: BTreeMap<String, (String, BTreeSet<String>)>,
    helps: BTreeMap<String, String>,
    series: BTreeMap<String, f64>,
}

impl Page {
    fn read(text: &str) -> Self {
        let mut page = Self { families: BTreeMap::new(), helps: BTreeMap::new(), series: BTreeMap::new() };
        let mut family = String::new();
        for line in text.lines() {
            if let Some(rest) = line.strip_prefix("# TYPE ") {
                let (name, kind) = rest.split_once(' ').unwrap();
                family = name.to_owned();
                let known = page.families.insert(family.clone(), (kind.to_owned(), BTreeSet::new()));
                assert!(known.is_none(), "{family} stands twice");
            } else if let Some(rest) = line.strip_prefix("# HELP ") {
                let (name, help) = rest.split_once(' ').unwrap();
                page.helps.insert(name.to_owned(), help.to_owned());
            } else if !line.starts_with('#') {
                let (series, value) = line.rsplit_once(' ').unwrap();
                page.series.insert(series.to_owned(), value.parse().unwrap());
                let labels = series.split_once('{').map_or("", |(_, labels)| labels.trim_end_matches('}'));
                let names = labels.split(',').filter_map(|label| Some(label.split_once('=')?.0.to_owned()));
                let known = &mut page.families.get_mut(&family).unwrap().1;
                known.extend(names.filter(|name| name != "le"));
            }
        }
        page
    }

    fn value(&self, series: &str) -> f64 {
        *self.series.get(series).unwrap_or_else(|| panic!("no series {series}"))
    }
}

/// Names, types and labels in the tables of `docs/reference/metrics.md`.
fn documented() -> BTreeMap<String, (String, BTreeSet<String>)> {
    let text = fs::read_to_string(project(reference::PATH)).unwrap();
    let row = |line: &str| {
        let mut cells = line.split('|').map(str::trim).skip(1);
        let name = cells.next()?.strip_prefix('`')?.strip_suffix('`')?;
        let kind = cells.next().filter(|kind| ["gauge", "counter", "histogram"].contains(kind))?;
        let labels = cells.next()?.split(',').map(str::trim).filter(|label| !label.is_empty());
        Some((name.to_owned(), (kind.to_owned(), labels.map(str::to_owned).collect())))
    };
    text.lines().filter_map(row).collect()
}

/// A broker that has served some calls of every outcome.
fn busy_broker(dir: &TempDir) -> Broker {
    let quotas = dir.path().join("quotas.yaml");
    fs::write(&quotas, "[{namespace: shop, queues: 1}]").unwrap();
    let broker = start(dir, &["--quotas", quotas.to_str().unwrap()]);
    let ok = |form: &str| {
        let answer = broker.call(form);
        assert_eq!(answer["code"], 0, "{form}: {answer}");
        answer
    };
    ok("Action=CreateQueue&queueName=orders");
    ok("Action=CreateQueue&queueName=other");
    ok("Action=SendMessage&queueName=orders&msgBody=hello");
    ok("Action=SendMessage&queueName=orders&msgBody=hello&delaySeconds=60");
    let received = ok("Action=ReceiveMessage&queueName=orders");
    let handle = received["receiptHandle"].as_str().unwrap();
    ok(&format!("Action=DeleteMessage&queueName=orders&receiptHandle={handle}"));
    let empty = broker.call("Action=ReceiveMessage&queueName=orders&pollingWaitSeconds=0");
    assert_eq!(empty["code"], 7000, "{empty}");
    let waited = broker.call("Action=ReceiveMessage&queueName=other&pollingWaitSeconds=1");
    assert_eq!(waited["code"], 7000, "{waited}");
    broker
}

fn subscribe(broker: &Broker, queue: &str) {
    assert_eq!(broker.call("Action=CreateTopic&topicName=events")["code"], 0);
    let form =
        format!("Action=Subscribe&topicName=events&subscriptionName=all&protocol=queue&endpoint={queue}");
    assert_eq!(broker.call(&form)["code"], 0);
}

#[test]
fn an_outbox_is_shown_as_a_backlog_and_not_as_a_queue() {
    let dir = tempfile::tempdir().unwrap();
    let broker = start(&dir, &[]);
    subscribe(&broker, "absent");
    assert_eq!(broker.call("Action=PublishMessage&topicName=events&msgBody=x")["code"], 0);
    let page = page(&broker);
    assert_eq!(page.value(r#"cmq_topic_published_messages_total{topic="events"}"#), 1.0);
    assert_eq!(page.value(r#"cmq_subscription_backlog_messages{subscription="all",topic="events"}"#), 1.0);
    assert_eq!(page.value(r#"cmq_subscription_failing{subscription="all",topic="events"}"#), 1.0);
    assert_eq!((page.value("cmq_queues"), page.value("cmq_oldest_message_age_seconds")), (0.0, 0.0));
}

#[test]
fn every_metric_is_documented_and_every_documented_one_is_there() {
    let dir = tempfile::tempdir().unwrap();
    let broker = busy_broker(&dir);
    subscribe(&broker, "orders");
    let page = page(&broker);
    let object = r#"{"namespace": "bank", "name": "own"}"#;
    let spec = r#"{"schedules": [{"name": "a", "cron": "@daily", "body": "a", "suspend": true}]}"#;
    _ = broker.post(
        "/api/v1/declare",
        &format!(r#"{{"queues": [{{"namespace": "bank", "name": "own", "spec": {spec}}}]}}"#),
    );
    // Its source is a port of this test that never responds.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/000000000000/old", silent.local_addr().unwrap());
    let moved = serde_json::json!({"queues": [{
        "namespace": "bank", "name": "moved", "spec": {"source": {"queueRef": {"name": "old"}}},
        "source": {"url": url, "key": {"id": "made-up", "secret": "made-up"}},
    }]});
    _ = broker.post("/api/v1/declare", &moved.to_string());
    let archive = r#"{"retentionSeconds": 60}"#;
    let topic = format!(r#"{{"object": {object}, "topicName": "own", "archive": {archive}}}"#);
    let subscription = format!(r#"{{"object": {object}, "topic": {object}, "target": {{"queue": "own"}}}}"#);
    _ = broker.post(
        "/api/v1/declare/topics",
        &format!(r#"{{"topics": [{topic}], "subscriptions": [{subscription}]}}"#),
    );
    let of_team = self::page(&broker);
    for series in [
        r#"cmq_queue_owner{queue="own",tenant="bank"}"#,
        r#"cmq_topic_owner{tenant="bank",topic="own"}"#,
        r#"cmq_subscription_owner{subscription="bank.own",tenant="bank",topic="own"}"#,
    ] {
        assert_eq!(of_team.value(series), 1.0);
    }
    reference::check(&of_team);

    let value = |series| page.value(series);
    assert_eq!(value(r#"cmq_queue_messages{queue="orders",state="active"}"#), 0.0);
    assert_eq!(value(r#"cmq_queue_messages{queue="orders",state="delayed"}"#), 1.0);
    assert_eq!(value(r#"cmq_messages{state="delayed"}"#), 1.0);
    assert_eq!(value(r#"cmq_queue_sent_messages_total{queue="orders"}"#), 2.0);
    assert_eq!(value(r#"cmq_queue_sent_bytes_total{queue="orders"}"#), 10.0);
    assert_eq!(value(r#"cmq_queue_received_messages_total{queue="orders"}"#), 1.0);
    assert_eq!(value(r#"cmq_queue_received_bytes_total{queue="orders"}"#), 5.0);
    assert_eq!(value(r#"cmq_queue_deleted_messages_total{queue="orders"}"#), 1.0);
    assert_eq!(value(r#"cmq_queue_empty_receives_total{queue="orders"}"#), 1.0);
    assert_eq!(value(r#"cmq_queue_empty_receives_total{queue="other"}"#), 1.0);
    assert_eq!(value("cmq_empty_receives_total"), 2.0);
    assert_eq!(value(r#"cmq_shard_leader{shard="1"}"#), 1.0);
    assert_eq!((value("cmq_queues"), value("cmq_ready")), (2.0, 1.0));

    // Sums outlive the queue.
    assert_eq!(broker.call("Action=DeleteQueue&queueName=orders")["code"], 0);
    let page = self::page(&broker);
    assert_eq!(page.value("cmq_sent_messages_total"), 2.0);
    assert_eq!(page.value("cmq_empty_receives_total"), 2.0);
    assert!(!page.series.contains_key(r#"cmq_queue_sent_messages_total{queue="orders"}"#));
}

#[test]
fn consumers_that_are_late_are_told_what_they_need() {
    let dir = tempfile::tempdir().unwrap();
    let broker = start(&dir, &["--clock", "manual"]);
    assert_eq!(broker.call("Action=CreateQueue&queueName=orders&visibilityTimeout=1")["code"], 0);
    let late = r#"cmq_queue_late_work_seconds{queue="orders"}"#;
    let mut handles = Vec::new();
    for _ in 0..3 {
        assert_eq!(broker.call("Action=SendMessage&queueName=orders&msgBody=x")["code"], 0);
        let received = broker.call("Action=ReceiveMessage&queueName=orders");
        handles.push(received["receiptHandle"].as_str().unwrap().to_owned());
    }
    assert_eq!(page(&broker).value(late), 0.0);
    assert_eq!(broker.order("/api/v1/clock?advance=1200ms").0, 200);
    for handle in handles {
        // Whether it still deletes the message is up to the protocol.
        let _ = broker.call(&format!("Action=DeleteMessage&queueName=orders&receiptHandle={handle}"));
    }
    assert!(page(&broker).value(late) >= 2.0);
}

#[test]
fn wrong_files_are_shown_until_they_are_mended() {
    let dir = tempfile::tempdir().unwrap();
    let (keys, right) = (dir.path().join("keys.yaml"), "- {id: a, secret: not-a-secret}");
    fs::write(&keys, right).unwrap();
    let broker = start(&dir, &["--access-keys", keys.to_str().unwrap()]);
    for (text, refused) in [("- {id: a}", 1.0), (right, 0.0)] {
        fs::write(&keys, text).unwrap();
        let begun = Instant::now();
        while page(&broker).value("cmq_access_keys_refused") != refused {
            assert!(begun.elapsed() < Duration::from_secs(60), "{text} was not noticed");
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

#[test]
fn a_broker_at_its_volume_cap_refuses_sends_and_drains() {
    let dir = tempfile::tempdir().unwrap();
    let flags = ["--volume-cap", "1GiB"];
    let send = |broker: &Broker| broker.call("Action=SendMessage&queueName=orders&msgBody=x")["code"].clone();
    let send_until = |broker: &Broker, code: i64| {
        let begun = Instant::now();
        while send(broker) != code {
            assert!(begun.elapsed() < Duration::from_secs(60), "no send has the code {code}");
            std::thread::sleep(Duration::from_millis(50));
        }
    };
    let broker = start(&dir, &flags);
    assert_eq!(broker.call("Action=CreateQueue&queueName=orders&visibilityTimeout=600")["code"], 0);
    assert_eq!(send(&broker), 0);
    let sparse = dir.path().join("data/sparse");
    fs::File::create(&sparse).unwrap().set_len(1 << 30).unwrap();
    send_until(&broker, 6000);

    drop(broker);
    let broker = start(&dir, &flags);
    let free = page(&broker).value("cmq_storage_free_bytes");
    assert!(free > cmq_storage::options::LAST_RESERVE_BYTES as f64, "transfers need more than {free} bytes");
    assert_eq!(send(&broker), 6000);
    let received = broker.call("Action=ReceiveMessage&queueName=orders");
    let handle = received["receiptHandle"].as_str().unwrap();
    let delete = format!("Action=DeleteMessage&queueName=orders&receiptHandle={handle}");
    assert_eq!(broker.call(&delete)["code"], 0);

    fs::remove_file(sparse).unwrap();
    send_until(&broker, 0);
}

#[test]
fn damage_that_nobody_reads_is_shown() {
    let dir = tempfile::tempdir().unwrap();
    let broker = start(&dir, &["--scrub-interval", "1"]);
    assert_eq!(broker.call("Action=CreateQueue&queueName=orders")["code"], 0);
    let until_set = |series| until(series, || page(&broker).value(series) > 0.0);
    until_set("cmq_storage_scrubs_total");
    assert_eq!(page(&broker).value("cmq_storage_damaged"), 0.0);
    let log = fs::File::options().write(true).open(dir.path().join("data/db/log/00000000.log"));
    log.unwrap().write_all_at(b"damage", 4096).unwrap();
    until_set("cmq_storage_damaged");
    assert!(broker.admin("/api/v1/broker").1.contains(r#""damaged":true"#));
    assert_eq!(broker.call("Action=SendMessage&queueName=orders&msgBody=x")["code"], 0);
}

#[test]
fn what_a_restart_applies_again_is_not_counted_again() {
    let dir = tempfile::tempdir().unwrap();
    let broker = start(&dir, &[]);
    assert_eq!(broker.call("Action=CreateQueue&queueName=orders")["code"], 0);
    // Killed long before the next checkpoint.
    for _ in 0..3 {
        assert_eq!(broker.call("Action=SendMessage&queueName=orders&msgBody=x")["code"], 0);
    }
    drop(broker);
    let page = page(&start(&dir, &[]));
    assert_eq!(page.value(r#"cmq_queue_messages{queue="orders",state="active"}"#), 3.0);
    assert_eq!(page.value(r#"cmq_queue_sent_messages_total{queue="orders"}"#), 0.0);
    assert_eq!(page.value("cmq_sent_messages_total"), 0.0);
}

#[test]
fn queues_beyond_the_bound_are_in_the_sums_alone() {
    // More than one page of the survey, on two shards.
    const QUEUES: usize = 300;
    let dir = tempfile::tempdir().unwrap();
    let broker = start(&dir, &["--metrics-queues", "2", "--shards", "2"]);
    for number in 0..QUEUES {
        assert_eq!(broker.call(&format!("Action=CreateQueue&queueName=q{number}"))["code"], 0);
    }
    for queue in ["q7", "q299", "q299", "q299", "q299", "q299"] {
        let sent = broker.call(&format!("Action=SendMessage&queueName={queue}&msgBody=x"));
        assert_eq!(sent["code"], 0);
    }
    let page = page(&broker);
    assert_eq!((page.value("cmq_queues"), page.value("cmq_queues_shown")), (QUEUES as f64, 2.0));
    assert_eq!(page.value(r#"cmq_queue_messages{queue="q299",state="active"}"#), 5.0);
    assert_eq!(page.value(r#"cmq_queue_messages{queue="q7",state="active"}"#), 1.0);
    assert_eq!(page.value(r#"cmq_messages{state="active"}"#), 6.0);
    assert_eq!(page.value("cmq_sent_messages_total"), 6.0);
    let shown =
        page.series.keys().filter(|series| series.starts_with("cmq_queue_sent_messages_total")).count();
    assert_eq!(shown, 2);
}

/// Names of metrics in an expression.
fn names(expression: &str) -> BTreeSet<String> {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == ':';
    let words = expression.split(|c| !is_name(c));
    words.filter(|word| word.starts_with("cmq_") || word.starts_with("process_")).map(str::to_owned).collect()
}

fn check_names(place: &str, expression: &str) {
    let documented = documented();
    let names = names(expression);
    assert!(!names.is_empty(), "{place} asks for nothing: {expression}");
    for name in names {
        let part = ["_bucket", "_sum", "_count"].iter().find_map(|part| name.strip_suffix(part));
        let is_part =
            part.is_some_and(|name| documented.get(name).is_some_and(|(kind, _)| kind == "histogram"));
        let is_whole = documented.get(&name).is_some_and(|(kind, _)| kind != "histogram");
        assert!(is_part || is_whole, "{place} asks for {name}, which no program has");
    }
}

fn fields<'a>(value: &'a Value, name: &str, found: &mut Vec<&'a str>) {
    match value {
        Value::Object(fields_of) => {
            for (key, value) in fields_of {
                if let (true, Some(text)) = (key == name, value.as_str()) {
                    found.push(text);
                }
                fields(value, name, found);
            }
        }
        Value::Array(values) => values.iter().for_each(|value| fields(value, name, found)),
        _ => {}
    }
}

#[test]
fn the_dashboard_asks_for_what_exists() {
    let text = fs::read_to_string(project("charts/cmq/files/dashboards/broker.json")).unwrap();
    let dashboard: Value = serde_json::from_str(&text).unwrap();
    let mut expressions = Vec::new();
    fields(&dashboard, "expr", &mut expressions);
    fields(&dashboard["templating"], "definition", &mut expressions);
    assert!(expressions.len() > 50, "{}", expressions.len());
    for expression in expressions {
        check_names("the dashboard", expression);
    }
    let panels = dashboard["panels"].as_array().unwrap();
    let ids: BTreeSet<u64> = panels.iter().map(|panel| panel["id"].as_u64().unwrap()).collect();
    assert_eq!(ids.len(), panels.len(), "ids of panels are unique");
    let untold =
        panels.iter().find(|panel| panel["type"] != "row" && panel["description"].as_str().is_none());
    assert_eq!(untold, None, "every panel says what it shows");
}

#[test]
fn recording_rules_ask_for_what_exists() {
    let rules = fs::read_to_string(project("charts/cmq/files/rules/usage.yaml")).unwrap();
    let rules: Value = serde_saphyr::from_str(&rules).unwrap();
    for rule in rules["groups"][0]["rules"].as_array().unwrap() {
        check_names(rule["record"].as_str().unwrap(), rule["expr"].as_str().unwrap());
    }
}

#[test]
fn alerts_ask_for_what_exists_and_have_runbooks() {
    let rules = fs::read_to_string(project("charts/cmq/files/rules/broker.yaml")).unwrap();
    let rules: Value = serde_saphyr::from_str(&rules).unwrap();
    let page = fs::read_to_string(project("docs/runbooks.md")).unwrap();
    let tests = fs::read_to_string(project("charts/cmq/files/rules/broker_test.yaml")).unwrap();
    let alerts = rules["groups"][0]["rules"].as_array().unwrap();
    let mut runbooks: BTreeSet<&str> = page.lines().filter_map(|line| line.strip_prefix("### ")).collect();
    for alert in alerts {
        let text = |value: &'_ Value| value.as_str().unwrap_or_default().to_owned();
        let name = text(&alert["alert"]);
        check_names(&name, alert["expr"].as_str().unwrap());
        assert!(["critical", "warning"].contains(&&*text(&alert["labels"]["severity"])), "{name}");
        let notes = &alert["annotations"];
        assert!(!text(&notes["summary"]).is_empty() && !text(&notes["description"]).is_empty(), "{name}");
        assert_eq!(text(&notes["runbook_url"]), format!("docs/runbooks.md#{}", name.to_lowercase()));
        assert!(runbooks.remove(&*name), "{name} has no runbook");
        assert!(tests.contains(&format!("alertname: {name}\n")), "{name} is never tested");
    }
    assert!(runbooks.is_empty(), "{runbooks:?} are no alerts");
}

#[test]
fn the_state_memory_shows_before_it_refuses_and_a_broker_above_it_drains() {
    let dir = tempfile::tempdir().unwrap();
    let usage = |broker: &Broker| {
        let series = page(broker).series;
        series["cmq_state_memory_bytes"] / series["cmq_state_memory_limit_bytes"]
    };
    let bodies: String = (0..16).map(|number| format!("&msgBody.{number}=x")).collect();
    let send = format!("Action=BatchSendMessage&queueName=q&delaySeconds=900{bodies}");
    let broker = start(&dir, &["--state-memory", "1.25MiB", "--clock", "manual"]);
    assert_eq!(broker.call("Action=CreateQueue&queueName=q")["code"], 0);
    let refusal = (0..2_000).map(|_| broker.call(&send)).find(|response| response["code"] != 0).unwrap();
    assert!(refusal["message"].as_str().unwrap().contains("raise --state-memory"), "{refusal}");
    assert!((0.87..0.88).contains(&usage(&broker)));
    drop(broker);

    let broker = start(&dir, &["--state-memory", "1MiB", "--clock", "manual"]);
    assert_eq!(broker.call(&send)["code"], 6000);
    assert!(usage(&broker) > 1.0);
    assert_eq!(broker.call("Action=SendMessage&queueName=q&msgBody=now")["code"], 0);
    assert_eq!(broker.call("Action=ReceiveMessage&queueName=q")["msgBody"], "now");
    let mut advances = ["15m", "0s", "0s", "0s"].into_iter();
    assert!(advances.any(|time| broker.order(&format!("/api/v1/clock?advance={time}")).0 == 200));
    assert_eq!(broker.call(&send)["code"], 0);
}

#[test]
fn a_guarded_scrape_from_localhost_needs_the_console_key() {
    let dir = tempfile::tempdir().unwrap();
    let key = dir.path().join("key");
    fs::write(&key, "a-made-up-console-key-of-this-test").unwrap();
    for (guard, status) in [(None, 200), (Some("--guard-local-metrics"), 401)] {
        let flags = Vec::from_iter(["--console-key", key.to_str().unwrap()].into_iter().chain(guard));
        assert_eq!(start(&dir, &flags).admin("/metrics").0, status, "{guard:?}");
    }
}
