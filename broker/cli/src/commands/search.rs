//! `cmq search`.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;

use anyhow::{Result, ensure};
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use cmq_admin::ListedMessage;
use cmq_admin::places::{self as api, Place, PlaceKind};
use serde::Serialize;

use super::Outcome;
use super::peek::PREVIEW_BYTES;
use crate::client::Client;
use crate::listing::{Pages, messages_in};
use crate::places::{self, ANYWHERE, Within, label};
use crate::selection::Selection;
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, message, note, progress};

#[derive(Args)]
pub(crate) struct Search {
    /// Find this text in decoded bodies, attributes and groups, ignoring case
    #[arg(value_parser = NonEmptyStringValueParser::new(), required_unless_present = "selection", conflicts_with = "search")]
    text: Option<String>,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    within: Within,
    /// Show up to this many messages of each place
    #[arg(short, long, value_name = "N", default_value = "10")]
    limit: NonZeroUsize,
}

#[derive(Serialize)]
struct Match<'a> {
    queue: &'a str,
    place: PlaceKind,
    #[serde(flatten)]
    message: &'a ListedMessage,
}

impl Search {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect().await?;
        ensure!(
            client.broker().await?.shows_bodies,
            "this broker hides bodies (--admin-bodies off); `cmq trace ID` finds a message by its id"
        );
        let mut selection = self.selection.resolve(&client).await?;
        selection.search = selection.search.or_else(|| self.text.clone());
        let kinds = self.within.kinds(&[PlaceKind::Queue], ANYWHERE)?;
        let (mut places, others): (Vec<_>, Vec<_>) = places::list(&client, None)
            .await?
            .places
            .into_iter()
            .partition(|place| kinds.contains(&place.kind));
        // Short ones come first, so that one long backlog does not hold up their matches.
        places.sort_by_key(|place| place.messages);
        let mut found = 0;
        for place in &places {
            let (matches, has_more) = self.search(&client, place, &selection, terminal).await?;
            found += matches;
            if has_more {
                note(format_args!(
                    "{} may have more: {}",
                    label(place),
                    self.way_to_more(place, target, &client)
                ));
            }
        }
        if found == 0 {
            let noun = if self.within.is_given() { "place" } else { "queue" };
            note(format_args!("No message found in {} with messages.", count(places.len() as u64, noun)));
        }
        note_unsearched(&others);
        Ok(Outcome::success_if(found > 0))
    }

    /// Shows the matches of one place. Returns their number, and whether there may be more.
    async fn search(
        &self,
        client: &Client,
        place: &Place,
        selection: &api::Selection,
        terminal: &Terminal,
    ) -> Result<(usize, bool)> {
        let path = messages_in(place).with("body", "full").with("decode", true);
        let mut pages = Pages::new(client, [path], selection).up_to(self.limit.get());
        let (progress, label, mut found) = (progress("{msg}"), label(place), 0);
        while let Some(messages) = pages.next().await? {
            progress.set_message(format!("{label}: {}", pages.progress()));
            let matches =
                messages.iter().map(|message| Match { queue: &place.name, place: place.kind, message });
            let lines = messages.iter().flat_map(|listed| {
                let mut lines = message::stored(listed, Some(PREVIEW_BYTES));
                lines[0] = format!("{label}  {}", lines[0]);
                lines
            });
            progress.suspend(|| terminal.show_all(&Vec::from_iter(matches), lines))?;
            found += messages.len();
        }
        Ok((found, pages.has_more()))
    }

    fn way_to_more(&self, place: &Place, target: &Target, client: &Client) -> String {
        match &self.text {
            Some(text) if self.selection.is_all() && place.kind == PlaceKind::Queue => {
                target.command_line(client, &["peek", &place.name, &format!("--search={text}"), "--all"])
            }
            _ => "raise --limit.".into(),
        }
    }
}

fn note_unsearched(places: &[Place]) {
    let mut by_kind = BTreeMap::<PlaceKind, u64>::new();
    for place in places {
        *by_kind.entry(place.kind).or_default() += place.messages;
    }
    let parts = by_kind
        .iter()
        .map(|(kind, messages)| format!("{} in {}", count(*messages, "message"), kind.as_str()));
    if !places.is_empty() {
        note(format_args!(
            "Not searched: {}. Pass --in all for these too.",
            Vec::from_iter(parts).join(", ")
        ));
    }
}
