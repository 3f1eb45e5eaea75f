//! A FIFO queue with many message groups beside the other load: each group must be received in its order, whatever happens to
//! the brokers.
//!
//! One producer sends a group's messages, and repeats a call until it is acknowledged. The deduplication ids make one message
//! of it. So the order of the group is known, without a gap.

mod history;
mod record;

use std::cell::{Cell, RefCell};
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use cmq_harness::cmq::Client;
use cmq_harness::error::{Error, Result};
use cmq_harness::history::Call;
use cmq_harness::ledger::{Finding, Span};
use cmq_harness::session::Book;
use cmq_harness::sqs::{self, BATCH_MESSAGES_MAX, Refusal};
use record::Record;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::ANSWER_WITHIN;
use super::fleet::Fleet;

const QUEUE: &str = "crash.fifo";
const CONSUMERS: usize = 200;
const PRODUCERS: usize = 8;
const VISIBILITY: Duration = Duration::from_secs(5);
/// Messages that the queue holds before producers pause.
const BACKLOG_MAX: usize = 3_000;
const PAUSE: Duration = Duration::from_millis(20);
/// Of a hundred receives so many are left until their lease ends.
const LEFT_PERCENT: u8 = 1;
/// Time to receive the rest at the end, with some leases that have to end one after the other.
const DRAIN_WITHIN: Duration = Duration::from_secs(60);

/// The queue, and all who use it.
#[derive(Debug)]
pub(super) struct Groups {
    book: Rc<Book>,
    groups: usize,
    record: RefCell<Record>,
    is_closing: Cell<bool>,
}

/// What went through the queue.
#[derive(Clone, Copy, Debug)]
pub(super) struct Totals {
    groups: usize,
    sent: u64,
    received: u64,
}

impl Groups {
    /// Makes the queue, and starts its producers and consumers. Must run in a `LocalSet`.
    ///
    /// # Errors
    /// The broker does not make the queue.
    pub(super) async fn start(
        book: &Rc<Book>,
        fleet: &Fleet,
        groups: usize,
        random: &mut fastrand::Rng,
    ) -> Result<(Rc<Groups>, JoinSet<()>)> {
        let attributes = json!({
            "FifoQueue": "true", "DeduplicationScope": "messageGroup", "FifoThroughputLimit": "perMessageGroupId",
            "VisibilityTimeout": VISIBILITY.as_secs().to_string(),
        });
        let create = json!({ "QueueName": QUEUE, "Attributes": attributes });
        sqs::call(&mut fleet.client(0, ANSWER_WITHIN), "CreateQueue", &create)
            .await?
            .map_err(|refusal| Error::Refused { call: "CreateQueue", answer: refusal.answer })?;
        book.record(QUEUE, Duration::ZERO, || Call::Create { visibility_s: VISIBILITY.as_secs() });
        let record = RefCell::new(Record::new(groups, VISIBILITY));
        let queue = Rc::new(Groups { book: book.clone(), groups, record, is_closing: Cell::default() });
        let mut tasks = JoinSet::new();
        for number in 0..PRODUCERS + CONSUMERS {
            let (queue, client) = (queue.clone(), fleet.client(number, ANSWER_WITHIN));
            let random = fastrand::Rng::with_seed(random.u64(..));
            if number < PRODUCERS {
                tasks.spawn_local(async move { queue.produce(client, number, random).await });
            } else {
                tasks.spawn_local(async move { queue.consume(client, random).await });
            }
        }
        Ok((queue, tasks))
    }

    /// Ends the producers, and waits until consumers have received and deleted everything.
    pub(super) async fn drain(&self, tasks: JoinSet<()>) -> Totals {
        self.is_closing.set(true);
        if tokio::time::timeout(DRAIN_WITHIN, tasks.join_all()).await.is_err() {
            let text = format!("{} messages of {QUEUE} did not come in time", self.record.borrow().open());
            self.book.find(Finding::Lost, text);
        }
        let record = self.record.borrow();
        Totals { groups: self.groups, sent: record.sent(), received: record.received }
    }

