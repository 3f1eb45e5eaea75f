//! Certificates that change while the broker runs.

use std::fmt::Display;
use std::path::Path;

use cmq_base::file_watch::{self, FileWatcher};
use cmq_base::wall_clock;
use tokio::sync::watch;

use super::cluster::clusters;
use super::files::{Files, Part};
use super::{State, Tls};
use crate::metrics::TlsMetrics;

/// Follows the files of a port until `stop` turns true. A good change holds for connections from then on, those that are
/// open go on; a bad one is reported once, and what was in use stays. A certificate that is not valid yet is taken when it is.
pub async fn watch_files(tls: Tls, metrics: TlsMetrics, stop: watch::Receiver<bool>) {
    let peers = tls.shared.peers;
    show(&tls, &metrics);
    let (files, content) = (tls.shared.dir.clone(), tls.shared.dir.clone());
    let mut watcher = FileWatcher::new(
        tls.state().fingerprint,
        move || Ok(Part::of(peers).iter().map(|part| part.path(&files)).collect()),
        move || Files::read(&content, peers),
        Files::fingerprint,
    );
    let refuse = |why: &dyn Display| {
        metrics.reloads.refused_because(why);
        tracing::error!("the new TLS certificate is wrong, and the old one stays in use: {why}");
    };
    let mut next = None;
    while file_watch::pause(&stop).await {
        let (back, change) = file_watch::look(watcher).await;
        watcher = back;
        match change.map(|files| files.and_then(|files| State::new(&files, peers))) {
            None => {}
            Some(Ok(state)) => {
                if let Some(why) = objection(&tls, &state) {
                    refuse(&format_args!("{}: {why}", tls.shared.dir.display()));
                }
                next = Some(state);
            }
            Some(Err(error)) => {
                refuse(&error);
                next = None;
            }
        }
        if let Some(state) = next.take_if(|state| objection(&tls, state).is_none()) {
            tls.replace(state);
            show(&tls, &metrics);
        }
    }
}

/// Why `next` must not replace what is in use. What does not work any more is not worth keeping, and nothing may delay the end of the
/// trust in an authority.
fn objection(tls: &Tls, next: &State) -> Option<String> {
    let (now, used) = (wall_clock::now(), tls.state());
    next.check_usable(now).err().filter(|_| used.check_usable(now).is_ok() && next.trusts_all_of(&used))
}

fn show(tls: &Tls, metrics: &TlsMetrics) {
    let not_after_ms = tls.facts().not_after_ms;
    metrics.took(not_after_ms);
    let dir: &Path = &tls.shared.dir;
    let state = tls.state();
    if let Err(why) = state.check_usable(wall_clock::now()) {
        tracing::warn!(dir = %dir.display(), not_after_ms, "the TLS certificate is taken, but does not work: {why}");
    } else {
        let cluster = clusters(&state.names).next();
        tracing::info!(dir = %dir.display(), not_after_ms, cluster, "TLS certificate taken");
    }
}
