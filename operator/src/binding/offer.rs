//! What a Broker has for bindings: its keys, its tokens and its authorities. It is the same for all its Queues and Topics.

use std::hash::{Hash, Hasher};

use cmq_admin::access::{AccessKey, KeyEntry};
use cmq_crds::broker::Broker;
use cmq_crds::reference::SecretKeyRef;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;

use super::address;
use crate::broker::access::access_keys;
use crate::broker::{keys, served};
use crate::context::Context;
use crate::names;
use crate::pki::identity::text;
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::wakes::Key;

/// Bytes of the authorities at most. `envFrom` makes a variable of them too, and no process starts with one of 128 KiB.
const AUTHORITIES_BYTES_MAX: usize = 64 << 10;

/// A change of the spec may wait for long, or be taken back. Programs have to reach the pods as they are, so those decide.
pub(super) struct Offer {
    pub(super) broker: Key,
    pub(super) takes_tokens: bool,
    pub(super) takes_keys: bool,
    /// Or why they are unknown.
    pub(super) keys: Result<Vec<KeyEntry>, Verdict>,
    /// Whether the operator adds a key for a namespace that has none.
    pub(super) adds_keys: bool,
    pub(super) authorities: Result<Option<String>, Verdict>,
}

impl Offer {
    pub(super) async fn read(context: &Context, broker: &Broker) -> kube::Result<Self> {
        let (at, former) = (Key::of(broker), served::former_secrets(context, broker).await?);
        let wanted = keys::source(broker);
        let is_former = former.keys.is_some() && former.keys != wanted;
        let mut offer = Self {
            takes_tokens: former.checks_tokens || broker.spec.service_accounts().is_some(),
            takes_keys: former.keys.is_some() || (!former.checks_tokens && wanted.is_some()),
            keys: Ok(Vec::new()),
            adds_keys: false,
            authorities: Ok(None),
            broker: at,
        };
        if let Some(source) = former.keys.or(wanted) {
            let secret = secret_of(context, broker, &source.name).await?;
            let secret = secret.filter(|secret| is_former || !keys::is_foreign(broker, secret));
            offer.adds_keys = !is_former
                && secret
                    .as_ref()
                    .map_or(keys::is_generated(broker), |secret| keys::appends_to(broker, secret));
            offer.keys = offer.keys_in(secret, &source, is_former);
        }
        if address(broker, &offer.broker).starts_with("https:") {
            offer.authorities = authorities(context, broker, former.tls).await?;
        }
        Ok(offer)
    }

    /// The first key that fits a namespace.
    pub(super) fn key_for(&self, namespace: &str) -> Result<Option<&AccessKey>, Verdict> {
        let keys = self.keys.as_ref().map_err(Verdict::clone)?;
        let fitting = keys.iter().filter(|key| keys::fits(key, namespace, &self.broker.namespace));
        // A program that has a binding needs no right to create and delete.
        match fitting.min_by_key(|key| key.may_create) {
            None if self.adds_keys => Err(self.pending()),
            found => Ok(found.map(|entry| &entry.key)),
        }
    }

    /// Whether the Broker's controller has yet to generate the key of a namespace.
    pub(super) fn owes_key(&self, namespace: &str) -> bool {
        self.key_for(namespace).is_err_and(|unknown| unknown.reason == Reason::BindingPending)
    }

    /// Hashes all that matters to the bindings of one namespace.
    pub(super) fn hash_for(&self, namespace: &str, hasher: &mut impl Hasher) {
        let key = self.key_for(namespace).map(|key| key.map(|key| (&key.id, &key.secret)));
        let authorities = self.authorities.as_ref().map_err(|verdict| &verdict.detail);
        (self.takes_tokens, self.takes_keys, key.map_err(|verdict| verdict.detail), authorities).hash(hasher);
    }

    fn keys_in(
        &self,
        secret: Option<Secret>,
        SecretKeyRef { name, key }: &SecretKeyRef,
        is_former: bool,
    ) -> Result<Vec<KeyEntry>, Verdict> {
        let missing = |state| {
            Verdict::waiting(Reason::SecretMissing, format!("Secret {name} with the key {key} {state}"))
        };
        match secret.and_then(|secret| secret.data?.remove(key)) {
            Some(keys) => access_keys(&keys.0).map_err(|problem| {
                Verdict::user_error(Reason::SecretInvalid, format!("Secret {name}: {key}: {problem}"))
            }),
            None if self.adds_keys => Err(self.pending()),
            None if is_former => Err(missing("is gone, and pods still check its access keys")),
            None => Err(missing("does not exist yet")),
        }
    }

    fn pending(&self) -> Verdict {
        let detail = format!("Broker {} has no access key for this namespace yet", self.broker);
        Verdict::waiting(Reason::BindingPending, detail)
    }
}

/// The authorities by which clients know the Broker, whose pods have TLS, maybe longer than its spec: those of the spec's Secret, and of
/// the `former` one. Nothing for a certificate that came without its authority, as those of public ones do.
async fn authorities(
    context: &Context,
    broker: &Broker,
    former: Option<String>,
) -> kube::Result<Result<Option<String>, Verdict>> {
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
        return Ok(Err(Verdict::waiting(Reason::CertificatesPending, detail)));
    }
    let texts = wanted.iter().chain(&former).filter_map(|secret| text(secret, "ca.crt").ok());
    let authorities = Vec::from_iter(texts.filter(|text| !text.is_empty())).join("\n");
    if authorities.len() > AUTHORITIES_BYTES_MAX {
        let detail = format!("Secret {name}: ca.crt has more than {AUTHORITIES_BYTES_MAX} bytes");
        return Ok(Err(Verdict::user_error(Reason::SecretInvalid, detail)));
    }
    Ok(Ok(Some(authorities).filter(|text| !text.is_empty())))
}

async fn secret_of(context: &Context, broker: &Broker, name: &str) -> kube::Result<Option<Secret>> {
    context.api(&broker.namespace().unwrap_or_default()).get_opt(name).await
}
