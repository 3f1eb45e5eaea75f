//! `cmq ready`.

use anyhow::{Result, ensure};
use clap::Args;
use cmq_admin::MessageState;
use cmq_admin::places::PlaceKind::{Backlog, Queue};
use serde_json::json;

use super::Outcome;
use crate::job::{Action, Job};
use crate::places::Holder;
use crate::selection::Selection;
use crate::target::Target;
use crate::terminal::Terminal;
use crate::terminal::format::count;

#[derive(Args)]
#[command(
    after_help = "It takes delayed messages, unless you pass --state in_flight. That includes those that wait for a retry."
)]
pub(crate) struct Ready {
    /// Name of the queue, or TOPIC/SUBSCRIPTION for its backlog
    queue: String,
    #[command(flatten)]
    selection: Selection,
}

impl Ready {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let holder = Holder::connect(target, &self.queue, false).await?;
        let mut selection = self.selection.resolve(&holder.client).await?;
        let state = *selection.state.get_or_insert(MessageState::Delayed);
        ensure!(
            state != MessageState::Ready,
            "these messages are ready already; pass --state delayed or in_flight"
        );
        let question = |messages| match state {
            MessageState::Delayed => format!("This ends the delay of {messages}."),
            _ => format!("This delivers {messages} again, although consumers may still be working on them."),
        };
        let job = Job::new(&holder.client, holder.places(&[Queue, Backlog]).await?, selection);
        let tally = job.ask_and_run(Action::Ready, terminal, question).await?;
        let line = format!("Made {} of {} ready.", count(tally.done, "message"), self.queue);
        terminal.show(
            &json!({"name": holder.name, "ready": tally.done, "kept": tally.kept}),
            [line].into_iter().chain(tally.kept_line()),
        )?;
        Ok(Outcome::success_if(tally.is_complete()))
    }
}
