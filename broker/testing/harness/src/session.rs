//! Callers whose every call is entered in a ledger.

use std::cell::{RefCell, RefMut};
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use crate::cmq::{self, Client, Reply, numbered};
use crate::error::{Error, Result};
use crate::history::{Call, Deletion, Delivered, Line, Recorder, digest};
use crate::ledger::{Answer, Counts, Event, Finding, Findings, Held, Ledger, Place, Span};
use crate::tally::Tally;

/// A queue under test.
#[derive(Debug)]
pub struct Queue {
    /// Its name on the wire.
    pub name: String,
    /// Where its dead letters go.
    pub dead_letter_queue: Option<String>,
    ledger: RefCell<Ledger>,
}

impl Queue {
    /// A queue with an empty ledger.
    pub fn new(name: impl Into<String>, ledger: Ledger) -> Queue {
        Queue { name: name.into(), dead_letter_queue: None, ledger: RefCell::new(ledger) }
    }

    /// Its ledger, which must not be held across an await.
    pub fn ledger(&self) -> RefMut<'_, Ledger> {
        self.ledger.borrow_mut()
    }
}

/// The queues of a run, and its clock. All callers share it, on one thread.
#[derive(Debug)]
pub struct Book {
    /// The queues.
    pub queues: Vec<Queue>,
    /// Where calls are written down, if anywhere.
    pub recorder: RefCell<Option<Recorder>>,
    began: Instant,
    began_unix: Duration,
}

impl Book {
    /// A book whose clock starts now.
    #[must_use]
    pub fn new(queues: Vec<Queue>) -> Book {
        let began_unix = UNIX_EPOCH.elapsed().unwrap_or_default();
        Book { queues, recorder: RefCell::default(), began: Instant::now(), began_unix }
    }

    /// Time since the start of the run.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.began.elapsed()
    }

    /// Writes down a call that began at `start` and is over now.
    pub fn record(&self, queue: &str, start: Duration, call: impl FnOnce() -> Call) {
        if let Some(recorder) = &mut *self.recorder.borrow_mut() {
            let [asked_us, answered_us] =
                [start, self.now()].map(|time| (self.began_unix + time).as_micros() as u64);
            recorder.write(&Line { asked_us, answered_us, queue: queue.to_owned(), call: call() });
        }
    }

    /// Enters a finding that is about none of its queues in particular.
    pub fn find(&self, finding: Finding, text: String) {
        self.queues[0].ledger().findings.add(finding, text);
    }

    /// The sums of all queues.
    #[must_use]
    pub fn totals(&self) -> Tally<Event> {
        let mut all = Tally::default();
        self.queues.iter().for_each(|queue| all.merge(&queue.ledger().totals));
        all
    }

    /// The findings of all queues.
    #[must_use]
    pub fn findings(&self) -> Findings {
        let mut all = Findings::default();
        self.queues.iter().for_each(|queue| all.merge(&queue.ledger().findings));
        all
    }
}

/// A caller with one connection. Queues are named by their place in the book.
pub struct Session {
    book: Rc<Book>,
    client: Client,
}

impl Session {
    /// A caller of the broker at `address`.
    #[must_use]
    pub fn new(book: &Rc<Book>, address: SocketAddr) -> Session {
        Session::by(book, Client::new(address))
    }

    /// A caller that uses this client.
    #[must_use]
    pub fn by(book: &Rc<Book>, client: Client) -> Session {
        Session { book: book.clone(), client }
    }

    /// Connects, if there is no connection.
    ///
    /// # Errors
    /// The broker does not take the connection; nothing is in doubt.
    pub async fn connect(&mut self) -> Result<()> {
        self.client.connect().await
    }

