//! `cmq export`. A line of its output is a message as the admin API lists it, as in the console's export.

use std::collections::HashSet;
use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use clap::Args;
use cmq_admin::Body;
use serde_json::json;
use tempfile::NamedTempFile;

use super::Outcome;
use crate::listing::{Listing, Pages};
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{self, Terminal, json_line, note, progress};

/// A message is listed again if its timeout ends during the export. Beyond this many ids, it may be written twice.
const REMEMBERED_IDS_MAX: usize = 1_000_000;

#[derive(Args)]
pub(crate) struct Export {
    #[command(flatten)]
    listing: Listing,
    /// Write to this new file [default: standard output]
    #[arg(long, value_name = "FILE")]
    to: Option<PathBuf>,
}

impl Export {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let holder = self.listing.connect(target).await?;
        ensure!(
            holder.client.broker().await?.shows_bodies,
            "this broker hides bodies (--admin-bodies off); `cmq peek --all -o json` lists the rest"
        );
        let pages = self.listing.pages(&holder, |path| path.with("body", "full")).await?;
        let exported = match self.to.filter(|to| to != "-") {
            Some(to) => save(pages, &to, terminal).await?,
            None => write_lines(pages, terminal::write).await?,
        };
        if exported.messages == 0 {
            self.listing.note_none_found(&holder);
        }
        Ok(Outcome::success_if(exported.messages > 0 && exported.corrupt == 0))
    }
}

#[derive(Default)]
struct Exported {
    messages: u64,
    corrupt: u64,
}

/// The file gets its name only when it is complete and on disk, because a purge may follow.
async fn save(pages: Pages<'_>, to: &std::path::Path, terminal: &Terminal) -> Result<Exported> {
    let name = to.display().to_string();
    let failure = || format!("cannot write {name}");
    ensure!(!to.exists(), "{name} exists; remove it, or name another file");
    let absolute = std::path::absolute(to).with_context(failure)?;
    let directory = absolute.parent().with_context(failure)?;
    let mut file = NamedTempFile::with_prefix_in("cmq-export-", directory).with_context(failure)?;
    let exported = write_lines(pages, |lines| file.write_all(lines).with_context(failure)).await?;
    if exported.messages > 0 {
        file.as_file().sync_all().with_context(failure)?;
        file.persist_noclobber(to).with_context(failure)?;
        // The name is durable only with its directory, which Windows cannot sync.
        #[cfg(unix)]
        std::fs::File::open(directory).and_then(|directory| directory.sync_all()).with_context(|| {
            format!("{name} is written, but a crash may lose it; run `sync` before you purge the messages")
        })?;
        terminal.show(
            &json!({"file": name, "exported": exported.messages}),
            [format!("Exported {} to {name}.", count(exported.messages, "message"))],
        )?;
    }
    Ok(exported)
}

async fn write_lines(mut pages: Pages<'_>, mut write: impl FnMut(&[u8]) -> Result<()>) -> Result<Exported> {
    let progress = progress("exported {human_pos}, {msg}").with_message(pages.progress());
    let (mut exported, mut seen) = (Exported::default(), HashSet::new());
    while let Some(messages) = pages.next().await? {
        let mut lines = String::new();
        for listed in messages {
            let id = &listed.message.id;
            if seen.contains(id) {
                continue;
            }
            if seen.len() < REMEMBERED_IDS_MAX {
                seen.insert(id.clone());
            }
            if let Some(Body::Damaged(reason)) = &listed.message.body {
                note(format_args!(
                    "warning: message {id} is left out, because its body is corrupt: {reason}"
                ));
                exported.corrupt += 1;
            } else {
                lines += &json_line(&listed)?;
                exported.messages += 1;
            }
        }
        progress.suspend(|| write(lines.as_bytes()))?;
        progress.set_position(exported.messages);
        progress.set_message(pages.progress());
    }
    Ok(exported)
}
