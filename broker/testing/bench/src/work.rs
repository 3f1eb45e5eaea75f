//! What one connection does again and again, for each of the two servers and each protocol of the broker.

use cmq_harness::error::{Error, Result};
use cmq_harness::http::{self, Connection};

use crate::{cmq, sqs};

/// Size of the floor's append for a deleted message, in bytes: a delete is a short row.
const FLOOR_DELETE_BYTES: usize = 64;

/// Receives in a row that may come back empty, where messages are known to be, before it counts as a failure.
pub(crate) const EMPTY_RECEIVES_MAX: u32 = 1000;

/// A unit of work: a send, or a whole cycle.
pub trait Work {
    /// Does one unit over `connection`; gives the number of messages that it moved.
    fn run(&mut self, connection: &mut Connection) -> impl Future<Output = Result<u64>>;
}

/// What a call carries.
#[derive(Clone, Copy, Debug)]
pub struct Batch {
    /// Number of messages.
    pub messages: usize,
    /// Size of each, in bytes.
    pub bytes: usize,
}

/// What a client of the broker speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// CMQ.
    Cmq,
    /// SQS in one of its forms.
    Sqs(sqs::Form),
}

impl Protocol {
    fn send_request(self, queue: &str, bodies: impl Iterator<Item = String>) -> Vec<u8> {
        let escaped: Vec<String> = bodies.map(|body| self.escape(&body)).collect();
        let bodies: Vec<&str> = escaped.iter().map(String::as_str).collect();
        match (self, &bodies[..]) {
            (Protocol::Cmq, [body]) => cmq::request("SendMessage", queue, &[("msgBody", body)]),
            (Protocol::Cmq, _) => cmq::batch_request("BatchSendMessage", queue, "msgBody", &bodies),
            (Protocol::Sqs(form), _) => sqs::request(form, "SendMessage", queue, "MessageBody", &bodies),
        }
    }

    /// The bodies of this crate have no backslashes and no control characters.
    fn escape(self, body: &str) -> String {
        match self {
            Protocol::Sqs(sqs::Form::Json) => body.replace('"', "\\\""),
            _ => form_urlencoded::byte_serialize(body.as_bytes()).collect(),
        }
    }

    /// A receive that does not wait, on a queue with default attributes.
    fn receive_request(self, queue: &str, messages: usize) -> Vec<u8> {
        match self {
            Protocol::Cmq => cmq::receive_request(queue, messages),
            Protocol::Sqs(form) => {
                let name = "MaxNumberOfMessages";
                sqs::request(form, "ReceiveMessage", queue, name, &[&messages.to_string()])
            }
        }
    }

    fn delete_request(self, queue: &str, handles: &[&str]) -> Vec<u8> {
        match self {
            Protocol::Cmq => cmq::delete_request(queue, handles),
            Protocol::Sqs(form) => sqs::request(form, "DeleteMessage", queue, "ReceiptHandle", handles),
        }
    }

    async fn call(self, connection: &mut Connection, action: &'static str, request: &[u8]) -> Result<()> {
        match self {
            Protocol::Cmq => cmq::call(connection, action, request).await.map(drop),
            Protocol::Sqs(_) => sqs::call(connection, action, request).await.map(drop),
        }
    }

    /// Makes a receive and gives the receipt handles.
    async fn receive<'a>(self, connection: &'a mut Connection, request: &[u8]) -> Result<Vec<&'a str>> {
        match self {
            Protocol::Cmq => cmq::receive(connection, request).await,
            Protocol::Sqs(form) => Ok(sqs::handles(form, connection.call(request).await?)),
        }
    }
}

/// The floor's side of a send: one append.
pub struct FloorSend {
    append: Vec<u8>,
    messages: u64,
}

impl FloorSend {
    /// Appends of one batch each.
    #[must_use]
    pub fn new(batch: Batch, seed: u64) -> FloorSend {
        let body = cmq::body(batch.messages * batch.bytes, seed);
        FloorSend {
            append: http::post("/append", cmq::FORM, body.as_bytes()),
            messages: batch.messages as u64,
        }
    }
}

impl Work for FloorSend {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        connection.call(&self.append).await?;
        Ok(self.messages)
    }
}

/// The floor's side of a receive and a delete: an empty exchange, and a short append.
pub struct FloorConsume {
    receive: Vec<u8>,
    delete: FloorSend,
}

