//! `cmq erase`. Messages move while it works, so it is done only when two passes in a row over all places find nothing.

use std::collections::HashSet;
use std::slice;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use clap::Args;
use cmq_admin::people::Role;
use cmq_admin::places::{Place, UNREADABLE_IDS_MAX};
use serde_json::json;
use tokio::time::{Instant, sleep, sleep_until};

use super::Outcome;
use crate::client::Client;
use crate::input;
use crate::job::{Action, Job, Tally};
use crate::kubernetes::Namespace;
use crate::places::{self, Holder, Of, labels};
use crate::selection::Selection;
use crate::target::Target;
use crate::terminal::format::{cell, count};
use crate::terminal::{Terminal, note, progress, table};

/// For how long after the first pass the command tries for one that finds nothing.
const PATIENCE: Duration = Duration::from_secs(300);
/// It makes this many passes, however long they take.
const PASSES_MIN: usize = 3;
/// A single pass misses a message that somebody moves to a place that it has visited.
const CLEAN_PASSES: usize = 2;
const POLL_PAUSE: Duration = Duration::from_millis(500);

#[derive(Args)]
#[command(
    after_help = "`--search -` reads the text from standard input, which keeps it out of the shell's history."
)]
pub(crate) struct Erase {
    /// Erase only in the places of this queue or TOPIC/SUBSCRIPTION, or in the archive of this topic [default: everywhere]
    queue: Option<String>,
    #[command(flatten)]
    selection: Selection,
}

impl Erase {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        ensure!(
            !self.selection.is_all(),
            "select the messages, such as with --search; `cmq purge QUEUE --erase` erases a whole queue"
        );
        if let Some(text) = self.selection.search.as_mut().filter(|text| *text == "-") {
            *text = input::text("-".as_ref())?.trim().into();
            ensure!(!text.contains('\n'), "standard input has several lines; erase one text at a time");
        }
        let (holder, of_broker);
        let (client, name) = if let Some(given) = &self.queue {
            holder = Holder::connect_or_archive(target, given, true).await?;
            (&holder.client, Some(holder.of()))
        } else {
            of_broker = target.connect().await?;
            (&of_broker, None)
        };
        client.require_role(Role::Admin, "an erase").await?;
        let broker = client.broker().await?.name;
        let selection = self.selection.resolve(client).await?;
        let from_now = async || {
            let job = Job::new(client, places::list(client, name).await?, selection.clone());
            anyhow::Ok(Eraser { client, name, job })
        };

        let mut preview = from_now().await?.pass(Action::Count).await?;
        for _ in 1..CLEAN_PASSES {
            if preview.is_clean() {
                preview = from_now().await?.pass(Action::Count).await?;
            }
        }
        let (erased, last) = if preview.is_clean() {
            (0, preview)
        } else {
            preview.table().into_iter().for_each(note);
            let team = client.namespace().and_then(Namespace::confinement).filter(|_| name.is_none());
            terminal.confirm(format!(
                "This erases {}{} on {broker}, and any copy that is on its way. It cannot be undone.",
                count(preview.sum(|tally| tally.found), "message"),
                team.map(|team| format!(" of namespace {team}")).unwrap_or_default(),
            ))?;
            // An edit or a move since the preview may have made a new message of a match.
            from_now().await?.repeat_until_clean().await?
        };

        let mut unreachable = last.unreachable.clone();
        unreachable.extend(name.map(|name| {
            format!("Copies outside {name}, such as dead letters, need an erase without a name.")
        }));
        unreachable.push("The erased bytes stay on the volumes, usually for up to a day.".into());
        let lines = [format!("Erased {}. This is out of reach:", count(erased, "message"))];
        terminal.show(
            &json!({"erased": erased, "unreachable": unreachable}),
            lines.into_iter().chain(unreachable.iter().map(|sentence| format!("  {sentence}"))),
        )?;
        let unreadable = last.sum(|tally| tally.unreadable);
        let ids = last.tallies.iter().flat_map(|(_, tally)| &tally.unreadable_ids);
        let ids = Vec::from_iter(ids.take(UNREADABLE_IDS_MAX).map(String::as_str));
        ensure!(
            unreadable == 0,
            "{} in {} may match, but could not be searched whole; look with `cmq peek`, erase with `cmq erase --id {}`, and repeat this command",
            count(unreadable, "message"),
            labels(last.places(|tally| tally.unreadable)),
            ids.join(","),
        );
        Ok(Outcome::Success)
    }
}

