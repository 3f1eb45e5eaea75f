//! `cmq work`: an ordinary SQS consumer that gives its messages to somebody else's handler.
//!
//! A [`pool`] has the loop of each [`worker`], [`queue`] their calls, and [`breaker`] their pauses. The two kinds of [`handler`] are
//! [`lambda`] and [`web`]. [`probes`] serves the [`metrics`].

mod breaker;
mod handler;
mod lambda;
mod metrics;
mod pool;
mod probes;
mod queue;
mod web;
mod worker;

use std::ffi::OsString;
use std::iter::repeat_n;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::{ArgGroup, Args, value_parser};
use http::Uri;
use jiff::SignedDuration;
use serde_json::json;

use super::Outcome;
use crate::aws::sqs::BATCH_MAX;
use crate::terminal::format::count;
use crate::terminal::{self, Terminal, note};
use crate::transport::parse_url;
use crate::{aws, input, signals};
use lambda::{Function, Lambda, Reaper};
use metrics::Metrics;
use pool::Pool;
use queue::Queue;
use web::WebApplication;

const HELP: &str = "\
The queue and its key come from the variables of a binding, such as QUEUE_URL and AWS_ACCESS_KEY_ID.
If CMQ_QUEUE_URL is set, all of them are read with the prefix CMQ_, and the plain ones are left to the handler.";
const PREFIX: &str = "CMQ_";
/// Long, because a restart gains nothing. Finite, because an expired certificate looks like an outage.
const RETRY_SECONDS: &str = "3600";
const RETRY_HELP: &str = "Retry a call for this long after throttling or an outage, also at the start";
const TIMEOUT_MAX: Duration = Duration::from_secs(11 * 3_600);

#[derive(Args)]
#[command(after_help = HELP, group(ArgGroup::new("handler").required(true).args(["lambda", "http"])))]
#[command(mut_arg("retry_for", |flag| flag.help(RETRY_HELP).default_value(RETRY_SECONDS)))]
pub(crate) struct Work {
    /// Run COMMAND as a Lambda runtime, and invoke it with batches
    #[arg(long, requires = "command")]
    lambda: bool,
    /// Post each message to this URL; a status of 2xx deletes it
    #[arg(long, value_name = "URL", value_parser = web::parse_handler_url)]
    http: Option<Uri>,
    /// Receive from this queue [default: CMQ_QUEUE_URL, or QUEUE_URL]
    #[arg(long, value_name = "URL", value_parser = parse_url)]
    queue_url: Option<Uri>,
    /// Run this many runtimes, or requests, at once
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(u16).range(1..=256))]
    concurrency: u16,
    /// Give a runtime up to this many messages at once
    #[arg(long, value_name = "N", default_value_t = BATCH_MAX, conflicts_with = "http")]
    #[arg(value_parser = value_parser!(u16).range(1..=i64::from(BATCH_MAX)))]
    batch_size: u16,
    /// Fail a batch that takes longer than this
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = parse_timeout)]
    timeout: Duration,
    /// Serve /metrics, /readyz and /livez at this address, such as 0.0.0.0:9328
    #[arg(long, value_name = "ADDRESS")]
    metrics_addr: Option<SocketAddr>,
    #[command(flatten)]
    aws: aws::Options,
    /// The runtime of --lambda, with its arguments
    #[arg(last = true, conflicts_with = "http")]
    command: Vec<OsString>,
}

impl Work {
    pub(super) async fn run(mut self, terminal: &Terminal) -> Result<Outcome> {
        let prefix = if input::variable(&format!("{PREFIX}QUEUE_URL")).is_some() { PREFIX } else { "" };
        self.aws.read_variables_with(prefix);
        self.aws.awaits_server = true;
        let url = self.queue_url.take().map_or_else(|| url_of_binding(prefix), Ok)?;
        let queue = Queue::new(&url, &self.aws)?;
        let metrics = Metrics::new(queue.name());
        let batch_size = if self.lambda { self.batch_size } else { 1 };
        let pool = Pool::new(&queue, &metrics, batch_size, self.timeout);

        terminal::add_time_to_notes();
        let ended = tokio::select! {
            biased;
            Err(error) = probes::serve(self.metrics_addr, &metrics) => return Err(error),
            ended = signals::run_until_aborted(self.work(&queue, &pool), || pool.stop()) => ended?,
        };
        if ended.transpose()?.is_none() {
            return Ok(Outcome::Negative);
        }
        let (handled, failed) = (metrics.handled.get(), metrics.failed.get());
        let summary = format!("Handled {}, with {}.", count(handled, "message"), count(failed, "failure"));
        terminal.show(&json!({ "handled": handled, "failed": failed }), [summary])?;
        Ok(Outcome::Success)
    }

    async fn work(&self, queue: &Queue, pool: &Pool<'_>) -> Result<()> {
        let Some(queue_arn) = pool.unless_stopped(queue.open()).await.transpose()? else { return Ok(()) };
        note(format_args!("Working on {}", queue.url()));
        if let Some(url) = &self.http {
            let application = WebApplication::new(url.clone(), queue.name())?;
            pool.run(repeat_n(application, self.concurrency.into())).await
        } else {
            let function = Function::new(&self.command, &queue_arn, self.concurrency, self.timeout)?;
            let reaper = Reaper::start()?;
            pool.run((0..self.concurrency).map(|_| Lambda::new(&function, &reaper))).await
        }
    }
}

fn url_of_binding(prefix: &str) -> Result<Uri> {
    let name = format!("{prefix}QUEUE_URL");
    let url =
        input::variable(&name).context("no queue: set QUEUE_URL, as a binding does, or pass --queue-url")?;
    parse_url(&url).with_context(|| format!("invalid {name}"))
}

fn parse_timeout(text: &str) -> Result<Duration> {
    let timeout = text.parse::<SignedDuration>().ok().and_then(|timeout| Duration::try_from(timeout).ok());
    let timeout = timeout.context("expected a duration with a unit, such as 90s, 15m or 2h")?;
    ensure!(
        (Duration::from_secs(1)..=TIMEOUT_MAX).contains(&timeout),
        "expected 1s to 11h, because no lease lasts longer than 12 hours"
    );
    Ok(timeout)
}
