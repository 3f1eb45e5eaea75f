//! `cmq send` and `cmq publish`.

use std::io::{IsTerminal, Stdin, stdin};

use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use cmq_admin::topics::{FilterType, TopicRow};
use cmq_admin::{
    Attribute, Body, Message, NewMessage, PublishRequest, PublishResponse, QueueDetails, QueueKind,
    SendRequest, SendResponse, SendResult, Sent,
};

use super::Outcome;
use crate::client::{ApiError, Client, Path};
use crate::input::{self, Lines};
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, note};

const BODY_BYTES_MAX: usize = *cmq_model::queue::MAX_MESSAGE_BYTES.end() as usize;
pub(super) const BATCH_MAX: usize = 16;
const INNER_MARK: &str = "warning: a byte order mark within the input is sent as part of a body; if you joined files, send them singly";

/// What messages for queues and for topics have in common.
#[derive(Args)]
struct Content {
    /// The body [default: standard input, byte for byte if it is UTF-8]
    body: Option<String>,
    /// Read standard input as a text file, and drop its byte order mark
    #[arg(long)]
    text: bool,
    /// Add a message attribute; its type is String (default), Number, or Binary in base64
    #[arg(short, long = "attribute", value_name = "NAME[:TYPE]=VALUE", value_parser = parse_attribute)]
    attributes: Vec<Attribute>,
    /// Put the message into this group; FIFO queues and topics require one
    #[arg(short, long)]
    group: Option<String>,
    /// Use this deduplication id
    #[arg(long, value_name = "ID")]
    deduplication_id: Option<String>,
}

#[derive(Args)]
pub(crate) struct SendMessages {
    /// Name of the queue
    queue: String,
    #[command(flatten)]
    content: Content,
    /// Delay the message for this long [default: the delay of the queue]
    #[arg(long, value_name = "SECONDS")]
    delay: Option<u32>,
    /// Send each line of standard input as a message, except empty ones
    #[arg(long, conflicts_with_all = ["body", "deduplication_id"])]
    lines: bool,
}

impl SendMessages {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect_to_queue(&mut self.queue).await?;
        if !self.lines {
            self.send(&client, terminal, vec![self.content.read_body()?]).await?;
            return Ok(Outcome::Success);
        }
        let (mut lines, mut sent) = (Lines::new(announced_stdin(), BODY_BYTES_MAX), 0);
        let mut has_warned_of_mark = false;
        loop {
            let stopped = move || format!("stopped after {}", count(sent, "message"));
            let batch = lines.next_batch(BATCH_MAX).with_context(stopped)?;
            if sent == 0 && batch.first().is_some_and(|line| serde_json::from_str::<Message>(line).is_ok()) {
                note(
                    "warning: each record of this export becomes a body; `cmq load` sends the messages in them",
                );
            }
            if !has_warned_of_mark && batch.iter().any(|line| line.contains('\u{feff}')) {
                has_warned_of_mark = true;
                note(INNER_MARK);
            }
            let bodies = batch.into_iter().map(to_body).collect::<Result<Vec<_>>>().with_context(stopped)?;
            if bodies.is_empty() {
                return Ok(Outcome::Success);
            }
            sent += bodies.len() as u64;
            self.send(&client, terminal, bodies).await.with_context(stopped)?;
        }
    }

    /// Prints the id of every message that was stored, even if others were refused.
    async fn send(&self, client: &Client, terminal: &Terminal, bodies: Vec<Body>) -> Result<()> {
        let message = |body| NewMessage {
            body,
            attributes: self.content.attributes.clone(),
            group: self.content.group.clone(),
            deduplication_id: self.content.deduplication_id.clone(),
            delay_seconds: self.delay,
            ..NewMessage::default()
        };
        let request = SendRequest { messages: bodies.into_iter().map(message).collect() };
        let path = Path::new(["queues", &self.queue, "messages"]);
        let response: SendResponse = match client.post(&path, &request).await {
            Err(error)
                if ApiError::code_of(&error) == Some("invalid_body") && self.content.group.is_none() =>
            {
                let queue = client.get::<QueueDetails>(&Path::new(["queues", &self.queue])).await;
                let is_fifo = queue.is_ok_and(|queue| queue.kind == QueueKind::Fifo);
                return Err(with_flag(error, is_fifo.then_some("--group")));
            }
            response => response?,
        };
        let mut refusal = None;
        for result in response.results {
            match result {
                SendResult::Sent(sent) => self.show(&sent, terminal)?,
                SendResult::Error(error) => refusal = refusal.or(Some(ApiError(error))),
            }
        }
        refusal.map_or(Ok(()), |error| Err(error.into()))
    }

    /// Scripts read the CMQ id alone. The SQS id is the one in a consumer's log.
    fn show(&self, sent: &Sent, terminal: &Terminal) -> Result<()> {
        if terminal.is_read_by_person() {
            return terminal.show(sent, [format!("{} (CMQ id {})", sent.sqs_id, sent.id)]);
        }
        terminal.show(sent, [&sent.id])?;
        if terminal.shows_notes_to_person() && !self.lines {
            note(format_args!("SQS id: {}", sent.sqs_id));
        }
        Ok(())
    }
}