    /// Sends one message, or several as a batch, of about these sizes in bytes.
    ///
    /// # Errors
    /// There is no answer; the messages are in doubt.
    pub async fn send(&mut self, queue: usize, delay: Duration, sizes: &[usize]) -> Result<()> {
        let book = self.book.clone();
        let Queue { name, ledger, .. } = &book.queues[queue];
        let start = book.now();
        let entered = sizes.iter().map(|bytes| ledger.borrow_mut().sending(start, delay, *bytes));
        let (numbers, bodies): (Vec<u64>, Vec<String>) = entered.unzip();
        let action = if sizes.len() == 1 { "SendMessage" } else { "BatchSendMessage" };
        let seconds = delay.as_secs().to_string();
        let mut parameters = numbered("msgBody", &bodies);
        if !delay.is_zero() {
            parameters.push(("delaySeconds".into(), &seconds));
        }
        let reply = self.call(queue, name, action, parameters).await;
        let (end, mut ledger) = (book.now(), ledger.borrow_mut());
        let code = reply.as_ref().map_or(cmq::SERVER_ERROR, |reply| reply.code);
        let (messages, error) = match reply {
            Ok(reply) => (reply.messages(), None),
            Err(error) => (Vec::new(), Some(error)),
        };
        if code == cmq::OK && messages.len() != numbers.len() {
            let text = format!("{action} of {} messages: {} numbers", numbers.len(), messages.len());
            ledger.findings.add(Finding::Unexpected, text);
        }
        for (at, number) in numbers.into_iter().enumerate() {
            let answer = match (code, messages.get(at)) {
                (cmq::OK, Some(message)) => Answer::Done(&message.msg_id),
                (cmq::OK | cmq::SERVER_ERROR, _) => Answer::InDoubt,
                _ => Answer::Refused,
            };
            ledger.sent(number, end, answer);
            book.record(name, start, || sent(&bodies[at], delay, answer));
        }
        error.map_or(Ok(()), Err)
    }

    /// Receives up to `messages_max`, waiting for up to `wait_s` seconds.
    ///
    /// # Errors
    /// There is no answer; what was leased is unknown.
    pub async fn receive(
        &mut self,
        (queue, place): (usize, Place),
        messages_max: usize,
        wait_s: u32,
    ) -> Result<Vec<Held>> {
        let book = self.book.clone();
        let start = book.now();
        let (wait, max) = (wait_s.to_string(), messages_max.to_string());
        let mut parameters = vec![("pollingWaitSeconds", &wait)];
        let mut action = "ReceiveMessage";
        if messages_max > 1 {
            action = "BatchReceiveMessage";
            parameters.push(("numOfMsg", &max));
        }
        let reply = self.call(queue, name(&book, queue, place), action, parameters).await;
        let span = Span { start, end: book.now() };
        let mut ledger = book.queues[queue].ledger();
        let is_certain = reply.as_ref().is_ok_and(|reply| [cmq::OK, cmq::NO_MESSAGE].contains(&reply.code));
        if !is_certain {
            ledger.receive_in_doubt(span.end, messages_max as u64);
        }
        let messages = reply.map(Reply::messages);
        book.record(name(&book, queue, place), start, || {
            Call::Receive(is_certain.then(|| messages.iter().flatten().map(delivered).collect()))
        });
        Ok(messages?.into_iter().filter_map(|message| ledger.received(place, span, message)).collect())
    }

    /// Deletes deliveries of one queue, at most [`cmq::BATCH_MESSAGES_MAX`].
    ///
    /// # Errors
    /// There is no answer; the deletes are in doubt.
    pub async fn delete(&mut self, (queue, place): (usize, Place), held: &[Held]) -> Result<()> {
        if held.is_empty() {
            return Ok(());
        }
        let book = self.book.clone();
        let start = book.now();
        let handles: Vec<String> = held.iter().map(|held| held.handle.clone()).collect();
        let action = if held.len() == 1 { "DeleteMessage" } else { "BatchDeleteMessage" };
        let parameters = numbered("receiptHandle", &handles);
        let reply = self.call(queue, name(&book, queue, place), action, parameters).await;
        let span = Span { start, end: book.now() };
        let mut ledger = book.queues[queue].ledger();
        for held in held {
            let answer = deletion(reply.as_ref().ok(), &held.handle);
            ledger.deleted(held, span, answer);
            let deletion = match answer {
                Answer::Done(_) => Some(Deletion::Done),
                Answer::Refused => Some(Deletion::Refused),
                Answer::InDoubt => None,
            };
            book.record(name(&book, queue, place), start, || Call::Delete(digest(&held.handle), deletion));
        }
        reply.map(drop)
    }

