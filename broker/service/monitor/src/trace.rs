//! The message trace, and the consumers of queues. Both are diagnostics: they live in memory, and add nothing to the log.
//!
//! *What happened* comes from the engine of each broker. *Who did it*, and what became of a publish, is known only to the broker that took
//! the call: it makes *notes*, and gossips them to the others (`gossip.rs`). Both are kept by [`cmq_cluster::recording`]. A query scans
//! a view of its store off the driver's thread, and joins them (`timeline.rs`).

mod describe;
pub mod gossip;
mod locate;
mod log;
mod timeline;
mod view;

use std::io::{self, Write};
use std::time::Duration;

use cmq_admin::trace::{Consumers, Trace};
use cmq_cluster::recording::consumers;
use cmq_cluster::trail::Object;
use cmq_cluster::types::{MessageId, PublishId, ServiceError};
use cmq_cluster::walk::TriageError;
use cmq_engine::attributes::{AttributesPatch, QueueId};
use cmq_engine::catalogue::Labels;
use cmq_topics::TopicError;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};

use crate::Monitor;
use gossip::Gossip;
use locate::Search;
use log::Log;
use timeline::Timeline;
use view::View;

/// Events in a response at most.
pub const EVENTS_MAX: usize = 1_000;
/// How often notes go to the other brokers and to the log.
const TICK: Duration = Duration::from_millis(250);

/// An id as a client knows it. Its form does not always tell whether it is of a message or of a publish.
#[derive(Clone, Copy, Debug)]
pub struct AnyId {
    message: Option<MessageId>,
    /// [`PublishId::number`].
    publish: u64,
}

impl AnyId {
    /// Reads an id of CMQ, SQS or SNS.
    pub fn parse(text: &str) -> Option<Self> {
        let message = MessageId::parse(text);
        let publish = PublishId::parse(text).map(PublishId::number).or(message.map(|id| id.0))?;
        Some(Self { message, publish })
    }
}

/// The traces and consumers within the scope of a caller.
#[derive(Clone, Copy, Debug)]
pub struct Tracer<'a> {
    monitor: Monitor<'a>,
    shows_bodies: bool,
}

impl<'a> Tracer<'a> {
    /// Without `shows_bodies`, no response depends on a body or an attribute.
    pub fn new(monitor: Monitor<'a>, shows_bodies: bool) -> Self {
        Self { monitor, shows_bodies }
    }

    /// The number of a queue or topic. One that this broker knows needs no quorum.
    ///
    /// # Errors
    /// It is missing, or the broker cannot take the call now.
    pub async fn id_of(&self, object: Object<'_>) -> Result<QueueId, TopicError> {
        Ok(match object {
            Object::Queue(name) => self.monitor.queues().find(name).await?.id,
            Object::Topic(name) => match self.monitor.topics().known_topic(name) {
                Ok(topic) => topic.id,
                Err(_) => self.monitor.topics().topic(name).await?.id,
            },
        })
    }

    /// Whether the own switch of a queue or topic is on.
    ///
    /// # Errors
    /// It is missing, or the broker cannot take the call now.
    pub async fn is_on(&self, object: Object<'_>) -> Result<bool, TopicError> {
        let entry = match object {
            Object::Queue(name) => self.monitor.queues().find_latest(name).await?,
            Object::Topic(name) => self.monitor.topics().topic(name).await?.entry().clone(),
        };
        Ok(entry.labels.is_traced())
    }

    /// Switches the trace of a queue or topic.
    ///
    /// # Errors
    /// It is missing or declared, or the broker cannot take the call now.
    pub async fn switch(&self, object: Object<'_>, is_on: bool) -> Result<(), TopicError> {
        match object {
            Object::Queue(name) => {
                let change = vec![Labels::trace_change(is_on)];
                self.monitor.queues().change_queue(name, AttributesPatch::default(), change).await?;
                Ok(())
            }
            Object::Topic(name) => {
                let changed = self.monitor.topics().update_topic(name, |_, labels| {
                    *labels = labels.with_trace(is_on);
                    Ok(())
                });
                changed.await
            }
        }
    }

