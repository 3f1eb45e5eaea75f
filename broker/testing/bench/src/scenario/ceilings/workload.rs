//! The queues and calls of each workload.

use std::cell::Cell;
use std::net::SocketAddr;
use std::rc::Rc;

use cmq_harness::error::{Error, Result};
use cmq_harness::http::Connection;
use cmq_harness::process::Server;

use super::{Bench, admin_port, post};
use crate::load::fixed_load;
use crate::sqs;
use crate::work::Work;

/// FIFO sends in each second of the broker's clock.
pub(super) const FIFO_RATE: u64 = 10_000;
const BATCH: u64 = 10;
const LARGE_SENDERS: usize = 80;
const DEAD_LETTERS: &str = "dead";

/// A workload that takes much memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Workload {
    /// Messages with scattered delays of up to 15 minutes, the first of which end
    Delays,
    /// A FIFO queue with a group for each message
    FifoGroups,
    /// A standard queue with a group for each message, all of which become dead letters
    FairGroups,
    /// FIFO sends for longer than the deduplication window
    FifoRate,
    /// Many senders of the largest message
    Large,
}

impl Workload {
    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Delays => "delayed messages",
            Self::FifoGroups => "FIFO groups",
            Self::FairGroups => "standard groups, dead-lettered",
            Self::FifoRate => "FIFO sends for 330 s",
            Self::Large => "80 senders of 1 MiB",
        }
    }

    pub(super) fn messages(self) -> u64 {
        match self {
            Self::Delays => 5_000_000,
            Self::FifoGroups => 500_000,
            Self::FairGroups => 600_000,
            Self::FifoRate => 330 * FIFO_RATE,
            Self::Large => 800,
        }
    }

    fn queue(self) -> &'static str {
        if matches!(self, Self::FifoGroups | Self::FifoRate) { "bench.fifo" } else { "bench" }
    }

    /// The queue that holds the messages after the load.
    pub(super) fn final_queue(self) -> &'static str {
        if self == Self::FairGroups { DEAD_LETTERS } else { self.queue() }
    }

    /// Creates the queues and fills them. Returns the messages that were sent in a second.
    pub(super) async fn load(self, bench: &Bench, broker: &Server, messages: u64) -> Result<f64> {
        let mut connection = Connection::open(broker.client).await?;
        self.create_queues(&mut connection).await?;
        let (admin, next) = (admin_port(broker)?, Rc::new(Cell::new(0)));
        let round = if self == Self::Large {
            let body = "x".repeat(1 << 20);
            let send = Repeat::new("SendMessage", &format!(r#""MessageBody":"{body}""#));
            fixed_load(&[broker.client], LARGE_SENDERS, messages, |_| send.clone(), || broker.usage()).await?
        } else {
            bench
                .load(broker, messages / BATCH, |_| SendBatch { workload: self, admin, next: next.clone() })
                .await?
        };
        match self {
            Self::Delays => post(admin, "clock?advance=15s").await?,
            Self::FairGroups => {
                let receive =
                    Repeat::new("ReceiveMessage", r#""MaxNumberOfMessages":10,"VisibilityTimeout":0"#);
                while let left @ 1.. = stored(broker, self.queue()).await? {
                    bench.load(broker, left.div_ceil(BATCH), |_| receive.clone()).await?;
                }
            }
            Self::FifoGroups | Self::FifoRate | Self::Large => {}
        }
        Ok(round.rate())
    }

    async fn create_queues(self, connection: &mut Connection) -> Result<()> {
        let attributes = match self {
            Self::Delays | Self::Large => r#""MaximumMessageSize":"1048576""#.to_owned(),
            Self::FifoGroups | Self::FifoRate => r#""FifoQueue":"true""#.to_owned(),
            Self::FairGroups => {
                call(connection, "CreateQueue", &format!(r#"{{"QueueName":"{DEAD_LETTERS}"}}"#)).await?;
                let arn = format!("arn:aws:sqs:us-east-1:000000000000:{DEAD_LETTERS}");
                format!(r#""RedrivePolicy":"{{\"deadLetterTargetArn\":\"{arn}\",\"maxReceiveCount\":1}}""#)
            }
        };
        let create = format!(r#"{{"QueueName":"{}","Attributes":{{{attributes}}}}}"#, self.queue());
        call(connection, "CreateQueue", &create).await.map(drop)
    }

    /// An entry of a batch. Group names are as long as a UUID.
    fn entry(self, number: u64) -> String {
        let fifo =
            |group: u64| format!(r#","MessageGroupId":"{group:036}","MessageDeduplicationId":"{number}""#);
        let fields = match self {
            Self::Delays => format!(r#","DelaySeconds":{}"#, 1 + number * 7_919 % 900),
            Self::FifoGroups => fifo(number),
            Self::FairGroups => format!(r#","MessageGroupId":"{number:036}""#),
            Self::FifoRate => fifo(number % 1_000),
            Self::Large => String::new(),
        };
        format!(r#"{{"Id":"{number}","MessageBody":"{number}"{fields}}}"#)
    }
}

struct SendBatch {
    workload: Workload,
    admin: SocketAddr,
    /// The number of the next message, which all connections share.
    next: Rc<Cell<u64>>,
}

impl Work for SendBatch {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        let first = self.next.replace(self.next.get() + BATCH);
        if self.workload == Workload::FifoRate && first.is_multiple_of(FIFO_RATE) {
            post(self.admin, "clock?advance=1s").await?;
        }
        let entries = Vec::from_iter((first..first + BATCH).map(|number| self.workload.entry(number)));
        let send = format!(r#"{{"QueueUrl":"{}","Entries":[{}]}}"#, self.workload.queue(), entries.join(","));
        call(connection, "SendMessageBatch", &send).await.map(|_| BATCH)
    }
}

/// The same call to the standard queue, again and again.
#[derive(Clone)]
struct Repeat {
    action: &'static str,
    request: Rc<[u8]>,
}

impl Repeat {
    fn new(action: &'static str, fields: &str) -> Self {
        Self {
            action,
            request: sqs::json_request(action, &format!(r#"{{"QueueUrl":"bench",{fields}}}"#)).into(),
        }
    }
}

impl Work for Repeat {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        sqs::call(connection, self.action, &self.request).await.map(|_| 1)
    }
}

/// The messages of a queue, in any state.
pub(crate) async fn stored(broker: &Server, queue: &str) -> Result<u64> {
    let mut connection = Connection::open(broker.client).await?;
    let all = format!(r#"{{"QueueUrl":"{queue}","AttributeNames":["All"]}}"#);
    let response = call(&mut connection, "GetQueueAttributes", &all).await?;
    let text = String::from_utf8_lossy(response);
    let count = |state: &str| {
        let (_, rest) = text.split_once(&format!(r#""ApproximateNumberOfMessages{state}":""#))?;
        rest.split('"').next()?.parse::<u64>().ok()
    };
    let sum: Option<u64> = ["", "NotVisible", "Delayed"].into_iter().map(count).sum();
    sum.ok_or_else(|| Error::refused("GetQueueAttributes", response))
}

pub(crate) async fn call<'a>(
    connection: &'a mut Connection,
    action: &'static str,
    parameters: &str,
) -> Result<&'a [u8]> {
    sqs::call(connection, action, &sqs::json_request(action, parameters)).await
}
