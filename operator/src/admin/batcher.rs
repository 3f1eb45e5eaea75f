//! One call for many: what is to be declared to the same Broker at about the same time goes as one call.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::breaker::Breaker;
use super::{
    BrokerConnector, CallError, Change, DeclareAnswer, DeclareRequest, DeclaredQueue, PodAddress, Problem,
    ProblemCode, Withdrawal, Withdrawn,
};
use crate::wakes::Key;

/// Time in which requests gather before a call; while one is under way they gather for as long as it takes.
const GATHER: Duration = Duration::from_millis(100);
/// Requests in one call at most: even of the largest specs they stay far below what a broker reads.
const BATCH_MAX: usize = 1_000;
/// Requests that wait for one Broker at most.
const WAITING_MAX: usize = 10_000;
/// Time for which calls begin with a pod that has answered in place of the first.
const SUBSTITUTE_FOR: Duration = Duration::from_secs(15 * 60);

/// What became of a queue that was declared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Declared {
    /// It was as it should be.
    Unchanged,
    /// It is now.
    Changed(Change),
    /// It could not be made so.
    Refused(Problem),
}

/// Makes one call of many requests to the same Broker.
#[derive(Clone)]
pub struct Batcher(Arc<Inner>);

struct Inner {
    connector: Arc<dyn BrokerConnector>,
    /// By Broker; there while it has requests, and for a while after failures.
    brokers: Mutex<HashMap<Key, Requests>>,
}

#[derive(Default)]
struct Requests {
    waiting: Vec<Request>,
    /// A task makes its calls.
    served: bool,
    /// It makes a call right now.
    calling: bool,
    breaker: Breaker,
    /// The pod that is asked before the others, and until when. One that hangs would cost each call its whole time.
    substitute: Option<(i32, Instant)>,
}

impl Requests {
    /// The ordinal of the pod that is asked first.
    fn first_pod(&self, now: Instant) -> i32 {
        self.substitute.filter(|(_, until)| now < *until).map_or(0, |(ordinal, _)| ordinal)
    }

    /// Whether there is anything to remember of the Broker.
    fn is_needed(&self, now: Instant) -> bool {
        self.served || !self.breaker.is_stale(now) || self.first_pod(now) != 0
    }
}

struct Request {
    item: Item,
    pods: Vec<PodAddress>,
    answer: oneshot::Sender<Result<Answer, CallError>>,
}

#[derive(Clone)]
enum Item {
    /// With the UID of its namespace.
    Declare(Box<DeclaredQueue>, Option<String>),
    Withdraw(Withdrawal),
}

enum Answer {
    Declared(Declared, Option<String>),
    Withdrawn(Withdrawn),
}

impl Batcher {
    /// One that calls by this connector.
    pub fn new(connector: Arc<dyn BrokerConnector>) -> Self {
        Self(Arc::new(Inner { connector, brokers: Mutex::default() }))
    }

    /// Declares one queue to the Broker of these pods; the first pod that answers is asked. Also returns the queue's name on the
    /// broker, if that is not the one of its spec.
    ///
    /// # Errors
    /// When no pod answers, or the call as a whole is refused.
    pub async fn declare(
        &self,
        pods: &[PodAddress],
        queue: DeclaredQueue,
        namespace_uid: Option<&str>,
    ) -> Result<(Declared, Option<String>), CallError> {
        match self.request(pods, Item::Declare(Box::new(queue), namespace_uid.map(Into::into))).await? {
            Answer::Declared(declared, name) => Ok((declared, name)),
            Answer::Withdrawn(_) => Err(mixed_up(pods)),
        }
    }

    /// Withdraws one queue from the Broker of these pods; the first pod that answers is asked.
    ///
    /// # Errors
    /// When no pod answers, or the call as a whole is refused.
    pub async fn withdraw(
        &self,
        pods: &[PodAddress],
        withdrawal: Withdrawal,
    ) -> Result<Withdrawn, CallError> {
        match self.request(pods, Item::Withdraw(withdrawal)).await? {
            Answer::Withdrawn(withdrawn) => Ok(withdrawn),
            Answer::Declared(..) => Err(mixed_up(pods)),
        }
    }

    /// Lets the next call to a Broker through: it has answered another one.
    pub fn end_rest(&self, broker: &Key) {
        if let Some(requests) = self.0.brokers.lock().get_mut(broker) {
            requests.breaker.answered();
        }
    }