    /// What happened to a message or a publish, and where it is now: anywhere, or in what is reached from the queue or topic `within`.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn message(&self, id: AnyId, within: Option<QueueId>) -> Result<Trace, TriageError> {
        let _permit = self.monitor.core.cluster.walk_permit()?;
        let (view, timeline) = self.scan(move |view| Timeline::of_id(view, id)).await?;
        let mut search = Search::new(self.monitor, &view, within);
        search.run(id, &timeline).await?;
        let partial = search.is_partial();
        let places = timeline.places.iter().copied().chain(search.places()).chain(within);
        let gaps = view.gaps(places.collect(), timeline.began_ms);
        let blocker = search.blocker().await?;
        let locations = search.into_locations(&timeline).collect();
        let (events, omitted) = (timeline.events, timeline.omitted);
        let mut trace = Trace { summary: String::new(), locations, partial, events, omitted, gaps };
        self.add_aliases(&mut trace);
        trace.summary = describe::summary(&trace, id.message.is_none(), blocker);
        Ok(trace)
    }

    /// The latest events of a queue or topic.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn latest(&self, of: QueueId, limit: usize) -> Result<Trace, ServiceError> {
        let _permit = self.monitor.core.cluster.walk_permit()?;
        let (view, timeline) =
            self.scan(move |view| Timeline::latest(view, of, limit.min(EVENTS_MAX))).await?;
        let gaps = view.gaps([of].into(), None);
        let mut trace =
            Trace { events: timeline.events, omitted: timeline.omitted, gaps, ..Trace::default() };
        self.add_aliases(&mut trace);
        trace.summary = match trace.events.len() {
            0 => "This broker has no events.".into(),
            shown => format!("The latest events: {shown} of {}.", shown as u64 + trace.omitted),
        };
        Ok(trace)
    }

    /// Who has called a queue lately, or has one of its messages in flight.
    ///
    /// # Errors
    /// Queue missing, or the broker cannot take the call now.
    pub async fn consumers(&self, queue: &str) -> Result<Consumers, TriageError> {
        let (queue, recorder) =
            (self.monitor.queues().find(queue).await?.id, &self.monitor.core.cluster.recorder);
        let in_flight = locate::in_flight(self.monitor, queue).await?;
        let now_ms = self.monitor.cluster().clock().0;
        let since_ms = now_ms.saturating_sub(consumers::IDLE_MS).max(recorder.started_ms());
        let rows = recorder.consumers().rows(queue);
        let consumers = consumers::summed(rows, &in_flight, &self.monitor.cluster().uuids()?, now_ms);
        Ok(Consumers { consumers, now_ms, since_ms })
    }

    /// Starts what tells the other brokers of this one's calls, and writes each event to `log`. It runs until `stop`,
    /// and sends its last notes when `leaving` changes, while the node still runs.
    ///
    /// # Errors
    /// The thread of the log cannot be started.
    pub fn start(
        monitor: Monitor<'_>,
        memory_bytes: usize,
        log: Option<Box<dyn Write + Send>>,
        mut leaving: watch::Receiver<bool>,
        mut stop: watch::Receiver<bool>,
    ) -> io::Result<impl Future<Output = ()> + use<>> {
        monitor.core.cluster.recorder.store().set_limit(memory_bytes);
        let log = log.map(|output| Log::start(monitor, output)).transpose()?;
        let (mut gossip, mut ticks) = (Gossip::new(monitor.core.clone()), interval(TICK));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Ok(async move {
            loop {
                tokio::select! {
                    _ = ticks.tick() => {}
                    Ok(()) = leaving.changed() => {}
                    () = gossip.listen() => continue,
                    _ = stop.wait_for(|stop| *stop) => break,
                }
                gossip.tick().await;
                log.iter().for_each(Log::flush);
            }
            if let Some(log) = log {
                log.close().await;
            }
        })
    }

    fn add_aliases(&self, trace: &mut Trace) {
        let of_events = trace.events.iter_mut().map(|event| &mut event.place);
        for place in of_events.chain(trace.locations.iter_mut().map(|location| &mut location.place)) {
            if let Some((topic, subscription)) = place.topic.as_ref().zip(place.subscription.as_ref()) {
                place.alias = self.monitor.topics().alias_by_name(topic, subscription);
            }
        }
    }

    /// Scans on a thread that serves no client. It goes on without a quorum, when a trace is needed most.
    async fn scan(
        &self,
        scan: impl FnOnce(&View) -> Timeline + Send + 'static,
    ) -> Result<(View, Timeline), ServiceError> {
        let is_behind = self.monitor.cluster().catch_up().await.is_err();
        let entries = self.monitor.core.cluster.replica.entries().await?;
        let store = self.monitor.core.cluster.recorder.store().clone();
        let mut view = View::new(self.monitor, store, entries, self.shows_bodies)?;
        view.is_behind = is_behind;
        let scanning = tokio::task::spawn_blocking(move || {
            let timeline = scan(&view);
            (view, timeline)
        });
        scanning.await.map_err(|error| ServiceError::internal(error.to_string()))
    }
}
