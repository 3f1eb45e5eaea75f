//! Publisher confirms.

use amqprs::callbacks::ChannelCallback;
use amqprs::channel::{Channel, ConfirmSelectArguments};
use amqprs::{Ack, BasicProperties, Cancel, CloseChannel, Nack, Return};
use cmq_harness::error::{Error, Result};
use tokio::sync::mpsc;

use super::{AmqpResult, failed};

/// The confirms of one channel. A quorum queue confirms in order, often several messages at once.
pub(super) struct Confirms {
    /// The number of the last message that a confirm covers; None for a refusal.
    tags: mpsc::UnboundedReceiver<Option<u64>>,
    published: u64,
}

impl Confirms {
    pub(super) async fn select(channel: &Channel) -> Result<Self> {
        let (sender, tags) = mpsc::unbounded_channel();
        channel.register_callback(Callback(sender)).await.map_err(failed)?;
        channel.confirm_select(ConfirmSelectArguments::default()).await.map_err(failed)?;
        Ok(Self { tags, published: 0 })
    }

    /// Waits until so many more messages are confirmed.
    pub(super) async fn wait_for(&mut self, messages: u64) -> Result<()> {
        self.published += messages;
        while let Some(tag) = self.tags.recv().await.flatten() {
            if tag == self.published {
                return Ok(());
            }
        }
        Err(Error::refused("basic.publish", b"RabbitMQ did not confirm the message: see its log"))
    }
}

struct Callback(mpsc::UnboundedSender<Option<u64>>);

#[async_trait::async_trait]
impl ChannelCallback for Callback {
    async fn publish_ack(&mut self, _: &Channel, ack: Ack) {
        let _gone = self.0.send(Some(ack.delivery_tag()));
    }

    async fn publish_nack(&mut self, _: &Channel, _: Nack) {
        let _gone = self.0.send(None);
    }

    async fn publish_return(&mut self, _: &Channel, _: Return, _: BasicProperties, _: Vec<u8>) {}

    async fn close(&mut self, _: &Channel, _: CloseChannel) -> AmqpResult<()> {
        let _gone = self.0.send(None);
        Ok(())
    }

    async fn cancel(&mut self, _: &Channel, _: Cancel) -> AmqpResult<()> {
        Ok(())
    }

    async fn flow(&mut self, _: &Channel, active: bool) -> AmqpResult<bool> {
        Ok(active)
    }
}