    /// The counts of a queue, and when they were asked for. None when the broker refuses for good.
    ///
    /// # Errors
    /// There is no answer, or a server error: that is [`Error::Refused`], and may pass.
    pub async fn counts(&mut self, queue: usize) -> Result<Option<(Span, Counts)>> {
        let book = self.book.clone();
        let start = book.now();
        let none: [(&str, &str); 0] = [];
        let reply = self.call(queue, &book.queues[queue].name, "GetQueueAttributes", none).await?;
        if reply.code == cmq::SERVER_ERROR {
            let answer = format!("{} {}", reply.code, reply.message);
            return Err(Error::Refused { call: "GetQueueAttributes", answer });
        }
        let counts = Counts {
            active: reply.active_msg_num,
            in_flight: reply.inactive_msg_num,
            delayed: reply.delay_msg_num,
        };
        Ok((reply.code == cmq::OK).then(|| (Span { start, end: book.now() }, counts)))
    }

    /// Makes a call and enters answers that no load should bring about.
    async fn call<K: AsRef<str>, V: AsRef<str>>(
        &mut self,
        queue: usize,
        name: &str,
        action: &str,
        parameters: impl IntoIterator<Item = (K, V)>,
    ) -> Result<Reply> {
        let reply = self.client.call(action, name, parameters).await?;
        let finding = match reply.code {
            cmq::OK | cmq::NO_MESSAGE | cmq::SERVER_ERROR => return Ok(reply),
            cmq::HANDLE_INVALID | cmq::DELETED_PARTLY | cmq::DELETED_NONE
                if action.ends_with("DeleteMessage") =>
            {
                return Ok(reply);
            }
            cmq::QUEUE_MISSING => Finding::QueueLost,
            _ => Finding::Unexpected,
        };
        let text = format!("{action} on {name}: {} {}", reply.code, reply.message);
        self.book.queues[queue].ledger().findings.add(finding, text);
        Ok(reply)
    }
}

fn name(book: &Book, queue: usize, place: Place) -> &str {
    let queue = &book.queues[queue];
    match place {
        Place::Queue => &queue.name,
        Place::DeadLetterQueue => queue.dead_letter_queue.as_deref().unwrap_or(&queue.name),
    }
}

/// A send to a standard queue, as the history has it.
#[must_use]
fn sent(body: &str, delay: Duration, answer: Answer<'_>) -> Call {
    let id = if let Answer::Done(id) = answer { Some(id.parse().unwrap_or_default()) } else { None };
    Call::Send { body: digest(body), group: None, delay_s: delay.as_secs(), id }
}

fn delivered(message: &cmq::Message) -> Delivered {
    let visible_again_ms = message.next_visible_time * 1_000;
    Delivered {
        id: message.msg_id.parse().unwrap_or_default(),
        body: digest(&message.msg_body),
        handle: digest(&message.receipt_handle),
        receive_count: message.dequeue_count,
        sent_ms: message.enqueue_time * 1_000,
        first_received_ms: message.first_dequeue_time * 1_000,
        visible_again_ms: Some((visible_again_ms, visible_again_ms + 999)),
    }
}

/// What a reply says of one delivery of a delete.
fn deletion(reply: Option<&Reply>, handle: &str) -> Answer<'static> {
    let Some(reply) = reply else { return Answer::InDoubt };
    let code = match reply.code {
        cmq::DELETED_PARTLY | cmq::DELETED_NONE => {
            let failed = reply.error_list.iter().find(|failed| failed.receipt_handle == handle);
            failed.map_or(cmq::OK, |failed| failed.code)
        }
        code => code,
    };
    match code {
        cmq::OK => Answer::Done(""),
        cmq::SERVER_ERROR => Answer::InDoubt,
        _ => Answer::Refused,
    }
}
