//! The rows of a node, for those who read beside the driver.

use cmq_storage::disk::DiskStore;
use cmq_storage::{Store, StoreError};

use super::QueryError;

/// Where the rows are; cheap to clone.
#[derive(Clone)]
pub(crate) enum Volume {
    Disk(DiskStore),
    #[cfg(feature = "test-support")]
    Simulated(std::sync::Arc<dyn Store + Send + Sync>),
}

impl Volume {
    /// Runs `read` where it may block.
    pub(crate) async fn read<R: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Store) -> R + Send + 'static,
    ) -> Result<R, QueryError> {
        match self.clone() {
            Self::Disk(store) => {
                tokio::task::spawn_blocking(move || read(&store)).await.map_err(|_| QueryError::Stopping)
            }
            // A second thread would keep a seed from repeating its run.
            #[cfg(feature = "test-support")]
            Self::Simulated(store) => Ok(read(&*store)),
        }
    }

    /// See [`DiskStore::note_failure`].
    pub(crate) fn note_failure(&self, error: &StoreError) {
        match self {
            Self::Disk(store) => store.note_failure(error),
            #[cfg(feature = "test-support")]
            Self::Simulated(_) => {}
        }
    }
}