    /// Sends one message to each of some groups that no other producer has, again and again.
    async fn produce(&self, mut client: Client, number: usize, mut random: fastrand::Rng) {
        let own: Vec<usize> = (number..self.groups).step_by(PRODUCERS).collect();
        while !self.is_closing.get() && !own.is_empty() {
            if self.record.borrow().open() > BACKLOG_MAX {
                tokio::time::sleep(PAUSE).await;
                continue;
            }
            let groups = random.choose_multiple(own.iter().copied(), BATCH_MESSAGES_MAX);
            let entry = |group: usize| {
                let body = format!("{group}/{}", self.record.borrow_mut().sending(group));
                let (id, group) = (group.to_string(), group.to_string());
                json!({ "Id": id, "MessageBody": body, "MessageGroupId": group, "MessageDeduplicationId": body })
            };
            let entries: Vec<Value> = groups.into_iter().map(entry).collect();
            let send = json!({ "QueueUrl": QUEUE, "Entries": entries });
            while !self.call(&mut client, "SendMessageBatch", &send).await.is_some_and(|sent| is_whole(&sent))
            {
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    /// Receives and deletes until the producers have ended and nothing is left.
    async fn consume(&self, mut client: Client, mut random: fastrand::Rng) {
        while !self.is_closing.get() || !self.record.borrow().is_over(self.book.now()) {
            let most = random.usize(1..=BATCH_MESSAGES_MAX);
            let receive = json!({
                "QueueUrl": QUEUE, "MaxNumberOfMessages": most, "WaitTimeSeconds": 1,
                "MessageSystemAttributeNames": ["All"],
            });
            let start = self.book.now();
            let Some(answer) = self.call(&mut client, "ReceiveMessage", &receive).await else {
                tokio::time::sleep(PAUSE).await;
                continue;
            };
            let messages = answer["Messages"].as_array().map_or(&[][..], Vec::as_slice);
            let read = |message: &Value| {
                let (group, number) = message["Body"].as_str()?.split_once('/')?;
                Some((group.parse().ok()?, number.parse().ok()?))
            };
            // What cannot be read is of no group.
            let names: Vec<(usize, u64)> =
                messages.iter().map(|message| read(message).unwrap_or((usize::MAX, 0))).collect();
            let wrong = self.record.borrow_mut().received(&names, Span { start, end: self.book.now() });
            wrong.into_iter().for_each(|(finding, text)| self.book.find(finding, text));
            if random.u8(..100) < LEFT_PERCENT {
                continue;
            }
            for (name, message) in
                names.into_iter().zip(messages).filter(|((group, _), _)| *group < self.groups)
            {
                self.record.borrow_mut().deleting(name);
                let delete = json!({ "QueueUrl": QUEUE, "ReceiptHandle": message["ReceiptHandle"] });
                if self.call(&mut client, "DeleteMessage", &delete).await.is_some() {
                    self.record.borrow_mut().deleted(name, self.book.now());
                }
            }
        }
    }

    /// The answer to a call; none if it was refused or may not have happened. A refusal that no load should bring about is a
    /// finding.
    async fn call(&self, client: &mut Client, action: &str, parameters: &Value) -> Option<Value> {
        let start = self.book.now();
        let answer = sqs::call(client, action, parameters).await.ok();
        for call in history::calls(action, parameters, answer.as_ref()) {
            self.book.record(QUEUE, start, || call);
        }
        match answer? {
            Ok(answer) => Some(answer),
            Err(Refusal { status, answer }) => {
                // A lease may end before its delete arrives.
                if status < 500 && action != "DeleteMessage" {
                    self.book.find(Finding::Unexpected, format!("{action} on {QUEUE}: {status} {answer}"));
                }
                None
            }
        }
    }
}

fn is_whole(sent: &Value) -> bool {
    sent["Failed"].as_array().is_none_or(Vec::is_empty)
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Totals { groups, sent, received } = self;
        write!(f, "{sent} sent in {groups} groups, {received} received by {CONSUMERS} consumers")
    }
}
