//! The Secret with all that a program needs to use a queue or a topic. It is created once that is on its broker: pods that name a Secret
//! wait for it, and so for the queue or topic.

use std::collections::BTreeMap;

use cmq_admin::AccessKey;
use cmq_admin::access::KeyEntry;
use cmq_crds::current::Broker;
use cmq_crds::queue::BindingCredentials;
use cmq_crds::queue::status::Binding;
use cmq_crds::reference::SecretKeyRef;
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Resource, ResourceExt};
use serde_json::json;

use crate::apply::{self, ApplyError};
use crate::broker::access::access_keys;
use crate::broker::served::{self, ClientSecrets};
use crate::condition::{AnyFinding, ConditionType, State};
use crate::context::Context;
use crate::names;
use crate::pki::identity::text;
use crate::pki::store::{self, Wanted};
use crate::reason::Reason;
use crate::verdict::{ChildError, Kind, Verdict};
use crate::wakes::Key;
pub(crate) use content::{Destination, Target, address};

mod content;

/// Bytes of the authorities at most. `envFrom` makes a variable of them too, and no process starts with one of 128 KiB.
const AUTHORITIES_BYTES_MAX: usize = 64 << 10;

/// A kind whose objects can ask for a binding Secret.
pub(crate) trait Bindable: Resource<DynamicType = ()> {
    fn secret_name(&self) -> Option<&String>;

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
    /// Whether one is wanted and not there.
    pub missing: bool,
    /// What is wrong with it.
    pub trouble: Option<Verdict>,
}

impl Standing {
    /// As the status has it.
    pub(crate) fn noted(object: &impl Bindable) -> Self {
        let name = object.recorded().map(|binding| binding.name.clone());
        Self { missing: object.secret_name().is_some() && name.is_none(), name, trouble: None }
    }

    /// Adds this to the findings of its object, which begin with `Ready`. While a program waits for the Secret, the object is not ready.
    pub(crate) fn amend(&self, kind: Kind, findings: &mut Vec<AnyFinding>) {
        let Self { missing, trouble, .. } = self;
        let ready = &mut findings[0];
        if *missing && ready.state == State::True {
            ready.state = State::False;
        }
        let Some(trouble) = trouble.as_ref().filter(|_| kind == Kind::Settled) else { return };
        let message = trouble.message();
        // What is wrong with the Broker says more than what a Secret lacks that is there.
        if *missing || ready.reason == Reason::Declared {
            *ready = AnyFinding::new(ConditionType::Ready, ready.state, trouble.reason, message.clone());
        }
        findings.extend(
            trouble
                .progress()
                .map(|condition| AnyFinding::new(condition, State::True, trouble.reason, message)),
        );
    }
}

/// Makes the Secret what it should be, and deletes the one that is no longer wanted. Without a target, one that is wanted stays as it is.
///
/// # Errors
/// When the API server fails.
pub(crate) async fn keep(
    context: &Context,
    object: &impl Bindable,
    target: Option<Target<'_>>,
) -> kube::Result<Standing> {
    let mut noted = Standing::noted(object);
    let wanted = object.secret_name();
    let secrets = context.api::<Secret>(&object.namespace().unwrap_or_default());
    if let Some(old) = noted.name.take_if(|old| Some(&*old) != wanted) {
        apply::remove(&secrets, object, &old).await?;
    }
    let (Some(name), Some(target)) = (wanted, target) else {
        return Ok(Standing { missing: wanted.is_some() && noted.name.is_none(), ..noted });
    };
    let existing = match store::get(&secrets, object, name).await {
        Ok(existing) => existing,
        Err(ApplyError::Api(error)) => return Err(error),
        Err(error @ ApplyError::Leaving { .. }) => {
            let trouble = Verdict::waiting(Reason::BindingPending, error.to_string());
            return Ok(Standing { name: None, missing: true, trouble: Some(trouble) });
        }
        Err(error @ ApplyError::NotOurs { .. }) => {
            let trouble = Verdict::user_error(Reason::NameConflict, format!("{error}; it is not touched"));
            return Ok(Standing { name: None, missing: true, trouble: Some(trouble) });
        }
    };
    if noted.name.as_ref() != Some(name) {
        // Before it is there: when the field goes, nothing else tells which Secret goes with it.
        object.record(context, Binding { name: name.clone() }).await?;
    }
    let (missing, trouble) = match write(context, object, &target, &secrets, existing.as_ref(), name).await {
        Ok(trouble) => (false, trouble),
        Err(ChildError::Verdict(verdict)) => (existing.is_none(), Some(verdict)),
        Err(ChildError::Api(error)) => return Err(error),
    };
    Ok(Standing { name: Some(name.clone()), missing, trouble })
}

