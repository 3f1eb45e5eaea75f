//! Writes a fresh volume from what can be read of an old one.

use std::path::Path;

use cmq_base::output::Progress;
use cmq_engine::attributes::QueueId;
use cmq_replication::offline::{clock_row_at, manual_clock_ms, shards_row};
use cmq_storage::offline::FreshVolume;
use cmq_storage::{StoreError, Write};

use super::losses::Losses;
use crate::inspect::volume::Volume;

/// Writes the volume into `fresh`, which is made.
pub(super) fn write(
    volume: &mut Volume,
    losses: &Losses,
    is_lossy: bool,
    fresh: &Path,
) -> Result<(), StoreError> {
    let progress = Progress::start("writing the new database");
    let mut writer = FreshVolume::create(fresh)?;
    if is_lossy {
        let mut handle_key = [0; 32];
        getrandom::fill(&mut handle_key)
            .map_err(|error| StoreError::Io("get random bytes", error.to_string()))?;
        let queues = volume.shards().iter().filter_map(|group| group.shard()?.queues().max()).max();
        volume.groups[0].go_on_after_loss(queues.unwrap_or(QueueId(0)), handle_key);
    }
    let Volume { image, groups, .. } = volume;
    let shards = groups.len() - 1;
    writer.put(shards_row(shards as u16))?;
    manual_clock_ms(image).map(clock_row_at).into_iter().try_for_each(|row| writer.put(row))?;
    for (at, group) in groups.iter_mut().enumerate() {
        let substitutes = losses.chunks.iter().filter(|(of, _)| *of == at).map(|(_, key)| *key);
        let substitutes: Vec<_> = substitutes.collect();
        let mut written = Ok(());
        group.write_anew(image, &substitutes, is_lossy, &mut |write| {
            if let Write::Put(_, _, value) = &write {
                progress.add(value.len());
            }
            if written.is_ok() {
                written = writer.put(write);
            }
        });
        written?;
    }
    image.check_reads()?;
    writer.finish()
}
