//! The Secret with all that a program needs to use a queue or a topic. It is created once that is on its broker: pods that name a Secret
//! wait for it, and so for the queue or topic.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::mem::discriminant;
use std::time::Duration;

use cmq_crds::broker::Broker;
use cmq_crds::queue::BindingCredentials;
use cmq_crds::queue::status::Binding;
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Resource, ResourceExt};
use serde_json::json;
use tokio::time::Instant;

use crate::apply::{self, ApplyError};
use crate::condition::{ConditionType, Finding, State};
use crate::context::Context;
use crate::pki::store::{self, Wanted};
use crate::reason::Reason;
use crate::verdict::{Kind, Verdict};
use crate::wakes::Key;
use crate::{common_metadata, retry};
pub(crate) use content::{Destination, Target, address, queue_url};
use credentials::{AWAITS_KEY, Credentials};
pub(crate) use memory::Memory;
use memory::{Check, OFFER_AGE_MAX};
use offer::Offer;

mod content;
mod credentials;
mod memory;
mod notice;
mod offer;

/// Age at most of an [`Offer`] for an object that has changed. Its reconcile begins later than that, so whoever changes the keys and then
/// annotates the object gets the new ones.
const FRESH: Duration = Duration::from_millis(200);

/// A kind whose objects have a binding Secret.
pub(crate) trait Bindable: Resource<DynamicType = ()> + Sized {
    /// Ends the default name of the Secret. No Secret of a Broker ends so.
    const SUFFIX: &str;

    /// `spec.bindingSecretName`.
    fn given_name(&self) -> Option<&String>;

    fn default_name(&self) -> String {
        format!("{}{}", self.name_any(), Self::SUFFIX)
    }

    fn secret_name(&self) -> String {
        self.given_name().cloned().unwrap_or_else(|| self.default_name())
    }

    fn credentials(&self) -> Option<BindingCredentials>;

    /// `status.binding`.
    fn recorded(&self) -> Option<&Binding>;

    /// Writes `status.binding`, and leaves the rest of the status as it is.
    fn record(&self, context: &Context, binding: Binding) -> impl Future<Output = kube::Result<()>> + Send;
}

/// How the Secret stands.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Standing {
    /// Its name, if the operator has made it, or is about to.
    pub name: Option<String>,
    /// Whether the spec names one that is not there.
    pub missing: bool,
    /// What is wrong with it.
    pub trouble: Option<Verdict>,
    /// When to try again, after trouble that the status does not show.
    pub retry: Option<Duration>,
}

impl Standing {
    /// As the status has it.
    pub(crate) fn noted(object: &impl Bindable) -> Self {
        let name = object.recorded().map(|binding| binding.name.clone());
        Self { missing: object.given_name().is_some() && name.is_none(), name, ..Self::default() }
    }

    /// Shortens the wait for the next reconcile to what the Secret needs.
    pub(crate) fn sooner(&self, wait: Duration) -> Duration {
        self.retry.map_or(wait, |retry| retry.min(wait))
    }

    /// Adds this to the findings of its object, which begin with `Ready`. While a program waits for the Secret, the object is not ready.
    pub(crate) fn amend(&self, kind: Kind, findings: &mut Vec<Finding>) {
        let Self { missing, trouble, .. } = self;
        let ready = &mut findings[0];
        if *missing && ready.state == State::True {
            ready.state = State::False;
        }
        let Some(trouble) = trouble.as_ref().filter(|_| kind == Kind::Settled) else { return };
        let message = trouble.message();
        // What is wrong with the Broker says more than what a Secret lacks that is there.
        if *missing || ready.reason == Reason::Declared {
            *ready = Finding::new(ConditionType::Ready, ready.state, trouble.reason, message.clone());
        }
        findings.extend(
            trouble.progress().map(|condition| Finding::new(condition, State::True, trouble.reason, message)),
        );
    }
}

