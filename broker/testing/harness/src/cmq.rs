//! A CMQ client on one keep-alive connection: the v2 form protocol.

mod key;

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use serde::Deserialize;

use crate::error::{Error, Result};
use crate::http::{self, Connection};
use key::Key;

/// Where CMQ calls go.
pub const PATH: &str = "/v2/index.php";
/// The content type of CMQ calls.
pub const FORM: &str = "application/x-www-form-urlencoded";
/// Most messages in one batch call.
pub const BATCH_MESSAGES_MAX: usize = 16;

/// Success.
pub const OK: i64 = 0;
/// A receive found nothing.
pub const NO_MESSAGE: i64 = 7000;
/// The signature is wrong, or the caller lacks a right.
pub const ACCESS_DENIED: i64 = 4100;
/// The handle is not valid (any more).
pub const HANDLE_INVALID: i64 = 4430;
/// The queue does not exist.
pub const QUEUE_MISSING: i64 = 4440;
/// The server failed or is overloaded: whether the call happened is open.
pub const SERVER_ERROR: i64 = 6000;
/// A batch of deletes failed in part.
pub const DELETED_PARTLY: i64 = 6010;
/// All deletes of a batch failed.
pub const DELETED_NONE: i64 = 6020;

/// The longest poll and some: a call has its answer by then.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);

/// The JSON of an answer; each action fills its own fields.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Reply {
    /// [`OK`] or an outer error code.
    pub code: i64,
    /// Text of the error.
    pub message: String,
    /// `BatchSendMessage`, in order.
    pub msg_list: Vec<Message>,
    /// `BatchReceiveMessage`.
    pub msg_info_list: Vec<Message>,
    /// `BatchDeleteMessage`: what failed.
    pub error_list: Vec<FailedDelete>,
    /// `GetQueueAttributes`: ready.
    pub active_msg_num: u64,
    /// `GetQueueAttributes`: under a lease.
    pub inactive_msg_num: u64,
    /// `GetQueueAttributes`: delayed.
    pub delay_msg_num: u64,
    /// `SendMessage`, `ReceiveMessage`.
    #[serde(flatten)]
    pub one: Message,
}

/// What an answer says of a message; that to a send has its number alone.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Message {
    /// Its number.
    pub msg_id: String,
    /// Names this delivery.
    pub receipt_handle: String,
    /// What was sent.
    pub msg_body: String,
    /// How often it was handed out.
    pub dequeue_count: u64,
    /// When it was sent, Unix seconds.
    pub enqueue_time: u64,
    /// When it was handed out first.
    pub first_dequeue_time: u64,
    /// When its lease ends.
    pub next_visible_time: u64,
}

/// One delete of a batch that failed.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FailedDelete {
    /// Its error code.
    pub code: i64,
    /// The handle.
    pub receipt_handle: String,
}

impl Reply {
    /// The messages of an answer to a send or a receive, one or a batch.
    #[must_use]
    pub fn messages(self) -> Vec<Message> {
        let mut messages = [self.msg_list, self.msg_info_list].concat();
        if !self.one.msg_id.is_empty() {
            messages.push(self.one);
        }
        messages
    }
}

/// A caller with one connection, which is made when it is needed.
pub struct Client {
    /// The brokers that answer as one; the first is called.
    addresses: VecDeque<SocketAddr>,
    answer_within: Duration,
    connection: Option<Connection>,
    key: Option<Box<Key>>,
}

impl Client {
    /// A caller of the broker at `address`.
    #[must_use]
    pub fn new(address: SocketAddr) -> Client {
        Client::of_cluster([address], ANSWER_WITHIN)
    }

    /// A caller of brokers that answer as one. It begins with the first, and goes on at the next after a call that had no
    /// answer within `answer_within`.
    pub fn of_cluster(addresses: impl IntoIterator<Item = SocketAddr>, answer_within: Duration) -> Client {
        Client { addresses: addresses.into_iter().collect(), answer_within, connection: None, key: None }
    }

    /// The same client, which signs its CMQ calls with this access key.
    #[must_use]
    pub fn with_key(self, id: &str, secret: &str) -> Client {
        Client { key: Some(Box::new(Key::new(id, secret))), ..self }
    }

