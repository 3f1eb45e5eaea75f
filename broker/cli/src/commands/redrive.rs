//! `cmq redrive`. The broker moves all dead letters of a queue by itself. It moves a selection, and the copies of subscriptions, step by step
//! as this program asks.

mod ids;
mod live;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::{Args, value_parser};
use cmq_admin::{Redrive as Task, RedriveRequest, RedriveState};
use http::Method;
use serde_json::json;

use super::Outcome;
use crate::client::{Client, Path};
use crate::listing::find_reference;
use crate::selection::{Selection, Tally};
use crate::subscription::{self, Subscription};
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, note, progress};
use ids::{Ids, redrive_one};
use live::LiveRedrive;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Args)]
pub(crate) struct Redrive {
    /// Name of the dead-letter queue, or TOPIC/SUBSCRIPTION for its parked messages and dead letters
    queue: String,
    /// Send the messages to this queue [default: each to its source]
    #[arg(long, value_name = "QUEUE")]
    to: Option<String>,
    #[command(flatten)]
    selection: Selection,
    /// Move only the messages whose ids are in this file, one per line; - for standard input
    #[arg(long, value_name = "FILE", conflicts_with_all = ["selection", "stop"])]
    ids: Option<PathBuf>,
    /// Move at most this many messages a second, up to 500 [default: no limit]
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=500))]
    rate: Option<u16>,
    /// Stop the running redrive of a whole queue; Ctrl-C does not stop it
    #[arg(long, conflicts_with_all = ["to", "selection", "rate"])]
    stop: bool,
}

/// The queues as the user wrote them, for the commands that are suggested. In a namespace, the broker's names may mean other queues.
struct GivenNames {
    source: String,
    to: Option<String>,
}

impl Redrive {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let given = GivenNames { source: self.queue.clone(), to: self.to.clone() };
        match subscription::connect(target, &mut self.queue).await? {
            (client, Some(subscription)) => self.redrive_subscription(&client, &subscription, terminal).await,
            (client, None) => self.redrive_queue(&client, target, &given, terminal).await,
        }
    }

    async fn redrive_subscription(
        self,
        client: &Client,
        subscription: &Subscription,
        terminal: &Terminal,
    ) -> Result<Outcome> {
        ensure!(
            self.to.is_none() && self.ids.is_none() && !self.stop,
            "--to, --ids and --stop need a queue; leave them out for a subscription"
        );
        let status = subscription.status();
        // Dead letters go first. Otherwise a parked copy that fails again could be found among them.
        let dead = self.in_steps(client, subscription.path("dead-letters/redrive")).await?;
        let parked = self.in_steps(client, subscription.path("parked/redrive")).await?;
        let (moved, kept) = (dead.done + parked.done, dead.kept + parked.kept);
        let mut what = count(parked.done, "parked message");
        what.extend(
            status.dead_letter_queue.as_ref().map(|_| format!(" and {}", count(dead.done, "dead letter"))),
        );
        let mut lines = vec![format!("Sent {what} back to {subscription}.")];
        if kept > 0 {
            lines.push(format!(
                "Kept {} that it cannot take; read them with `cmq peek`.",
                count(kept, "message")
            ));
        }
        terminal.show(
            &json!({"topic": status.topic, "subscription": status.name, "moved": moved, "kept": kept}),
            lines,
        )?;
        Ok(Outcome::success_if(kept == 0 && (moved > 0 || self.selection.is_all())))
    }

    async fn redrive_queue(
        mut self,
        client: &Client,
        target: &Target,
        given: &GivenNames,
        terminal: &Terminal,
    ) -> Result<Outcome> {
        if let Some(to) = &mut self.to {
            client.resolve_queue(to).await?;
        }
        let request = RedriveRequest { to: self.to.clone() };
        let queue = &self.queue;
        if let Some(file) = &self.ids {
            // The broker's redrive may still be bringing the messages that an undo is to take back.
            if let (Some(to), Some(given_to)) = (&request.to, &given.to) {
                let inbound: Task = client.get(&Path::new(["queues", to, "redrive"])).await?;
                ensure!(
                    inbound.state != RedriveState::Running || inbound.to.as_ref() != Some(queue),
                    "a redrive from {to} to {queue} is running; first run `{}`",
                    target.command_line(client, &["redrive", given_to, "--stop"])
                );
            }
            return show_listed(
                &Ids::read(file)?.redrive(client, queue, &request, self.rate).await?,
                terminal,
            );
        }
        let live = if self.stop {
            None
        } else {
            LiveRedrive::detect(client, target, given, queue, request.to.as_deref()).await?
        };
        if let Some(id) = self.selection.only_id() {
            if let Some(live) = &live {
                live.prepare_one(terminal, id).await?;
            }
            let done =
                redrive_one(client, queue, &find_reference(client, queue, id).await?, &request).await?;
            terminal.show(&done, [format!("Moved message {id} out of {}.", self.queue)])?;
            return Ok(Outcome::Success);
        }
        if let Some(live) = &live
            && let Some(ids) = live.prepare_many(terminal, &self.selection).await?
        {
            return show_listed(&ids.redrive(client, queue, &request, self.rate).await?, terminal);
        }
        if self.selection.is_all() {
            self.redrive_all(client, &request, terminal).await
        } else {
            self.redrive_selection(client, terminal).await
        }
    }

    async fn redrive_selection(&self, client: &Client, terminal: &Terminal) -> Result<Outcome> {
        let path = Path::new(["queues", &self.queue, "dead-letters", "redrive"]);
        let Tally { done: moved, kept } =
            self.in_steps(client, path.with_optional("to", self.to.as_ref())).await?;
        let (queue, to) = (self.queue.clone(), self.to.clone());
        let task = Task {
            queue,
            to,
            state: RedriveState::Done,
            total: moved + kept,
            moved,
            kept,
            rate: None,
            stop_reason: None,
        };
        if task.total == 0 {
            note("No ready message matches; `cmq dead-letters` lists the sources and causes.");
        }
        let outcome = show_listed(&task, terminal)?;
        Ok(if moved > 0 { outcome } else { Outcome::Negative })
    }

    async fn in_steps(&self, client: &Client, path: Path) -> Result<Tally> {
        self.selection.apply(client, path.with_optional("rate", self.rate), None).await
    }

    async fn redrive_all(
        &self,
        client: &Client,
        request: &RedriveRequest,
        terminal: &Terminal,
    ) -> Result<Outcome> {
        let path = Path::new(["queues", &self.queue, "redrive"]);
        let mut task: Task = if self.stop {
            client.call(Method::DELETE, &path).await?
        } else {
            start_and_wait(client, &path, request, self.rate).await?
        };
        if self.stop && task.state != RedriveState::Stopped {
            terminal.show(&task, [format!("No redrive of {} is running.", self.queue)])?;
            return Ok(Outcome::Success);
        }
        // The broker's own redrive keeps the dead letters of subscriptions.
        if task.state == RedriveState::Done && task.kept > 0 && request.to.is_none() {
            let path = Path::new(["queues", &self.queue, "copies", "redrive"]);
            let moved = self.in_steps(client, path).await?.done;
            (task.moved, task.kept) = (task.moved + moved, task.kept.saturating_sub(moved));
        }
        terminal.show(&task, summary(&task).into_iter().chain(task.stop_reason.clone()))?;
        Ok(Outcome::success_if(self.stop || (task.state == RedriveState::Done && task.kept == 0)))
    }
}

