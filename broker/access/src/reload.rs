//! Keys that change while the broker runs.

use std::path::{Path, PathBuf};

use cmq_base::file_watch::{self, FileWatcher};
use cmq_metrics::AccessMetrics;
use tokio::sync::watch;

use super::known_keys::KnownKeys;
use super::{Access, Keys, file};

/// Follows the file of the keys until `stop` turns true: a good change takes the place of the keys, a bad one is
/// reported once, and the keys stay.
pub async fn watch_keys(
    access: Access,
    path: PathBuf,
    data_dir: PathBuf,
    metrics: AccessMetrics,
    stop: watch::Receiver<bool>,
) {
    let Some((keys, _)) = access.keys() else { return };
    metrics.file.took(keys.count());
    let mut known = KnownKeys::default();
    remember(&mut known, &keys, &data_dir).await;
    let (files, text) = (path.clone(), path.clone());
    let mut watcher = FileWatcher::new(
        keys.fingerprint(),
        move || Ok(vec![files.clone()]),
        move || file::text(&text),
        |text: &String| file::fingerprint(text),
    );
    let mut overflows = 0;
    while file_watch::pause(&stop).await {
        if let Some(figures) = access.guard_figures() {
            metrics.show_guard(&figures);
            if figures.overflows > overflows {
                tracing::warn!(
                    signatures = figures.signatures,
                    "the memory for signatures is full: calls with an older Timestamp are refused \
                     (--clock-skew, --replay-guard)"
                );
                overflows = figures.overflows;
            }
        }
        let (back, change) = file_watch::look(watcher).await;
        watcher = back;
        match change.map(|text| text.and_then(|text| parse_change(&path, &text, &known))) {
            None => {}
            Some(Ok(keys)) => {
                let count = keys.count();
                access.replace(keys);
                if let Some((keys, _)) = access.keys() {
                    remember(&mut known, &keys, &data_dir).await;
                }
                metrics.file.took(count);
                tracing::info!(file = %path.display(), keys = count, "access keys taken");
            }
            Some(Err(error)) => {
                metrics.file.reloads.refused_because(&error);
                tracing::error!(%error, "the changed access keys are wrong, and the old ones stay valid");
            }
        }
    }
}

/// Keys must change also while the disk is full, so a failed write is only logged.
async fn remember(known: &mut KnownKeys, keys: &Keys, data_dir: &Path) {
    known.remember(keys);
    let (limited, data_dir) = (known.limited(), data_dir.to_owned());
    if let Ok(Err(error)) = tokio::task::spawn_blocking(move || limited.store(&data_dir)).await {
        tracing::warn!(%error, "cannot record which access keys are limited, for the next start to check");
    }
}

