//! A backup of everything, made while the broker serves.

use std::time::Duration;

use bytes::Bytes;
use cmq_base::wall_clock;
use cmq_cluster::types::ServiceError;
use cmq_engine::catalogue::Catalogue;
use cmq_engine::row::RowKey;
use cmq_engine::version::CONSISTENT_BACKUPS_SINCE;
use cmq_replication::GroupId;
use cmq_replication::backup::format::{Beginning, Block, BlockWriter};
use cmq_replication::backup::{COPY_MS_MAX, CopyError, GroupCopy, HOLD_MS_MAX, NotNow, Row};
use tokio::sync::mpsc::Sender;
use tokio::time::{Instant, sleep, timeout_at};

use crate::Service;
use crate::layers::Cores;

/// How often a backup of a cluster under load has deletes held back.
///
/// Beyond it: the backup fails; retry, or ask another broker.
const HOLDS_MAX: usize = 3;
/// Time between two holds, in which the deletes go on that have waited.
const HOLD_PAUSE: Duration = Duration::from_secs(1);

/// Why a backup was not made to its end.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// A group could not be copied.
    #[error(transparent)]
    Copy(#[from] CopyError),
    /// Whoever asked for it left, or does not read any more.
    #[error("the caller left or stopped reading before the end")]
    Left,
    /// Whoever asked for it has not read all of it in time.
    #[error("it was not read within {} s: write it to a faster place", COPY_MS_MAX / 1_000)]
    TooSlow,
}

/// A backup that is about to be made.
#[derive(Debug)]
pub struct Backup {
    beginning: Beginning,
    copies: Vec<GroupCopy>,
}

impl Service {
    /// Waits until this broker has everything that was acknowledged before, by whichever of its cluster, and holds on to it.
    ///
    /// # Errors
    /// When no majority answers, or the broker stays behind, or is busy.
    pub async fn begin_backup(&self) -> Result<Backup, ServiceError> {
        let copies = self.cores.capture().await?;
        let cluster_id = self.cluster().cluster_id().await?;
        let (shown_ms, is_turned) = self.cluster().clock();
        let beginning = Beginning {
            written_by: env!("CARGO_PKG_VERSION").to_owned(),
            made_ms: wall_clock::now_ms(),
            cluster_id,
            shards: copies.len() as u16 - 1,
            clock_ms: is_turned.then_some(shown_ms),
        };
        Ok(Backup { beginning, copies })
    }
}

impl Cores {
    /// Captures all groups at a moment at which they fit together.
    async fn capture(&self) -> Result<Vec<GroupCopy>, ServiceError> {
        self.cluster.catch_up().await?;
        if self.topics.has_transfers()
            && !self.cluster.replica.catalogue_has_reached(CONSISTENT_BACKUPS_SINCE).await?
        {
            let capture = async {
                self.cluster.catch_up().await?;
                Ok(self.cluster.node.copy().await?)
            };
            return self.topics.behind_barrier(capture).await;
        }
        // Where nobody deletes just now, nobody need wait, and nothing is written.
        let mut copied = self.cluster.node.copy().await;
        for hold in 0..HOLDS_MAX {
            if !matches!(copied, Err(NotNow::Removals)) {
                break;
            }
            if hold > 0 {
                tracing::warn!(
                    "deletes waited for a backup in vain, because this broker or a leader is slow"
                );
                sleep(HOLD_PAUSE).await;
            }
            copied = self.topics.behind_barrier(async { Ok(self.copy_once_removals_end().await) }).await?;
        }
        Ok(copied?)
    }

    /// Removals that a leader took before it saw the barrier are still on their way at first.
    async fn copy_once_removals_end(&self) -> Result<Vec<GroupCopy>, NotNow> {
        let until = Instant::now() + Duration::from_millis(HOLD_MS_MAX);
        loop {
            match self.cluster.node.copy().await {
                Err(NotNow::Removals) if Instant::now() < until => {}
                copied => return copied,
            }
        }
    }
}