    async fn request(&self, pods: &[PodAddress], item: Item) -> Result<Answer, CallError> {
        let Some(pod) = pods.first() else { return Err(resting("", "it has no pods")) };
        let key = pod.broker_key();
        let (answer, answered) = oneshot::channel();
        {
            let mut brokers = self.0.brokers.lock();
            if !brokers.contains_key(&key) {
                let now = Instant::now();
                brokers.retain(|_, broker| broker.is_needed(now));
            }
            let broker = brokers.entry(key.clone()).or_default();
            match broker.breaker.check(Instant::now(), broker.calling) {
                Ok(()) => {}
                // It can be reached, and the status of a Queue must not say otherwise between two calls.
                Err(refusal @ CallError::Refused { .. }) => return Err(refusal.clone()),
                Err(failure) => return Err(resting(&key.to_string(), &failure.to_string())),
            }
            if broker.waiting.len() >= WAITING_MAX {
                return Err(resting(&key.to_string(), "too many requests wait"));
            }
            broker.waiting.push(Request { item, pods: pods.to_vec(), answer });
            if !broker.served {
                broker.served = true;
                tokio::spawn(self.0.clone().serve(key));
            }
        }
        answered.await.unwrap_or_else(|_| Err(mixed_up(pods)))
    }
}

impl Inner {
    /// Makes calls until nobody waits any more.
    async fn serve(self: Arc<Self>, key: Key) {
        sleep(GATHER).await;
        while let Some(batch) = self.next_batch(&key) {
            let answered = self.call(&key, batch).await;
            let mut brokers = self.brokers.lock();
            let broker = brokers.entry(key.clone()).or_default();
            broker.calling = false;
            match answered {
                Ok(()) => broker.breaker.answered(),
                Err(error) => {
                    broker.breaker.failed(Instant::now(), &error);
                    // Whoever came meanwhile would wait for a call that is not made before the rest is over.
                    for request in broker.waiting.drain(..) {
                        let _ = request.answer.send(Err(error.clone()));
                    }
                }
            }
        }
    }

    /// The requests of the next call; nothing when nobody waits, and then no task makes calls any more.
    fn next_batch(&self, key: &Key) -> Option<Vec<Request>> {
        let mut brokers = self.brokers.lock();
        let broker = brokers.get_mut(key)?;
        // A reconcile that was cut off does not wait any more; what it asked for is asked again by the next one.
        broker.waiting.retain(|request| !request.answer.is_closed());
        if broker.waiting.is_empty() {
            broker.served = false;
            if !broker.is_needed(Instant::now()) {
                brokers.remove(key);
            }
            return None;
        }
        let rest = broker.waiting.split_off(broker.waiting.len().min(BATCH_MAX));
        broker.calling = true;
        Some(std::mem::replace(&mut broker.waiting, rest))
    }

    /// Gives each request its answer; the error is one that no pod answered with.
    async fn call(&self, key: &Key, batch: Vec<Request>) -> Result<(), CallError> {
        let mut parts = vec![batch];
        while let Some(part) = parts.pop() {
            match self.ask(key, &part).await {
                Ok(answer) => settle(part, answer),
                // One request that the broker cannot read at all must not keep the others from being declared.
                Err(CallError::Refused { status: 400..500, .. }) if part.len() > 1 => {
                    let mut first = part;
                    parts.push(first.split_off(first.len() / 2));
                    parts.push(first);
                }
                Err(error) => {
                    let refused = matches!(error, CallError::Refused { status: ..500, .. });
                    fail(part, &error);
                    if !refused {
                        parts.into_iter().for_each(|part| fail(part, &error));
                        return Err(error);
                    }
                }
            }
        }
        Ok(())
    }

    /// Asks one pod after the other until one answers.
    async fn ask(&self, key: &Key, batch: &[Request]) -> Result<DeclareAnswer, CallError> {
        let mut body = DeclareRequest::default();
        for request in batch {
            match &request.item {
                Item::Declare(queue, uid) => {
                    body.namespace_uids.extend(uid.clone().map(|uid| (queue.namespace.clone(), uid)));
                    body.queues.push((**queue).clone());
                }
                Item::Withdraw(withdrawal) => body.withdraw.push(withdrawal.clone()),
            }
        }
        // The latest request knows the pods best.
        let pods = batch.last().map_or(&[][..], |request| &request.pods);
        let mut result = Err(resting("", "it has no pods"));
        let first = self.brokers.lock().get(key).map_or(0, |broker| broker.first_pod(Instant::now()));
        let (before, from_first) =
            pods.split_at(pods.iter().position(|pod| pod.ordinal == first).unwrap_or(0));
        for pod in from_first.iter().chain(before) {
            result = self.ask_pod(pod, &mut body).await;
            if !matches!(
                result,
                Err(CallError::Unreachable { .. } | CallError::Refused { status: 500.., .. })
            ) {
                if let Some(broker) = self.brokers.lock().get_mut(key) {
                    // A refusal may be of this pod alone.
                    broker.substitute =
                        result.is_ok().then(|| (pod.ordinal, Instant::now() + SUBSTITUTE_FOR));
                }
                break;
            }
        }
        result
    }

