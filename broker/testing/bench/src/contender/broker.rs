//! The broker by SQS: plain, and as production uses it.

use std::net::SocketAddr;

use cmq_harness::error::Result;
use cmq_harness::http::Connection;
use cmq_harness::process::Server;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

use super::deletes::{self, Deleter, Deletes};
use super::delivery::{self, Consumer, Deliveries, Producer};
use super::{Client, Load, MESSAGE_BYTES, Sample};
use crate::cmq;
use crate::load::{OpenPlan, Plan};
use crate::signer::{Credentials, Payload, Signer};
use crate::sqs::{self, Form};
use crate::tls::Certificate;
use crate::work::{Batch, Consume, Cycle, Protocol, Send, Work};

const SQS: Protocol = Protocol::Sqs(Form::Json);

/// A round without TLS, signatures and attributes, and with bodies that need no escaping.
///
/// # Errors
/// A request fails.
pub(crate) async fn plain_round(
    brokers: &[Server],
    load: Load,
    deletes: Deletes,
    plan: Plan,
) -> Result<Sample> {
    on_new_queue(&brokers[0], async |queue| {
        let connect = async |number: usize| {
            let Cycle { send, consume } = plain_work(queue, load, number as u64);
            let connection = Connection::open(brokers[number % brokers.len()].client).await?;
            Ok(PlainClient { connection, send, consume })
        };
        deletes::run(connect, load, deletes, plan, brokers).await
    })
    .await
}

/// The requests of a [`plain_round`].
pub(crate) fn plain_work(queue: &str, load: Load, seed: u64) -> Cycle<Send, Consume> {
    let batch = Batch { messages: load.batch(), bytes: MESSAGE_BYTES };
    Cycle {
        send: Send::of(cmq::body, SQS, queue, batch, seed),
        consume: Consume::by(SQS, queue, batch.messages),
    }
}

/// A round of random arrivals, with producers and long polls spread over the brokers.
pub(crate) async fn deliveries(brokers: &[Server], plan: OpenPlan) -> Result<Deliveries> {
    on_new_queue(&brokers[0], async |queue| {
        let client = |connection| DeliveryClient { connection, queue: queue.to_owned() };
        let mut clients = Vec::new();
        for broker in brokers.iter().cycle().take(plan.connections) {
            let open = || Connection::open(broker.client);
            clients.push((client(open().await?), client(open().await?)));
        }
        delivery::run(clients, plan).await
    })
    .await
}

async fn on_new_queue<T>(broker: &Server, round: impl AsyncFnOnce(&str) -> Result<T>) -> Result<T> {
    let queue = unused_name();
    let mut owner = Connection::open(broker.client).await?;
    owner.call(&sqs::json_request("CreateQueue", &json!({"QueueName": queue}).to_string())).await?;
    let result = round(&queue).await?;
    owner.call(&sqs::json_request("DeleteQueue", &json!({"QueueUrl": url(&queue)}).to_string())).await?;
    Ok(result)
}

/// A round with [`ProductionClient`]s.
///
/// # Errors
/// A request fails.
pub(crate) async fn production_round(
    brokers: &[Server],
    tls: &Certificate,
    credentials: &Credentials,
    load: Load,
    deletes: Deletes,
    plan: Plan,
) -> Result<Sample> {
    let queue = unused_name();
    let connect = async |number: usize| {
        ProductionClient::connect(brokers[number % brokers.len()].client, tls, credentials, &queue, load)
            .await
    };
    let mut owner = connect(0).await?;
    owner.call("CreateQueue", json!({"QueueName": queue}).to_string()).await?;
    let sample = deletes::run(connect, load, deletes, plan, brokers).await?;
    owner.call("DeleteQueue", json!({"QueueUrl": url(&queue)}).to_string()).await?;
    Ok(sample)
}

/// The name of a deleted queue may be blocked for a while.
fn unused_name() -> String {
    format!("peers-{}", fastrand::u32(..))
}

fn url(queue: &str) -> String {
    format!("http://localhost/000000000000/{queue}")
}

struct PlainClient {
    connection: Connection,
    send: Send,
    consume: Consume,
}

impl Client for PlainClient {
    async fn send(&mut self) -> Result<()> {
        self.send.run(&mut self.connection).await.map(drop)
    }

    async fn consume(&mut self) -> Result<u64> {
        self.consume.run(&mut self.connection).await
    }
}

impl Deleter for PlainClient {
    type Receipt = Vec<u8>;