impl Backup {
    /// Makes the backup, one shard after the other, as fast as the receiver takes it; answers how many bytes it has.
    ///
    /// # Errors
    /// When a shard cannot be copied, or the receiver is gone or too slow. What was sent then lacks its end, and is refused by a restore.
    pub async fn make(self, to: &Sender<Bytes>) -> Result<u64, BackupError> {
        self.make_edited(to, |_| ()).await
    }

    /// As [`Self::make`], but each row of the catalogue passes through `edit`.
    ///
    /// # Errors
    /// Those of [`Self::make`].
    pub async fn make_edited(self, to: &Sender<Bytes>, edit: fn(&mut Row)) -> Result<u64, BackupError> {
        let Self { beginning, copies } = self;
        let (mut writer, mut bytes) = (BlockWriter::default(), 0);
        // The driver gives the copies up by then. But the admin API begins no other backup until this call has returned.
        let until = Instant::now() + Duration::from_millis(COPY_MS_MAX);
        let mut put = async |block: Bytes| {
            bytes += block.len() as u64;
            let sent = timeout_at(until, to.send(block)).await.map_err(|_| BackupError::TooSlow)?;
            sent.map_err(|_| BackupError::Left)
        };
        put(writer.write(&Block::Beginning(beginning))).await?;
        for mut copy in copies {
            put(writer.write(&Block::Group { id: copy.group(), applied: copy.applied() })).await?;
            while let Some(mut rows) = copy.next_page().await? {
                if copy.group() == GroupId::CATALOGUE {
                    rows.iter_mut().for_each(omit_link_keys);
                    rows.iter_mut().for_each(edit);
                }
                put(writer.write(&Block::Rows(rows))).await?;
            }
        }
        put(writer.end()).await?;
        Ok(bytes)
    }
}

/// No backup has the keys of sources, or a restored copy would take the messages of production. A declaration brings them back.
fn omit_link_keys((_, key, row): &mut Row) {
    let edited = RowKey::decode(key).and_then(|key| Catalogue::without_link_keys(&key, row));
    if let Some(edited) = edited.expect("this broker has just encoded the row") {
        *row = edited.into();
    }
}

#[cfg(test)]
mod tests {
    use cmq_base::testing::{SOON, share};
    use cmq_cluster::Rules;
    use cmq_cluster::types::Outgoing;
    use cmq_engine::attributes::QueueAttributes;
    use cmq_engine::command::StaleHandle;
    use cmq_replication::backup::GroupCopy;
    use cmq_replication::log::keys::KeyPrefix;
    use cmq_storage::budget::MemoryBudget;
    use cmq_storage::committer::Committer;
    use cmq_storage::disk::DiskStore;
    use cmq_storage::options::Options;
    use cmq_storage::{Batch, ScanLimit, Store, Tree, Write};
    use tokio::time::timeout;

    use super::*;
    use crate::testing::TestNode;

    /// Bodies in a copy of everything.
    async fn bodies(copies: Vec<GroupCopy>) -> usize {
        let mut bodies = 0;
        for mut copy in copies {
            while let Some(rows) = copy.next_page().await.unwrap() {
                bodies += rows.iter().filter(|(tree, ..)| *tree == Tree::Log).count();
            }
        }
        bodies
    }

