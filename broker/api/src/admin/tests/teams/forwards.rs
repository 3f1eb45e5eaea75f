//! What port forwards bring about: all teams have one address, and a forward outlasts the right to open it.

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::*;
use crate::admin::{CONNECTIONS_MAX, serve_console};

/// More connections than the console's listener has.
const LEAKED: usize = CONNECTIONS_MAX / 2 + 16;

/// Teams that call the console's own listener, as in a pod.
pub(super) async fn on_console_port() -> Teams {
    let mut teams = Teams::start(false).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    teams.address = listener.local_addr().unwrap();
    let key = ConsoleKey::new(teams.dir.path().join("key"));
    let (console, stop) = (teams.console.clone(), teams.broker.stop.subscribe());
    tokio::spawn(async move {
        serve_console(listener, key, &Metrics::new(), console, watch::channel(Ok(())).1, stop).await;
    });
    teams
}

fn head(bearer: &str, line: &str, body_bytes: usize) -> String {
    format!(
        "{line} HTTP/1.1\r\nhost: localhost\r\n{BY}authorization: Bearer {bearer}\r\ncontent-length: {body_bytes}\r\n\r\n"
    )
}

/// A connection that is kept alive.
struct Connection(BufReader<TcpStream>);

impl Connection {
    async fn open(teams: &Teams) -> Self {
        Self(BufReader::new(TcpStream::connect(teams.address).await.unwrap()))
    }

    async fn send(&mut self, text: &str) {
        self.0.write_all(text.as_bytes()).await.unwrap();
    }

    /// Reads one response, and returns its status.
    async fn status(&mut self) -> u16 {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            let read = timeout(SOON, self.0.read_line(&mut head)).await.unwrap().unwrap();
            assert_ne!(read, 0, "the broker closed the connection");
        }
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
        self.0.read_exact(&mut vec![0; length.parse().unwrap()]).await.unwrap();
        head[9..12].parse().unwrap()
    }

    async fn list_queues(&mut self, bearer: &str) -> u16 {
        self.send(&head(bearer, "GET /api/v1/queues", 0)).await;
        self.status().await
    }
}

#[tokio::test]
async fn leaked_connections_keep_nobody_else_out() {
    let teams = on_console_port().await;
    let [shop, bank] = ["shop:cmq-console", "bank:cmq-console"].map(|account| teams.token(account, "broker"));
    let (receive, wait) = ("POST /api/v1/queues/shop/receive", r#"{"waitSeconds": 20}"#);
    for (case, sent) in [
        ("silent", String::new()),
        ("half a head", receive.into()),
        ("unread response", head(&shop, "GET /api/v1/queues", 0)),
        ("no body", head(&shop, receive, 1)),
        ("no body, refused token", head(&teams.token("shop:cmq-console", "other"), receive, 1)),
        ("long poll", head(&shop, receive, wait.len()) + wait),
    ] {
        let mut leaked = Vec::new();
        for _ in 0..LEAKED {
            let mut connection = Connection::open(&teams).await;
            connection.send(&sent).await;
            leaked.push(connection);
        }
        for bearer in [bank.as_str(), KEY] {
            assert_eq!(Connection::open(&teams).await.list_queues(bearer).await, 200, "{case}");
        }
    }
    teams.end().await;
}

#[tokio::test]
async fn the_team_with_most_connections_loses_its_own() {
    let teams = on_console_port().await;
    let [shop, bank] = ["shop:cmq-console", "bank:cmq-console"].map(|account| teams.token(account, "broker"));
    // These are idle for longest, because their first requests are still on the way.
    let others = [(Connection::open(&teams).await, bank.as_str()), (Connection::open(&teams).await, KEY)];
    let mut leaked = Vec::new();
    for _ in 0..LEAKED {
        let mut connection = Connection::open(&teams).await;
        assert_eq!(connection.list_queues(&shop).await, 200);
        leaked.push(connection);
    }
    for (mut connection, bearer) in others {
        assert_eq!(connection.list_queues(bearer).await, 200);
    }
    teams.end().await;
}

#[tokio::test]
async fn a_burst_of_calls_leaves_places_for_others() {
    let teams = on_console_port().await;
    let [shop, bank] = ["shop:cmq-console", "bank:cmq-console"].map(|account| teams.token(account, "broker"));
    let mut pool = Vec::new();
    for bearer in [shop.as_str(); 100].into_iter().chain([bank.as_str(), KEY]) {
        let mut connection = Connection::open(&teams).await;
        assert_eq!(connection.list_queues(bearer).await, 200);
        pool.push((connection, bearer));
    }
    for (connection, bearer) in &mut pool {
        connection
            .send(&head(bearer, "POST /api/v1/queues/bank/receive", usize::from(*bearer == shop)))
            .await;
    }
    for (connection, _) in &mut pool[100..] {
        assert_eq!(connection.status().await, 200);
    }
    drop(pool);
    teams.end().await;
}

#[tokio::test]
async fn an_open_connection_outlasts_no_right() {
    let teams = on_console_port().await;
    let (shop, mut connection) = (teams.token("shop:cmq-console", "broker"), Connection::open(&teams).await);
    assert_eq!(connection.list_queues(&shop).await, 200);
    for denied in ["shop/*", "shop/cmq-console"] {
        teams.broker.service.deny(&[denied.parse().unwrap()]);
        assert_eq!(connection.list_queues(&shop).await, 403);
    }
    teams.broker.service.deny(&[]);
    assert_eq!(connection.list_queues(&shop).await, 200);
    for (namespaces, status) in [("[bank]", 403), ("[]", 403), ("[bank, shop]", 200)] {
        teams.set_policy(&format!("{{selfService: true, selfServiceNamespaces: {namespaces}}}"));
        assert_eq!(connection.list_queues(&shop).await, status, "{namespaces}");
        assert_eq!(connection.list_queues(KEY).await, 200);
    }
    teams.set_policy("{}");
    assert_eq!(connection.list_queues(&shop).await, 401);
    teams.end().await;
}

#[tokio::test]
async fn the_metrics_stay_guarded_after_self_service() {
    let teams = Teams::start_with(false, |console| console.with_local_metrics_guard(true)).await;
    // No call has come under self-service, as after a restart of the container.
    teams.set_policy("{}");
    assert_eq!(teams.ask("none", "GET /metrics", "").await.0, "key_wrong");
    assert_eq!(teams.as_shop("GET /metrics", "").await.0, "token_refused");
    assert_eq!(teams.ask(KEY, "GET /metrics", "").await.0, "200");
    teams.set_policy("selfService: true");
    // The operator asks this before it writes the Role.
    assert_eq!(teams.ask(KEY, "GET access", "").await.1["selfService"], true);
    assert_eq!(teams.ask("none", "GET /metrics", "").await.0, "key_wrong");
    teams.end().await;
}
