//! `cmq work`: an ordinary SQS consumer that gives its messages to somebody else's handler.
//!
//! [`worker`] has the loop, and [`queue`] its calls. The two kinds of [`handler`] are [`lambda`] and [`web`].

mod handler;
mod lambda;
mod queue;
mod web;
mod worker;

use std::ffi::OsString;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::{ArgGroup, Args, value_parser};
use futures_util::future::join_all;
use http::Uri;
use jiff::SignedDuration;
use serde_json::json;

use super::Outcome;
use crate::aws::sqs::BATCH_MAX;
use crate::terminal::format::count;
use crate::terminal::{Terminal, note};
use crate::transport::parse_url;
use crate::{aws, input, signals};
use handler::Handler;
use lambda::{Lambda, Reaper};
use queue::Queue;
use web::WebApplication;
use worker::Pool;

const HELP: &str = "\
The queue and its key come from the variables of a binding, such as QUEUE_URL and AWS_ACCESS_KEY_ID.
If CMQ_QUEUE_URL is set, all of them are read with the prefix CMQ_, and the plain ones are left to the handler.
Calls are retried for an hour, unless you set --retry-for.";
const PREFIX: &str = "CMQ_";
/// Long, because a restart gains nothing. Finite, because an expired certificate looks like an outage.
const RETRY_SECONDS: u32 = 3_600;
const TIMEOUT_MAX: Duration = Duration::from_secs(11 * 3_600);

#[derive(Args)]
#[command(after_help = HELP, group(ArgGroup::new("handler").required(true).args(["lambda", "http"])))]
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
        self.aws.retry_by_default_for(RETRY_SECONDS);
        let url = self.queue_url.take().map_or_else(|| url_of_binding(prefix), Ok)?;
        let queue = Queue::open(&url, &self.aws).await?;
        note(format_args!("Working on {url}"));

        if let Some(url) = &self.http {
            let application = WebApplication::new(url.clone(), queue.name())?;
            self.work(&queue, 1, || application.clone(), terminal).await
        } else {
            let reaper = Reaper::start()?;
            self.work(&queue, self.batch_size, || Lambda::new(&self.command, queue.arn(), &reaper), terminal)
                .await
        }
    }

    async fn work<H: Handler>(
        &self,
        queue: &Queue,
        batch_size: u16,
        handler: impl Fn() -> H,
        terminal: &Terminal,
    ) -> Result<Outcome> {
        let pool = Pool::new(queue, batch_size, self.timeout);
        let workers = join_all((0..self.concurrency).map(|_| pool.run_worker(handler())));
        let Some(results) = signals::run_until_aborted(workers, || pool.stop()).await? else {
            return Ok(Outcome::Negative);
        };
        results.into_iter().collect::<Result<()>>()?;
        let (handled, failed) = pool.counts();
        let summary = format!("Handled {}, with {}.", count(handled, "message"), count(failed, "failure"));
        terminal.show(&json!({ "handled": handled, "failed": failed }), [summary])?;
        Ok(Outcome::Success)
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
