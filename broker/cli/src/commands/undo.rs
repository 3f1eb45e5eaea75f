//! `cmq undo`.

mod entries;

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use clap::Args;
use cmq_admin::places::PlaceKind;
use serde_json::json;

use super::Outcome;
use crate::job::{Action, Job};
use crate::places::{Holder, IN_TRASH, Within};
use crate::selection::Selection;
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, note};
use crate::trash::{self, Item};
use entries::Entries;

const ID_HELP: &str = "Undo the entries with these ids of `cmq trash`, oldest first, instead of the latest; with --in or another \
    option that selects, the CMQ or SQS ids of messages";

#[derive(Args)]
#[command(mut_arg("id", |id| id.help(ID_HELP)))]
pub(crate) struct Undo {
    /// Name of the queue, or TOPIC/SUBSCRIPTION
    name: String,
    /// Restore a deleted queue under this name
    #[arg(long, value_name = "QUEUE")]
    new_name: Option<String>,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    within: Within,
}

impl Undo {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let Some(ids) = self.selection.only_ids().filter(|_| !self.within.is_given()) else {
            return self.undo_selection(target, terminal).await;
        };
        let (name, client) = (&self.name, target.connect().await?);
        let all = trash::items(&client).await?;
        let items = trash::named(&all, name)?;
        if items.is_empty()
            && let Some(item) = trash::of_topic(&all, name)?.into_iter().min_by_key(|item| item.is_of_topic())
        {
            ensure!(
                !item.is_of_topic(),
                "expired messages cannot return to a topic or its archive; write them to a file with `cmq export {name} --in archive,expired`, \
                 and send that to a queue with `cmq load`"
            );
            bail!(
                "the trash has the topic {name} by its subscriptions; name one, such as {}",
                item.shown_name
            );
        }
        let entries = Vec::from_iter(items.iter().filter_map(|item| item.entry()));
        let offers = offers(self.new_name.as_ref().unwrap_or(name), &items);
        if entries.is_empty() && ids.is_empty() && self.new_name.is_none() && !offers.is_empty() {
            ensure!(offers.len() == 1, "say which messages to bring back\n{}", offers.join("\n"));
            return bring_back(&trash::job(&client, &items), &items[0].shown_name, terminal).await;
        }
        let outcome =
            Entries { name, ids, new_name: self.new_name.clone() }.undo(&client, &entries, terminal).await?;
        offers.into_iter().for_each(note);
        Ok(outcome)
    }

    async fn undo_selection(&self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        ensure!(
            self.new_name.is_none(),
            "--new-name restores a whole queue; leave out --in and the selection"
        );
        let holder = Holder::connect_or_archive(target, &self.name, true).await?;
        let kinds = self.within.kinds(IN_TRASH, IN_TRASH)?;
        let selection = self.selection.resolve(&holder.client).await?;
        let job = Job::new(&holder.client, holder.places(&kinds).await?, selection).oldest_first();
        bring_back(&job, &self.name, terminal).await
    }
}

/// The commands that bring back the expired and the discarded messages among `items`.
fn offers(name: &str, items: &[&Item]) -> Vec<String> {
    let mut by_kind = BTreeMap::<PlaceKind, u64>::new();
    for place in items.iter().filter_map(|item| item.place()) {
        *by_kind.entry(place.kind).or_default() += place.messages;
    }
    let offer = |(kind, messages): (PlaceKind, u64)| {
        let kind = kind.as_str();
        format!(
            "The trash has {}: run `cmq undo {name} --in {kind}`.",
            count(messages, &format!("{kind} message"))
        )
    };
    by_kind.into_iter().map(offer).collect()
}

async fn bring_back(job: &Job<'_>, name: &str, terminal: &Terminal) -> Result<Outcome> {
    let question = |messages| format!("This brings back {messages}, with a new retention.");
    let tally = job.ask_and_run(Action::Move, terminal, question).await?;
    let line = format!("Returned {} to {name}.", count(tally.done, "message"));
    terminal.show(
        &json!({"name": name, "restored": false, "returned": tally.done, "left": tally.kept}),
        [line].into_iter().chain(tally.kept_line()),
    )?;
    Ok(Outcome::success_if(tally.is_complete()))
}
