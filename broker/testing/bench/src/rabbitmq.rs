//! The same load on one node of RabbitMQ: a durable quorum queue, and persistent messages that are confirmed one by one.

mod confirms;
pub mod contender;
mod nodes;

use std::net::SocketAddr;

use amqprs::channel::{
    BasicAckArguments, BasicGetArguments, BasicPublishArguments, Channel, ExchangeDeclareArguments,
    QueueBindArguments, QueueDeclareArguments, QueueDeleteArguments,
};
use amqprs::connection::{Connection, OpenConnectionArguments};
use amqprs::{BasicProperties, FieldTable};
use cmq_harness::error::{Error, Result};
use cmq_harness::process::Usage;

use crate::cmq;
use crate::load::{Plan, Round, repeat};
use crate::work::EMPTY_RECEIVES_MAX;
use confirms::Confirms;
pub use nodes::Nodes;

const QUEUE: &str = "cmq-bench";
const FAN_OUT_EXCHANGE: &str = "cmq-bench-fan-out";
/// The default exchange, which routes by the name of a queue.
const DIRECT: &str = "";
/// User and password of a new node. It takes them only from its own machine.
const GUEST: &str = "guest";

type AmqpResult<T> = std::result::Result<T, amqprs::error::Error>;

/// The version of the node.
///
/// # Errors
/// It does not answer, or does not let `guest` in.
pub async fn version(address: SocketAddr) -> Result<String> {
    let connection = connect(address).await?;
    let version = connection.server_properties().version().to_owned();
    connection.close().await.map_err(failed)?;
    Ok(version)
}

/// Runs one round of sends of `bytes` bytes, or of cycles, on a new queue. What the node uses is not measured. Must run in a
/// `LocalSet`.
///
/// # Errors
/// A call fails, or a message is not confirmed.
pub async fn round(address: SocketAddr, plan: Plan, bytes: usize, is_cycle: bool) -> Result<Round> {
    let (own_connection, own) = open(address).await?;
    create_queue(&own, QUEUE).await.map_err(failed)?;
    let round = load(address, plan, DIRECT, bytes, is_cycle).await?;
    own.queue_delete(QueueDeleteArguments::new(QUEUE)).await.map_err(failed)?;
    close(own_connection, own).await.map_err(failed)?;
    Ok(round)
}

/// Runs one round of publishes to a fan-out exchange with so many new queues, and counts the copies. Must run in a `LocalSet`.
///
/// # Errors
/// As [`round`].
pub async fn fan_out(address: SocketAddr, plan: Plan, bytes: usize, queues: u64) -> Result<Round> {
    let (connection, channel) = open(address).await?;
    let exchange =
        ExchangeDeclareArguments::new(FAN_OUT_EXCHANGE, "fanout").durable(true).auto_delete(true).finish();
    channel.exchange_declare(exchange).await.map_err(failed)?;
    let names: Vec<String> = (0..queues).map(|number| format!("{QUEUE}-{number}")).collect();
    for name in &names {
        create_queue(&channel, name).await.map_err(failed)?;
        channel.queue_bind(QueueBindArguments::new(name, FAN_OUT_EXCHANGE, "")).await.map_err(failed)?;
    }
    let round = load(address, plan, FAN_OUT_EXCHANGE, bytes, false).await?;
    for name in &names {
        channel.queue_delete(QueueDeleteArguments::new(name)).await.map_err(failed)?;
    }
    close(connection, channel).await.map_err(failed)?;
    Ok(Round { messages: round.messages * queues, ..round })
}

async fn load(
    address: SocketAddr,
    plan: Plan,
    exchange: &'static str,
    bytes: usize,
    is_cycle: bool,
) -> Result<Round> {
    let (mut opened, mut units) = (Vec::new(), Vec::new());
    for seed in 0..plan.connections as u64 {
        let (connection, channel) = open(address).await?;
        let mut confirms = Confirms::select(&channel).await?;
        opened.push((connection, channel.clone()));
        let body = cmq::body(bytes, seed).into_bytes();
        units.push(async move || -> Result<u64> {
            send(&channel, &mut confirms, exchange, body.clone()).await?;
            if is_cycle {
                consume(&channel).await?;
            }
            Ok(1)
        });
    }
    let round = repeat(units, plan, || Ok(Usage::default())).await?;
    // No connection and no message is left, so the node has nothing to do in the rounds of the others.
    for (connection, channel) in opened {
        close(connection, channel).await.map_err(failed)?;
    }
    Ok(round)
}

async fn connect(address: SocketAddr) -> Result<Connection> {
    let arguments = OpenConnectionArguments::new(&address.ip().to_string(), address.port(), GUEST, GUEST);
    Connection::open(&arguments).await.map_err(|error| {
        Error::Server(format!(
            "cannot connect to RabbitMQ at {address}: {error}. Start it, with the user {GUEST}"
        ))
    })
}

async fn open(address: SocketAddr) -> Result<(Connection, Channel)> {
    let connection = connect(address).await?;
    let channel = connection.open_channel(None).await.map_err(failed)?;
    Ok((connection, channel))
}

async fn close(connection: Connection, channel: Channel) -> AmqpResult<()> {
    channel.close().await?;
    connection.close().await
}

async fn create_queue(channel: &Channel, name: &str) -> AmqpResult<()> {
    // A run that was interrupted has left its queue.
    channel.queue_delete(QueueDeleteArguments::new(name)).await?;
    let mut quorum = FieldTable::new();
    quorum.insert("x-queue-type".try_into().expect("the name is short"), "quorum".into());
    let queue = QueueDeclareArguments::durable_client_named(name).arguments(quorum).finish();
    channel.queue_declare(queue).await.map(drop)
}

async fn send(channel: &Channel, confirms: &mut Confirms, exchange: &str, body: Vec<u8>) -> Result<()> {
    let persistent = BasicProperties::default().with_persistence(true).finish();
    channel
        .basic_publish(persistent, body, BasicPublishArguments::new(exchange, QUEUE))
        .await
        .map_err(failed)?;
    confirms.wait_for(1).await
}

/// Gets a message and acknowledges it. AMQP has no answer to that, so RabbitMQ has one wait less than a broker.
async fn consume(channel: &Channel) -> Result<()> {
    for _ in 0..EMPTY_RECEIVES_MAX {
        if let Some((got, _, body)) =
            channel.basic_get(BasicGetArguments::new(QUEUE)).await.map_err(failed)?
        {
            channel.basic_ack(BasicAckArguments::new(got.delivery_tag(), false)).await.map_err(failed)?;
            // A marker can be got in the millisecond in which it was enqueued.
            if !body.is_empty() {
                return Ok(());
            }
        }
    }
    Err(Error::refused("basic.get", b"no message, though one was sent and confirmed"))
}

/// Waits until the channel's acks are durable, by the confirm of a marker: an empty message that expires at once.
///
/// The acks and the marker go into the queue's Raft log in the channel's order, so the marker cannot commit before them.
/// `tx.commit` would not do, because it waits only for publishes, and nor would `queue.declare`, which bypasses the log.
async fn await_acks(channel: &Channel, confirms: &mut Confirms) -> Result<()> {
    let marker = BasicProperties::default().with_persistence(true).with_expiration("0").finish();
    channel
        .basic_publish(marker, Vec::new(), BasicPublishArguments::new(DIRECT, QUEUE))
        .await
        .map_err(failed)?;
    confirms.wait_for(1).await
}

fn failed(error: amqprs::error::Error) -> Error {
    Error::Server(format!("a call to RabbitMQ failed: {error}"))
}
