//! `cmq replay`. The broker runs the replay, so it goes on when the command ends.

use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use cmq_admin::topics::{ReplaySpan, ReplayState, ReplayStatus, SubscriptionStatus};
use cmq_admin::triage::{ReplayCount, ReplayCountStep};
use http::Method;
use serde_json::json;
use tokio::time::sleep;

use super::Outcome;
use crate::client::Client;
use crate::subscription::{self, Subscription};
use crate::target::Target;
use crate::terminal::format::{count, place_in, time};
use crate::terminal::{Terminal, note, progress};
use crate::when::When;

const POLL_PAUSE: Duration = Duration::from_millis(500);

#[derive(Args)]
#[command(
    after_help = "Without --since, it shows the latest replay, and waits for its end. Ctrl-C does not stop a replay."
)]
pub(crate) struct Replay {
    /// TOPIC/SUBSCRIPTION, or TOPIC/TARGET
    subscription: String,
    /// Replay the messages that were published then or later; give an age such as 10m or 2d, or a time such as 2030-01-31T03:00:00Z
    #[arg(long, value_name = "WHEN", value_parser = When::parse)]
    since: Option<When>,
    /// Replay only those that were published then or earlier
    #[arg(long, value_name = "WHEN", value_parser = When::parse, requires = "since")]
    until: Option<When>,
    /// Do not wait for the end of the replay
    #[arg(long)]
    no_wait: bool,
    /// Stop the replay, or dismiss one that has failed
    #[arg(long, conflicts_with_all = ["since", "until", "no_wait"])]
    stop: bool,
}

impl Replay {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let (client, subscription) = subscription::connect_to_one(target, self.subscription).await?;
        let replayer = Replayer { client, subscription, terminal };
        if self.stop {
            return replayer.stop().await;
        }
        let status = match self.since {
            Some(since) => replayer.order(since, self.until).await?,
            None => Some(replayer.subscription.status().clone()),
        };
        let Some(status) = status else { return Ok(Outcome::Negative) };
        let replay = if self.no_wait { status.replay } else { replayer.wait(status).await? };
        replayer.show(replay)
    }
}

struct Replayer<'a> {
    client: Client,
    subscription: Subscription,
    terminal: &'a Terminal,
}

