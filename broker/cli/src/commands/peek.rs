//! `cmq peek`.

use std::io::{IsTerminal, stdout};
use std::num::NonZeroUsize;

use anyhow::Result;
use clap::Args;

use super::Outcome;
use crate::client::Path;
use crate::listing::Listing;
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
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let holder = self.listing.connect(target).await?;
        let shows_bodies = holder.client.broker().await?.shows_bodies;
        if !shows_bodies {
            note("This broker hides bodies and attributes (--admin-bodies off).");
        }
        // Scripts that pipe the output rely on the stored body.
        let decodes = shows_bodies && !self.raw && (stdout().is_terminal() || self.listing.is_search());
        let with_bodies = |path: Path| {
            path.with_optional("body", shows_bodies.then_some("full"))
                .with_optional("decode", decodes.then_some(true))
        };
        let mut pages = self.listing.pages(&holder, with_bodies).await?.up_to(if self.all {
            usize::MAX
        } else {
            self.limit.get()
        });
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
            self.listing.note_none_found(&holder);
        } else if pages.has_more() {
            note("There may be more: pass --limit or --all.");
        }
        Ok(Outcome::success_if(shown > 0))
    }
}
