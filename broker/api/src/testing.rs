//! A whole broker for tests of the client port.

mod member;

use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use cmq_access::{Access, LENIENT, Policy, keys_in};
use cmq_cluster::{Rates, Rules, Waits};
use cmq_harness::process::Ports;
use cmq_metrics::Metrics;
use cmq_net::http::limits::Limits;
use cmq_queues::claims::Protections;
use cmq_service::Service;
use cmq_service::testing::TestNode;
use futures_util::future::join_all;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::client;
use member::Member;

pub(crate) use cmq_base::testing::SOON;

/// A file of access keys that has one.
pub(crate) const ONE_KEY: &str = "[{id: AKIDexample, secret: example-secret-key}]";

/// How the brokers of a test are made.
#[derive(Clone, Copy, Default)]
pub(crate) struct Setup {
    /// The file of access keys; None: calls need no signature.
    pub(crate) keys: Option<&'static str>,
    pub(crate) waits: Waits,
    /// Whether a broker that is alone has three shards.
    pub(crate) is_sharded: bool,
    pub(crate) has_encrypted_volumes: bool,
}

/// What each broker counts for itself.
pub(crate) struct Bounds {
    pub(crate) limits: Limits,
    pub(crate) rates: Rates,
    pub(crate) policy: Policy,
}

impl Default for Bounds {
    fn default() -> Self {
        Self { limits: Limits::default(), rates: Rates::default(), policy: LENIENT }
    }
}

impl Setup {
    fn rules(&self, rates: Rates) -> Rules {
        Rules { waits: self.waits, rates, ..Rules::default() }
    }
}

/// A broker on a port and in a directory of its own.
pub(crate) struct Broker {
    pub(crate) service: Service,
    pub(crate) node: TestNode,
    pub(crate) stop: watch::Sender<bool>,
    pub(crate) serving: JoinHandle<()>,
    pub(crate) address: SocketAddr,
    pub(crate) access: Access,
    pub(crate) metrics: Metrics,
    /// How its clients call it: a name that only signed calls may use, where calls are signed.
    host: &'static str,
    /// The others of its cluster.
    others: Vec<Member>,
    /// Whether forms are posted to all by turns.
    is_spread: bool,
    posted: AtomicUsize,
}

impl Broker {
    /// Starts one with the default settings.
    pub(crate) async fn open() -> Self {
        Self::start(Setup::default()).await
    }

    /// Starts one. `CMQ_TEST_SHAPE` may ask for three `shards`, or for a `cluster` of three processes, this one among them: what the
    /// protocols promise holds for each.
    pub(crate) async fn start(setup: Setup) -> Self {
        Self { is_spread: true, ..Self::start_bounded(setup, Bounds::default()).await }
    }

    /// As [`Broker::start`], for tests of what each broker counts for itself. This one has the bounds, and takes all calls.
    pub(crate) async fn start_bounded(setup: Setup, bounds: Bounds) -> Self {
        let shards = match std::env::var("CMQ_TEST_SHAPE").as_deref() {
            Err(_) if !setup.is_sharded => 1,
            Err(_) | Ok("shards") => 3,
            Ok("cluster") => return Self::start_cluster(setup, bounds).await,
            Ok(other) => panic!("CMQ_TEST_SHAPE {other}: allowed are shards and cluster"),
        };
        Self::serve(TestNode::start(shards, setup.rules(bounds.rates)).await, setup, bounds).await
    }

    async fn start_cluster(setup: Setup, bounds: Bounds) -> Self {
        let (listener, ports) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), Ports::reserve(2).unwrap());
        let peers = format!("{},{},{}", listener.local_addr().unwrap(), ports[0].peer, ports[1].peer);
        let (node, others) = tokio::join!(
            TestNode::start_member(listener, &peers, setup.rules(bounds.rates)),
            join_all(ports.iter().map(|ports| Member::start(*ports, &peers, &setup)))
        );
        Self { others, ..Self::serve(node, setup, bounds).await }
    }

    pub(crate) async fn serve(node: TestNode, setup: Setup, Bounds { limits, policy, .. }: Bounds) -> Self {
        let access = setup.keys.map_or_else(Access::open, |keys| Access::signed(keys_in(keys), policy));
        let host = if access.is_open() { "mq.test" } else { "mq.example" };
        let (service, metrics) = (node.service.clone(), Metrics::new());
        service.queues().set_protections(Protections {
            has_credentials: !access.is_open(),
            has_tls: false,
            has_encrypted_volumes: setup.has_encrypted_volumes,
        });
        let served = (service.clone(), access.clone(), metrics.clone());

        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (stop, stopped) = watch::channel(false);
        let serving = tokio::spawn(async move {
            let (service, access, metrics) = served;
            client::serve(listener, service, access, &metrics, limits, None, stopped).await;
        });
        let (others, posted) = (Vec::new(), AtomicUsize::new(0));
        Self {
            service,
            node,
            stop,
            serving,
            address,
            access,
            metrics,
            host,
            others,
            is_spread: false,
            posted,
        }
    }

    /// Receives that wait in the whole cluster.
    pub(crate) async fn waiters(&self) -> usize {
        let own = self.node.handle.query(|driver| driver.figures().waiters).await.unwrap();
        own + join_all(self.others.iter().map(Member::waiters)).await.iter().sum::<usize>()
    }

    /// Waits until every broker of the cluster has heard of all that was answered.
    pub(crate) async fn come_level(&self) {
        self.service.cluster().catch_up().await.unwrap();
        join_all(self.others.iter().map(Member::catch_up)).await;
    }

    /// Gives every broker of the cluster another file of access keys.
    pub(crate) async fn replace_keys(&self, keys: &str) {
        self.access.replace(keys_in(keys));
        join_all(self.others.iter().map(|other| other.replace_keys(keys))).await;
    }

    /// Sends bytes and reads until the broker closes.
    pub(crate) async fn raw(&self, request: &[u8]) -> String {
        let answered = async {
            loop {
                let answer = self.raw_once(request).await;
                // One of a cluster says so while its disk is slow, and has done nothing.
                if !answer.contains("it is behind the others") {
                    return answer;
                }
            }
        };
        timeout(SOON, answered).await.expect("an answer")
    }

    async fn raw_once(&self, request: &[u8]) -> String {
        let turn = self.posted.fetch_add(1, Relaxed) % (1 + self.others.len());
        let address = turn
            .checked_sub(1)
            .filter(|_| self.is_spread)
            .map_or(self.address, |at| self.others[at].address());
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(request).await.unwrap();
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await.unwrap();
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
    pub(crate) async fn sqs(&self, action: &str, asked: impl Display) -> Result<Value, String> {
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
