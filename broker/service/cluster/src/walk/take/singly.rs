//! A take under engine version 5, which needs a command for each message, and reaches only what a queue counts.

use cmq_engine::attributes::QueueKind;
use cmq_engine::browse::MessageState;
use cmq_engine::command::StaleHandle;
use cmq_engine::outcome::{Deleted, Handled, Refusal};
use cmq_engine::take::Fate;
use cmq_replication::{Reply, Request};
use futures_util::future::join_all;

use crate::reference::MessageRef;
use crate::types::ServiceError;
use crate::walk::{SeenMessage, TriageError};
use crate::{ClusterCore, failure};

/// Deletes of one message whose state consumers keep changing.
const DELETE_ATTEMPTS: usize = 4;
const TOO_MANY_HOLES: ServiceError = ServiceError::Busy(
    "too many messages were removed from the middle of backlogs (receive or purge these, or run `cmq upgrade finish`)",
);

impl ClusterCore {
    pub(super) async fn take_singly(
        &self,
        messages: &[SeenMessage],
        fate: Fate,
    ) -> Result<Vec<Handled>, TriageError> {
        let queue = messages.first().and_then(|first| self.directory.find_id(first.view.id.queue.queue));
        let keeps_order = matches!(fate, Fate::Move(_))
            && queue.is_some_and(|it| it.attributes.kind != QueueKind::Standard);
        let mut runs = Vec::new();
        for run in messages.chunk_by(|one, next| keeps_order && one.lane() == next.lane()) {
            runs.push(self.take_in_order(run, fate));
        }
        Ok(join_all(runs).await.into_iter().collect::<Result<Vec<_>, _>>()?.concat())
    }

    /// Each waits for the one before, so that none overtakes one that stays.
    async fn take_in_order(&self, run: &[SeenMessage], fate: Fate) -> Result<Vec<Handled>, TriageError> {
        let mut verdicts = vec![Handled::Unsuited; run.len()];
        for (seen, verdict) in run.iter().zip(&mut verdicts) {
            let (shard, message) = (seen.reference.shard, seen.view.id);
            *verdict = match fate {
                Fate::Discard => self.change_one(Request::Remove { shard, message }).await?,
                Fate::MakeReady => self.change_one(Request::Return { shard, message }).await?,
                Fate::Move(target) => self.change_one(Request::Redrive { shard, message, target }).await?,
                Fate::Finish | Fate::FinishIfReady => self.finish_one(seen, fate).await?,
                Fate::Erase => return Err(TriageError::UpgradeUnfinished),
            };
            if *verdict == Handled::Unsuited {
                break;
            }
        }
        Ok(verdicts)
    }

    pub(super) async fn change_one(&self, request: Request) -> Result<Handled, ServiceError> {
        match self.node.request(request).await {
            Reply::Handled(handled) => Ok(handled),
            Reply::Refused(Refusal::QueueMissing) => Ok(Handled::Missing),
            Reply::Refused(_) => Err(TOO_MANY_HOLES),
            other => Err(failure(other)),
        }
    }

    /// It takes a `Delete`, because the ledgers count every `Remove` as a person's discard. No delete reaches a delayed message.
    async fn finish_one(&self, seen: &SeenMessage, fate: Fate) -> Result<Handled, TriageError> {
        let (shard, mut view) = (seen.reference.shard, seen.view.clone());
        for _ in 0..DELETE_ATTEMPTS {
            let is_leased = matches!(view.state, MessageState::InFlight { .. });
            let deliveries = vec![if is_leased { view.id } else { view.id.unleased() }];
            let request = Request::Delete { shard, deliveries, stale: StaleHandle::Accept };
            let verdict = match self.node.request(request).await {
                Reply::Deleted(mut verdicts) => verdicts.pop().ok_or(ServiceError::Unknown),
                Reply::Refused(_) => Err(TOO_MANY_HOLES),
                other => Err(failure(other)),
            };
            match verdict? {
                Deleted::Done => return Ok(Handled::Done),
                Deleted::Gone | Deleted::Unknown => return Ok(Handled::Missing),
                Deleted::Stale if fate == Fate::FinishIfReady => break,
                Deleted::Stale => match self.look_at(MessageRef { shard, delivery: view.id }).await? {
                    Some(current) => view = current.view,
                    None => return Ok(Handled::Missing),
                },
            }
        }
        Ok(Handled::Unsuited)
    }
}
