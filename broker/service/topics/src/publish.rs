//! A publish: match, render, and store a copy for each subscription, and a record for the archive, before the response.

use std::pin::pin;
use std::sync::Arc;

use cmq_cluster::recording::CallerName;
use cmq_cluster::recording::uses::Use;
use cmq_cluster::types::{BATCH_MESSAGES_MAX, MessageId, PublishId, ServiceError};
use cmq_engine::attributes::QueueId;
use cmq_engine::head::{BESIDE_BYTES_MAX, TAGS_MAX};
use futures_util::future::join;
use futures_util::{Stream, StreamExt, stream};
use tokio::task::yield_now;
use tokio::time::Instant;

use crate::bounds::Intake;
use crate::copy::Source;
use crate::faults::Fault;
use crate::matching::Matcher;
use crate::publication::Original;
use crate::validate::require;
use crate::{CopySender, Publication, Published, Subscription, Topic, TopicError, Topics, traced};

/// Sends of one fan-out that are on their way at once.
const SENDS_AT_ONCE: usize = 256;
/// Bytes of the copies in them, about. They are rendered without a pause.
const BYTES_AT_ONCE: usize = 4 << 20;
/// What a copy takes beside its message, about.
const COPY_BYTES: usize = 512;
/// Bytes of several messages that go in one send. Their envelopes still fit one log entry.
const SEND_BYTES_MAX: usize = 128 << 10;

/// A topic with the subscriptions that were in force when a publish began.
#[derive(Debug)]
pub struct Publisher {
    sender: CopySender,
    /// Only for the trace: its rights were checked when the publish began.
    caller: Option<CallerName>,
    topic: Arc<Topic>,
    region: Option<Box<str>>,
    subscriptions: Vec<Arc<Subscription>>,
    /// These get nothing, and count what they miss.
    revoked: Vec<Arc<Subscription>>,
    /// See [`Routed::revision`].
    revision: u64,
    began: Instant,
}

/// A message with the subscriptions that get it.
#[derive(Debug)]
pub(crate) struct Routed {
    pub(crate) original: Original,
    /// Sorted.
    pub(crate) subscriptions: Vec<QueueId>,
    /// The newest revision among the subscriptions that its publish was matched with. 0: the record does not say.
    pub(crate) revision: u64,
}

impl Routed {
    pub(crate) fn is_for(&self, subscription: &Subscription) -> bool {
        self.subscriptions.binary_search(&subscription.id).is_ok()
    }
}

impl Topics<'_> {
    /// Begins a publish.
    ///
    /// # Errors
    /// Topic missing, the key may not publish, the rate of the topic, or the broker cannot take the call now.
    pub async fn publisher(self, topic: &str) -> Result<Publisher, TopicError> {
        let began = Instant::now();
        // Another broker may just have acknowledged a subscription.
        if !Fault::StaleSubscriptions.is_active() {
            self.core.cluster.refresh().await?;
        }
        let topic = self.known_topic(topic)?;
        if topic.is_closed() {
            return Err(TopicError::TopicMissing(topic.name.clone()));
        }
        topic.check_not_draining()?;
        if !self.may_publish(&topic) {
            return Err(TopicError::Forbidden(
                "this access key may not publish to the topic; add its namespace to the Topic's publishers",
            ));
        }
        self.core.cluster.note_use(self.caller.name.as_ref(), topic.id, Use::Send);
        if !self.core.cluster.limiter.send(topic.id) {
            return Err(self.core.cluster.refuse_for_rate(topic.id).into());
        }
        let topic = self.core.with_archive(topic).await?;
        let mut subscriptions = self.core.subscriptions_with_seams(&topic).await?;
        let revision = subscriptions.iter().map(|it| it.entry.revision).max().unwrap_or(0);
        let now_ms = self.core.cluster.clock().0;
        subscriptions
            .retain(|it| !it.settings.is_pending && !it.is_draining() && !it.has_ended_delivery(now_ms));
        let revoked =
            subscriptions.extract_if(.., |subscription| self.core.is_revoked(&topic, subscription)).collect();
        let (sender, caller) = (self.core.copy_sender(), self.caller.name.clone());
        Ok(Publisher { sender, caller, topic, region: None, subscriptions, revoked, revision, began })
    }
}

impl Publisher {
    /// The topic.
    pub fn topic(&self) -> &Topic {
        &self.topic
    }