    /// A pod that does not answer may still carry out the call much later, when a new object has a queue of the same name. So
    /// withdrawals name the revision of now, which an empty call tells.
    async fn ask_pod(&self, pod: &PodAddress, body: &mut DeclareRequest) -> Result<DeclareAnswer, CallError> {
        if !body.withdraw.is_empty() {
            let revision = self.connector.declare(pod, &DeclareRequest::default()).await?.revision;
            for withdrawal in &mut body.withdraw {
                withdrawal.revision = revision;
            }
        }
        self.connector.declare(pod, body).await
    }
}

/// Hands the parts of an answer to those who asked.
fn settle(batch: Vec<Request>, answer: DeclareAnswer) {
    let key = |namespace: &str, name: &str| (namespace.to_owned(), name.to_owned());
    let mut names: HashMap<_, _> =
        answer.names.into_iter().map(|stored| ((stored.namespace, stored.name), stored.queue_name)).collect();
    let mut problems: HashMap<_, _> = answer
        .problems
        .into_iter()
        .map(|problem| (key(&problem.namespace, &problem.name), problem))
        .collect();
    let changed: HashMap<_, _> = answer
        .changed
        .into_iter()
        .map(|changed| (key(&changed.namespace, &changed.name), changed.change))
        .collect();
    let mut withdrawn: HashMap<_, _> = answer
        .withdrawn
        .into_iter()
        .map(|withdrawn| (key(&withdrawn.namespace, &withdrawn.name), withdrawn))
        .collect();
    for request in batch {
        let answer = match &request.item {
            Item::Declare(queue, _) => {
                let key = key(&queue.namespace, &queue.name);
                let declared = match (problems.remove(&key), changed.get(&key)) {
                    (Some(problem), _) => Declared::Refused(problem),
                    (None, Some(change)) => Declared::Changed(*change),
                    (None, None) => Declared::Unchanged,
                };
                Ok(Answer::Declared(declared, names.remove(&key)))
            }
            Item::Withdraw(withdrawal) => {
                let key = key(&withdrawal.namespace, &withdrawal.name);
                match (withdrawn.remove(&key), problems.remove(&key)) {
                    (Some(withdrawn), _) => Ok(Answer::Withdrawn(withdrawn)),
                    (None, Some(problem)) => Err(not_withdrawn(&request.pods, problem)),
                    (None, None) => Err(mixed_up(&request.pods)),
                }
            }
        };
        // A reconcile that was cut off asks again.
        let _ = request.answer.send(answer);
    }
}

fn fail(batch: Vec<Request>, error: &CallError) {
    for request in batch {
        let _ = request.answer.send(Err(error.clone()));
    }
}

fn resting(broker: &str, problem: &str) -> CallError {
    CallError::Resting { broker: broker.to_owned(), problem: problem.to_owned() }
}

/// As if the broker had refused a call with this withdrawal alone.
fn not_withdrawn(pods: &[PodAddress], Problem { code, message, .. }: Problem) -> CallError {
    let status = if code == ProblemCode::Busy { 503 } else { 200 };
    CallError::Refused { pod: broker_of(pods), status, code: "not_withdrawn".into(), message }
}

/// The broker said nothing about a request. Trying again is harmless.
fn mixed_up(pods: &[PodAddress]) -> CallError {
    let message = "the answer says nothing about this queue".to_owned();
    CallError::Refused { pod: broker_of(pods), status: 200, code: "incomplete_answer".into(), message }
}

/// For errors of which any of the pods may be the source.
fn broker_of(pods: &[PodAddress]) -> String {
    pods.first().map(|pod| format!("Broker {}", pod.broker_key())).unwrap_or_default()
}

#[cfg(test)]
mod tests;
