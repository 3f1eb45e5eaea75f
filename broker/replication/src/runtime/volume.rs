//! The rows of a node, for those who read beside the driver.

use cmq_storage::Store;
use cmq_storage::disk::DiskStore;

use super::QueryError;

/// Where the rows are; cheap to clone.
#[derive(Clone)]
pub(super) enum Volume {
    Disk(DiskStore),
    #[cfg(feature = "test-support")]
    Simulated(std::sync::Arc<dyn Store + Send + Sync>),
}

impl Volume {
    /// Runs `read` where it may block.
    pub(super) async fn read<R: Send + 'static>(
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

    /// The store that a backup copies.
    pub(super) fn disk(&self) -> &DiskStore {
        match self {
            Self::Disk(store) => store,
            #[cfg(feature = "test-support")]
            Self::Simulated(_) => panic!("a simulated node makes no backups: test them with `Node::start`"),
        }
    }
}
