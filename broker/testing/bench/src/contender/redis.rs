//! Redis as a durable queue: a stream with a consumer group, and `appendfsync always`.
//!
//! The client is as lean as that of the broker, so that it takes no more from the shared cores.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::slice;

use cmq_harness::error::{Error, Result};
use cmq_harness::process::{Ports, Server};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::deletes::{self, Deleter, Deletes};
use super::delivery::{self, Consumer, Deliveries, Producer};
use super::{Client, Load, MESSAGE_BYTES, Sample};
use crate::cmq;
use crate::delays::Delays;
use crate::load::{OpenPlan, Plan};

const STREAM: &str = "queue";
const GROUP: &str = "workers";

/// Starts `redis-server` on loopback, with its files in `dir`.
///
/// # Errors
/// It is not on the `PATH`, or does not start.
pub(crate) async fn start(dir: &Path, delays: &Delays) -> Result<Server> {
    let address = Ports::reserve(1)?[0].client;
    let mut command = Command::new("redis-server");
    command.args(["--bind", "127.0.0.1", "--port", &address.port().to_string(), "--save", ""]);
    command.args(["--appendonly", "yes", "--appendfsync", "always", "--dir"]).arg(dir);
    command.envs(delays.environment(&[])?);
    let mut server = Server::spawn("Redis", &mut command, &dir.join("redis.log"))?;
    server.listening(address).await?;
    Ok(server)
}

/// The version of the server.
///
/// # Errors
/// It does not respond.
pub async fn version(server: &Server) -> Result<String> {
    let info = Connection::open(server.client).await?.call(&command(&["INFO", "server"]), 1).await?.concat();
    Ok(info.lines().find_map(|line| line.strip_prefix("redis_version:")).unwrap_or_default().to_owned())
}

/// Runs one round on a new stream.
///
/// # Errors
/// A command fails.
pub(crate) async fn round(server: &Server, load: Load, deletes: Deletes, plan: Plan) -> Result<Sample> {
    let mut owner = create_stream(server).await?;
    let connect = async |number: usize| {
        let (name, count) = (number.to_string(), load.batch().to_string());
        let add = |at: u64| {
            command(&["XADD", STREAM, "*", "body", &cmq::body(MESSAGE_BYTES, number as u64 ^ (at << 32))])
        };
        Ok(StreamClient {
            connection: Connection::open(server.client).await?,
            batch: load.batch(),
            send: (0..load.batch() as u64).map(add).collect(),
            receive: command(&["XREADGROUP", "GROUP", GROUP, &name, "COUNT", &count, "STREAMS", STREAM, ">"]),
        })
    };
    let sample = deletes::run(connect, load, deletes, plan, slice::from_ref(server)).await?;
    owner.call(&command(&["FLUSHALL"]), 1).await?;
    Ok(sample)
}

/// A round of random arrivals on a new stream, with consumers that block.
pub(crate) async fn deliveries(server: &Server, plan: OpenPlan) -> Result<Deliveries> {
    let mut owner = create_stream(server).await?;
    let mut clients = Vec::new();
    for name in (0..plan.connections).map(|number| number.to_string()) {
        let receive = command(&[
            "XREADGROUP",
            "GROUP",
            GROUP,
            &name,
            "COUNT",
            "1",
            "BLOCK",
            "0",
            "STREAMS",
            STREAM,
            ">",
        ]);
        let consumer = BlockingConsumer { connection: Connection::open(server.client).await?, receive };
        clients.push((Connection::open(server.client).await?, consumer));
    }
    let deliveries = delivery::run(clients, plan).await?;
    owner.call(&command(&["FLUSHALL"]), 1).await?;
    Ok(deliveries)
}

async fn create_stream(server: &Server) -> Result<Connection> {
    let mut owner = Connection::open(server.client).await?;
    owner.call(&command(&["XGROUP", "CREATE", STREAM, GROUP, "0", "MKSTREAM"]), 1).await?;
    Ok(owner)
}

impl Producer for Connection {
    async fn produce(&mut self, body: &str) -> Result<()> {
        self.call(&command(&["XADD", STREAM, "*", "body", body]), 1).await.map(drop)
    }
}

struct BlockingConsumer {
    connection: Connection,
    receive: String,
}

impl Consumer for BlockingConsumer {
    type Receipt = String;