struct Eraser<'a> {
    client: &'a Client,
    name: Option<Of<'a>>,
    job: Job<'a>,
}

impl Eraser<'_> {
    /// Returns how many messages were erased, and the last pass, which found none.
    async fn repeat_until_clean(&self) -> Result<(u64, Pass)> {
        let (mut erased, mut passes, mut clean_passes, mut deadline) = (0, 0, 0, None);
        loop {
            let pass = self.pass(Action::Erase).await?;
            (erased, passes) = (erased + pass.sum(|tally| tally.done), passes + 1);
            clean_passes = if pass.is_clean() { clean_passes + 1 } else { 0 };
            match clean_passes {
                0 => {}
                CLEAN_PASSES => return Ok((erased, pass)),
                _ => continue,
            }
            let deadline = *deadline.get_or_insert_with(|| Instant::now() + PATIENCE);
            if passes >= PASSES_MIN && Instant::now() > deadline {
                let erased = count(erased, "message");
                bail!("erased {erased}, but copies may remain: {}", pass.obstacle());
            }
            let _progress = progress("waiting for messages that are on their way");
            sleep_until(pass.quiet_at).await;
            while Instant::now() < deadline && !places::list(self.client, self.name).await?.is_settled {
                sleep(POLL_PAUSE).await;
            }
        }
    }

    /// Visits each place once, in the direction of flow. It lists them anew for each kind, because a place that was empty is not listed,
    /// and a message may have moved there since.
    async fn pass(&self, action: Action) -> Result<Pass> {
        let mut pass =
            Pass { tallies: Vec::new(), is_settled: true, quiet_at: Instant::now(), unreachable: Vec::new() };
        let mut visited = HashSet::new();
        loop {
            let mut listed = places::list(self.client, self.name).await?;
            (pass.is_settled, pass.unreachable) = (pass.is_settled && listed.is_settled, listed.unreachable);
            listed.places.retain(|place| !visited.contains(&place.id));
            let Some(kind) = listed.places.iter().map(|place| place.kind).min() else { return Ok(pass) };
            for place in listed.places.into_iter().filter(|place| place.kind == kind) {
                let tally = self.job.run_in(action, slice::from_ref(&place)).await?;
                let wait = Duration::from_millis(tally.wait_ms.unwrap_or(0));
                pass.quiet_at = pass.quiet_at.max(Instant::now() + wait);
                visited.insert(place.id.clone());
                pass.tallies.push((place, tally));
            }
        }
    }
}

struct Pass {
    tallies: Vec<(Place, Tally)>,
    /// Whether nothing moved messages against the flow, from its start to its end.
    is_settled: bool,
    /// When no dispatcher or replay has a copy of what was erased any longer.
    quiet_at: Instant,
    unreachable: Vec<String>,
}

impl Pass {
    fn is_clean(&self) -> bool {
        self.is_settled && self.sum(|tally| tally.found) == 0
    }

    fn sum(&self, field: fn(&Tally) -> u64) -> u64 {
        self.tallies.iter().map(|(_, tally)| field(tally)).sum()
    }

    fn places(&self, field: fn(&Tally) -> u64) -> impl Iterator<Item = &Place> {
        self.tallies.iter().filter(move |(_, tally)| field(tally) > 0).map(|(place, _)| place)
    }

    fn table(&self) -> Vec<String> {
        let rows = self.tallies.iter().filter(|(_, tally)| tally.found > 0).map(|(place, tally)| {
            [
                place.kind.as_str().into(),
                place.name.clone(),
                cell(place.namespace.as_ref()),
                tally.found.to_string(),
            ]
        });
        table(["PLACE", "NAME", "NAMESPACE", "MATCHES"], rows)
    }

    /// Why it is not clean, and what to do.
    fn obstacle(&self) -> String {
        if !self.is_settled {
            return "a redrive, undo, rewind or replay is under way. Wait for its end or stop it, and repeat the command".into();
        }
        format!("matches keep turning up in {}. Repeat the command", labels(self.places(|tally| tally.found)))
    }
}