/// Starts a redrive unless the same one is running, and waits for its end.
async fn start_and_wait(
    client: &Client,
    path: &Path,
    request: &RedriveRequest,
    rate: Option<u16>,
) -> Result<Task> {
    let mut task: Task = client.get(path).await?;
    if task.state != RedriveState::Running || task.to != request.to || (rate.is_some() && rate != task.rate) {
        task = client.post(&path.clone().with_optional("rate", rate), request).await?;
    }
    let progress = progress("{bar:30} {human_pos} of {human_len} messages (to cancel, run with --stop)");
    while task.state == RedriveState::Running {
        progress.set_length(task.total);
        progress.set_position(task.moved + task.kept);
        tokio::time::sleep(POLL_INTERVAL).await;
        task = client.get(path).await?;
    }
    Ok(task)
}

fn show_listed(task: &Task, terminal: &Terminal) -> Result<Outcome> {
    let mut lines = vec![format!("Moved {} out of {}.", count(task.moved, "message"), task.queue)];
    if task.kept > 0 {
        let kept = count(task.kept, "message");
        lines.push(format!(
            "Kept {kept}: in flight, behind one in flight, delayed, or without a destination that has room."
        ));
    }
    let missing = task.total - task.moved - task.kept;
    if missing > 0 {
        lines.push(format!(
            "Did not find {}: consumed, expired or in another queue.",
            count(missing, "message")
        ));
    }
    terminal.show(task, lines)?;
    Ok(Outcome::success_if(task.moved == task.total))
}

fn summary(task: &Task) -> Vec<String> {
    let mut lines = vec![format!("Moved {} out of {}.", count(task.moved, "message"), task.queue)];
    if task.state == RedriveState::Stopped {
        lines.push("The redrive was stopped; the other messages stay.".into());
    }
    if task.kept > 0 {
        let kept = count(task.kept, "message");
        lines.push(format!("Kept {kept} whose destination is unknown, deleted or full; name one with --to."));
    }
    lines
}
