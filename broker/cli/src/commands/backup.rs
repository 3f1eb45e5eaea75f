//! `cmq backup`. The file gets its name only when it is complete and on disk.

mod name;

use std::fs::File;
use std::io::{IsTerminal, Read, Write, stdout};
use std::path::{self, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use clap::Args;
use http::Method;
use hyper::body::Incoming;
use indicatif::HumanBytes;
use serde_json::json;
use tempfile::NamedTempFile;

use super::Outcome;
use crate::client::{ApiError, Client, Path};
use crate::kubernetes;
use crate::target::Target;
use crate::terminal::{self, Terminal, note, progress};
use crate::transport::next_chunk;

#[derive(Args)]
pub(crate) struct Backup {
    /// A new file, a directory in which the backup gets a dated name, or - for standard output
    #[arg(long, value_name = "PATH", default_value = ".")]
    to: PathBuf,
}

impl Backup {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let to = self.to;
        ensure!(
            !to.starts_with("s3:"),
            "to write to S3, use `cmq-broker backup`, or pipe `--to -` to an S3 client"
        );
        let client = target.connect().await?;
        if to.as_os_str() == "-" {
            ensure!(!stdout().is_terminal(), "a backup is binary: redirect standard output, or name a file");
            download(target, &client, terminal::write).await?;
            return Ok(Outcome::Success);
        }
        let (file, Downloaded { bytes, omits_credentials }) =
            save(target, &client, &to).await.with_context(|| format!("no backup in {}", to.display()))?;
        let name = file.display().to_string();
        let caveat = if omits_credentials { ", without the credentials of webhooks" } else { "" };
        let summary = format!("Saved {} to {name}{caveat}", HumanBytes(bytes));
        terminal.show(
            &json!({ "file": name, "bytes": bytes, "omitsCredentials": omits_credentials }),
            [summary],
        )?;
        Ok(Outcome::Success)
    }
}

struct Downloaded {
    bytes: u64,
    omits_credentials: bool,
}

/// Returns the path of the new file too.
async fn save(target: &Target, client: &Client, to: &path::Path) -> Result<(PathBuf, Downloaded)> {
    let is_folder = to.is_dir() || to.to_string_lossy().ends_with('/');
    ensure!(is_folder || to.symlink_metadata().is_err(), "the file exists; choose another name");
    let absolute = path::absolute(to)?;
    let directory = if is_folder { Some(&*absolute) } else { absolute.parent() };
    let directory =
        directory.filter(|directory| directory.is_dir()).context("the directory does not exist")?;
    let mut partial = NamedTempFile::with_suffix_in(".partial", directory)?;
    let downloaded = tokio::select! {
        result = download(target, client, |chunk| Ok(partial.write_all(chunk)?)) => result?,
        // Returning deletes the partial file, which the default handling of the signal would leave.
        _ = tokio::signal::ctrl_c() => bail!("interrupted"),
    };
    partial.as_file().sync_all()?;
    let mut file = to.to_owned();
    if is_folder {
        let mut head = Vec::new();
        partial.reopen()?.take(name::HEAD_BYTES).read_to_end(&mut head)?;
        file.push(name::dated(&head)?);
    }
    partial.persist_noclobber(&file)?;
    File::open(directory)?.sync_all()?;
    Ok((file, downloaded))
}

async fn download(
    target: &Target,
    client: &Client,
    mut write: impl FnMut(&[u8]) -> Result<()>,
) -> Result<Downloaded> {
    let (mut body, omits_credentials) = begin(target, client).await?;
    let progress = progress("backing up: {bytes} at {bytes_per_sec}");
    while let Some(chunk) = next_chunk(&mut body).await? {
        write(&chunk)?;
        progress.inc(chunk.len() as u64);
    }
    Ok(Downloaded { bytes: progress.position(), omits_credentials })
}

/// The fullest backup that the user may have, and whether it omits credentials.
async fn begin(target: &Target, client: &Client) -> Result<(Incoming, bool)> {
    let path = Path::new(["backup"]);
    let refusal = match client.stream(Method::POST, &path.clone().with("complete", true), Bytes::new()).await
    {
        Ok(body) => return Ok((body, false)),
        Err(refusal) => refusal,
    };
    let request = async |client: &Client| client.stream(Method::POST, &path, Bytes::new()).await;
    let cause = match (ApiError::code_of(&refusal), client.namespace()) {
        (Some("backup_has_secrets"), Some(namespace)) => {
            let endpoint = kubernetes::forward_for_backup(&target.kubernetes, namespace).await;
            match async { request(&Client::new(endpoint?)?).await }.await {
                Ok(body) => return Ok((body, false)),
                Err(cause) => cause,
            }
        }
        (Some("backup_has_secrets"), None) => refusal,
        _ => return Err(refusal),
    };
    note(
        "warning: this backup omits the credentials of webhooks. After a restore, they get nothing until you declare or subscribe them again.",
    );
    note(format_args!("No complete backup: {cause:#}"));
    Ok((request(client).await?, true))
}
