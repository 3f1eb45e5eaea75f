//! The threads that read cold bodies beside the driver.

use cmq_replication::bodies::ColdRead;
use cmq_replication::{NodeId, World as Surroundings};

use crate::guard::guarded;
use crate::world::{Phase, World};

/// Time of a read at most, microseconds.
const READ_US: u64 = 3_000;
/// The same for the few that stall during faults: long enough for their messages to be finished, and for roles to change.
const STALLED_READ_US: u64 = 2_000_000;

impl World {
    /// Starts the reads that the last turn wants. Each sees the disk either as it is now, or as it is at its end.
    pub(super) fn begin_reads(&mut self, id: NodeId) {
        let (now_us, disk) = (self.now_us, self.node(id).disk.clone());
        let Some(process) = self.node(id).process() else { return };
        for mut read in process.driver.begin_reads() {
            let stalls = self.phase == Phase::Storm && self.rng.u8(..20) == 0;
            let end_us = now_us + self.rng.u64(1..=if stalls { STALLED_READ_US } else { READ_US });
            if self.rng.bool() {
                read.run(&*disk);
            }
            self.node(id).process().expect("it still runs").reads.push((end_us, read));
        }
        let next_us = self.node(id).process().and_then(|it| it.reads.iter().map(|(end_us, _)| *end_us).min());
        next_us.into_iter().for_each(|next_us| self.wake(id, next_us));
    }

    /// Gives the driver the reads that are over. Its process may end of that.
    pub(super) fn end_reads(&mut self, id: NodeId, surroundings: Surroundings) {
        let (now_us, disk) = (self.now_us, self.node(id).disk.clone());
        let Some(process) = self.node(id).process() else { return };
        let over = Vec::from_iter(process.reads.extract_if(.., |(end_us, _)| *end_us <= now_us));
        let end = |(_, mut read): (u64, ColdRead)| {
            (process.idle_turns, process.read_ended_us) = (0, now_us);
            read.run(&*disk);
            process.driver.end_read(read, surroundings)
        };
        match guarded(|| over.into_iter().try_for_each(end)) {
            Ok(Ok(())) => {}
            Ok(Err(fatal)) => self.process_is_fatal(id, &fatal),
            Err(panic) => self.process_failed(id, "panic", &panic),
        }
    }
}
