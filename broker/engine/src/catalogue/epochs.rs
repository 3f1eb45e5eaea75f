//! Purge, rewind and redrive: what becomes of all messages of a queue at once, on every shard.

use std::sync::Arc;

use super::{
    Applied, Catalogue, CatalogueRefusal, PastRedrive, QueueEntry, Reach, Redrive, Rewind, TrashCause,
};
use crate::attributes::QueueKind;
use crate::faults::{self, Fault};
use crate::limits::{REDRIVES_MAX, REWINDS_MAX};
use crate::queue::RedriveProgress;

impl Catalogue {
    pub(super) fn purge(&mut self, name: &str, wait_ms: u64) -> Applied {
        let old = self.find(name)?;
        let open_ms = old.purged_ms.map_or(0, |purged_ms| purged_ms.saturating_add(wait_ms));
        if open_ms > self.stamp_ms {
            return Err(CatalogueRefusal::PurgedTooSoon);
        }
        let epoch = old.epoch.checked_add(1).ok_or(CatalogueRefusal::PurgedTooSoon)?;
        self.stop_returns_to(old.id);
        self.keep_in_trash(&old, TrashCause::Purged);
        let labels = old.labels.without_dead_copies();
        self.store(QueueEntry { epoch, labels, purged_ms: Some(self.stamp_ms), ..QueueEntry::clone(&old) })
    }

    pub(super) fn rewind(&mut self, name: &str, start_ms: u64) -> Applied {
        let old = self.find(name)?;
        if old.attributes.settings.rewind_seconds == 0 {
            return Err(CatalogueRefusal::RewindOff);
        }
        let reach_ms = u64::from(old.attributes.settings.rewind_seconds) * 1_000;
        // Clients count in whole seconds.
        let earliest_ms = self.stamp_ms.saturating_sub(reach_ms) / 1_000 * 1_000;
        if !(earliest_ms..=self.stamp_ms).contains(&start_ms) {
            return Err(CatalogueRefusal::RewindTime { earliest_ms });
        }
        let mut entry = QueueEntry::clone(&old);
        entry.note_rewind(old.last_rewind() + 1, start_ms);
        self.store(entry)
    }

    pub(super) fn redrive(
        &mut self,
        name: &str,
        target: Option<&str>,
        (rate, shards): (Option<u16>, u16),
        ended: Option<&RedriveProgress>,
        reach: Reach<'_>,
    ) -> Applied {
        let old = self.find(name)?;
        let target = match target {
            None if old.attributes.dead_letter.is_some() && !self.sources.contains_key(&old.id) => {
                return Err(CatalogueRefusal::RedriveOfSource);
            }
            None => None,
            Some(target) => {
                let found = self.queues.get(target).filter(|found| found.id != old.id);
                let found = found.filter(|found| !found.attributes.closed);
                let found = found.ok_or(CatalogueRefusal::RedriveTargetMissing)?;
                let is_standard = |entry: &QueueEntry| entry.attributes.kind == QueueKind::Standard;
                // Only its own source has the homes of its message groups on the same shards.
                let is_source = found.is_source_of(old.id);
                if is_standard(found) != is_standard(&old) || !is_standard(found) && !is_source {
                    return Err(CatalogueRefusal::RedriveKind);
                }
                Some(found.id)
            }
        };
        let ended = ended.copied().unwrap_or_default();
        if ended.number != old.redrive.map_or(0, |latest| latest.number) {
            return Err(CatalogueRefusal::Changed);
        }
        let number = ended.number + 1;
        let started_ms = self.stamp_ms;
        let is_by_owner = reach != Reach::Any;
        let order = Redrive { number, target, is_by_owner, is_stopped: false, started_ms, rate, shards };
        let mut entry = QueueEntry::clone(&old);
        entry.note_redrive(&ended);
        if self.engine.has_sqs_rules() {
            entry.labels = entry.labels.with_redrive_target(number, target.and_then(|id| self.name_of(id)));
        }
        if self.engine.has_tenants() {
            entry.labels = entry.labels.with_redrive_starter(number, reach.note());
        }
        self.store(QueueEntry { redrive: Some(order), ..entry })
    }

    /// Stopping twice is stopping once.
    pub(super) fn stop_redrive(&mut self, name: &str, number: u64, cause: Option<&str>) -> Applied {
        let old = self.find(name)?;
        match old.redrive {
            Some(latest) if latest.number == number && !latest.is_stopped => {
                let redrive = Some(Redrive { is_stopped: true, ..latest });
                let labels = old.labels.with_redrive_stop_cause(number, cause);
                self.store(QueueEntry { redrive, labels, ..QueueEntry::clone(&old) })
            }
            _ => Ok((Some(old.id), None)),
        }
    }

    /// Stores an entry that may have another owner than before. If the queue leaves its namespace, the redrives end that an owner
    /// ordered from it or to it: they would carry messages from one team to another.
    pub(super) fn store_with_owner(&mut self, entry: QueueEntry) -> Applied {
        let before = self.queues.get(&entry.name).and_then(|old| old.namespace());
        if before.is_none() || before == entry.namespace() {
            return self.store(entry);
        }
        let ending = |queue: &Arc<QueueEntry>| {
            let order = queue.redrive.filter(|order| order.is_by_owner && !order.is_stopped)?;
            (queue.id == entry.id || order.target == Some(entry.id))
                .then(|| (queue.name.clone(), order.number))
        };
        let ending = Vec::from_iter(self.queues.values().filter_map(ending));
        let (id, event) = self.store(entry)?;
        for (name, number) in &ending {
            self.stop_redrive(name, *number, None)?;
        }
        Ok((id, if ending.is_empty() { event } else { Some(self.reloaded()) }))
    }
}

impl QueueEntry {
    /// Puts the latest redrive, which ended like this, to those of before. The oldest one is forgotten when there are too many.
    fn note_redrive(&mut self, ended: &RedriveProgress) {
        let Some(order) = self.redrive.filter(|_| !faults::is_active(Fault::RedrivesForgotten)) else {
            return;
        };
        if self.past_redrives.len() == REDRIVES_MAX - 1 {
            self.past_redrives.remove(0);
        }
        self.past_redrives.push(PastRedrive {
            order,
            total: ended.total,
            moved: ended.moved,
            kept: ended.kept,
        });
    }

    /// Number of the last rewind; 0: there was none.
    pub(super) fn last_rewind(&self) -> u64 {
        self.rewinds.last().map_or(0, |last| last.number)
    }

    /// Appends a rewind; the oldest one goes into the next when there are too many. None reaches what was out of reach once,
    /// whichever changes of the attributes a shard has seen.
    pub(super) fn note_rewind(&mut self, number: u64, start_ms: u64) {
        self.rewinds.push(Rewind { number, start_ms: start_ms.max(self.rewind_floor_ms) });
        if self.rewinds.len() > REWINDS_MAX {
            let oldest = self.rewinds.remove(0);
            let next_ms = &mut self.rewinds[0].start_ms;
            *next_ms = oldest.start_ms.min(*next_ms).max(self.rewind_floor_ms);
        }
    }
}