    async fn receive(&mut self) -> Result<(Vec<u8>, String)> {
        match <[String; 4]>::try_from(self.connection.call(&self.receive, 1).await?) {
            Ok([_stream, id, _field, body]) => Ok((body.into_bytes(), id)),
            Err(other) => Err(Error::refused("XREADGROUP", other.join(" ").as_bytes())),
        }
    }

    async fn delete(&mut self, id: String) -> Result<()> {
        self.connection.delete(&delete_commands(&[&id])).await
    }
}

struct StreamClient {
    connection: Connection,
    batch: usize,
    send: String,
    receive: String,
}

impl Client for StreamClient {
    async fn send(&mut self) -> Result<()> {
        self.connection.call(&self.send, self.batch).await.map(drop)
    }

    async fn consume(&mut self) -> Result<u64> {
        deletes::consume(self).await
    }
}

impl Deleter for StreamClient {
    type Receipt = String;

    async fn receive(&mut self) -> Result<Option<(u64, String)>> {
        let strings = self.connection.call(&self.receive, 1).await?;
        // After the name of the stream, each entry has its id, a field and a value.
        let ids: Vec<&str> = strings.iter().skip(1).step_by(3).map(String::as_str).collect();
        Ok((!ids.is_empty()).then(|| (ids.len() as u64, delete_commands(&ids))))
    }

    async fn delete(&mut self, commands: String) -> Result<()> {
        self.connection.delete(&commands).await
    }
}

fn delete_commands(ids: &[&str]) -> String {
    command(&[&["XACK", STREAM, GROUP], ids].concat()) + &command(&[&["XDEL", STREAM], ids].concat())
}

fn command(words: &[&str]) -> String {
    let mut command = format!("*{}\r\n", words.len());
    for word in words {
        command.extend(["$", &word.len().to_string(), "\r\n", word, "\r\n"]);
    }
    command
}

struct Connection(BufReader<TcpStream>);

impl Connection {
    async fn open(address: SocketAddr) -> Result<Self> {
        let failed = || Error::io("cannot connect to Redis");
        let stream = TcpStream::connect(address).await.map_err(failed())?;
        stream.set_nodelay(true).map_err(failed())?;
        Ok(Self(BufReader::with_capacity(16 << 10, stream)))
    }

    /// Sends [`delete_commands`].
    async fn delete(&mut self, commands: &str) -> Result<()> {
        self.call(commands, 2).await.map(drop)
    }

    /// Sends `count` pipelined commands, and gives the bulk strings of their replies.
    async fn call(&mut self, commands: &str, count: usize) -> Result<Vec<String>> {
        self.0.write_all(commands.as_bytes()).await.map_err(Error::io("cannot send to Redis"))?;
        read_replies(&mut self.0, count).await.map_err(Error::io("a command to Redis failed"))
    }
}

async fn read_replies(from: &mut (impl AsyncBufReadExt + Unpin), mut left: usize) -> io::Result<Vec<String>> {
    let (mut line, mut strings) = (String::new(), Vec::new());
    while left > 0 {
        left -= 1;
        line.clear();
        from.read_line(&mut line).await?;
        match line.trim_end().split_at_checked(1).map(|(kind, rest)| (kind, rest.parse::<usize>())) {
            Some(("*", Ok(items))) => left += items,
            Some(("$", Ok(length))) => {
                let mut bytes = vec![0; length + 2];
                from.read_exact(&mut bytes).await?;
                bytes.truncate(length);
                strings.push(String::from_utf8(bytes).map_err(io::Error::other)?);
            }
            Some(("*" | "$" | "+" | ":", _)) => {}
            Some(_) => return Err(io::Error::other(line)),
            None => return Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }
    Ok(strings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn nested_replies_are_flattened_and_errors_are_not_skipped() {
        let read = async |text: &str, count| read_replies(&mut text.as_bytes(), count).await;
        let nested = "*2\r\n$1\r\nq\r\n*1\r\n$4\r\na\r\nb\r\n*-1\r\n:1\r\n";
        assert_eq!(read(nested, 3).await.unwrap(), ["q", "a\r\nb"]);
        assert_eq!(read(nested, 4).await.unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
        assert!(read("+OK\r\n-NOGROUP\r\n", 2).await.unwrap_err().to_string().contains("NOGROUP"));
    }
}
