//! Three brokers, and the calls that archive and replay on them.

use std::time::Duration;

use cmq_harness::error::{Error, Result};
use cmq_harness::http::{self, Connection};
use cmq_harness::process::{Ports, Server, Usage};
use cmq_harness::sns;
use serde_json::{Value, json};
use tempfile::TempDir;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use tokio::time::sleep;

use crate::load::{Round, fixed_load};
use crate::scenario::brokers::Brokers;
use crate::scenario::ceilings::{admin_port, call, post};
use crate::scenario::topics::aims::{FifoPublish, arrivals_per_second};
use crate::scenario::topics::{Publish, client, create_target, create_topic};
use crate::scenario::{Bench, settle};
use crate::work::Work;

const BROKERS: usize = 3;

/// A cluster whose data is removed when it is dropped.
pub(super) struct Stage {
    brokers: Brokers,
    connections: usize,
    _dir: TempDir,
}

/// A topic with messages in its archive.
pub(super) struct History {
    pub(super) topic: String,
    messages: u64,
    /// A time before the first of them, in RFC 3339.
    from: String,
}

/// A replay that has not been ordered yet.
pub(super) struct Replay<'a> {
    stage: &'a Stage,
    history: &'a History,
    queue: String,
    subscription: String,
}

impl Stage {
    pub(super) async fn start(bench: &Bench) -> Result<Self> {
        let dir = TempDir::new_in(bench.dir.path()).map_err(Error::io("cannot make a directory"))?;
        let (program, ports) =
            (bench.broker.clone().with(&["--push-loopback-only"]), Ports::reserve(BROKERS)?);
        let brokers = Brokers::start(program, dir.path(), "replay", &ports).await?;
        Ok(Self { brokers, connections: bench.plan.connections, _dir: dir })
    }

    /// The one that takes all calls except the load.
    pub(super) fn broker(&self) -> &Server {
        &self.brokers.servers()[0]
    }

    pub(super) fn servers(&self) -> Vec<&Server> {
        self.brokers.servers().iter().collect()
    }

    pub(super) async fn settle(&self) -> Result<()> {
        settle(&self.servers()).await
    }

    pub(super) async fn restart(&mut self) -> Result<()> {
        self.brokers.roll_out().await
    }

    /// Of the broker that has most.
    pub(super) fn resident_mib(&self) -> Result<f64> {
        let larger = |most: u64, broker: &Server| broker.memory().map(|it| most.max(it.resident_bytes));
        Ok(self.brokers.servers().iter().try_fold(0, larger)? as f64 / f64::from(1 << 20))
    }

    /// Spreads so many calls over all brokers.
    pub(super) async fn load<W: Work + 'static>(&self, calls: u64, make: impl Fn(u64) -> W) -> Result<Round> {
        let addresses = Vec::from_iter(self.brokers.servers().iter().map(|broker| broker.client));
        fixed_load(&addresses, self.connections, calls, make, || Ok(Usage::default())).await
    }

    pub(super) async fn publish(&self, topic: &str, messages: u64) -> Result<()> {
        if topic.ends_with(".fifo") {
            self.load(messages, |seed| FifoPublish::new(topic, seed)).await.map(drop)
        } else {
            self.load(messages, |seed| Publish::new(topic, 1, seed)).await.map(drop)
        }
    }

    pub(super) async fn keep_archive(&self, topic: &str) -> Result<()> {
        let parameters = [
            ("TopicArn", &*sns::topic_arn(topic)),
            ("AttributeName", "ArchivePolicy"),
            ("AttributeValue", r#"{"MessageRetentionPeriod":1}"#),
        ];
        sns::call(&mut client(self.broker()), "SetTopicAttributes", &parameters).await
    }

    /// Creates a topic with an archive and no subscription, and publishes to it.
    pub(super) async fn fill_archive(&self, topic: String, messages: u64) -> Result<History> {
        create_topic(self.broker(), &topic, 0).await?;
        self.keep_archive(&topic).await?;
        // A replay cannot start before its archive, and the present second may have.
        sleep(Duration::from_secs(1)).await;
        let from = OffsetDateTime::now_utc().replace_nanosecond(0).expect("0 is a nanosecond");
        self.publish(&topic, messages).await?;
        Ok(History { topic, messages, from: from.format(&Rfc3339).expect("the year has four digits") })
    }

    /// Subscribes a new queue, and returns the ARN of the subscription.
    pub(super) async fn subscribe(&self, topic: &str, queue: &str) -> Result<String> {
        create_target(self.broker(), queue).await?;
        sns::subscribe_queue(&mut client(self.broker()), topic, queue, "{}").await?;
        let subscriptions = self.subscriptions(topic).await?;
        let arn = subscriptions.iter().find(|it| it["endpoint"] == queue).and_then(|it| it["arn"].as_str());
        arn.map(Into::into).ok_or_else(|| self.broker().failure("does not list a new subscription"))
    }

    /// Pauses or resumes the only subscription of a topic.
    pub(super) async fn tell_subscription(&self, topic: &str, verb: &str) -> Result<()> {
        let subscriptions = self.subscriptions(topic).await?;
        let name = subscriptions.first().and_then(|it| it["name"].as_str()).unwrap_or_default();
        post(admin_port(self.broker())?, &format!("topics/{topic}/subscriptions/{name}/{verb}")).await
    }

    async fn subscriptions(&self, topic: &str) -> Result<Vec<Value>> {
        let mut connection = Connection::open(admin_port(self.broker())?).await?;
        let response = connection.call(&http::get(&format!("/api/v1/topics/{topic}/subscriptions"))).await?;
        let list = serde_json::from_slice::<Value>(response).ok();
        list.and_then(|list| list["subscriptions"].as_array().cloned())
            .ok_or_else(|| Error::refused("listSubscriptions", response))
    }

    /// Subscribes a new queue for a replay of the whole history.
    pub(super) async fn prepare_replay<'a>(&'a self, history: &'a History) -> Result<Replay<'a>> {
        let queue = format!("replay-{}-{}", fastrand::u32(..), history.topic);
        let subscription = self.subscribe(&history.topic, &queue).await?;
        self.settle().await?;
        Ok(Replay { stage: self, history, queue, subscription })
    }
}

impl Replay<'_> {
    /// Orders it, waits until the queue has the history, and returns the copies a second.
    pub(super) async fn run(&self) -> Result<f64> {
        let policy = json!({"PointType": "Timestamp", "StartingPoint": self.history.from}).to_string();
        let parameters = [
            ("SubscriptionArn", &*self.subscription),
            ("AttributeName", "ReplayPolicy"),
            ("AttributeValue", &*policy),
        ];
        sns::call(&mut client(self.stage.broker()), "SetSubscriptionAttributes", &parameters).await?;
        arrivals_per_second(self.stage.broker(), &self.queue, 0, self.history.messages).await
    }

    /// Deletes the subscription and its queue, which would burden later rounds.
    pub(super) async fn remove(self) -> Result<()> {
        let broker = self.stage.broker();
        sns::call(&mut client(broker), "Unsubscribe", &[("SubscriptionArn", &*self.subscription)]).await?;
        let queue = json!({"QueueUrl": self.queue}).to_string();
        call(&mut Connection::open(broker.client).await?, "DeleteQueue", &queue).await.map(drop)
    }
}
