//! The queue's side of a source: how pulled messages are stored, what this broker knows of the source, and the throttle of direct sends.
//!
//! `cmq-push` talks to the source. It gets an [`Intake`] for each, and tells its [`Progress`] what it sees.

mod intake;
mod progress;

use std::collections::HashMap;
use std::sync::Arc;

use cmq_admin::SourceStatus;
use cmq_admin::moving::Source;
use cmq_cluster::moving;
use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::{QueueId, QueueKind};
use cmq_engine::catalogue::QueueEntry;
use cmq_metrics::sources::SourceFigures;
use parking_lot::RwLock;
use tokio::sync::watch;

use crate::{QueueCore, Queues};

pub use intake::{Intake, Outcome, Pulled};
pub use progress::{Progress, Step};

/// What this broker knows of the source of each queue.
#[derive(Debug, Default)]
pub(crate) struct SourcesState(RwLock<HashMap<QueueId, Arc<Progress>>>);

/// The queues of a broker that have a source. It is for the puller, and checks no right.
#[derive(Clone, Debug)]
pub struct Intakes(Arc<QueueCore>);

impl Intakes {
    /// Is marked when [`Intakes::follow`] may have something new.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.0.cluster.directory.source_changes()
    }

    /// Each source with the way into its queue. What is known of a source stays while its URL does, so a new key throttles nobody.
    pub fn follow(&self) -> Vec<(Source, Intake)> {
        let queues = self.0.queues_with_sources();
        let mut known = self.0.sources.0.write();
        let mut former = std::mem::take(&mut *known);
        let mut all = Vec::new();
        for queue in queues {
            let Some(source) = moving::source(&queue) else { continue };
            let progress = former.remove(&queue.id).filter(|progress| progress.url() == source.url);
            let progress = progress.unwrap_or_else(|| Arc::new(Progress::new(&queue.name, &source.url)));
            known.insert(queue.id, progress.clone());
            all.push((source, Intake::new(self.0.clone(), &queue, progress)));
        }
        all
    }
}

impl Queues<'_> {
    /// What the puller works with.
    pub fn intakes(self) -> Intakes {
        Intakes(self.core.clone())
    }

    /// How the source of a queue is drained. None: it has no source.
    pub fn source_status(self, queue: &QueueEntry) -> Option<SourceStatus> {
        self.core.source_status(queue)
    }
}

impl QueueCore {
    /// As [`Queues::source_status`].
    pub fn source_status(&self, queue: &QueueEntry) -> Option<SourceStatus> {
        let url = moving::source(queue)?.url;
        let progress = self.progress(queue).filter(|progress| progress.url() == url);
        Some(progress.map_or_else(|| SourceStatus { url, ..SourceStatus::default() }, |it| it.status()))
    }

    /// The metrics of the first `shown_max` sources.
    pub fn source_figures(&self, shown_max: usize) -> SourceFigures {
        let mut figures = SourceFigures::default();
        for queue in self.queues_with_sources().iter().take(shown_max) {
            let (counts, moved) = self.progress(queue).map_or((None, 0), |it| (it.counts(), it.moved()));
            figures.add(&queue.name, counts.map(|counts| counts.total()), moved);
        }
        figures
    }

    /// Refuses a direct send to a FIFO queue that could overtake a message at its source.
    ///
    /// An outage changes nothing: a source that was last seen empty stops no producer, and any other one does. "No such queue"
    /// proves nothing either, because a wrong URL or a key without rights gets that response too.
    pub(crate) fn check_source_is_empty(&self, queue: &QueueEntry) -> Result<(), ServiceError> {
        let may_overtake = queue.attributes.kind != QueueKind::Standard
            && queue.labels.has_source()
            && !self.progress(queue).is_some_and(|progress| progress.was_empty());
        if may_overtake { Err(ServiceError::SourceNotDrained(queue.name.to_string())) } else { Ok(()) }
    }

    fn progress(&self, queue: &QueueEntry) -> Option<Arc<Progress>> {
        self.sources.0.read().get(&queue.id).cloned()
    }

    fn queues_with_sources(&self) -> Vec<Arc<QueueEntry>> {
        self.cluster.directory.page_after(None, usize::MAX, |queue| queue.labels.has_source()).0
    }
}