/// Gives the Secret to a successor that wants one of the same name, so that it is never missing for a pod that starts.
pub(crate) async fn hand_over<K: Bindable>(context: &Context, object: &K, successor: &K) -> kube::Result<()> {
    let Some(name) = successor.secret_name() else { return Ok(()) };
    let secrets = context.api::<Secret>(&object.namespace().unwrap_or_default());
    let Some(secret) = apply::metadata(&secrets, name).await? else { return Ok(()) };
    let Ok(uid) = apply::owned(&secret.metadata, "Secret", &apply::owner_reference(object)) else {
        return Ok(());
    };
    let metadata = json!({ "uid": uid, "ownerReferences": [apply::owner_reference(successor)] });
    apply::merge(&secrets, name, json!({ "metadata": metadata })).await
}

/// Writes the Secret, if it is not as it should be; says what it lacks.
async fn write(
    context: &Context,
    object: &impl Bindable,
    target: &Target<'_>,
    secrets: &Api<Secret>,
    existing: Option<&Secret>,
    name: &str,
) -> Result<Option<Verdict>, ChildError> {
    let broker = target.broker;
    // A change of the spec may wait for long, or be taken back. Programs have to reach the pods as they are.
    let former = served::former_secrets(context, broker).await?;
    let uses_token = credentials(object, broker, &former).map_err(ChildError::Verdict)?
        == BindingCredentials::ServiceAccount;
    let key = if uses_token { Ok(None) } else { access_key(context, object, broker, former.keys).await };
    let (key, trouble) = match (key, existing) {
        // The pods keep their keys too. Their authority may change meanwhile.
        (Err(ChildError::Verdict(verdict)), Some(existing)) => (bound_key(existing), Some(verdict)),
        (key, _) => (key?, None),
    };
    let encrypted = address(broker, &target.at).starts_with("https:");
    let authorities = if encrypted { authorities(context, broker, former.tls).await? } else { None };
    let data = if uses_token {
        target.token_entries(authorities)
    } else {
        target.entries(key.as_ref(), authorities)
    };
    let wanted =
        Wanted { name: name.to_owned(), kind: target.secret_type(), data, annotations: BTreeMap::new() };
    store::write_for(secrets, object, broker, existing, wanted).await.map_err(ChildError::of_write)?;
    if uses_token || key.is_some() || trouble.is_some() {
        return Ok(trouble);
    }
    let (at, namespace) = (Key::of(broker), object.namespace().unwrap_or_default());
    let detail = format!(
        "Secret {name} has no access key, because Broker {at} has none with namespaces: [{namespace}]"
    );
    Ok(Some(Verdict { kind: Kind::Settled, ..Verdict::waiting(Reason::BindingWithoutKey, detail) }))
}

/// How programs authenticate. The default stays with what the pods accept until a rollout has ended. Pure.
fn credentials(
    object: &impl Bindable,
    broker: &Broker,
    former: &ClientSecrets,
) -> Result<BindingCredentials, Verdict> {
    use BindingCredentials::{AccessKey, ServiceAccount};
    let takes_tokens = former.checks_tokens || broker.spec.service_accounts().is_some();
    let takes_keys = former.keys.is_some() || (!former.checks_tokens && broker.spec.access_keys().is_some());
    match object.credentials() {
        Some(ServiceAccount) if !takes_tokens => {
            let detail = format!("Broker {} does not accept ServiceAccount tokens", Key::of(broker));
            Err(Verdict::user_error(Reason::ServiceAccountsOff, detail))
        }
        Some(chosen) => Ok(chosen),
        None if takes_tokens && !takes_keys => Ok(ServiceAccount),
        None => Ok(AccessKey),
    }
}

