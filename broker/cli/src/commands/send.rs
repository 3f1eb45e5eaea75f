//! `cmq send` and `cmq publish`.

use std::io::{BufRead, BufReader, IsTerminal, Read, Stdin, stdin};

use anyhow::{Context, Result, ensure};
use clap::Args;
use cmq_admin::{
    Attribute, Body, NewMessage, PublishRequest, PublishResponse, SendRequest, SendResponse, SendResult,
};

use super::Outcome;
use crate::client::{ApiError, Client, Path};
use crate::kubernetes::Subject;
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, note};

const BODY_BYTES_MAX: usize = cmq_crds::bounds::MAX_MESSAGE_BYTES.max as usize;
/// Enough to read the largest body with a line break, and to notice a larger one.
const READ_BYTES_MAX: u64 = BODY_BYTES_MAX as u64 + 2;
const BATCH_MAX: usize = 16;

/// What messages for queues and for topics have in common.
#[derive(Args)]
struct Content {
    /// The body [default: standard input, byte for byte]
    body: Option<String>,
    /// A message attribute; the type is String (default), Number, or Binary in base64
    #[arg(short, long = "attribute", value_name = "NAME[:TYPE]=VALUE", value_parser = parse_attribute)]
    attributes: Vec<Attribute>,
    /// Message group; required for FIFO
    #[arg(short, long)]
    group: Option<String>,
    /// Deduplication id
    #[arg(long, value_name = "ID")]
    deduplication_id: Option<String>,
}

#[derive(Args)]
pub(crate) struct SendMessages {
    /// Name of the queue
    queue: String,
    #[command(flatten)]
    content: Content,
    /// Hide the message at first [default: the delay of the queue]
    #[arg(long, value_name = "SECONDS")]
    delay: Option<u32>,
    /// Send each line of standard input as a message, except empty ones
    #[arg(long, conflicts_with_all = ["body", "deduplication_id"])]
    lines: bool,
}

impl SendMessages {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect(Subject::Queue(&self.queue)).await?;
        if !self.lines {
            self.send(&client, terminal, vec![self.content.read_body()?]).await?;
            return Ok(Outcome::Success);
        }
        let (mut reader, mut sent) = (BufReader::new(input()), 0);
        loop {
            let stopped = move || format!("stopped after {}", count(sent, "message"));
            let bodies = read_lines(&mut reader).with_context(stopped)?;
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
            trace_header: None,
        };
        let request = SendRequest { messages: bodies.into_iter().map(message).collect() };
        let response: SendResponse =
            client.post(&Path::new(["queues", &self.queue, "messages"]), &request).await?;
        let mut refusal = None;
        for result in response.results {
            match result {
                SendResult::Sent(sent) => terminal.show(&sent, [&sent.id])?,
                SendResult::Error(error) => refusal = refusal.or(Some(ApiError(error))),
            }
        }
        refusal.map_or(Ok(()), |error| Err(error.into()))
    }
}

#[derive(Args)]
pub(crate) struct Publish {
    /// Name of the topic
    topic: String,
    #[command(flatten)]
    content: Content,
    /// Subject, for the SNS envelope
    #[arg(long)]
    subject: Option<String>,
    /// A tag, for subscriptions with filterTags
    #[arg(long = "tag", value_name = "TAG")]
    tags: Vec<String>,
    /// Routing key, for subscriptions with bindingKeys
    #[arg(long, value_name = "KEY")]
    routing_key: Option<String>,
}

impl Publish {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let Self { topic, content, subject, tags, routing_key } = self;
        let client = target.connect(Subject::Topic(&topic)).await?;
        let body = content.read_body()?;
        let Content { attributes, group, deduplication_id, .. } = content;
        let request =
            PublishRequest { body, subject, attributes, group, deduplication_id, tags, routing_key };
        let response: PublishResponse =
            client.post(&Path::new(["topics", &topic, "messages"]), &request).await?;
        terminal.show(&response, [&response.id])?;
        if response.matched == 0 {
            note("warning: no subscription matches this message");
        }
        Ok(Outcome::Success)
    }
}

impl Content {
    fn read_body(&self) -> Result<Body> {
        if let Some(text) = self.body.as_ref().filter(|text| *text != "-") {
            return Ok(Body::Text(text.clone()));
        }
        let mut bytes = Vec::new();
        input().take(READ_BYTES_MAX).read_to_end(&mut bytes).context("cannot read standard input")?;
        to_body(&bytes)
    }
}

fn input() -> Stdin {
    if stdin().is_terminal() {
        note("Reading from standard input; end with Ctrl-D.");
    }
    stdin()
}

/// Waits for one line, and adds those that have already arrived, so that a slow pipe is not held back. Empty at the end.
fn read_lines(reader: &mut BufReader<impl Read>) -> Result<Vec<Body>> {
    let mut bodies = Vec::new();
    while bodies.is_empty() || (bodies.len() < BATCH_MAX && reader.buffer().contains(&b'\n')) {
        let mut line = Vec::new();
        if reader.take(READ_BYTES_MAX).read_until(b'\n', &mut line)? == 0 {
            break;
        }
        let line = line.strip_suffix(b"\r\n").or(line.strip_suffix(b"\n")).unwrap_or(&line);
        if !line.is_empty() {
            bodies.push(to_body(line)?);
        }
    }
    Ok(bodies)
}

fn to_body(bytes: &[u8]) -> Result<Body> {
    ensure!(bytes.len() <= BODY_BYTES_MAX, "a message has at most {BODY_BYTES_MAX} bytes");
    let text =
        str::from_utf8(bytes).context("a body must be UTF-8 text; pipe binary data through `base64`")?;
    Ok(Body::Text(text.into()))
}

fn parse_attribute(text: &str) -> Result<Attribute> {
    let (name, value) = text.split_once('=').context("expected NAME=VALUE or NAME:TYPE=VALUE")?;
    let (name, data_type) = name.split_once(':').unwrap_or((name, "String"));
    Ok(Attribute { name: name.into(), data_type: data_type.into(), value: value.into() })
}
