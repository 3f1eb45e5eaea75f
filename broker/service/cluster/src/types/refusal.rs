//! What a refusal of the catalogue means to a caller.

use cmq_engine::catalogue::CatalogueRefusal;

use crate::Waits;
use crate::types::ServiceError;

/// The error for a refused command about the queue `name`. `target` is its dead-letter queue, or the destination of its redrive.
pub fn catalogue_error(
    refusal: CatalogueRefusal,
    name: String,
    target: String,
    waits: Waits,
) -> ServiceError {
    match refusal {
        CatalogueRefusal::NameTaken => ServiceError::QueueExists(name),
        CatalogueRefusal::TooManyQueues => ServiceError::TooManyQueues(cmq_engine::limits::QUEUES_MAX),
        CatalogueRefusal::Missing => ServiceError::QueueMissing(name),
        CatalogueRefusal::RecreatedTooSoon => ServiceError::RecreatedTooSoon(name),
        CatalogueRefusal::KindIsFixed => ServiceError::KindIsFixed(name),
        CatalogueRefusal::RewindAboveRetention => ServiceError::RewindAboveRetention(name),
        CatalogueRefusal::TimeToLiveNotBelowRetention => ServiceError::TimeToLiveNotBelowRetention(name),
        CatalogueRefusal::DelayTooLong(error) => ServiceError::DelayTooLong(error),
        CatalogueRefusal::LabelsTooLarge => ServiceError::LabelsTooLarge(name),
        CatalogueRefusal::Declared(owner) => ServiceError::Declared(name, owner.to_string()),
        CatalogueRefusal::InUseAsDeadLetterQueue => ServiceError::InUseAsDeadLetterQueue(name),
        CatalogueRefusal::DeadLetterQueueMissing => ServiceError::DeadLetterQueueMissing(target),
        CatalogueRefusal::DeadLetterNesting => ServiceError::DeadLetterNesting(target),
        CatalogueRefusal::DeadLetterTooManySources => ServiceError::DeadLetterTooManySources(target),
        CatalogueRefusal::DeadLetterKind => ServiceError::DeadLetterKind(target),
        CatalogueRefusal::PurgedTooSoon => ServiceError::PurgedTooSoon(name, waits.purge.as_secs()),
        CatalogueRefusal::RewindOff => ServiceError::RewindOff(name),
        CatalogueRefusal::RewindTime { earliest_ms } => {
            ServiceError::RewindTime { earliest: earliest_ms / 1_000 }
        }
        CatalogueRefusal::RedriveTargetMissing => ServiceError::RedriveTargetMissing(target),
        CatalogueRefusal::RedriveKind => ServiceError::RedriveKind(target),
        CatalogueRefusal::RedriveOfSource => ServiceError::RedriveOfSource(name),
        CatalogueRefusal::RewindFifo => ServiceError::RewindFifo(name),
        CatalogueRefusal::Topic(_) => ServiceError::internal("a queue command got the refusal of a topic"),
        CatalogueRefusal::MembersWrong => ServiceError::MembersWrong,
        CatalogueRefusal::NoMemberStays => ServiceError::NoMemberStays,
        CatalogueRefusal::NoMajorityStays => ServiceError::NoMajorityStays,
        CatalogueRefusal::Changed => ServiceError::QueueChanged(name),
    }
}
