//! Calls to the service and back.

use std::time::Duration;

use cmq_base::answers::AnswerShare;
use cmq_cluster::types::{IfInUse, QueueDescription, ReceivedMessage, ServiceError};
use cmq_engine::attributes::{AttributesPatch, DeadLetterChange, QueueId};
use cmq_engine::catalogue::{LabelChange, Labels};
use cmq_engine::command::StaleHandle;
use cmq_service::Service;

use super::answer::Outcome;
use super::call::{Call, Page};
use super::dead_letter::SOURCES_MAX;
use super::error::Error;
use crate::rules::Right;

/// Does what a call asks. `labels` go to the queue or topic that it creates or changes.
///
/// # Errors
/// What the service refuses, in the words of the protocol; no message within the waiting time is one of them.
pub(super) async fn execute(
    call: Call,
    labels: &[LabelChange],
    service: &Service,
    share: &mut AnswerShare,
) -> Result<Outcome, Error> {
    Ok(match call {
        Call::CreateQueue { queue, attributes, dead_letter_queue } => {
            let (service, labels) =
                (service.with_dead_letter_sources(SOURCES_MAX), Labels::default().with(labels));
            service.queues().check_cmq_creation(&queue, dead_letter_queue.as_deref()).await?;
            let id = service
                .declarations()
                .create_queue(&queue, attributes, labels, dead_letter_queue.as_deref())
                .await?;
            Outcome::QueueCreated(id)
        }
        Call::ListQueue { page: Page { search, offset, limit } } => {
            Outcome::Queues(service.queues().list_queues(&search, offset, limit).await?)
        }
        Call::GetQueueAttributes { queue } => {
            let mut described =
                QueueDescription { name: queue.clone(), ..service.queues().describe_queue(&queue).await? };
            described.dead_letter_queue =
                described.dead_letter_queue.map(|name| service.queues().local_queue_name(&name).into());
            Outcome::Queue(Box::new(described))
        }
        Call::SetQueueAttributes { queue, changes } => {
            // Boxed, so that a long poll does not hold the memory of this future.
            if let Some(id) = Box::pin(declared_like(service, &queue, &changes, labels)).await? {
                return Ok(Outcome::QueueChanged(id, Box::new(changes)));
            }
            let service = service.with_dead_letter_sources(SOURCES_MAX);
            if let DeadLetterChange::Bind { queue: target, .. } = &changes.dead_letter {
                service.queues().check_cmq_binding(&queue, target).await?;
            }
            let id = service.queues().change_queue(&queue, changes.clone(), labels.to_vec()).await?;
            Outcome::QueueChanged(id, Box::new(changes))
        }
        Call::UnbindDeadLetterQueue { queue } => {
            let unbind = AttributesPatch { dead_letter: DeadLetterChange::Unbind, ..Default::default() };
            service.queues().change_queue(&queue, unbind, Vec::new()).await?;
            Outcome::Done
        }
        Call::ListDeadLetterSourceQueues { queue, page: Page { search, offset, limit } } => {
            Outcome::Queues(service.queues().list_sources(&queue, &search, offset, limit).await?)
        }
        Call::ClearQueue { queue } => {
            service.queues().purge_queue(&queue).await?;
            Outcome::Done
        }
        Call::RewindQueue { queue, start } => {
            service.queues().rewind_queue(&queue, start).await?;
            Outcome::Done
        }
        Call::QueryQueueRoute { queue } => {
            service.queues().find(&queue).await?;
            return Err(Error::no_route());
        }
        Call::DeleteQueue { queue } => {
            service.queues().delete_queue(&queue, IfInUse::Refuse).await?;
            Outcome::Done
        }
        Call::SendMessage { queue, messages } => {
            let sent = service.queues().send(&queue, messages).await;
            let ids = sent.map_err(|refusal| queue_error(service, &queue, refusal))?;
            Outcome::Sent(ids.into_iter().next().ok_or(Error::INTERNAL)?)
        }
        Call::BatchSendMessage { queue, messages } => {
            let sent = service.queues().send(&queue, messages).await;
            Outcome::SentBatch(sent.map_err(|refusal| queue_error(service, &queue, refusal))?)
        }
        Call::ReceiveMessage { queue, wait } => {
            let message = receive(service, &queue, 1, wait, share).await?.into_iter().next();
            Outcome::Received(message.ok_or(Error::NO_MESSAGE)?)
        }
        Call::BatchReceiveMessage { queue, max, wait } => {
            Outcome::ReceivedBatch(receive(service, &queue, max, wait, share).await?)
        }
        Call::DeleteMessage { queue, handle } => {
            service
                .queues()
                .delete(&queue, &[&handle], StaleHandle::Refuse)
                .await?
                .into_iter()
                .next()
                .ok_or(Error::INTERNAL)??;
            Outcome::Done
        }
        Call::BatchDeleteMessage { queue, handles } => delete_batch(service, &queue, handles).await?,
        // Boxed, so that a long poll does not hold the memory of this future.
        Call::Topic(call) => Box::pin(call.execute(labels, service)).await?,
    })
}