    /// The same, for a publisher that gave this region in the topic's ARN. It goes into links without escaping.
    #[must_use]
    pub fn in_region(self, region: &str) -> Self {
        Self { region: Some(region.into()), ..self }
    }

    /// Whether any subscription is in force.
    pub fn has_subscriptions(&self) -> bool {
        !self.subscriptions.is_empty()
    }

    /// Whether the topic keeps a message that no subscription gets.
    pub fn has_archive(&self) -> bool {
        self.topic.archive_queue().is_some()
    }

    /// Publishes up to [`BATCH_MESSAGES_MAX`] messages, and says of each what became of it. One that failed can be published again, and
    /// may have reached some subscribers of a standard topic, unless a full backlog refused it.
    ///
    /// # Errors
    /// A message is not valid; then none is stored.
    pub async fn publish(
        self,
        messages: Vec<Publication>,
    ) -> Result<Vec<Result<Published, ServiceError>>, TopicError> {
        require(messages.len() <= BATCH_MESSAGES_MAX, "a batch has too many messages")?;
        let (core, caller) = (&self.sender.core, self.caller.as_ref());
        core.queues.admit_messages(&self.topic.entry, messages.len()).map_err(ServiceError::Quota)?;
        let (mut routed, mut missed) = (Vec::new(), Vec::new());
        let originals: Vec<_> = messages.into_iter().map(|it| self.original(it)).collect::<Result<_, _>>()?;
        let mut matcher =
            Matcher::new(core, &self.topic, self.subscriptions.iter().chain(&self.revoked), &originals);
        for (at, original) in originals.into_iter().enumerate() {
            let receivers = matcher.receivers(&original, &self.subscriptions).await?;
            let mut subscriptions = Vec::from_iter(receivers.iter().map(|subscription| subscription.id));
            subscriptions.sort_unstable();
            let missers = matcher.missers(&original, &self.revoked).await?;
            missed.extend(missers.into_iter().map(|subscription| (at, subscription)));
            routed.push(Routed { original, subscriptions, revision: self.revision });
        }
        let notes = core.cluster.notes(caller, self.topic.id);
        let admission = self.admit(&mut routed).map(|suspended| missed.extend(suspended));
        let outcomes = match (admission, self.topic.settings.fifo) {
            (Err(refusal), _) => vec![Err(refusal); routed.len()],
            (Ok(()), Some(_)) => core.append_to_fifo(caller, &self.topic, &routed).await?,
            (Ok(()), None) => self.fan_out_and_archive(&routed).await,
        };
        notes.inspect(|notes| traced::published(notes, &self.subscriptions, &routed, &outcomes, &missed));
        self.topic.activity.published(outcomes.iter().flatten().count());
        core.count_matches(&self.subscriptions, &routed, &outcomes, &missed);
        missed
            .into_iter()
            .filter(|(at, _)| outcomes[*at].is_ok())
            .for_each(|(_, subscription)| subscription.activity.missed(1));
        Ok(outcomes)
    }

    /// Leaves out suspended subscriptions, and returns which message each one misses. A full backlog refuses the whole batch.
    fn admit(&self, routed: &mut [Routed]) -> Result<Vec<(usize, &Subscription)>, ServiceError> {
        let mut missed = Vec::new();
        for subscription in &self.subscriptions {
            let own = routed.iter().filter(|routed| routed.is_for(subscription));
            let bytes = || own.map(|routed| routed.original.message.size() as u64).sum();
            let intake = self.sender.core.intake(subscription, bytes);
            if intake == Intake::Open {
                continue;
            }
            for (at, routed) in
                routed.iter_mut().enumerate().filter(|(_, routed)| routed.is_for(subscription))
            {
                if intake == Intake::Refused {
                    return Err(self.sender.core.blocked_by(&self.topic, subscription));
                }
                routed.subscriptions.remove(routed.subscriptions.partition_point(|id| *id < subscription.id));
                missed.push((at, &**subscription));
            }
        }
        Ok(missed)
    }

    fn original(&self, mut message: Publication) -> Result<Original, TopicError> {
        if self.topic.settings.content_based_deduplication && message.deduplication_id.is_none() {
            message.deduplication_id = Some(message.content_id().into());
        }
        self.check(&message)?;
        // A FIFO message has no number yet. Any other makes an envelope of the same size.
        let source = self.topic.settings.fifo.map(|_| Source::unordered(self.topic.id, MessageId(0)));
        Ok(Original::new(
            PublishId::random(),
            message,
            self.region.clone(),
            self.sender.core.cluster.clock().0,
            source,
        ))
    }

