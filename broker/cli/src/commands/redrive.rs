//! `cmq redrive`. The broker moves all dead letters of a queue by itself. It moves a selection, and the copies of subscriptions, step by step
//! as this program asks.

mod ids;
mod live;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::{Args, value_parser};
use cmq_admin::places::{self as api, PlaceKind, Places};
use cmq_admin::{MessageDone, QueueDetails, QueueKind, Redrive as Task, RedriveRequest, RedriveState};
use http::Method;
use serde_json::json;

use super::Outcome;
use crate::client::{ApiError, Client, Path, UnknownCall};
use crate::job::{Action, Job, Tally};
use crate::listing::find_reference;
use crate::places::{self, Holder, OUTSIDE_ARCHIVES, Of, Within};
use crate::selection::Selection;
use crate::subscription::Subscription;
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, note, progress};
use ids::Ids;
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
    #[command(flatten)]
    within: Within,
    /// Move only the messages whose ids are in this file, one per line; - for standard input
    #[arg(long, value_name = "FILE", conflicts_with_all = ["selection", "places", "stop"])]
    ids: Option<PathBuf>,
    /// Move at most this many messages a second, up to 500 [default: no limit]
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=500))]
    rate: Option<u16>,
    /// Stop the running redrive of a whole queue; Ctrl-C does not stop it
    #[arg(long, conflicts_with_all = ["to", "selection", "places", "rate"])]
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
        let holder = Holder::connect(target, &self.queue, self.within.is_given()).await?;
        ensure!(
            holder.home() == PlaceKind::Queue || self.to.is_none() && self.ids.is_none() && !self.stop,
            "--to, --ids and --stop need a queue; leave them out for a subscription"
        );
        if let Some(to) = &mut self.to {
            holder.client.resolve_queue(to).await?;
        }
        let selection = self.selection.resolve(&holder.client).await?;
        let kinds = self.within.kinds(&[holder.home()], OUTSIDE_ARCHIVES)?;
        match &holder.subscription {
            Some(subscription) if !self.within.is_given() => {
                self.redrive_subscription(&holder, subscription, selection, terminal).await
            }
            None if kinds == [PlaceKind::Queue] => {
                self.redrive_queue(&holder, selection, target, &given, terminal).await
            }
            _ => {
                let job = self.job(&holder.client, holder.places(&kinds).await?, selection);
                let to = self.to.as_deref().unwrap_or("where they came from");
                let question = |messages| format!("This moves {messages} to {to}.");
                self.show_selected(
                    &holder,
                    &job.ask_and_run(Action::Move, terminal, question).await?,
                    terminal,
                )
            }
        }
    }

    async fn redrive_subscription(
        &self,
        holder: &Holder,
        subscription: &Subscription,
        selection: api::Selection,
        terminal: &Terminal,
    ) -> Result<Outcome> {
        let (client, status) = (&holder.client, subscription.status());
        let source = holder.name.clone();
        let is_own = |given: &String| *given == source || *given == subscription.to_string();
        // Dead letters go first. Otherwise a parked copy that fails again could be found among them.
        let dead = match status
            .dead_letter_queue
            .as_ref()
            .filter(|_| selection.source.as_ref().is_none_or(is_own))
        {
            Some(queue) => {
                match self
                    .move_from(client, queue, api::Selection { source: Some(source), ..selection.clone() })
                    .await
                {
                    // A subscription may name a dead-letter queue that does not exist yet.
                    Err(error) if ApiError::code_of(&error) == Some("queue_not_found") => Tally::default(),
                    dead => dead?,
                }
            }
            None => Tally::default(),
        };
        let parked =
            self.job(client, holder.places(&[PlaceKind::Parked]).await?, selection).run(Action::Move).await?;
        let (moved, kept) = (dead.done + parked.done, dead.kept + parked.kept);
        let mut what = count(parked.done, "parked message");
        what.extend(
            status.dead_letter_queue.as_ref().map(|_| format!(" and {}", count(dead.done, "dead letter"))),
        );
        terminal.show(
            &json!({"topic": status.topic, "subscription": status.name, "moved": moved, "kept": kept}),
            [format!("Sent {what} back to {subscription}.")]
                .into_iter()
                .chain(dead.kept_line())
                .chain(parked.kept_line()),
        )?;
        Ok(Outcome::success_if(kept == 0 && (moved > 0 || self.selection.is_all())))
    }

    async fn redrive_queue(
        &self,
        holder: &Holder,
        selection: api::Selection,
        target: &Target,
        given: &GivenNames,
        terminal: &Terminal,
    ) -> Result<Outcome> {
        let Holder { client, name: queue, .. } = holder;
        let details: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
        if let Some(file) = &self.ids {
            // The broker's redrive may still be bringing the messages that an undo is to take back.
            if let (Some(to), Some(given_to)) = (&self.to, &given.to) {
                let inbound: Task = client.get(&Path::new(["queues", to, "redrive"])).await?;
                ensure!(
                    inbound.state != RedriveState::Running || inbound.to.as_ref() != Some(queue),
                    "a redrive from {to} to {queue} is running; first run `{}`",
                    target.command_line(client, &["redrive", given_to, "--stop"])
                );
            }
            return self.redrive_ids(holder, Ids::read(file)?, terminal).await;
        }
        let live = if self.stop {
            None
        } else {
            LiveRedrive::detect(client, target, given, queue, self.to.as_deref()).await?
        };
        if let Some([id]) = self.selection.only_ids() {
            if let Some(live) = &live {
                live.prepare_one(terminal, id).await?;
            }
            let done =
                MessageDone { reference: find_reference(client, queue, id).await?, done: "redriven".into() };
            let tally = self.move_from(client, queue, selection).await?;
            ensure!(
                tally.done > 0,
                "message {id} stays. {}",
                tally.obstacle.as_deref().unwrap_or("It is not ready.")
            );
            terminal.show(&done, [format!("Moved message {id} out of {queue}.")])?;
            return Ok(Outcome::Success);
        }
        if let Some(live) = &live
            && let Some(ids) = live.prepare_many(terminal, &selection, self.selection.extent()).await?
        {
            return self.redrive_ids(holder, ids, terminal).await;
        }
        // The broker's own redrive takes FIFO messages only to their source.
        let leaves_fifo = details.kind == QueueKind::Fifo
            && self.to.as_ref().is_some_and(|to| details.dead_letter_sources != [to.as_str()]);
        if self.selection.is_all() && !leaves_fifo {
            return self.redrive_all(holder, terminal).await;
        }
        self.show_selected(holder, &self.move_from(client, queue, selection).await?, terminal)
    }

    async fn redrive_ids(&self, holder: &Holder, Ids(ids): Ids, terminal: &Terminal) -> Result<Outcome> {
        let total = ids.len() as u64;
        let selection = api::Selection { ids: ids.into_iter().collect(), ..api::Selection::default() };
        // A selection without ids would be all messages.
        let tally = if total == 0 {
            Tally::default()
        } else {
            self.move_from(&holder.client, &holder.name, selection).await?
        };
        self.show(holder, &tally, total, terminal)?;
        Ok(Outcome::success_if(tally.done == total))
    }

    async fn redrive_all(&self, holder: &Holder, terminal: &Terminal) -> Result<Outcome> {
        let Holder { client, name: queue, .. } = holder;
        let (path, began_ms) = (Path::new(["queues", queue, "redrive"]), client.broker().await?.now_ms);
        let mut task: Task = if self.stop {
            client.call(Method::DELETE, &path).await?
        } else {
            start_and_wait(client, &path, &RedriveRequest { to: self.to.clone() }, self.rate).await?
        };
        if self.stop && task.state != RedriveState::Stopped {
            terminal.show(&task, [format!("No redrive of {queue} is running.")])?;
            return Ok(Outcome::Success);
        }
        // The broker's own redrive keeps the dead letters of subscriptions. What has failed again since has a later send time.
        if task.state == RedriveState::Done && task.kept > 0 && self.to.is_none() {
            let earlier = api::Selection { sent_before_ms: Some(began_ms + 1), ..api::Selection::default() };
            let moved = match self.move_from(client, queue, earlier).await {
                // The redrive itself is done, so its result must be shown.
                Err(error) if error.is::<UnknownCall>() => {
                    note("To move the dead letters of subscriptions, use the cmq of the broker's release.");
                    0
                }
                tally => tally?.done,
            };
            (task.moved, task.kept) = (task.moved + moved, task.kept.saturating_sub(moved));
        }
        terminal.show(&task, summary(&task).into_iter().chain(task.stop_reason.clone()))?;
        Ok(Outcome::success_if(self.stop || (task.state == RedriveState::Done && task.kept == 0)))
    }

    async fn move_from(&self, client: &Client, queue: &str, selection: api::Selection) -> Result<Tally> {
        let mut listed = places::list(client, Some(Of::Queue(queue))).await?;
        listed.places.retain(|place| place.kind == PlaceKind::Queue);
        self.job(client, listed, selection).run(Action::Move).await
    }

    fn job<'a>(&self, client: &'a Client, listed: Places, selection: api::Selection) -> Job<'a> {
        Job::new(client, listed, selection).oldest_first().moving(self.to.clone(), self.rate.map(u32::from))
    }

    fn show_selected(&self, holder: &Holder, tally: &Tally, terminal: &Terminal) -> Result<Outcome> {
        let is_empty = tally.found == 0 && self.selection.is_all();
        if tally.found == 0 && !is_empty {
            note("No message matches; `cmq dead-letters` lists the sources and causes.");
        }
        self.show(holder, tally, tally.done + tally.kept, terminal)?;
        Ok(Outcome::success_if(tally.is_complete() || is_empty))
    }

    /// Shows a redrive in steps as the broker shows its own. `total` counts the messages that were to move.
    fn show(&self, holder: &Holder, tally: &Tally, total: u64, terminal: &Terminal) -> Result<()> {
        let mut lines = vec![format!("Moved {} out of {}.", count(tally.done, "message"), holder.name)];
        lines.extend(tally.kept_line());
        if let missing @ 1.. = total.saturating_sub(tally.done + tally.kept) {
            lines.push(format!(
                "Did not find {}: consumed, expired or in another queue.",
                count(missing, "message")
            ));
        }
        let task = Task {
            queue: holder.name.clone(),
            to: self.to.clone(),
            state: RedriveState::Done,
            total,
            moved: tally.done,
            kept: tally.kept,
            rate: None,
            stop_reason: None,
        };
        terminal.show(&task, lines)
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