fn parse_change(path: &Path, text: &str, known: &KnownKeys) -> Result<Keys, file::Error> {
    let keys = file::parse(path, text)?;
    known.check(&keys, text).map_err(|problem| file::Error::Keys { path: path.to_owned(), problem })?;
    Ok(keys)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use cmq_base::testing::{SOON, until};
    use cmq_metrics::Metrics;
    use tempfile::TempDir;
    use tokio::task::JoinHandle;
    use tokio::time::{sleep, timeout};

    use super::*;
    use crate::LENIENT;

    struct Following {
        access: Access,
        metrics: AccessMetrics,
        stop: watch::Sender<bool>,
        task: JoinHandle<()>,
    }

    impl Following {
        fn start(path: &Path) -> Self {
            let access = Access::signed(file::read(path).unwrap(), LENIENT);
            let metrics = Metrics::new().access;
            let (stop, stopped) = watch::channel(false);
            let task = tokio::spawn(watch_keys(
                access.clone(),
                path.to_owned(),
                path.parent().unwrap().to_owned(),
                metrics.clone(),
                stopped,
            ));
            Self { access, metrics, stop, task }
        }

        fn knows(&self, id: &str) -> bool {
            self.access.keys().unwrap().0.find(id).is_some()
        }

        async fn until(&self, what: &str, is_true: impl Fn(&Self) -> bool) {
            until(what, || is_true(self)).await;
        }

        async fn end(self) {
            self.stop.send_replace(true);
            timeout(SOON, self.task).await.unwrap().unwrap();
        }
    }

    fn keys(ids: &[&str]) -> String {
        ids.iter().map(|id| format!("- {{id: {id}, secret: s}}\n")).collect()
    }

    #[tokio::test]
    async fn good_changes_are_taken_and_bad_ones_reported_once() {
        let dir = TempDir::new().unwrap();
        let path = dir.path().join("keys.yaml");
        std::fs::write(&path, keys(&["a"])).unwrap();
        let following = Following::start(&path);

        // Written over.
        std::fs::write(&path, keys(&["a", "b"])).unwrap();
        following.until("the second key", |it| it.knows("a") && it.knows("b")).await;
        // Replaced by a rename.
        let next = dir.path().join("next");
        std::fs::write(&next, keys(&["c"])).unwrap();
        std::fs::rename(&next, &path).unwrap();
        following.until("the third key", |it| it.knows("c") && !it.knows("a")).await;
        // Bad in several ways: the keys stay, and each is counted once.
        for (count, bad) in (1..).zip(["", "- {id: d}", "- {id: e, secret: ''}", "- {id: f, secret: s}\n- ["])
        {
            std::fs::write(&path, bad).unwrap();
            following.until(bad, |it| it.metrics.file.reloads.errors.get() == count).await;
            assert!(following.knows("c"), "{bad}");
        }
        std::fs::remove_file(&path).unwrap();
        following.until("the missing file", |it| it.metrics.file.reloads.errors.get() == 5).await;
        sleep(3 * file_watch::PERIOD).await;
        assert_eq!(following.metrics.file.reloads.errors.get(), 5);
        assert!(following.knows("c"));
        assert_eq!(following.metrics.file.reloads.is_refused.get(), 1);
        std::fs::write(&path, keys(&["g"])).unwrap();
        following.until("the end of the refusal", |it| it.metrics.file.reloads.is_refused.get() == 0).await;
        assert!(following.knows("g") && !following.knows("c"));
        following.end().await;
    }

    #[tokio::test]
    async fn an_empty_list_closes_the_broker_and_no_key_returns_as_a_plain_one() {
        let dir = TempDir::new().unwrap();
        let path = dir.path().join("keys.yaml");
        std::fs::write(&path, "[]").unwrap();
        let following = Following::start(&path);
        assert!(!following.access.is_open());

        std::fs::write(&path, "- {id: team, secret: s, namespaces: [shop]}").unwrap();
        following.until("the first key", |it| it.knows("team")).await;
        std::fs::write(&path, "[]").unwrap();
        following.until("the revocation", |it| !it.knows("team")).await;
        std::fs::write(&path, keys(&["team"])).unwrap();
        following.until("the refusal", |it| it.metrics.file.reloads.is_refused.get() == 1).await;
        assert!(!following.knows("team") && !following.access.is_open());
        following.end().await;

        let at_start = || crate::read_for_start(&path, dir.path()).map_err(|error| error.to_string());
        assert!(at_start().unwrap_err().contains("the key team has lost its namespaces"));
        std::fs::write(&path, keys(&["team-2"])).unwrap();
        assert_eq!(at_start().unwrap().count(), 1);
    }

    /// Kubernetes swaps a link to a directory; what is read through it changes at once.
    #[tokio::test]
    async fn a_swapped_link_is_a_change() {
        let dir = TempDir::new().unwrap();
        for (version, id) in [("v1", "a"), ("v2", "b")] {
            std::fs::create_dir(dir.path().join(version)).unwrap();
            std::fs::write(dir.path().join(version).join("keys.yaml"), keys(&[id])).unwrap();
        }
        symlink("v1", dir.path().join("..data")).unwrap();
        symlink("..data/keys.yaml", dir.path().join("keys.yaml")).unwrap();
        let following = Following::start(&dir.path().join("keys.yaml"));
        symlink("v2", dir.path().join("..data_tmp")).unwrap();
        std::fs::rename(dir.path().join("..data_tmp"), dir.path().join("..data")).unwrap();
        std::fs::remove_dir_all(dir.path().join("v1")).unwrap();
        following.until("the key behind the new link", |it| it.knows("b") && !it.knows("a")).await;
        assert_eq!(following.metrics.file.reloads.errors.get(), 0);
        following.end().await;
    }
}