/// The queue, if the caller may not change it and only repeats what it has, as programs do at their start.
async fn declared_like(
    service: &Service,
    queue: &str,
    changes: &AttributesPatch,
    labels: &[LabelChange],
) -> Result<Option<QueueId>, ServiceError> {
    let service = service.needing(Right::View);
    if service.queues().may_change(&*service.queues().find_latest(queue).await?) {
        return Ok(None);
    }
    let queue = service.queues().describe_queue(queue).await?;
    let (mut attributes, present_rule) =
        (queue.attributes.clone(), queue.attributes.dead_letter.map(|policy| policy.rule));
    changes.apply(&mut attributes);
    let keeps_policy = match &changes.dead_letter {
        DeadLetterChange::Keep => true,
        DeadLetterChange::Unbind => present_rule.is_none(),
        DeadLetterChange::Bind { queue: target, rule } => {
            queue.dead_letter_queue.as_deref().zip(present_rule)
                == Some((&*service.queues().stored_queue_name(target), *rule))
        }
    };
    let keeps_labels = queue.labels.with(labels) == queue.labels;
    Ok((keeps_policy && keeps_labels && attributes == queue.attributes).then_some(queue.id))
}

fn queue_error(service: &Service, queue: &str, refusal: ServiceError) -> Error {
    Error::of_lookup(refusal, || service.queues().suggest_queues(queue))
}

async fn receive(
    service: &Service,
    queue: &str,
    max: usize,
    wait: Option<Duration>,
    share: &mut AnswerShare,
) -> Result<Vec<ReceivedMessage>, Error> {
    let received = service.queues().receive(queue, max, wait, None, share).await;
    let messages = received.map_err(|refusal| queue_error(service, queue, refusal))?;
    if messages.is_empty() { Err(Error::NO_MESSAGE) } else { Ok(messages) }
}

async fn delete_batch(service: &Service, queue: &str, handles: Vec<String>) -> Result<Outcome, Error> {
    let borrowed: Vec<&str> = handles.iter().map(String::as_str).collect();
    let outcomes = service.queues().delete(queue, &borrowed, StaleHandle::Refuse).await?;
    let asked = handles.len();
    if outcomes.len() != asked {
        return Err(Error::INTERNAL);
    }
    let failures: Vec<(String, Error)> = handles
        .into_iter()
        .zip(outcomes)
        .filter_map(|(handle, outcome)| outcome.err().map(|refusal| (handle, refusal.into())))
        .collect();
    Ok(match failures.len() {
        0 => Outcome::Done,
        failed if failed == asked => {
            // Clients repeat a call by its own code, and not by those in its list.
            let errors =
                failures.iter().map(|(_, error)| error).filter(|error| error.code == Error::INTERNAL.code);
            // Any other error would say that nothing was done.
            if let Some(error) = errors.min_by_key(|error| **error != ServiceError::Unknown.into()) {
                return Err(error.clone());
            }
            Outcome::NotDeleted { error: Error::DELETE_FAILED, failures }
        }
        _ => Outcome::NotDeleted { error: Error::DELETE_PARTLY_FAILED, failures },
    })
}
