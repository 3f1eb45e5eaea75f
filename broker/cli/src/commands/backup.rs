//! `cmq backup`. The file gets its name only when it is complete and on disk.

use std::fs::File;
use std::io::{IsTerminal, Write, stdout};
use std::path::{self, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use clap::Args;
use http::Method;
use hyper::body::Incoming;
use indicatif::HumanBytes;
use jiff::Timestamp;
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
        let mut file = self.to;
        ensure!(
            !file.starts_with("s3:"),
            "to write to S3, use `cmq-broker backup`, or pipe `--to -` to an S3 client"
        );
        let client = target.connect().await?;
        let broker = client.broker().await?;
        if file.as_os_str() == "-" {
            ensure!(!stdout().is_terminal(), "a backup is binary: redirect standard output, or name a file");
            download(target, &client, terminal::write).await?;
            return Ok(Outcome::Success);
        }
        if file.is_dir() || file.to_string_lossy().ends_with('/') {
            // `cmq-broker restore` finds the newest backup of a directory by this form of name.
            let time =
                Timestamp::from_millisecond(broker.now_ms.cast_signed())?.strftime("%Y%m%dT%H%M%S%.3fZ");
            file.push(format!("{time}-{}.backup", broker.info.cluster_id));
        }
        let name = file.display().to_string();
        let Downloaded { bytes, omits_credentials } = save(target, &client, path::absolute(file)?)
            .await
            .with_context(|| format!("no backup in {name}"))?;
        let caveat = if omits_credentials { ", without the credentials of webhooks" } else { "" };
        let summary = format!("Saved {} of {} to {name}{caveat}", HumanBytes(bytes), broker.name);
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

async fn save(target: &Target, client: &Client, file: PathBuf) -> Result<Downloaded> {
    ensure!(file.symlink_metadata().is_err(), "the file exists; choose another name");
    let directory = file.parent().filter(|parent| parent.is_dir()).context("the directory does not exist")?;
    let mut partial = NamedTempFile::with_suffix_in(".partial", directory)?;
    let downloaded = tokio::select! {
        result = download(target, client, |chunk| Ok(partial.write_all(chunk)?)) => result?,
        // Returning deletes the partial file, which the default handling of the signal would leave.
        _ = tokio::signal::ctrl_c() => bail!("interrupted"),
    };
    partial.as_file().sync_all()?;
    partial.persist_noclobber(&file)?;
    File::open(directory)?.sync_all()?;
    Ok(downloaded)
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
        // A broker of 0.2 lacks the parameter, and omits nothing.
        (Some("invalid_parameter"), _) => return Ok((request(client).await?, false)),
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