#[derive(Args)]
pub(crate) struct Publish {
    /// Name of the topic
    topic: String,
    #[command(flatten)]
    content: Content,
    /// Put this subject into the SNS envelope
    #[arg(long)]
    subject: Option<String>,
    /// Add a tag, for subscriptions with filterTags
    #[arg(long = "tag", value_name = "TAG")]
    tags: Vec<String>,
    /// Use this routing key, for subscriptions with bindingKeys
    #[arg(long, value_name = "KEY")]
    routing_key: Option<String>,
}

impl Publish {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let Self { mut topic, content, subject, tags, routing_key } = self;
        let client = target.connect_to_topic(&mut topic).await?;
        let body = content.read_body()?;
        let Content { attributes, group, deduplication_id, .. } = content;
        let request =
            PublishRequest { body, subject, attributes, group, deduplication_id, tags, routing_key };
        let response: PublishResponse =
            match client.post(&Path::new(["topics", &topic, "messages"]), &request).await {
                Err(error) if ApiError::code_of(&error) == Some("invalid_body") => {
                    let topic =
                        client.get::<TopicRow>(&Path::new(["topics", &topic])).await.unwrap_or_default();
                    let needs = [
                        (topic.fifo && request.group.is_none(), "--group"),
                        (
                            topic.filter_type == FilterType::RoutingKey && request.routing_key.is_none(),
                            "--routing-key",
                        ),
                    ];
                    return Err(with_flag(
                        error,
                        needs.into_iter().find_map(|(lacks, flag)| lacks.then_some(flag)),
                    ));
                }
                response => response?,
            };
        terminal.show(&response, [&response.id])?;
        if response.matched == 0 {
            note("warning: no subscription matches this message; `cmq test-filter` says why");
        }
        Ok(Outcome::Success)
    }
}

impl Content {
    fn read_body(&self) -> Result<Body> {
        if let Some(text) = self.body.as_ref().filter(|text| *text != "-") {
            return Ok(Body::Text(text.clone()));
        }
        if self.text {
            let text = input::text("-".as_ref())?;
            if text.contains('\u{feff}') {
                note(INNER_MARK);
            }
            return to_body(text);
        }
        let body = input::body(announced_stdin(), BODY_BYTES_MAX)?;
        if body.starts_with('\u{feff}') || body.contains('\0') {
            note(
                "warning: the body is sent with its byte order mark or NUL bytes; for a text file from Windows, pass --text",
            );
        }
        to_body(body)
    }
}

/// The broker's refusals name fields of its API, so this adds the flag that a message lacks.
fn with_flag(refusal: anyhow::Error, forgotten: Option<&str>) -> anyhow::Error {
    match forgotten {
        Some(flag) => anyhow!("{refusal}\nPass {flag}."),
        None => refusal,
    }
}

pub(super) fn announced_stdin() -> Stdin {
    if stdin().is_terminal() {
        note("Reading from standard input; end with Ctrl-D.");
    }
    stdin()
}

fn to_body(text: String) -> Result<Body> {
    ensure!(text.len() <= BODY_BYTES_MAX, "a message has at most {BODY_BYTES_MAX} bytes");
    Ok(Body::Text(text))
}

pub(super) fn parse_attribute(text: &str) -> Result<Attribute> {
    let (name, value) = text.split_once('=').context("expected NAME=VALUE or NAME:TYPE=VALUE")?;
    let (name, data_type) = name.split_once(':').unwrap_or((name, "String"));
    Ok(Attribute { name: name.into(), data_type: data_type.into(), value: value.into() })
}