    async fn receive(&mut self) -> Result<Option<(u64, Vec<u8>)>> {
        self.consume.receive(&mut self.connection).await.map(Some)
    }

    async fn delete(&mut self, request: Vec<u8>) -> Result<()> {
        self.consume.delete(&mut self.connection, &request).await
    }
}

struct DeliveryClient {
    connection: Connection,
    queue: String,
}

impl DeliveryClient {
    async fn call(&mut self, action: &str, name: &str, value: &str) -> Result<&[u8]> {
        self.connection.call(&sqs::request(Form::Json, action, &self.queue, name, &[value])).await
    }
}

impl Producer for DeliveryClient {
    async fn produce(&mut self, body: &str) -> Result<()> {
        self.call("SendMessage", "MessageBody", body).await.map(drop)
    }
}

impl Consumer for DeliveryClient {
    type Receipt = String;

    async fn receive(&mut self) -> Result<(Vec<u8>, String)> {
        loop {
            let response = self.call("ReceiveMessage", "WaitTimeSeconds", "20").await?;
            if let [handle] = sqs::handles(Form::Json, response)[..] {
                return Ok((response.to_vec(), handle.to_owned()));
            }
        }
    }

    async fn delete(&mut self, handle: String) -> Result<()> {
        self.call("DeleteMessage", "ReceiptHandle", &handle).await.map(drop)
    }
}

/// Signs each request, speaks TLS, sends JSON bodies with three attributes, and receives all attributes.
pub struct ProductionClient {
    connection: Connection<TlsStream<TcpStream>>,
    signer: Signer,
    queue: String,
    send_action: &'static str,
    send: Payload,
    receive: Payload,
}

impl ProductionClient {
    /// Connects, and prepares the requests of `load`.
    ///
    /// # Errors
    /// The broker refuses the connection.
    pub async fn connect(
        address: SocketAddr,
        tls: &Certificate,
        credentials: &Credentials,
        queue: &str,
        load: Load,
    ) -> Result<Self> {
        let (send_action, send) = match load.batch() {
            1 => ("SendMessage", message("QueueUrl", &url(queue))),
            batch => {
                let entries: Vec<Value> = (0..batch).map(|id| message("Id", &id.to_string())).collect();
                ("SendMessageBatch", json!({"QueueUrl": url(queue), "Entries": entries}))
            }
        };
        let receive = json!({
            "QueueUrl": url(queue),
            "MaxNumberOfMessages": load.batch(),
            "MessageAttributeNames": ["All"],
            "MessageSystemAttributeNames": ["All"],
        });
        Ok(Self {
            connection: tls.connect(address).await?,
            signer: Signer::new(credentials),
            queue: queue.to_owned(),
            send_action,
            send: send.to_string().into(),
            receive: receive.to_string().into(),
        })
    }

    pub(crate) async fn call(&mut self, action: &str, parameters: String) -> Result<()> {
        let request = self.signer.request(action, &parameters.into());
        sqs::call(&mut self.connection, "a signed request", &request).await.map(drop)
    }
}

impl Client for ProductionClient {
    async fn send(&mut self) -> Result<()> {
        let request = self.signer.request(self.send_action, &self.send);
        sqs::call(&mut self.connection, self.send_action, &request).await.map(drop)
    }

    async fn consume(&mut self) -> Result<u64> {
        deletes::consume(self).await
    }
}

impl Deleter for ProductionClient {
    type Receipt = (String, String);

    async fn receive(&mut self) -> Result<Option<(u64, Self::Receipt)>> {
        let response = self.connection.call(&self.signer.request("ReceiveMessage", &self.receive)).await?;
        let handles = sqs::handles(Form::Json, response);
        let delete = || sqs::json_call("DeleteMessage", &self.queue, "ReceiptHandle", &handles);
        Ok((!handles.is_empty()).then(|| (handles.len() as u64, delete())))
    }

    async fn delete(&mut self, (action, parameters): Self::Receipt) -> Result<()> {
        self.call(&action, parameters).await
    }
}

/// The parameters of one message, and one more.
fn message(name: &str, value: &str) -> Value {
    let seed = fastrand::u64(..);
    json!({
        name: value,
        "MessageBody": cmq::json_body(MESSAGE_BYTES, seed),
        "MessageAttributes": {
            "event": {"DataType": "String", "StringValue": "order.paid"},
            "tenant": {"DataType": "Number", "StringValue": "4711"},
            "traceparent": {"DataType": "String", "StringValue": format!("00-{seed:032x}-{seed:016x}-01")},
        },
    })
}
