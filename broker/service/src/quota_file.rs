//! The file of `--quotas`, and the task that keeps policy and usage current.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use cmq_base::file_watch::{self, FileWatcher};
use cmq_base::text;
use cmq_metrics::FileMetrics;
use cmq_queues::quotas::Policy;
use tokio::sync::watch;
use xxhash_rust::xxh3::xxh3_128;

use crate::Service;

const FILE_BYTES_MAX: u64 = 4 << 20;

/// Why a file of quotas cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("quotas {}: {}", text::escape(path.display()), text::escape(problem))]
pub struct QuotaFileError {
    path: PathBuf,
    problem: String,
}

/// A valid file of quotas.
#[derive(Debug)]
pub struct QuotaFile {
    path: PathBuf,
    fingerprint: u128,
    policy: Policy,
}

impl QuotaFile {
    /// Reads and validates the file.
    ///
    /// # Errors
    /// It is unreadable, or not a list of quotas.
    pub fn read(path: &Path) -> Result<Self, QuotaFileError> {
        Self::parse(path, read_text(path))
    }

    fn parse(path: &Path, text: io::Result<String>) -> Result<Self, QuotaFileError> {
        let error = |problem| QuotaFileError { path: path.into(), problem };
        let text = text.map_err(|cause| error(cause.to_string()))?;
        Ok(Self {
            path: path.into(),
            fingerprint: xxh3_128(text.as_bytes()),
            policy: Policy::parse(&text).map_err(error)?,
        })
    }

    /// Puts the quotas in force at once. The future applies changes of the file and measures usage, once a second until `stop`.
    pub fn enforce(
        self,
        service: Service,
        metrics: FileMetrics,
        stop: watch::Receiver<bool>,
    ) -> impl Future<Output = ()> {
        let [path, watched, read] = [(); 3].map(|()| self.path.clone());
        let mut watcher = FileWatcher::new(
            self.fingerprint,
            move || Ok(vec![watched.clone()]),
            move || read_text(&read),
            |text: &String| xxh3_128(text.as_bytes()),
        );
        self.apply(&service, &metrics);
        async move {
            while file_watch::pause(&stop).await {
                let change;
                (watcher, change) = file_watch::look(watcher).await;
                match change.map(|text| Self::parse(&path, text)) {
                    None => {}
                    Some(Ok(file)) => file.apply(&service, &metrics),
                    Some(Err(error)) => {
                        metrics.reloads.refused_because(&error);
                        tracing::error!(%error, "the changed quotas are invalid, and the old ones stay in force");
                    }
                }
                service.topics().refresh_quota_usage().await;
            }
        }
    }

    fn apply(self, service: &Service, metrics: &FileMetrics) {
        let entries = self.policy.entry_count();
        service.cores.queues.quotas.set_policy(self.policy);
        service.cores.queues.update_shares();
        metrics.took(entries);
        tracing::info!(file = %self.path.display(), entries, "quotas loaded");
    }
}

fn read_text(path: &Path) -> io::Result<String> {
    text::read(File::open(path)?, FILE_BYTES_MAX)
}
