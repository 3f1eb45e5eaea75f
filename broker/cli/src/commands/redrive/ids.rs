//! A redrive of exactly the listed messages. Messages keep their ids when they move, so the same list brings them back.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use cmq_admin::places::Selection;
use tempfile::NamedTempFile;

use crate::client::Client;
use crate::input;
use crate::listing::{Pages, messages_of};
use crate::terminal::progress;

/// Ids that are saved for an undo. So many fit the largest file that `--ids` reads.
pub(super) const IDS_MAX: usize = 500_000;

/// CMQ or SQS ids of messages.
pub(super) struct Ids(pub(super) BTreeSet<String>);

impl Ids {
    /// The messages of a queue that are selected now.
    pub(super) async fn list(client: &Client, queue: &str, selection: &Selection) -> Result<Self> {
        let (mut ids, mut pages) = (BTreeSet::new(), Pages::new(client, [messages_of(queue)], selection));
        let progress = progress("listed {human_pos} messages");
        while let Some(messages) = pages.next().await? {
            ids.extend(messages.into_iter().map(|listed| listed.message.id));
            ensure!(ids.len() <= IDS_MAX, "{queue} has more than {IDS_MAX} messages");
            progress.set_position(ids.len() as u64);
        }
        Ok(Self(ids))
    }

    pub(super) fn read(file: &std::path::Path) -> Result<Self> {
        Ok(Self(input::text(file)?.split_whitespace().map(String::from).collect()))
    }

    /// Writes them to a new file in the temporary directory.
    pub(super) fn save(&self) -> Result<PathBuf> {
        let write = || -> Result<PathBuf> {
            let mut file = NamedTempFile::with_prefix("cmq-redrive-")?;
            file.write_all(String::from_iter(self.0.iter().flat_map(|id| [id.as_str(), "\n"])).as_bytes())?;
            Ok(file.keep()?.1)
        };
        write().context("cannot save the ids of the messages (set TMPDIR to a writable directory)")
    }
}
