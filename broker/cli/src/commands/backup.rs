//! `cmq backup`. The file gets its name only when it is complete and on disk.

use std::fs::File;
use std::io::{IsTerminal, Write, stdout};
use std::path::{self, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use clap::Args;
use http::Method;
use indicatif::HumanBytes;
use jiff::Timestamp;
use serde_json::json;
use tempfile::NamedTempFile;

use super::Outcome;
use crate::client::{Client, Path};
use crate::target::Target;
use crate::terminal::{self, Terminal, progress};
use crate::transport::next_chunk;

#[derive(Args)]
pub(crate) struct Backup {
    /// A new file, a directory in which the backup gets a dated name, or - for standard output
    #[arg(long, value_name = "PATH", default_value = ".")]
    to: PathBuf,
}

impl Backup {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let mut file = self.to;
        ensure!(
            !file.starts_with("s3:"),
            "to write to S3, use `cmq-broker backup`, or pipe `--to -` to an S3 client"
        );
        let client = target.connect().await?;
        let broker = client.broker().await?;
        if file.as_os_str() == "-" {
            ensure!(!stdout().is_terminal(), "a backup is binary: redirect standard output, or name a file");
            download(&client, terminal::write).await?;
            return Ok(Outcome::Success);
        }
        if file.is_dir() || file.to_string_lossy().ends_with('/') {
            // `cmq-broker restore` finds the newest backup of a directory by this form of name.
            let time =
                Timestamp::from_millisecond(broker.now_ms.cast_signed())?.strftime("%Y%m%dT%H%M%S%.3fZ");
            file.push(format!("{time}-{}.backup", broker.info.cluster_id));
        }
        let name = file.display().to_string();
        let bytes =
            save(&client, path::absolute(file)?).await.with_context(|| format!("no backup in {name}"))?;
        let summary = format!("Saved {} of {} to {name}", HumanBytes(bytes), broker.name);
        terminal.show(&json!({ "file": name, "bytes": bytes }), [summary])?;
        Ok(Outcome::Success)
    }
}

async fn save(client: &Client, file: PathBuf) -> Result<u64> {
    ensure!(file.symlink_metadata().is_err(), "the file exists; choose another name");
    let directory = file.parent().filter(|parent| parent.is_dir()).context("the directory does not exist")?;
    let mut partial = NamedTempFile::with_suffix_in(".partial", directory)?;
    let bytes = tokio::select! {
        bytes = download(client, |chunk| Ok(partial.write_all(chunk)?)) => bytes?,
        // Returning deletes the partial file, which the default handling of the signal would leave.
        _ = tokio::signal::ctrl_c() => bail!("interrupted"),
    };
    partial.as_file().sync_all()?;
    partial.persist_noclobber(&file)?;
    File::open(directory)?.sync_all()?;
    Ok(bytes)
}

async fn download(client: &Client, mut write: impl FnMut(&[u8]) -> Result<()>) -> Result<u64> {
    let progress = progress("backing up: {bytes} at {bytes_per_sec}");
    let mut body = client.stream(Method::POST, &Path::new(["backup"]), Bytes::new()).await?;
    while let Some(chunk) = next_chunk(&mut body).await? {
        write(&chunk)?;
        progress.inc(chunk.len() as u64);
    }
    Ok(progress.position())
}