impl Replayer<'_> {
    /// Asks with the count first. None: no message matches, so nothing is ordered.
    async fn order(&self, since: When, until: Option<When>) -> Result<Option<SubscriptionStatus>> {
        let Self { client, subscription, terminal } = self;
        let broker = client.broker().await?;
        let (from_ms, until_ms) = (since.unix_ms(broker.now_ms), until.map(|it| it.unix_ms(broker.now_ms)));
        let asked = ReplaySpan { from_ms, until_ms, ends_delivery: false };
        let (found, span) = self.count(asked).await?;
        if span.from_ms > from_ms {
            let start = time(span.from_ms);
            note(format_args!("warning: the archive has nothing for {subscription} from before {start}."));
        }
        let (messages, span) = (count(found, "message"), describe(span));
        if found == 0 {
            note(format_args!("No archived message matches {subscription} {span}."));
            return Ok(None);
        }
        let status = subscription.status();
        let replaces = if status.replay.as_ref().is_some_and(is_running) {
            " It replaces the running replay."
        } else {
            ""
        };
        let consequence = format!(
            "This delivers {messages} to {subscription} on {}: those published {span}.{replaces}",
            place_in(&broker.name, status.tenant.as_deref())
        );
        if terminal.is_confirmed() {
            note(&consequence);
        }
        terminal.confirm(consequence)?;
        Ok(Some(client.post(&subscription.path("replay"), &asked).await?))
    }

    /// How many messages match, and the span that would be in force.
    async fn count(&self, span: ReplaySpan) -> Result<(u64, ReplaySpan)> {
        let (path, progress) = (self.subscription.path("replay/count"), progress("{msg}"));
        let (mut step, mut found, mut searched) = (ReplayCountStep { span, cursor: None }, 0, 0);
        loop {
            let counted: ReplayCount =
                self.client.persist(Method::POST, &path, serde_json::to_vec(&step)?).await?;
            (found, searched) = (found + counted.found, searched + counted.searched);
            progress.set_message(format!("found {}, searched {searched}", count(found, "message")));
            if counted.cursor.is_none() {
                return Ok((found, counted.span));
            }
            step.cursor = counted.cursor;
        }
    }

    /// Shows the progress until the replay has ended. None: there is none, or somebody has stopped it.
    async fn wait(&self, mut status: SubscriptionStatus) -> Result<Option<ReplayStatus>> {
        let now_ms = self.client.broker().await?.now_ms;
        let progress = progress("{bar:30} {msg} (to cancel, run with --stop)");
        let mut has_warned = false;
        while let Some(ReplayStatus { span, reached_ms, .. }) =
            status.replay.as_ref().filter(|it| is_running(it))
        {
            progress.set_length(span.until_ms.unwrap_or(now_ms).saturating_sub(span.from_ms).max(1));
            progress.set_position(reached_ms.unwrap_or(0).saturating_sub(span.from_ms));
            progress
                .set_message(reached_ms.map_or_else(|| "starting".into(), |it| format!("at {}", time(it))));
            if let Some(obstacle) = obstacle(&status).filter(|_| !has_warned) {
                note(format_args!("warning: the replay may have to wait: {obstacle}"));
                has_warned = true;
            }
            sleep(POLL_PAUSE).await;
            status = self.client.persist(Method::GET, &self.subscription.own_path(), Vec::new()).await?;
        }
        Ok(status.replay)
    }

    fn show(&self, replay: Option<ReplayStatus>) -> Result<Outcome> {
        let subscription = &self.subscription;
        let Some(replay) = replay else {
            note(format_args!("{subscription} has no replay, or it was stopped. Pass --since to start one."));
            return Ok(Outcome::Negative);
        };
        let span = describe(replay.span);
        let reached =
            replay.reached_ms.map(|it| format!(" It has reached {}.", time(it))).unwrap_or_default();
        let line = match replay.state {
            ReplayState::Pending | ReplayState::InProgress => {
                format!("Replaying to {subscription} what was published {span}.{reached}")
            }
            ReplayState::Completed => format!("Replayed to {subscription} what was published {span}."),
            ReplayState::Failed => bail!(
                "the replay to {subscription} has failed: {}.{reached}\nStart another one with --since, or dismiss it with --stop.",
                replay.failure.as_deref().unwrap_or("the broker gives no cause")
            ),
        };
        self.terminal.show(&replay, [line])?;
        Ok(Outcome::Success)
    }

    async fn stop(&self) -> Result<Outcome> {
        let Self { client, subscription, terminal } = self;
        client.call::<SubscriptionStatus>(Method::DELETE, &subscription.path("replay")).await?;
        let replay = subscription.status().replay.as_ref();
        let line = match replay {
            Some(replay) if is_running(replay) => format!("Stopped the replay to {subscription}."),
            Some(_) => format!("Dismissed the replay to {subscription}, which had ended."),
            None => format!("{subscription} has no replay."),
        };
        terminal.show(&json!({"stopped": replay}), [line])?;
        Ok(Outcome::Success)
    }
}

fn is_running(replay: &ReplayStatus) -> bool {
    matches!(replay.state, ReplayState::Pending | ReplayState::InProgress)
}

/// Why a subscription takes no copies now.
fn obstacle(status: &SubscriptionStatus) -> Option<&str> {
    if status.paused {
        Some("the subscription is paused")
    } else if status.pending {
        Some("the endpoint has not confirmed the subscription")
    } else {
        status.failure.as_ref().map(|failure| failure.last_error.as_str())
    }
}

/// `since TIME`, or `from TIME until TIME`.
fn describe(span: ReplaySpan) -> String {
    match span.until_ms {
        Some(until_ms) => format!("from {} until {}", time(span.from_ms), time(until_ms)),
        None => format!("since {}", time(span.from_ms)),
    }
}
