//! The key, the read-only mode, and the headers of pages.

use std::net::SocketAddr;
use std::sync::Arc;

use cmq_metrics::Metrics;
use serde_json::Value;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::{BY, Broker};
use crate::admin::ROUTES;
use crate::admin::testing::exchange;
use crate::admin::{Console, ConsoleKey, ConsoleOptions, ConsolePort, Settings, serve_console};

const KEY: &str = "0123456789abcdef";
const WITH_KEY: &str = "x-requested-by: test\r\nauthorization: Bearer 0123456789abcdef\r\n";

fn key_file() -> (TempDir, ConsoleKey) {
    let dir = tempfile::tempdir().unwrap();
    let key = ConsoleKey::new(dir.path().join("key"));
    std::fs::write(key.path(), KEY).unwrap();
    (dir, key)
}

fn console(port: ConsolePort, is_read_only: bool) -> Console {
    let options = ConsoleOptions {
        port,
        is_read_only,
        assets: |name| (name == "index.html").then(|| b"page".into()),
        ..ConsoleOptions::default()
    };
    Console::with_options(Settings::default(), options)
}

/// The error code of a response, or else its status.
async fn outcome(address: SocketAddr, line: &str, headers: &str) -> String {
    let (head, body) = exchange(address, line, headers, "").await;
    let body: Value = serde_json::from_str(&body).unwrap_or_default();
    body["error"]["code"].as_str().unwrap_or(&head[9..12]).into()
}

/// Calls every route, and returns those that fail with a code.
async fn routes_with(code: &str, address: SocketAddr, headers: &str) -> Vec<&'static str> {
    let mut ids = Vec::new();
    for route in ROUTES.iter() {
        let line = format!("{} /api/v1{}", route.method, route.path.replace(['{', '}'], ""));
        if outcome(address, &line, headers).await == code {
            ids.push(route.id);
        }
    }
    ids
}

#[tokio::test]
async fn the_consoles_port_needs_the_key_for_every_call_and_leaves_some_to_the_operator() {
    let (_dir, key) = key_file();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, (_stop, stopped)) = (listener.local_addr().unwrap(), watch::channel(false));
    let (console, ready) =
        (Arc::new(console(ConsolePort::Own { admin_key: None }, false)), watch::channel(Ok(())).1);
    tokio::spawn(async move { serve_console(listener, key, &Metrics::new(), console, ready, stopped).await });

    assert_eq!(routes_with("key_missing", address, BY).await.len(), ROUTES.len());
    assert_eq!(routes_with("key_wrong", address, &WITH_KEY.replace("def", "de")).await.len(), ROUTES.len());
    assert_eq!(
        routes_with("operator_only", address, WITH_KEY).await,
        ["declareQueues", "declareTopics", "declareGrants", "handOver", "setMembers"]
    );
    let proxied = format!("{WITH_KEY}host: console.example\r\n");
    assert_eq!(outcome(address, "GET /api/v1/queues", &proxied).await, "starting");
    let foreign = format!("{WITH_KEY}origin: http://other.example\r\n");
    assert_eq!(outcome(address, "GET /api/v1/queues", &foreign).await, "origin_not_allowed");
    assert_eq!(outcome(address, "GET /metrics", WITH_KEY).await, "404");

    let (head, page) = exchange(address, "GET /", "sec-fetch-site: cross-site\r\n", "").await;
    assert_eq!(page, "page");
    for header in ["text/html", "default-src 'none'", "frame-ancestors 'none'", "nosniff"] {
        assert!(head.contains(header), "{head}");
    }
}

#[tokio::test]
async fn an_admin_port_without_tls_needs_the_key_for_every_call_and_refuses_it_none() {
    let (_dir, key) = key_file();
    for port in [ConsolePort::Admin(Some(key.clone())), ConsolePort::Own { admin_key: Some(key.clone()) }] {
        let broker = Broker::start_with(1, console(port, false)).await;
        assert_eq!(routes_with("key_missing", broker.address, BY).await.len(), ROUTES.len());
        assert_eq!(routes_with("operator_only", broker.address, WITH_KEY).await, [""; 0]);
        for page in ["GET /livez", "GET /readyz", "GET /metrics"] {
            assert_eq!(outcome(broker.address, page, "").await, "200", "{page}");
        }
        broker.end().await;
    }
}

#[tokio::test]
async fn the_key_of_a_read_only_console_changes_nothing_on_the_admin_port() {
    let (_dir, key) = key_file();
    for port in [ConsolePort::Admin(Some(key.clone())), ConsolePort::Own { admin_key: Some(key) }] {
        let broker = Broker::start_with(1, console(port, true)).await;
        for line in ["PUT /api/v1/members", "POST /api/v1/queues/q/purge"] {
            assert_eq!(outcome(broker.address, line, WITH_KEY).await, "changes_off", "{line}");
        }
        broker.end().await;
    }
}

#[tokio::test]
async fn a_key_file_that_changes_counts_at_once_and_never_opens_the_port() {
    let (_dir, key) = key_file();
    let broker = Broker::start_with(1, console(ConsolePort::Admin(Some(key.clone())), false)).await;
    for (text, expected) in [
        (format!("\u{feff}{KEY}\r\n"), "200"),
        (KEY.repeat(2), "key_wrong"),
        (String::new(), "key_unavailable"),
        ("short".into(), "key_unavailable"),
    ] {
        std::fs::write(key.path(), &text).unwrap();
        assert_eq!(outcome(broker.address, "POST /api/v1/backup", WITH_KEY).await, expected, "{text:?}");
    }
    std::fs::remove_file(key.path()).unwrap();
    assert_eq!(outcome(broker.address, "GET /api/v1/queues", WITH_KEY).await, "key_unavailable");
    assert_eq!(outcome(broker.address, "GET /api/v1/queues", "").await, "key_missing");
    assert_eq!(outcome(broker.address, "GET /readyz", "").await, "200");
    broker.end().await;
}

#[tokio::test]
async fn a_read_only_console_refuses_all_but_reads_and_backups() {
    let broker = Broker::start_with(1, console(ConsolePort::Admin(None), true)).await;
    let changes = ROUTES.iter().filter(|route| {
        route.method != "GET"
            && !["backUp", "testFilters", "countMessages", "countReplay"].contains(&route.id)
    });
    assert_eq!(
        routes_with("changes_off", broker.address, BY).await,
        Vec::from_iter(changes.map(|route| route.id))
    );
    assert_eq!(broker.get("broker").await["allowsChanges"], false);
    broker.end().await;
}

#[tokio::test]
async fn without_a_key_a_rebound_name_gets_no_data() {
    let (broker, rebound) = (Broker::start(1, true).await, "host: other.example\r\n");
    assert_eq!(routes_with("host_not_allowed", broker.address, rebound).await.len(), ROUTES.len());
    assert_eq!(outcome(broker.address, "GET /metrics", rebound).await, "host_not_allowed");
    broker.end().await;
}
