//! RabbitMQ under the loads of [`crate::contender`].

use amqprs::BasicProperties;
use amqprs::channel::{
    BasicAckArguments, BasicConsumeArguments, BasicPublishArguments, BasicQosArguments, Channel,
    ConsumerMessage, QueueDeclareArguments, QueueDeleteArguments,
};
use amqprs::connection::{Connection, OpenConnectionArguments};
use amqprs::tls::TlsAdaptor;
use cmq_harness::error::{Error, Result};
use tokio::sync::mpsc;

use super::confirms::Confirms;
use super::{
    DIRECT, GUEST, Nodes, QUEUE, await_acks, close, connect, consume, create_queue, failed, open, send,
};
use crate::cmq;
use crate::contender::deletes::Deletes;
use crate::contender::delivery::{self, Consumer, Deliveries, Producer};
use crate::contender::{Client, Load, MESSAGE_BYTES, Sample, run};
use crate::load::{OpenPlan, Plan};
use crate::tls::{Certificate, HOST};

/// Runs one round on a new quorum queue, with the connections spread over the nodes.
///
/// # Errors
/// A call fails, or a message is not confirmed.
pub(crate) async fn round(
    nodes: &Nodes,
    tls: Option<&Certificate>,
    load: Load,
    deletes: Deletes,
    plan: Plan,
) -> Result<Sample> {
    with_clients(nodes, tls, plan.connections, load.batch(), async |mut clients| {
        for client in &mut clients {
            client.awaits_acks = deletes == Deletes::Awaited;
        }
        run(clients, load, plan, nodes.servers()).await
    })
    .await
}

/// A round of random arrivals. The nodes push to consumers that take one message at a time.
pub(crate) async fn deliveries(nodes: &Nodes, plan: OpenPlan) -> Result<Deliveries> {
    with_clients(nodes, None, 2 * plan.connections, 1, async |mut producers| {
        let consumers = producers.split_off(plan.connections);
        let mut clients = Vec::new();
        for (producer, consumer) in producers.into_iter().zip(consumers) {
            let messages = consumer.subscribe().await?;
            clients.push((producer, Subscriber { channel: consumer.channel, messages }));
        }
        delivery::run(clients, plan).await
    })
    .await
}

async fn with_clients<T>(
    nodes: &Nodes,
    tls: Option<&Certificate>,
    connections: usize,
    batch: usize,
    round: impl AsyncFnOnce(Vec<QuorumClient>) -> Result<T>,
) -> Result<T> {
    let (own_connection, own) = open(nodes.servers()[0].client).await?;
    create_queue(&own, QUEUE).await.map_err(failed)?;
    let (mut opened, mut clients) = (Vec::new(), Vec::new());
    for number in 0..connections {
        let node = number % nodes.servers().len();
        let connection = match tls {
            Some(tls) => connect_by_tls(nodes.tls_addresses()[node].port(), tls).await?,
            None => connect(nodes.servers()[node].client).await?,
        };
        let channel = connection.open_channel(None).await.map_err(failed)?;
        // A node that has not joined the cluster would confirm messages that reach no queue.
        channel
            .queue_declare(QueueDeclareArguments::new(QUEUE).passive(true).finish())
            .await
            .map_err(failed)?;
        opened.push((connection, channel.clone()));
        clients.push(QuorumClient {
            confirms: Confirms::select(&channel).await?,
            channel,
            batch: batch as u16,
            body: cmq::body(MESSAGE_BYTES, number as u64).into_bytes(),
            awaits_acks: false,
            deliveries: None,
        });
    }
    let result = round(clients).await?;
    for (connection, channel) in opened {
        close(connection, channel).await.map_err(failed)?;
    }
    own.queue_delete(QueueDeleteArguments::new(QUEUE)).await.map_err(failed)?;
    close(own_connection, own).await.map_err(failed)?;
    Ok(result)
}

async fn connect_by_tls(port: u16, tls: &Certificate) -> Result<Connection> {
    let mut arguments = OpenConnectionArguments::new("127.0.0.1", port, GUEST, GUEST);
    arguments.tls_adaptor(TlsAdaptor::new(tls.connector(), HOST.to_owned()));
    Connection::open(&arguments).await.map_err(failed)
}

struct QuorumClient {
    channel: Channel,
    confirms: Confirms,
    batch: u16,
    body: Vec<u8>,
    /// Whether a cycle waits until its ack is durable.
    awaits_acks: bool,
    /// Set by the first batch that is consumed: a consumer would take from the backlog while it is sent.
    deliveries: Option<mpsc::UnboundedReceiver<ConsumerMessage>>,
}

impl QuorumClient {
    async fn subscribe(&self) -> Result<mpsc::UnboundedReceiver<ConsumerMessage>> {
        self.channel.basic_qos(BasicQosArguments::new(0, self.batch, false)).await.map_err(failed)?;
        Ok(self.channel.basic_consume_rx(BasicConsumeArguments::new(QUEUE, "")).await.map_err(failed)?.1)
    }
}

impl Client for QuorumClient {
    async fn send(&mut self) -> Result<()> {
        for _ in 0..self.batch {
            let persistent = BasicProperties::default().with_persistence(true).finish();
            let target = BasicPublishArguments::new(DIRECT, QUEUE);
            self.channel.basic_publish(persistent, self.body.clone(), target).await.map_err(failed)?;
        }
        self.confirms.wait_for(self.batch.into()).await
    }

    async fn consume(&mut self) -> Result<u64> {
        if self.batch == 1 {
            consume(&self.channel).await?;
            if self.awaits_acks {
                await_acks(&self.channel, &mut self.confirms).await?;
            }
            return Ok(1);
        }
        let mut deliveries = match self.deliveries.take() {
            Some(deliveries) => deliveries,
            None => self.subscribe().await?,
        };
        let mut tag = 0;
        for _ in 0..self.batch {
            let delivery = deliveries.recv().await.and_then(|message| message.deliver);
            tag = delivery
                .ok_or_else(|| Error::refused("basic.consume", b"the channel closed"))?
                .delivery_tag();
        }
        self.deliveries = Some(deliveries);
        self.channel.basic_ack(BasicAckArguments::new(tag, true)).await.map_err(failed)?;
        Ok(self.batch.into())
    }
}

impl Producer for QuorumClient {
    async fn produce(&mut self, body: &str) -> Result<()> {
        send(&self.channel, &mut self.confirms, DIRECT, body.into()).await
    }
}

struct Subscriber {
    channel: Channel,
    messages: mpsc::UnboundedReceiver<ConsumerMessage>,
}

impl Consumer for Subscriber {
    type Receipt = u64;

    async fn receive(&mut self) -> Result<(Vec<u8>, u64)> {
        let message = self.messages.recv().await;
        message
            .and_then(|message| Some((message.content?, message.deliver?.delivery_tag())))
            .ok_or_else(|| Error::refused("basic.consume", b"the channel closed"))
    }

    async fn delete(&mut self, tag: u64) -> Result<()> {
        self.channel.basic_ack(BasicAckArguments::new(tag, false)).await.map_err(failed)
    }
}
