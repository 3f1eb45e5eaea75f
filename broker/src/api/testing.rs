//! A whole broker for tests of the client port.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use futures_util::future::join_all;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::client;
use super::http::limits::Limits;
use crate::access::Access;
use crate::metrics::Metrics;
use crate::service::{Rates, Rules, Service, Waits};
pub(crate) use crate::testing::SOON;
use crate::testing::TestNode;

/// How the broker of a test is made.
#[derive(Clone)]
pub(crate) struct Setup {
    pub(crate) access: Access,
    pub(crate) limits: Limits,
    pub(crate) waits: Waits,
    pub(crate) rates: Rates,
    pub(crate) creates_queues: bool,
    pub(crate) shards: u16,
}

impl Setup {
    fn rules(&self) -> Rules {
        Rules { waits: self.waits, rates: self.rates, creates_queues: self.creates_queues }
    }
}

impl Default for Setup {
    fn default() -> Self {
        Self {
            access: Access::open(),
            limits: Limits::default(),
            waits: Waits::default(),
            rates: Rates::default(),
            creates_queues: true,
            shards: 1,
        }
    }
}

/// A broker on a port and in a directory of its own.
pub(crate) struct Broker {
    pub(crate) service: Service,
    pub(crate) node: TestNode,
    pub(crate) stop: watch::Sender<bool>,
    pub(crate) serving: JoinHandle<()>,
    pub(crate) address: SocketAddr,
    /// How its clients call it: a name that only signed calls may use, where calls are signed.
    host: &'static str,
    /// The others of its cluster. Forms are posted to all by turns.
    others: Vec<Broker>,
    posted: AtomicUsize,
}

impl Broker {
    /// Starts one that is alone in every shape, for tests of what holds within one broker or one shard.
    pub(crate) async fn start_alone(setup: Setup) -> Self {
        Self::serve(TestNode::start(setup.shards, setup.rules()).await, setup).await
    }

    /// Starts one with the default settings.
    pub(crate) async fn open() -> Self {
        Self::start(Setup::default()).await
    }

    /// Starts one. `CMQ_TEST_SHAPE` may ask for three `shards`, or for a `cluster` of three: what the protocols promise holds for each.
    pub(crate) async fn start(setup: Setup) -> Self {
        let rules = setup.rules();
        let nodes = match std::env::var("CMQ_TEST_SHAPE").as_deref() {
            Err(_) => return Self::start_alone(setup).await,
            Ok("shards") => vec![TestNode::start(3, rules).await],
            Ok("cluster") => TestNode::start_cluster(3, rules).await,
            Ok(other) => panic!("CMQ_TEST_SHAPE {other}: allowed are shards and cluster"),
        };
        let mut brokers = join_all(nodes.into_iter().map(|node| Self::serve(node, setup.clone()))).await;
        let first = brokers.remove(0);
        Self { others: brokers, ..first }
    }

    async fn serve(node: TestNode, setup: Setup) -> Self {
        let Setup { access, limits, .. } = setup;
        let host = if access.is_open() { "mq.test" } else { "mq.example" };
        let (service, own_service) = (node.service.clone(), node.service.clone());

        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (stop, stopped) = watch::channel(false);
        let serving = tokio::spawn(async move {
            client::serve(listener, service, access, &Metrics::new(), limits, None, stopped).await;
        });
        let (others, posted) = (Vec::new(), AtomicUsize::new(0));
        Self { service: own_service, node, stop, serving, address, host, others, posted }
    }

    /// Receives that wait in the whole cluster.
    pub(crate) async fn waiters(&self) -> usize {
        let all = self
            .others
            .iter()
            .chain([self])
            .map(|one| one.node.handle.query(|driver| driver.figures().waiters));
        join_all(all).await.into_iter().map(Result::unwrap).sum()
    }

    /// Waits until every broker of the cluster has heard of all that was answered.
    pub(crate) async fn come_level(&self) {
        for one in self.others.iter().chain([self]) {
            one.service.catch_up().await.unwrap();
        }
    }

    /// Sends bytes and reads until the broker closes.
    pub(crate) async fn raw(&self, request: &[u8]) -> String {
        let turn = self.posted.fetch_add(1, Relaxed) % (1 + self.others.len());
        let address = turn.checked_sub(1).map_or(self.address, |at| self.others[at].address);
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(request).await.unwrap();
        let mut answer = Vec::new();
        timeout(SOON, stream.read_to_end(&mut answer)).await.expect("an answer").unwrap();
        String::from_utf8(answer).unwrap()
    }

    /// Posts a form.
    pub(crate) async fn post(&self, form: &str) -> Value {
        let head = format!("POST /v2/index.php HTTP/1.1\r\nhost: {}\r\nconnection: close\r\n", self.host);
        let request = format!("{head}content-length: {}\r\n\r\n{form}", form.len());
        object(&self.raw(request.as_bytes()).await)
    }

    /// Posts a form and gives code and message.
    pub(crate) async fn said(&self, form: &str) -> String {
        let answer = self.post(form).await;
        format!("{} {}", answer["code"], answer["message"].as_str().unwrap())
    }

    /// Asks for an action of SQS in JSON. An error is its old code and its text, as `Code: text`.
    pub(crate) async fn sqs(&self, action: &str, asked: Value) -> Result<Value, String> {
        let asked = asked.to_string();
        let request = format!(
            "POST / HTTP/1.1\r\nhost: {}\r\nconnection: close\r\nx-amz-target: AmazonSQS.{action}\r\n\
             content-type: application/x-amz-json-1.0\r\ncontent-length: {}\r\n\r\n{asked}",
            self.host,
            asked.len()
        );
        let answer = self.raw(request.as_bytes()).await;
        let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_else(|| panic!("no HTTP: {answer:?}"));
        assert!(head.contains("content-type: application/x-amz-json-1.0"), "{answer}");
        assert!(head.contains("x-amzn-requestid: "), "{answer}");
        if head.starts_with("HTTP/1.1 200 OK\r\n") {
            return Ok(if body.is_empty() { Value::Null } else { serde_json::from_str(body).unwrap() });
        }
        let code = head.split("x-amzn-query-error: ").nth(1).and_then(|rest| rest.split(';').next());
        let object: Value = serde_json::from_str(body).unwrap();
        assert!(
            object["__type"].as_str().is_some_and(|shape| shape.starts_with("com.amazonaws.sqs#")),
            "{object}"
        );
        Err(format!("{}: {}", code.expect("a code"), object["message"].as_str().unwrap()))
    }

    pub(crate) async fn get(&self, target: &str) -> Value {
        let request = format!("GET {target} HTTP/1.1\r\nhost: {}\r\nconnection: close\r\n\r\n", self.host);
        object(&self.raw(request.as_bytes()).await)
    }
}

/// The JSON object of an answer, which always has status 200.
pub(crate) fn object(answer: &str) -> Value {
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_else(|| panic!("no HTTP: {answer:?}"));
    assert!(head.starts_with("HTTP/1.1 200 OK\r\n"), "{answer}");
    assert!(head.contains("content-type: application/json"), "{answer}");
    let object: Value = serde_json::from_str(body).unwrap();
    assert!(object["requestId"].as_str().unwrap().parse::<i64>().unwrap() >= 0, "{object}");
    assert!(object["clientRequestId"].is_u64(), "{object}");
    object
}

pub(crate) fn encode(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02x}")).collect()
}