/// Makes the Secret what it should be, and deletes one of a former name. Without a target, the Secret stays as it is.
///
/// While nothing changes, this reads the Secret once in [`retry::SETTLED`], to find out whether somebody has deleted or edited it.
///
/// # Errors
/// When the API server fails over a Secret that the spec names, or has named.
pub(crate) async fn keep(
    context: &Context,
    object: &impl Bindable,
    target: Option<Target<'_>>,
) -> kube::Result<Standing> {
    let (mut noted, is_named) = (Standing::noted(object), object.given_name().is_some());
    if let Some(old) = noted.name.take_if(|old| *old != object.secret_name()) {
        apply::remove(&secrets(context, object), object, &old).await?;
        noted.missing = is_named;
    }
    let Some(target) = target else { return Ok(noted) };
    let uid = object.uid().unwrap_or_default();
    let last = context.bindings.last_check(&uid);
    let mut check = Check {
        at: Instant::now(),
        object: fingerprint(object),
        inputs: None,
        standing: noted,
        notice: last.as_ref().map(|last| last.notice).unwrap_or_default(),
    };
    match refresh(context, object, &target, last, &mut check).await {
        Err(error) if !is_named => check.standing.trouble = Some(error.into()),
        refreshed => refreshed?,
    }
    let mut standing = check.standing.clone();
    if !is_named {
        let retry = check.notice.give(context, object, standing.trouble.as_ref()).await;
        standing = Standing { name: standing.name, retry, ..Standing::default() };
    }
    context.bindings.note_check(uid, check);
    Ok(standing)
}

/// Gives the Secret to a successor that wants one of the same name, so that it is never missing for a pod that starts.
pub(crate) async fn hand_over<K: Bindable>(context: &Context, object: &K, successor: &K) -> kube::Result<()> {
    let (secrets, name) = (secrets(context, object), successor.secret_name());
    let Some(secret) = apply::metadata(&secrets, &name).await? else { return Ok(()) };
    let Ok(uid) = apply::owned(&secret.metadata, "Secret", &apply::owner_reference(object)) else {
        return Ok(());
    };
    let metadata = json!({ "uid": uid, "ownerReferences": [apply::owner_reference(successor)] });
    apply::merge(&secrets, &name, json!({ "metadata": metadata })).await
}

/// The CA certificates by which clients know a Broker; `None` without TLS, or with a public CA.
pub(crate) async fn authorities(context: &Context, broker: &Broker) -> Result<Option<String>, Verdict> {
    context.bindings.offer(context, broker, OFFER_AGE_MAX).await?.authorities.clone()
}

/// Completes `check`: from the last one if that still holds, and else by reading the Secret, and writing it if it differs.
async fn refresh(
    context: &Context,
    object: &impl Bindable,
    target: &Target<'_>,
    last: Option<Check>,
    check: &mut Check,
) -> kube::Result<()> {
    // A deletion in the foreground takes the Secret from consumers that have yet to empty the queue.
    let last = last.filter(|last| last.object == check.object && object.meta().deletion_timestamp.is_none());
    let age_max = match last.as_ref().map(|last| &last.standing.trouble) {
        None => FRESH,
        Some(Some(trouble)) if trouble.kind != Kind::Settled => retry::WAITING,
        Some(_) => OFFER_AGE_MAX,
    };
    let offer = context.bindings.offer(context, target.broker, age_max).await?;
    let (mut hasher, common) = (DefaultHasher::new(), common_metadata::of(&target.broker.spec));
    let namespace = Key::of(object).namespace;
    offer.hash_for(&namespace, &mut hasher);
    (target.entries(None, None), common.labels, common.annotations).hash(&mut hasher);
    let inputs = Some(hasher.finish());
    match last {
        Some(last) if last.inputs == inputs && last.at.elapsed() < retry::SETTLED => *check = last,
        _ => {
            // No watch tells it of a new Topic, of a label on a namespace, or of a deleted key.
            if offer.owes_key(&namespace) {
                context.wake_broker(offer.broker.clone());
            }
            let is_done = write(context, object, target, &offer, &mut check.standing).await?;
            check.inputs = inputs.filter(|_| is_done);
        }
    }
    Ok(())
}

