//! Work on a selection: one loop over places and steps. The broker keeps no job, so a command that has stopped is simply repeated.

use std::collections::HashSet;

use anyhow::{Result, bail};
use cmq_admin::places::{
    Place, PlaceKind, Places, SELECTED_IDS_MAX, Selection, Step, Stepped, UNREADABLE_IDS_MAX,
};
use http::Method;
use indicatif::{HumanCount, ProgressBar};

use crate::client::{Client, Path};
use crate::listing::{Pages, messages_in};
use crate::places::{label, labels};
use crate::terminal::format::{count, place_in};
use crate::terminal::{Terminal, note, progress};

/// What a step does with the messages that it finds.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Action {
    Count,
    Delete,
    Erase,
    Move,
    Ready,
}

impl Action {
    fn call(self) -> &'static str {
        match self {
            Self::Count => "count",
            Self::Delete => "delete",
            Self::Erase => "erase",
            Self::Move => "move",
            Self::Ready => "ready",
        }
    }
}

/// The sum of some steps. Its fields are those of [`Stepped`].
#[derive(Default)]
pub(crate) struct Tally {
    pub(crate) found: u64,
    pub(crate) done: u64,
    pub(crate) kept: u64,
    pub(crate) obstacle: Option<String>,
    pub(crate) unreadable: u64,
    pub(crate) unreadable_ids: Vec<String>,
    pub(crate) wait_ms: Option<u64>,
    searched: u64,
}

impl Tally {
    fn add(&mut self, step: &Stepped) {
        self.found += step.found;
        self.done += step.done;
        self.kept += step.kept;
        self.obstacle = self.obstacle.take().or_else(|| step.obstacle.clone());
        self.unreadable += step.unreadable;
        self.unreadable_ids.extend_from_slice(&step.unreadable_ids);
        self.unreadable_ids.truncate(UNREADABLE_IDS_MAX);
        self.wait_ms = self.wait_ms.max(step.wait_ms);
        self.searched += step.searched;
    }

    /// Whether something was done, and nothing was left behind.
    pub(crate) fn is_complete(&self) -> bool {
        self.done > 0 && self.kept == 0
    }

    /// The line that tells what was left behind.
    pub(crate) fn kept_line(&self) -> Option<String> {
        let kept = format!("Kept {}.", count(self.kept, "message"));
        match (self.kept, &self.obstacle) {
            (0, _) => None,
            (_, None) => Some(kept),
            (1, Some(obstacle)) => Some(format!("{kept} {obstacle}")),
            (_, Some(obstacle)) => Some(format!("{kept} The first one: {obstacle}")),
        }
    }
}

/// A selection in some places. It spares what clients have sent since the places were listed.
pub(crate) struct Job<'a> {
    client: &'a Client,
    pub(crate) places: Vec<Place>,
    step: Step,
}

impl<'a> Job<'a> {
    pub(crate) fn new(client: &'a Client, listed: Places, selection: Selection) -> Self {
        let horizon = Some(listed.horizon).filter(|horizon| !horizon.is_empty());
        Self { client, places: listed.places, step: Step { selection, horizon, ..Step::default() } }
    }

    /// Sets the target of a move, and the messages a second.
    pub(crate) fn moving(self, to: Option<String>, rate: Option<u32>) -> Self {
        Self { step: Step { to, rate, ..self.step }, ..self }
    }

    /// Puts the oldest messages first, which keeps the order of groups in a move: those of earlier purges, and of each what had left
    /// before it.
    pub(crate) fn oldest_first(mut self) -> Self {
        use PlaceKind::{Backlog, Queue, Trash};
        self.places.sort_by_key(|place| {
            (place.entry.unwrap_or(u64::MAX), matches!(place.kind, Backlog | Queue | Trash))
        });
        self
    }