    /// Why a backup fails after the row of a body was changed or deleted.
    async fn failure_after(change: fn(Vec<u8>) -> Option<Vec<u8>>) -> String {
        let dir = tempfile::tempdir().unwrap();
        let node = TestNode::start_in(dir.path(), 1, Rules::default()).await;
        node.service
            .declarations()
            .create_queue("q", QueueAttributes::default(), Default::default(), None)
            .await
            .unwrap();
        node.service.queues().send("q", vec![Outgoing::text("a"), Outgoing::text("b")]).await.unwrap();
        node.end().await;
        {
            let store =
                DiskStore::open(&Options::new(dir.path(), MemoryBudget::split(64 << 20).unwrap())).unwrap();
            let rows =
                store.scan(Tree::Log, &[0, 1], &[0, 2], ScanLimit { rows: 100, bytes: 1 << 20 }).unwrap();
            let (key, row) = rows.into_iter().find(|(key, _)| KeyPrefix::body_of(key).is_some()).unwrap();
            let committer = Committer::start(store.clone(), Box::new(drop)).unwrap();
            let mut writes = vec![Write::Delete(Tree::Log, key.clone())];
            writes.extend(change(row.into()).map(|row| Write::Put(Tree::Log, key, row.into())));
            committer.submit(Batch { number: store.last_batch() + 1, writes });
        }
        let node = TestNode::start_in(dir.path(), 1, Rules::default()).await;
        let (to, _blocks) = tokio::sync::mpsc::channel(100);
        node.service.begin_backup().await.unwrap().make(&to).await.unwrap_err().to_string()
    }

    #[tokio::test]
    async fn a_body_that_is_missing_fails_the_backup() {
        let error = failure_after(|_| None).await;
        assert!(error.starts_with("shard 1 lacks the bodies of 1 of its messages"), "{error}");
    }

    #[tokio::test]
    async fn a_body_that_was_damaged_before_it_reached_the_disk_fails_the_backup() {
        let error = failure_after(|mut row| {
            *row.last_mut()? ^= 1;
            Some(row)
        })
        .await;
        assert!(error.contains("checksum mismatch in a message body"), "{error}");
    }

    #[tokio::test]
    async fn a_caller_that_stops_reading_does_not_keep_its_backup_for_ever() {
        let node = TestNode::start(1, Rules::default()).await;
        let backup = node.service.begin_backup().await.unwrap();
        let (to, _unread) = tokio::sync::mpsc::channel(1);
        tokio::time::pause();
        let made = timeout(Duration::from_millis(2 * COPY_MS_MAX), backup.make(&to)).await;
        assert!(matches!(made, Ok(Err(BackupError::TooSlow))), "{made:?}");
    }

    #[tokio::test]
    async fn what_is_deleted_stays_until_it_is_copied() {
        let node = TestNode::start(2, Rules::default()).await;
        let service = &node.service;
        service
            .declarations()
            .create_queue("q", QueueAttributes::default(), Default::default(), None)
            .await
            .unwrap();
        let send = async || {
            for number in 0..20 {
                service.queues().send("q", vec![Outgoing::text(number.to_string())]).await.unwrap();
            }
        };
        send().await;

        let copies = node.handle.copy().await.unwrap();
        assert_eq!(node.handle.copy().await.unwrap_err(), NotNow::Busy);
        send().await;
        let mut deleted = 0;
        while deleted < 40 {
            let held = service
                .queues()
                .receive("q", 16, Some(Duration::from_secs(1)), None, &mut share())
                .await
                .unwrap();
            let handles: Vec<&str> = held.iter().map(|message| message.receipt_handle.as_str()).collect();
            service.queues().delete("q", &handles, StaleHandle::Refuse).await.unwrap();
            deleted += held.len();
        }
        // Long enough for a checkpoint, and for the deletes to reach the disk.
        sleep(Duration::from_millis(2_500)).await;
        assert_eq!(bodies(copies).await, 20, "all shards as they were when the copy began");
        assert_eq!(
            bodies(node.handle.copy().await.unwrap()).await,
            0,
            "what was kept is gone before the next"
        );

        let mut late = node.handle.copy().await.unwrap();
        node.handle.stop();
        let given_up = async { while late[0].next_page().await.is_ok_and(|page| page.is_some()) {} };
        timeout(SOON, given_up).await.unwrap();
        drop(late);
        node.end().await;
    }
}