/// The access key for programs: the first of the Broker's that fits, or any where the Broker checks none.
async fn access_key(
    context: &Context,
    object: &impl Bindable,
    broker: &Broker,
    former: Option<SecretKeyRef>,
) -> Result<Option<AccessKey>, ChildError> {
    let wanted = broker.spec.access_keys();
    let Some(SecretKeyRef { name, key }) = former.as_ref().or(wanted) else {
        let placeholder = AccessKey { id: "any".into(), secret: "any".into(), namespaces: None };
        return Ok(broker.spec.access.is_none().then_some(placeholder));
    };
    let Some(keys) = secret_of(context, broker, name).await?.and_then(|secret| secret.data?.remove(key))
    else {
        let detail = match former.as_ref().filter(|former| Some(*former) != wanted) {
            Some(_) => {
                format!("Secret {name} with the key {key} is gone, and pods still check its access keys")
            }
            None => format!("Secret {name} with the key {key} does not exist yet"),
        };
        return Err(ChildError::Verdict(Verdict::waiting(Reason::SecretMissing, detail)));
    };
    match access_keys(&keys.0) {
        Ok(keys) => {
            // A program that has a binding needs no right to create and delete.
            let fitting = keys.into_iter().filter(|key| fits(key, object, broker));
            Ok(fitting.min_by_key(|key| key.may_create).map(|entry| entry.key))
        }
        Err(problem) => {
            let detail = format!("Secret {name}: {key}: {problem}");
            Err(ChildError::Verdict(Verdict::user_error(Reason::SecretInvalid, detail)))
        }
    }
}

/// The key that a binding has now.
fn bound_key(binding: &Secret) -> Option<AccessKey> {
    Some(AccessKey {
        id: text(binding, "username").ok()?,
        secret: text(binding, "password").ok()?,
        namespaces: None,
    })
}

/// Whether a key reaches the queue, and is for its namespace to know: none leaves the Broker's namespace that reaches queues of others.
fn fits(
    KeyEntry { key, service_account, inbox, .. }: &KeyEntry,
    object: &impl Bindable,
    broker: &Broker,
) -> bool {
    // Whoever may create a Queue or Topic must not get the grants of an identity by that.
    if service_account.is_some() || *inbox {
        return false;
    }
    let own = object.namespace().unwrap_or_default();
    if broker.namespace() == object.namespace() {
        key.namespaces.as_ref().is_none_or(|namespaces| namespaces.contains(&own))
    } else {
        key.namespaces == Some(vec![own])
    }
}

/// The authorities by which clients know the Broker, whose pods have TLS, maybe longer than its spec: those of the spec's Secret, and of
/// the `former` one. Nothing for a certificate that came without its authority, as those of public ones do.
async fn authorities(
    context: &Context,
    broker: &Broker,
    former: Option<String>,
) -> Result<Option<String>, ChildError> {
    let client = broker.spec.tls.client.as_ref();
    let given = client.and_then(|client| Some(client.secret_ref.as_ref()?.name.clone()));
    let name = given.unwrap_or_else(|| names::client_tls_secret(&broker.name_any()));
    let wanted = secret_of(context, broker, &name).await?;
    let former = match former.filter(|former| *former != name) {
        Some(former) => secret_of(context, broker, &former).await?,
        None => None,
    };
    if wanted.is_none() && former.is_none() && client.is_some() {
        let detail = format!("Secret {name} does not exist yet");
        return Err(ChildError::Verdict(Verdict::waiting(Reason::CertificatesPending, detail)));
    }
    let texts = wanted.iter().chain(&former).filter_map(|secret| text(secret, "ca.crt").ok());
    let authorities = Vec::from_iter(texts.filter(|text| !text.is_empty())).join("\n");
    if authorities.len() > AUTHORITIES_BYTES_MAX {
        let detail = format!("Secret {name}: ca.crt has more than {AUTHORITIES_BYTES_MAX} bytes");
        return Err(ChildError::Verdict(Verdict::user_error(Reason::SecretInvalid, detail)));
    }
    Ok(Some(authorities).filter(|text| !text.is_empty()))
}

async fn secret_of(context: &Context, broker: &Broker, name: &str) -> kube::Result<Option<Secret>> {
    let secrets = context.api(&broker.namespace().unwrap_or_default());
    secrets.get_opt(name).await
}