    fn check(&self, message: &Publication) -> Result<(), TopicError> {
        let (size, limit) = (message.size(), self.topic.settings.max_message_bytes);
        if size > limit as usize {
            return Err(TopicError::MessageTooLarge { size, limit });
        }
        require(message.has_body(), "the message is empty")?;
        require(message.tags.len() <= TAGS_MAX, "the message has too many tags")?;
        require(message.head().beside_bytes() <= BESIDE_BYTES_MAX, "the trace header is too long")?;
        require(
            self.topic.settings.fifo.is_none()
                || message.group.is_some() && message.deduplication_id.is_some(),
            "a FIFO topic needs a message group and a deduplication id, which only SNS can give",
        )
    }

    /// Both go side by side, so an archive adds no wait for a commit.
    async fn fan_out_and_archive(&self, routed: &[Routed]) -> Vec<Result<Published, ServiceError>> {
        let core = &self.sender.core;
        let (outcomes, archived) = join(self.fan_out(routed), core.archive(&self.topic, routed)).await;
        let complete = match archived {
            Err(error) if !Fault::ArchiveAcknowledgedLate.is_active() => Err(error),
            _ => core.check_missed_no_replay(&self.topic, self.revision, self.began).await,
        };
        complete.map_or_else(|error| vec![Err(error); routed.len()], |()| outcomes)
    }

    async fn fan_out(&self, routed: &[Routed]) -> Vec<Result<Published, ServiceError>> {
        let mut sends = Vec::new();
        for run in runs(routed) {
            for subscription in &self.subscriptions {
                let matched = Vec::from_iter(run.clone().filter(|at| routed[*at].is_for(subscription)));
                if !matched.is_empty() {
                    sends.push((subscription.clone(), matched));
                }
            }
        }
        let send = |(subscription, matched): (Arc<Subscription>, Vec<usize>)| async move {
            let copy =
                |at: &usize| routed[*at].original.copy_for(&self.topic, &subscription, &self.sender.core);
            let copies = matched.iter().map(copy).collect();
            (self.sender.deliver(&subscription, copies).await, matched)
        };
        let published = |routed: &Routed| {
            Ok(Published {
                id: routed.original.id,
                sequence_number: None,
                matched: routed.subscriptions.len(),
            })
        };
        let mut outcomes = Vec::from_iter(routed.iter().map(published));
        let mut sends = pin!(paced(sends, sends_at_once(routed), send));
        while let Some((result, matched)) = sends.next().await {
            if let Err(error) = result {
                matched.into_iter().for_each(|at| outcomes[at] = Err(error.clone()));
            }
            if Fault::EarlyAcknowledgement.is_active() {
                break;
            }
        }
        outcomes
    }
}

/// Splits messages into runs that go to a queue in one send: of one message group, and not too large.
fn runs(messages: &[Routed]) -> Vec<std::ops::Range<usize>> {
    let mut runs: Vec<std::ops::Range<usize>> = Vec::new();
    let mut bytes = 0;
    for (at, routed) in messages.iter().enumerate() {
        let message = &routed.original.message;
        bytes += message.size();
        match runs.last_mut() {
            Some(run)
                if bytes <= SEND_BYTES_MAX && messages[run.start].original.message.group == message.group =>
            {
                run.end += 1;
            }
            _ => {
                runs.push(at..at + 1);
                bytes = message.size();
            }
        }
    }
    runs
}

/// How many sends with copies of these messages may be on their way at once.
pub(crate) fn sends_at_once<'a>(messages: impl IntoIterator<Item = &'a Routed>) -> usize {
    let bytes: usize = messages.into_iter().map(|routed| routed.original.escaped_bytes + COPY_BYTES).sum();
    (BYTES_AT_ONCE / bytes.max(1)).clamp(1, SENDS_AT_ONCE)
}

/// Runs `at_once` sends at a time, and yields their outcomes in any order.
///
/// Large copies may be stored as fast as the next ones are rendered, and the task would then never wait. So it lets others run after each.
pub(crate) fn paced<T, F: Future>(
    sends: Vec<T>,
    at_once: usize,
    send: impl FnMut(T) -> F,
) -> impl Stream<Item = F::Output> {
    let is_large = at_once < SENDS_AT_ONCE && at_once < sends.len();
    stream::iter(sends).map(send).buffer_unordered(at_once).then(move |outcome| async move {
        if is_large {
            yield_now().await;
        }
        outcome
    })
}
