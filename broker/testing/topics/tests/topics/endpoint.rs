//! HTTP subscribers and their troubles. No socket is opened: the push loop calls [`Endpoints::respond`].

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cmq_topics::{PushMessage, SubscriptionKey, TopicError};
use tokio::time::sleep;

use crate::cluster::{Cluster, SECOND};
use crate::history::{Event, History, Message, Phase};
use crate::plan::Subscriber;

const PROMPT: Duration = Duration::from_millis(10);
const SLOW: Duration = Duration::from_secs(14);

/// After what time an endpoint answers a message, and with which status.
type Behaviour = fn(Message) -> (Duration, Option<u16>);

const WELL: Behaviour = |_| (PROMPT, Some(200));
const TROUBLES: [(&str, Behaviour); 6] = [
    ("is down", |_| (PROMPT, None)),
    ("hangs", |_| (SLOW, None)),
    ("is slow", |_| (SLOW, Some(200))),
    ("is overloaded", |_| (PROMPT, Some(503))),
    ("is not found", |_| (PROMPT, Some(404))),
    ("refuses some", |message| (PROMPT, Some([200, 400, 500][message.number % 3]))),
];

#[derive(Clone)]
pub(crate) struct Endpoints {
    history: History,
    by_subscriber: Arc<Mutex<BTreeMap<&'static str, Behaviour>>>,
}

impl Endpoints {
    pub(crate) fn new(history: History) -> Self {
        Self { history, by_subscriber: Arc::default() }
    }

    /// The path of `url` is the name of the subscriber.
    pub(crate) fn respond(&self, url: &str, push: &PushMessage) -> impl Future<Output = Option<u16>> + use<> {
        let by_subscriber = self.by_subscriber.lock().unwrap();
        let (name, behaviour) = by_subscriber.get_key_value(url.rsplit('/').next().unwrap()).unwrap();
        let message = Message::parse(&push.body);
        let (delay, status) = behaviour(message);
        if status == Some(200) {
            self.history.add(Event::Accepted(name, message));
        }
        async move {
            sleep(delay).await;
            status
        }
    }

    fn set(&self, name: &'static str, (what, behaviour): (&'static str, Behaviour)) {
        self.history.note(name, what);
        self.by_subscriber.lock().unwrap().insert(name, behaviour);
    }
}

/// Takes an endpoint from trouble to trouble, and leaves it well.
pub(crate) async fn run(cluster: Arc<Cluster>, subscriber: Subscriber) {
    let mut rng = cluster.rng();
    while !subscriber.is_healthy && cluster.history.phase() < Phase::Drain {
        cluster.endpoints.set(subscriber.name, rng.choice(TROUBLES).unwrap());
        let pauses = rng.u8(..4) == 0;
        if pauses {
            pause(&cluster, subscriber, true).await;
        }
        while cluster.history.trouble_lasts(&mut rng) {
            sleep(2 * SECOND).await;
        }
        if pauses {
            pause(&cluster, subscriber, false).await;
        }
    }
    cluster.endpoints.set(subscriber.name, ("is well", WELL));
}

pub(crate) async fn pause(cluster: &Cluster, subscriber: Subscriber, is_paused: bool) {
    let (topic, key) = (subscriber.topic.name(), SubscriptionKey::Name(subscriber.name));
    let update = async |service: cmq_service::Service| {
        let update = service.topics().update_subscription(&topic, key, |settings, _| {
            settings.is_paused = is_paused;
            Ok::<_, TopicError>(())
        });
        update.await
    };
    cluster.retry(update).await;
    cluster.history.note(subscriber.name, if is_paused { "is paused" } else { "is resumed" });
}