impl FloorConsume {
    /// Consumes as many messages at once.
    #[must_use]
    pub fn new(messages: usize, seed: u64) -> FloorConsume {
        let delete = FloorSend::new(Batch { messages, bytes: FLOOR_DELETE_BYTES }, seed);
        FloorConsume { receive: http::post("/empty", cmq::FORM, b""), delete }
    }
}

impl Work for FloorConsume {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        connection.call(&self.receive).await?;
        self.delete.run(connection).await
    }
}

/// A durable send, in one call.
pub struct Send {
    protocol: Protocol,
    request: Vec<u8>,
    messages: u64,
}

impl Send {
    /// Sends of one batch each; a single message goes by the call for one.
    #[must_use]
    pub fn new(queue: &str, batch: Batch, seed: u64) -> Send {
        Send::of(cmq::body, Protocol::Cmq, queue, batch, seed)
    }

    /// As [`Send::new`], in any protocol, and with the bodies that `body` makes of a size and a seed.
    #[must_use]
    pub fn of(
        body: fn(usize, u64) -> String,
        protocol: Protocol,
        queue: &str,
        batch: Batch,
        seed: u64,
    ) -> Send {
        let messages = batch.messages as u64;
        let bodies = (0..messages).map(|i| body(batch.bytes, seed ^ (i << 32)));
        Send { protocol, request: protocol.send_request(queue, bodies), messages }
    }
}

impl Work for Send {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        self.protocol.call(connection, "SendMessage", &self.request).await?;
        Ok(self.messages)
    }
}

/// Receives what is there, up to a number, and deletes it. What is received may be another connection's message.
pub struct Consume {
    protocol: Protocol,
    queue: String,
    receive: Vec<u8>,
}

impl Consume {
    /// Consumes up to `messages` at once.
    #[must_use]
    pub fn new(queue: &str, messages: usize) -> Consume {
        Consume::by(Protocol::Cmq, queue, messages)
    }

    /// As [`Consume::new`], in any protocol.
    #[must_use]
    pub fn by(protocol: Protocol, queue: &str, messages: usize) -> Consume {
        Consume { protocol, queue: queue.into(), receive: protocol.receive_request(queue, messages) }
    }

    /// Gives the number of messages, and the request that deletes them. There must be a message: the caller's own, or one
    /// of a backlog. Yet an answer may come from before it was visible: then it asks again.
    pub(crate) async fn receive(&self, connection: &mut Connection) -> Result<(u64, Vec<u8>)> {
        for _ in 0..EMPTY_RECEIVES_MAX {
            let handles = self.protocol.receive(connection, &self.receive).await?;
            if !handles.is_empty() {
                return Ok((handles.len() as u64, self.protocol.delete_request(&self.queue, &handles)));
            }
        }
        Err(Error::refused("ReceiveMessage", b"no message, though one was sent and acknowledged"))
    }

    pub(crate) async fn delete(&self, connection: &mut Connection, request: &[u8]) -> Result<()> {
        self.protocol.call(connection, "DeleteMessage", request).await
    }
}

impl Work for Consume {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        let (messages, delete) = self.receive(connection).await?;
        self.delete(connection, &delete).await.map(|()| messages)
    }
}

/// Creates a queue for each of these names.
pub struct Create<N>(pub N);

impl<N: Iterator<Item = String>> Work for Create<N> {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        let Some(queue) = self.0.next() else { return Ok(0) };
        cmq::create_queue(connection, &queue).await.map(|()| 1)
    }
}

/// A send, and then a receive and a delete.
pub struct Cycle<S, C> {
    pub(crate) send: S,
    pub(crate) consume: C,
}

impl Cycle<FloorSend, FloorConsume> {
    /// The floor's cycles of one batch each.
    #[must_use]
    pub fn floor(batch: Batch, seed: u64) -> Self {
        Cycle { send: FloorSend::new(batch, seed), consume: FloorConsume::new(batch.messages, seed) }
    }
}

impl Cycle<Send, Consume> {
    /// The broker's cycles of one batch each.
    #[must_use]
    pub fn new(queue: &str, batch: Batch, seed: u64) -> Self {
        Cycle { send: Send::new(queue, batch, seed), consume: Consume::new(queue, batch.messages) }
    }
}

impl<S: Work, C: Work> Work for Cycle<S, C> {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        self.send.run(connection).await?;
        self.consume.run(connection).await
    }
}
