//! `cmq peek`.

use std::io::{IsTerminal, stdout};
use std::num::NonZeroUsize;

use anyhow::Result;
use clap::Args;

use super::Outcome;
use crate::client::{Client, Path};
use crate::listing::{Listing, Pages};
use crate::target::Target;
use crate::terminal::{Terminal, message, note, progress};

pub(super) const PREVIEW_BYTES: usize = 2 << 10;

#[derive(Args)]
pub(crate) struct Peek {
    #[command(flatten)]
    listing: Listing,
    /// Show up to this many messages
    #[arg(short, long, value_name = "N", default_value = "10")]
    limit: NonZeroUsize,
    /// Show all messages
    #[arg(long, conflicts_with = "limit")]
    all: bool,
    /// Show envelopes, and do not cut bodies at 2 KiB; JSON output is never cut
    #[arg(long)]
    full: bool,
    /// Show bodies and attributes as they are stored; this is the default in a pipe, unless you use --search
    #[arg(long)]
    raw: bool,
}

impl Peek {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let (client, path) = self.listing.connect(target).await?;
        if !client.broker().await?.shows_bodies {
            note("This broker hides bodies and attributes (--admin-bodies off).");
            return self.show(&client, path, terminal).await;
        }
        let path = path.with("body", "full");
        // Scripts that pipe the output rely on the stored body.
        let decodes = !self.raw && (stdout().is_terminal() || self.listing.is_search());
        self.show(&client, path.with_optional("decode", decodes.then_some(true)), terminal).await
    }

    async fn show(&self, client: &Client, path: Path, terminal: &Terminal) -> Result<Outcome> {
        let mut pages = Pages::new(client, path).up_to(if self.all { usize::MAX } else { self.limit.get() });
        let preview_bytes = (!self.full).then_some(PREVIEW_BYTES);
        let (progress, mut shown) = (progress("{msg}").with_message(pages.progress()), 0);
        while let Some(messages) = pages.next().await? {
            progress.set_message(pages.progress());
            let lines = messages.iter().flat_map(|found| message::stored(found, preview_bytes));
            progress.suspend(|| terminal.show_all(&messages, lines))?;
            shown += messages.len();
        }
        drop(progress);
        if shown == 0 {
            self.listing.note_none_found();
        } else if pages.has_more() {
            note("There may be more: pass --limit or --all.");
        }
        Ok(Outcome::success_if(shown > 0))
    }
}