/// Writes the Secret if it is not as it should be, and updates `standing`. Says whether all was done that the offer allows.
async fn write(
    context: &Context,
    object: &impl Bindable,
    target: &Target<'_>,
    offer: &Offer,
    standing: &mut Standing,
) -> kube::Result<bool> {
    let (secrets, name) = (secrets(context, object), object.secret_name());
    let existing = match store::get(&secrets, object, &name).await {
        Ok(existing) => existing,
        Err(error) => {
            let trouble = match error {
                ApplyError::Api(error) => return Err(error),
                ApplyError::Leaving { .. } => Verdict::waiting(Reason::BindingPending, error.to_string()),
                ApplyError::NotOurs { .. } => {
                    let detail =
                        format!("{error}; it is not touched, and spec.bindingSecretName can name another");
                    Verdict::user_error(Reason::NameConflict, detail)
                }
            };
            *standing = Standing { missing: true, trouble: Some(trouble), ..Standing::default() };
            return Ok(false);
        }
    };
    // Before the Secret is there: when the name changes, nothing else tells which Secret goes. The first default name needs no record,
    // which saves a write for each object, because a status without a name stands for it.
    if standing.name.is_none() && (object.given_name().is_some() || object.recorded().is_some()) {
        if object.recorded().is_none() && name != object.default_name() {
            apply::remove(&secrets, object, &object.default_name()).await?;
        }
        object.record(context, Binding { name: name.clone() }).await?;
        standing.name = Some(name.clone());
    }
    let (mut is_there, mut is_done) = (existing.is_some(), true);
    standing.trouble = match wanted(object, target, offer, existing.as_ref()) {
        Err(verdict) => Some(verdict),
        Ok((wanted, lack)) => {
            match store::write(&secrets, object, target.broker, existing.as_ref(), wanted).await {
                Ok(()) => {
                    is_there = true;
                    lack
                }
                Err(error) => {
                    is_done = false;
                    Some(Verdict::of_refusal(&error).ok_or(error)?)
                }
            }
        }
    };
    standing.missing = !is_there;
    if is_there {
        standing.name = Some(name);
    }
    Ok(is_done)
}

/// The Secret as it should be, and what it lacks; or why it is not to be written. Pure.
fn wanted(
    object: &impl Bindable,
    target: &Target<'_>,
    offer: &Offer,
    existing: Option<&Secret>,
) -> Result<(Wanted, Option<Verdict>), Verdict> {
    let (namespace, held) = (Key::of(object).namespace, existing.map(Credentials::of));
    let (credentials, lack) = credentials::choose(offer, &namespace, object.credentials(), held)?;
    let authorities = offer.authorities.clone()?;
    let data = match &credentials {
        Credentials::Key(key) => target.entries(Some(key), authorities),
        Credentials::Token | Credentials::StandIn => target.token_entries(authorities),
        Credentials::Nothing => target.entries(None, authorities),
    };
    let awaits_key = matches!(credentials, Credentials::StandIn).then(|| "true".to_owned());
    let annotations = BTreeMap::from([(AWAITS_KEY.to_owned(), awaits_key)]);
    Ok((Wanted { name: object.secret_name(), kind: target.secret_type(), data, annotations }, lack))
}

/// Changes with all that a user can write of an object.
fn fingerprint(object: &impl Bindable) -> u64 {
    let mut hasher = DefaultHasher::new();
    (object.meta().generation, object.labels(), object.annotations()).hash(&mut hasher);
    // The spec in force may be older than the generation.
    (object.given_name(), object.credentials().as_ref().map(discriminant)).hash(&mut hasher);
    hasher.finish()
}

fn secrets(context: &Context, object: &impl Bindable) -> Api<Secret> {
    context.api(&object.namespace().unwrap_or_default())
}
