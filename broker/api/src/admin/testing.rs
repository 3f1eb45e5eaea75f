//! The admin API over a whole broker, for tests.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use cmq_base::testing::{SOON, share};
use cmq_cluster::Rules;
use cmq_cluster::types::{Outgoing, ReceivedMessage, ServiceError};
use cmq_engine::attributes::QueueAttributes;
use cmq_metrics::Metrics;
use cmq_replication::runtime::NodeHandle;
use cmq_service::Service;
use cmq_service::testing::TestNode;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::{Console, Settings, VolumeState, serve};

pub use super::declare::declare_in_memory;

/// The header that a call must have which changes something.
pub const BY: &str = "x-requested-by: test\r\n";

/// A whole broker of one replica with its admin port.
pub struct Broker {
    pub address: SocketAddr,
    pub service: Service,
    pub node: NodeHandle,
    pub running: TestNode,
    pub stop: watch::Sender<bool>,
    pub serving: JoinHandle<()>,
}

impl Broker {
    pub async fn start(shards: u16, shows_bodies: bool) -> Self {
        Self::start_with(
            shards,
            Console::new(Settings { hides_bodies: !shows_bodies, ..Settings::default() }),
        )
        .await
    }

    pub async fn start_with(shards: u16, console: Console) -> Self {
        Self::on(TestNode::start(shards, Rules::default()).await, console).await
    }

    pub async fn on(running: TestNode, console: Console) -> Self {
        let (node, service) = (running.handle.clone(), running.service.clone());
        let console = Arc::new(console);
        let volume = VolumeState { takes_sends: true, is_damaged: false, free_bytes: 1, total_bytes: 2 };
        console.open(service.clone(), move || volume);

        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (stop, stopped) = watch::channel(false);
        let (_, ready) = watch::channel(Ok(()));
        let serving =
            tokio::spawn(async move { serve(listener, &Metrics::new(), console, ready, stopped).await });
        Self { address, service, node, running, stop, serving }
    }

    pub async fn queue(&self, name: &str, change: impl FnOnce(&mut QueueAttributes)) {
        let mut attributes = QueueAttributes::default();
        change(&mut attributes);
        self.service.declarations().create_queue(name, attributes, Default::default(), None).await.unwrap();
    }

    pub async fn send(&self, queue: &str, bodies: &[&[u8]], delay: Option<Duration>) {
        let message = |body: &&[u8]| Outgoing { delay, ..Outgoing::text(body.to_vec()) };
        self.service.queues().send(queue, bodies.iter().map(message).collect()).await.unwrap();
    }

    pub async fn try_send(&self, queue: &str) -> Result<(), ServiceError> {
        self.service.queues().send(queue, vec![Outgoing::text("body")]).await.map(drop)
    }

    pub async fn receive(&self, queue: &str, max: usize) -> Vec<ReceivedMessage> {
        self.service.queues().receive(queue, max, Some(Duration::ZERO), None, &mut share()).await.unwrap()
    }

    /// One request with extra header lines; status and JSON.
    pub async fn ask(&self, method: &str, target: &str, headers: &str) -> (u16, Value) {
        self.ask_with(method, target, headers, "").await
    }

    pub async fn ask_with(&self, method: &str, target: &str, headers: &str, body: &str) -> (u16, Value) {
        let (head, response) = exchange(self.address, &format!("{method} {target}"), headers, body).await;
        assert!(head.contains("content-type: application/json"), "{head}");
        let (status, response) = (head[9..12].parse().unwrap(), serde_json::from_str(&response).unwrap());
        #[cfg(test)]
        super::tests::openapi::assert_documented(method, target, body, status, &response);
        (status, response)
    }

    pub async fn get(&self, path: &str) -> Value {
        let (status, value) = self.ask("GET", &format!("/api/v1/{path}"), "").await;
        assert_eq!(status, 200, "{path}: {value}");
        value
    }

    /// Status and code of a refused call.
    pub async fn refused(&self, method: &str, path: &str, headers: &str) -> String {
        let (status, value) = self.ask(method, &format!("/api/v1/{path}"), headers).await;
        assert!(value["error"]["message"].is_string(), "{value}");
        format!("{status} {}", value["error"]["code"].as_str().unwrap())
    }

    pub async fn messages(&self, queue: &str, query: &str) -> Vec<Value> {
        let page = self.get(&format!("queues/{queue}/messages?{query}")).await;
        page["messages"].as_array().unwrap().clone()
    }

    pub async fn end(self) {
        self.stop.send_replace(true);
        self.running.end().await;
        self.serving.await.unwrap();
    }
}

/// Sends one request, whose `line` is a method and a target. Returns the head and the body of the response.
pub async fn exchange(address: SocketAddr, line: &str, headers: &str, body: &str) -> (String, String) {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let host = if headers.contains("host:") { "" } else { "host: 127.0.0.1\r\n" };
    let head = format!("{line} HTTP/1.1\r\n{host}connection: close\r\n{headers}");
    stream.write_all(format!("{head}content-length: {}\r\n\r\n{body}", body.len()).as_bytes()).await.unwrap();
    let mut response = Vec::new();
    timeout(SOON, stream.read_to_end(&mut response)).await.expect("a response").unwrap();
    let response = String::from_utf8_lossy(&response);
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    (head.into(), body.into())
}
