//! What is counted of calls and answers.

use cmq_engine::outcome::{Deleted, Refusal, VisibilityChange};
use cmq_replication::Reply;

use super::World;
use super::operator::is_done;
use crate::history::{Action, HandleSource, OperationId};
use crate::tally::{Deed, Sight};

impl World {
    pub(super) fn count_deed(&mut self, action: &Action) {
        let mut deeds = Vec::new();
        match action {
            Action::Create(queue) => {
                let is_declared = self.history.queues[*queue].deletion.is_some();
                deeds.push(if is_declared { Deed::Declare } else { Deed::Create });
            }
            Action::Remove(_) => deeds.push(Deed::Remove),
            Action::Members(_) | Action::ReplicationFactor(_) => deeds.push(Deed::Members),
            Action::Grow(_) => deeds.push(Deed::Grow),
            // It is counted when it is done.
            Action::Replace { .. } => {}
            Action::Send { queue, messages, .. } => {
                let is_fifo = self.history.queues[*queue].is_fifo();
                deeds.push(match (is_fifo, messages.len()) {
                    (true, _) => Deed::SendFifo,
                    (false, 1) => Deed::Send,
                    (false, _) => Deed::SendBatch,
                });
                if messages.iter().any(|message| message.delay_ms.is_some_and(|delay_ms| delay_ms > 0)) {
                    deeds.push(Deed::SendDelayed);
                }
                if messages.iter().any(|message| message.deduplication.is_some()) {
                    deeds.push(Deed::SendDeduplicated);
                }
            }
            Action::Receive { queue, max, wait_ms, attempt, .. } => {
                let queue = &self.history.queues[*queue];
                deeds.push(if *max == 1 { Deed::Receive } else { Deed::ReceiveBatch });
                if *wait_ms > 0 {
                    deeds.push(Deed::ReceiveWaiting);
                }
                if queue.is_fifo() {
                    deeds.push(Deed::ReceiveFifo);
                }
                if attempt.is_some() {
                    deeds.push(Deed::ReceiveAttempt);
                }
                if queue.takes_dead_letters() {
                    deeds.push(Deed::ReceiveDead);
                }
            }
            Action::Delete { handles, .. } => {
                deeds.push(match (handles[0].source, handles.len()) {
                    (HandleSource::MadeUp, _) => Deed::DeleteForeign,
                    (HandleSource::Old, _) => Deed::DeleteStale,
                    (HandleSource::Fresh, 1) => Deed::Delete,
                    (HandleSource::Fresh, _) => Deed::DeleteBatch,
                });
            }
            Action::Follow { .. } => deeds.push(Deed::Follow),
            Action::LookUp => deeds.push(Deed::LookUp),
            Action::Count(_) => deeds.push(Deed::Count),
            Action::Change(..) => deeds.push(Deed::Change),
            Action::Purge(_) => deeds.push(Deed::Purge),
            Action::Rewind { .. } => deeds.push(Deed::Rewind),
            Action::RemoveOne(_) => deeds.push(Deed::RemoveOne),
            Action::EraseOne(_) => deeds.push(Deed::EraseOne),
            Action::UndoOne(..) => deeds.push(Deed::UndoOne),
            Action::DropTrash { .. } => deeds.push(Deed::DropTrash),
            Action::ReturnOne(_) => deeds.push(Deed::ReturnOne),
            Action::ChangeVisibility { .. } => deeds.push(Deed::ChangeVisibility),
            Action::RedriveOne(_) => deeds.push(Deed::RedriveOne),
            Action::Redrive(_) => deeds.push(Deed::Redrive),
            Action::StopRedrive(_) => deeds.push(Deed::StopRedrive),
            Action::Withdraw(_) => deeds.push(Deed::Withdraw),
            Action::DeleteClosed { .. } => deeds.push(Deed::DeleteClosed),
        }
        deeds.into_iter().for_each(|deed| self.tally.deed(deed));
    }

    pub(super) fn see(&mut self, id: OperationId, reply: &Reply) {
        let operation = &self.history.operations[id as usize];
        match (reply, &operation.action) {
            (Reply::Received(received), Action::Receive { queue, .. }) => {
                let is_late = operation.asked_us + 50_000 < self.now_us;
                let is_dead = self.history.queues[*queue].takes_dead_letters();
                for one in received {
                    if one.delivery.receive_count > 1 {
                        self.tally.sight(Sight::Redelivery);
                    }
                    if is_dead {
                        self.tally.sight(Sight::DeadLetter);
                    }
                }
                if is_late && !received.is_empty() {
                    self.tally.sight(Sight::LongPoll);
                }
            }
            (Reply::Deleted(verdicts), _) => {
                for _ in verdicts.iter().filter(|verdict| **verdict != Deleted::Done) {
                    self.tally.sight(Sight::Refusal);
                }
            }
            (Reply::VisibilityChanged(verdicts), _) if verdicts.contains(&VisibilityChange::Done) => {
                self.tally.sight(Sight::Changed);
            }
            (_, Action::RemoveOne(_)) if is_done(reply) => self.tally.sight(Sight::Removed),
            (_, Action::EraseOne(_)) if is_done(reply) => self.tally.sight(Sight::Erased),
            (_, Action::UndoOne(..)) if is_done(reply) => self.tally.sight(Sight::Undone),
            (_, Action::ReturnOne(_)) if is_done(reply) => self.tally.sight(Sight::Returned),
            (Reply::Refused(Refusal::MemoryFull), _) => self.tally.sight(Sight::MemoryFull),
            (Reply::Refused(Refusal::QueueClosed), _) => self.tally.sight(Sight::Closed),
            (Reply::Catalogue(Ok(_)), Action::DeleteClosed { .. }) => self.tally.sight(Sight::ClosedGone),
            _ => {}
        }
    }
}
