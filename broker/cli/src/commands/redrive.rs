//! `cmq redrive`. The broker does the work, and continues if this program ends.

use std::time::Duration;

use anyhow::Result;
use clap::Args;
use cmq_admin::{MessageDone, Redrive as Task, RedriveRequest, RedriveState};
use http::Method;

use super::Outcome;
use super::peek::find_reference;
use crate::client::{Client, Path};
use crate::kubernetes::Subject;
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, progress};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Args)]
pub(crate) struct Redrive {
    /// Name of the dead-letter queue
    queue: String,
    /// Send the messages to this queue [default: each to its source]
    #[arg(long, value_name = "QUEUE")]
    to: Option<String>,
    /// Only the message with this CMQ or SQS id
    #[arg(long)]
    id: Option<String>,
    /// Stop the running redrive, which Ctrl-C does not
    #[arg(long, conflicts_with_all = ["to", "id"])]
    stop: bool,
}

impl Redrive {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect(Subject::Queue(&self.queue)).await?;
        let request = RedriveRequest { to: self.to };
        if let Some(id) = &self.id {
            let reference = find_reference(&client, &self.queue, id).await?;
            let path = Path::new(["queues", &self.queue, "messages", &reference, "redrive"]);
            let done: MessageDone = client.post(&path, &request).await?;
            terminal.show(&done, [format!("Moved message {id} out of {}.", self.queue)])?;
            return Ok(Outcome::Success);
        }
        let path = Path::new(["queues", &self.queue, "redrive"]);
        let task = if self.stop {
            client.call(Method::DELETE, &path).await?
        } else {
            follow(&client, &path, &request).await?
        };
        if self.stop && task.state != RedriveState::Stopped {
            terminal.show(&task, [format!("No redrive of {} is running.", self.queue)])?;
            return Ok(Outcome::Success);
        }
        terminal.show(&task, summary(&task))?;
        Ok(Outcome::success_if(self.stop || (task.state == RedriveState::Done && task.kept == 0)))
    }
}

/// Starts a redrive unless the same one is running, and waits for its end.
async fn follow(client: &Client, path: &Path, request: &RedriveRequest) -> Result<Task> {
    let mut task: Task = client.get(path).await?;
    if task.state != RedriveState::Running || task.to != request.to {
        task = client.post(path, request).await?;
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