    /// Connects, if there is no connection. What fails here was never sent.
    ///
    /// # Errors
    /// The broker does not take the connection; the next call goes to the next broker.
    pub async fn connect(&mut self) -> Result<()> {
        if self.connection.is_none() {
            let address = self.addresses[0];
            self.addresses.rotate_left(1);
            self.connection = Some(Connection::open(address).await?);
            self.addresses.rotate_right(1);
        }
        Ok(())
    }

    /// Calls an action of a queue and waits for its answer.
    ///
    /// # Errors
    /// There is no answer in time: the call may have happened. The next call makes a new connection.
    pub async fn call<K: AsRef<str>, V: AsRef<str>>(
        &mut self,
        action: &str,
        queue: &str,
        parameters: impl IntoIterator<Item = (K, V)>,
    ) -> Result<Reply> {
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.append_pair("Action", action).append_pair("queueName", queue).extend_pairs(parameters);
        self.post(action, form.finish()).await
    }

    /// Publishes one message to a topic.
    ///
    /// # Errors
    /// As `call`.
    pub async fn publish(&mut self, topic: &str, body: &str) -> Result<Reply> {
        let pairs = [("Action", "PublishMessage"), ("topicName", topic), ("msgBody", body)];
        let form = form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish();
        self.post("PublishMessage", form).await
    }

    async fn post(&mut self, action: &str, mut form: String) -> Result<Reply> {
        if let Some(key) = &self.key {
            form = key.sign(&form);
        }
        let request = http::post(PATH, FORM, form.as_bytes());
        self.exchange(action, &request, |answer| {
            serde_json::from_slice(answer.success()?).map_err(|error| Error::Http(error.to_string()))
        })
        .await
    }

    /// Makes a call of any protocol; `read` makes of its answer what the caller needs.
    ///
    /// # Errors
    /// As `call`, or `read` does not take the answer.
    pub async fn exchange<T>(
        &mut self,
        action: &str,
        request: &[u8],
        read: impl FnOnce(http::Answer<'_>) -> Result<T>,
    ) -> Result<T> {
        self.connect().await?;
        let mut connection = self.connection.take().expect("there is a connection now");
        // Until there is an answer, the next call goes to the next broker.
        self.addresses.rotate_left(1);
        let limit = self.answer_within;
        let late = |_| Error::Timeout { what: action.to_owned(), limit };
        let answer = tokio::time::timeout(limit, connection.exchange(request)).await.map_err(late)??;
        let reply = read(answer)?;
        if !connection.is_over() {
            self.addresses.rotate_right(1);
            self.connection = Some(connection);
        }
        Ok(reply)
    }
}

/// Names and values of numbered parameters: `name` alone for one value, `name.1`, `name.2` and so on for several.
pub fn numbered<'a>(name: &str, values: &'a [String]) -> Vec<(String, &'a str)> {
    if let [value] = values {
        return vec![(name.to_owned(), value.as_str())];
    }
    values.iter().enumerate().map(|(at, value)| (format!("{name}.{}", at + 1), value.as_str())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    const NONE: [(&str, &str); 0] = [];

    #[tokio::test]
    async fn a_client_of_a_cluster_goes_on_at_the_next_broker() {
        let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let speaking = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addresses = [&silent, &speaking].map(|listener| listener.local_addr().unwrap());
        let mut client = Client::of_cluster(addresses, Duration::from_millis(50));
        let error = client.call("ListQueue", "", NONE).await.unwrap_err();
        assert!(matches!(error, Error::Timeout { .. }), "{error}");
        client.answer_within = ANSWER_WITHIN;

        let answer = async {
            let (mut stream, _) = speaking.accept().await.unwrap();
            for _ in 0..2 {
                let read = stream.read(&mut [0; 1024]).await.unwrap();
                assert!(read > 0, "the connection is kept");
                let answer = b"HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n{\"code\":0}";
                stream.write_all(answer).await.unwrap();
            }
        };
        let calls = async {
            for _ in 0..2 {
                assert_eq!(client.call("ListQueue", "", NONE).await.unwrap().code, OK);
            }
        };
        tokio::join!(answer, calls);
    }
}
