//! Makes a renamed object the owner of the topic or subscription that its predecessor declared.

use cmq_engine::catalogue::{ObjectRef, TopicPut};

use crate::entry::Draft;
use crate::manage::{CONTENDED, Commit};
use crate::{TopicCore, TopicError};

/// Makes `to` the owner of the topic that `from` declares. False: `from` declares none.
pub async fn topic(core: &TopicCore, from: &ObjectRef, to: ObjectRef) -> Result<bool, TopicError> {
    let owned = transferable(from, &to, |owner| core.index.topic_declared_by(owner))?;
    let Some(old) = owned else { return Ok(false) };
    put(core, Draft { owner: Some(to), ..old.draft() }.into_put(&old.name, Some(&old))).await
}

/// Makes `to` the owner of the subscription that `from` declares. False: `from` declares none.
pub async fn subscription(core: &TopicCore, from: &ObjectRef, to: ObjectRef) -> Result<bool, TopicError> {
    let owned = transferable(from, &to, |owner| core.index.subscription_declared_by(owner))?;
    let Some(old) = owned else { return Ok(false) };
    let topic = core.index.topic_of(&old).ok_or(CONTENDED)?;
    put(core, Draft { owner: Some(to), ..old.draft() }.into_put(&topic, &old.name, Some(&old))).await
}

async fn put(core: &TopicCore, entry: TopicPut) -> Result<bool, TopicError> {
    match core.put_entry(entry).await? {
        Commit::Done => Ok(true),
        Commit::Conflict => Err(CONTENDED),
    }
}

/// What `from` owns, if `to` is free to own it.
pub fn transferable<T>(
    from: &ObjectRef,
    to: &ObjectRef,
    owned_by: impl Fn(&ObjectRef) -> Option<T>,
) -> Result<Option<T>, TopicError> {
    match (owned_by(from), owned_by(to)) {
        (Some(_), Some(_)) => Err(TopicError::Invalid(format!(
            "{}/{} is an owner already; withdraw it first",
            to.namespace, to.name
        ))),
        (owned, _) => Ok(owned),
    }
}