    /// Asks with the count first. `question` gets the messages and their places in words.
    pub(crate) async fn ask_and_run(
        &self,
        action: Action,
        terminal: &Terminal,
        question: impl FnOnce(String) -> String,
    ) -> Result<Tally> {
        if !terminal.is_confirmed() {
            let counted = self.run_in(Action::Count, &self.places).await?;
            if counted.found == 0 {
                return Ok(warn_of_unreadable(counted));
            }
            let owner = self.places.first().and_then(|place| place.namespace.as_deref());
            let broker = place_in(&self.client.broker().await?.name, owner);
            let (messages, places) = (count(counted.found, "message"), labels(&self.places));
            terminal.confirm(question(format!("{messages} from {places} on {broker}")))?;
        }
        self.run(action).await
    }

    pub(crate) async fn run(&self, action: Action) -> Result<Tally> {
        self.run_in(action, &self.places).await.map(warn_of_unreadable)
    }

    /// As [`Self::run`], in other places, and without a warning.
    pub(crate) async fn run_in(&self, action: Action, places: &[Place]) -> Result<Tally> {
        let (mut tally, progress) = (Tally::default(), progress("{msg}"));
        progress.set_length(places.iter().map(|place| place.messages).sum());
        for place in places {
            match self.walk(action, place, &mut tally, &progress).await {
                Err(error) if tally.done > 0 => {
                    bail!("{error:#}\nAt least {} are done. Repeat the command for the rest.", tally.done)
                }
                result => result?,
            }
        }
        Ok(tally)
    }

    async fn walk(
        &self,
        action: Action,
        place: &Place,
        tally: &mut Tally,
        progress: &ProgressBar,
    ) -> Result<()> {
        let path = Path::new(["places", &place.id, action.call()]);
        let mut step = self.step.clone();
        if action != Action::Move {
            (step.to, step.rate) = (None, None);
        }
        for ids in self.batches_of_ids(place).await? {
            let (wanted, mut found) = (if ids.is_empty() { u64::MAX } else { ids.len() as u64 }, 0);
            step.selection.ids = ids;
            loop {
                let stepped: Stepped =
                    self.client.persist(Method::POST, &path, serde_json::to_vec(&step)?).await?;
                tally.add(&stepped);
                let (searched, total) = (tally.searched, progress.length().unwrap_or(0).max(tally.searched));
                progress.set_message(format!(
                    "{} {}: found {}, searched {} of {}",
                    action.call(),
                    label(place),
                    HumanCount(tally.found),
                    HumanCount(searched),
                    count(total, "message"),
                ));
                found += stepped.found;
                // The next batch of ids begins where this step did, because the step may have passed some of them.
                if stepped.cursor.is_none() || found >= wanted {
                    break;
                }
                (step.cursor, step.horizon) = (stepped.cursor, Some(stepped.horizon));
            }
            if found < wanted {
                step.cursor = None;
            }
        }
        Ok(())
    }

    /// More ids than a step takes are put in their stored order, so that groups keep theirs and one walk serves all batches.
    async fn batches_of_ids(&self, place: &Place) -> Result<Vec<Vec<String>>> {
        let ids = &self.step.selection.ids;
        if ids.len() <= SELECTED_IDS_MAX {
            return Ok(vec![ids.clone()]);
        }
        let (mut wanted, mut ordered) = (HashSet::<&String>::from_iter(ids), Vec::new());
        let mut pages = Pages::new(self.client, [messages_in(place)], &Selection::default());
        while !wanted.is_empty()
            && let Some(page) = pages.next().await?
        {
            let messages = page.into_iter().map(|listed| listed.message);
            ordered.extend(
                messages.filter(|it| wanted.remove(&it.id) || wanted.remove(&it.sqs_id)).map(|it| it.id),
            );
        }
        Ok(ordered.chunks(SELECTED_IDS_MAX).map(Vec::from).collect())
    }
}

fn warn_of_unreadable(tally: Tally) -> Tally {
    if tally.unreadable > 0 {
        let messages = count(tally.unreadable, "message");
        let ids = tally.unreadable_ids.join(", ");
        note(format_args!(
            "warning: {messages} could not be searched whole, and may match too, such as {ids}"
        ));
    }
    tally
}
