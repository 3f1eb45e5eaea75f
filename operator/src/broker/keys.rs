//! The access keys that the operator generates for a Broker that names no credential: one for each admitted namespace.
//!
//! People edit that Secret too, to rotate or delete a key. So the operator only appends to it.

use std::collections::{BTreeMap, BTreeSet};

use cmq_admin::access::KeyEntry;
use cmq_crds::broker::{Broker, BrokerSpec};
use cmq_crds::reference::SecretKeyRef;
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use super::kept;
use crate::apply::{self, ApplyError};
use crate::context::Context;
use crate::namespaces::is_admitted;
use crate::pki::store::{self, Wanted};
use crate::wakes::Key;
use crate::{labels, names};

/// The entry of the Secret that has the keys.
const FILE: &str = "keys.yaml";
/// The CMQ protocol refuses every other `SecretId`.
const ID_PREFIX: &str = "AKID";
/// Random bytes in the id of a key. A key that replaces a leaked one must not have its id.
const ID_BYTES: usize = 4;
/// Random bytes in the secret of a key, which then has the 40 characters that those of AWS have.
const SECRET_BYTES: usize = 20;

/// Where the access keys of a Broker are. An open one has them too, so that programs can get theirs before the port closes.
/// `None`: it takes only tokens.
pub(crate) fn source(broker: &Broker) -> Option<SecretKeyRef> {
    source_of(&broker.name_any(), &broker.spec)
}

/// The access keys that the pods of a spec check.
pub(super) fn checked(broker: &str, spec: &BrokerSpec) -> Option<SecretKeyRef> {
    source_of(broker, spec).filter(|_| !spec.is_anonymous())
}

fn source_of(broker: &str, spec: &BrokerSpec) -> Option<SecretKeyRef> {
    if spec.names_credentials() { spec.access_keys().cloned() } else { Some(generated(broker)) }
}

fn generated(broker: &str) -> SecretKeyRef {
    SecretKeyRef { name: names::keys_secret(broker), key: FILE.into() }
}

/// Whether [`source`] is the Secret that the operator creates. `keysSecretRef` may name it.
pub(crate) fn is_generated(broker: &Broker) -> bool {
    source(broker) == Some(generated(&broker.name_any()))
}

/// Whether the operator appends the missing keys to this Secret. It leaves one alone that a user has created.
pub(crate) fn appends_to(broker: &Broker, secret: &Secret) -> bool {
    is_generated(broker)
        && secret.name_any() == names::keys_secret(&broker.name_any())
        && apply::owned(&secret.metadata, "Secret", &apply::owner_reference(broker)).is_ok()
}

/// Whether a Secret only has the name of the generated one. Nobody has said that its keys are for this Broker.
pub(crate) fn is_foreign(broker: &Broker, secret: &Secret) -> bool {
    !broker.spec.names_credentials()
        && secret.name_any() == names::keys_secret(&broker.name_any())
        && !appends_to(broker, secret)
}

/// Whether a key reaches the queues of a namespace, and is for that namespace to know. None that reaches the queues of others leaves
/// `home`, the namespace of the Broker.
pub(crate) fn fits(entry: &KeyEntry, namespace: &str, home: &str) -> bool {
    // Whoever may create a Queue or Topic must not get the grants of an identity by that.
    if entry.service_account.is_some() || entry.inbox {
        return false;
    }
    match &entry.key.namespaces {
        None => namespace == home,
        Some(reached) if namespace == home => reached.iter().any(|name| name == namespace),
        Some(reached) => *reached == [namespace],
    }
}

/// Creates the Secret, or appends a key for each admitted namespace that has none.
pub(super) async fn ensure(context: &Context, broker: &Broker) -> Result<(), ApplyError> {
    if !is_generated(broker) {
        return Ok(());
    }
    let at = Key::of(broker);
    let (secrets, name) = (context.api::<Secret>(&at.namespace), names::keys_secret(&at.name));
    let existing = match own_secret(&secrets, broker, &name).await {
        Err(ApplyError::NotOurs { .. }) if broker.spec.names_credentials() => return Ok(()),
        found => found?,
    };
    // The pods and the bindings report a file that they cannot read, and a person has to correct it.
    let Some(mut data) = existing.as_ref().map_or_else(|| Some(BTreeMap::new()), texts) else {
        return Ok(());
    };
    let file = data.entry(FILE.into()).or_default();
    let Some(entries) = entries(file) else { return Ok(()) };
    let lacking = lacking(context, broker, &entries).await;
    if !lacking.is_empty() {
        let new = Vec::from_iter(lacking.iter().map(|namespace| new_key(namespace, &at.namespace)));
        *file = appended(file, &entries, &new);
    }
    let wanted = Wanted { name, kind: "Opaque", data, annotations: BTreeMap::new() };
    store::write(&secrets, broker, broker, existing.as_ref(), wanted).await?;
    if !lacking.is_empty() {
        tracing::info!(broker = %at, keys = lacking.len(), "generated access keys");
        wake_bindings(context, &at, &lacking);
    }
    Ok(())
}

/// The Secret, if it exists. One that a former Broker of this name has left is adopted, so that running programs keep their keys.
async fn own_secret(
    secrets: &Api<Secret>,
    broker: &Broker,
    name: &str,
) -> Result<Option<Secret>, ApplyError> {
    let error = match store::get(secrets, broker, name).await {
        Err(error @ ApplyError::NotOurs { .. }) => error,
        result => return result,
    };
    let Some(found) = secrets.get_opt(name).await? else { return Ok(None) };
    let has_label = |(key, value): (&String, &String)| found.labels().get(key) == Some(value);
    // A restore of objects drops the owners. Under `keysSecretRef`, a person may have removed them to keep the Secret.
    let is_restored = !broker.spec.names_credentials()
        && found.owner_references().is_empty()
        && labels::of_children(&broker.name_any()).iter().all(has_label);
    if !is_restored && !kept::is_left_to_claims(&found, &broker.name_any()) {
        return Err(error);
    }
    let owners = [apply::owner_reference(broker)];
    let metadata = json!({ "resourceVersion": found.resource_version(), "ownerReferences": owners });
    apply::merge(secrets, name, json!({ "metadata": metadata })).await?;
    store::get(secrets, broker, name).await
}

/// The admitted namespaces that no key fits. A selector may match thousands, so only those with an object on the Broker count.
async fn lacking(context: &Context, broker: &Broker, entries: &[KeyEntry]) -> BTreeSet<String> {
    let at = Key::of(broker);
    let mut candidates = context.namespaces_on(&at);
    candidates.insert(at.namespace.to_string());
    candidates.extend(broker.spec.allowed_namespaces.iter().flat_map(|allowed| allowed.names.clone()));
    let mut lacking = BTreeSet::new();
    for namespace in candidates {
        // The objects of a namespace whose labels cannot be read report that, and it holds up no other.
        if !entries.iter().any(|entry| fits(entry, &namespace, &at.namespace))
            && is_admitted(&context.client, broker, &namespace).await.unwrap_or(false)
        {
            lacking.insert(namespace);
        }
    }
    lacking
}

/// Secrets are not watched.
fn wake_bindings(context: &Context, broker: &Key, namespaces: &BTreeSet<String>) {
    context.bindings.forget(broker);
    let is_concerned = |object: &Key| namespaces.contains(&*object.namespace);
    let queues = context.neighbours.on_broker(broker).into_iter().map(|(queue, _)| queue);
    queues.filter(is_concerned).for_each(|queue| context.wake_queue(queue));
    crate::topics::wake_topics(context, broker, is_concerned);
}

fn texts(secret: &Secret) -> Option<BTreeMap<String, String>> {
    let all = secret.data.iter().flatten();
    all.map(|(name, bytes)| Some((name.clone(), String::from_utf8(bytes.0.clone()).ok()?))).collect()
}

/// The entries of a file, which may have none.
fn entries(file: &str) -> Option<Vec<KeyEntry>> {
    serde_saphyr::from_str::<Option<_>>(file).ok().map(Option::unwrap_or_default)
}

/// Only a key without `namespaces` reaches the queues that SDKs create, so `home` gets such a key.
fn new_key(namespace: &str, home: &str) -> Value {
    let id = format!("{ID_PREFIX}{namespace}-{}", random_hex(ID_BYTES));
    let mut key = json!({ "id": id, "secret": random_hex(SECRET_BYTES) });
    if namespace != home {
        key["namespaces"] = json!([namespace]);
    }
    key
}

/// A file with its `old` entries and further keys. Each is one line, so that deleting a line never widens a key.
fn appended(file: &str, old: &[KeyEntry], new: &[Value]) -> String {
    let lines = |keys: &[Value]| String::from_iter(keys.iter().map(|key| format!("- {key}\n")));
    let line_break = if file.is_empty() || file.ends_with('\n') { "" } else { "\n" };
    let longer = format!("{file}{line_break}{}", lines(new));
    if entries(&longer).is_some_and(|all| all.len() == old.len() + new.len()) {
        return longer;
    }
    // No line can follow a list in brackets, or an indented one.
    let mut all: Vec<Value> = serde_saphyr::from_str(file).unwrap_or_default();
    for (written, entry) in all.iter_mut().zip(old) {
        // Without quotes, `007` would come back as another number.
        (written["id"], written["secret"]) = (json!(entry.key.id), json!(entry.key.secret));
    }
    lines(&all) + &lines(new)
}

/// So many random bytes, as hexadecimal digits.
pub(crate) fn random_hex(bytes: usize) -> String {
    let mut bytes = vec![0; bytes];
    let random = crate::pki::crypto_provider().secure_random;
    random.fill(&mut bytes).expect("the system has a source of random bytes");
    base16ct::lower::encode_string(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::access::access_keys;

    #[test]
    fn a_key_is_appended_to_a_list_in_any_style() {
        for (file, secrets) in [
            ("", ""),
            ("[]", ""),
            ("# all revoked\n", ""),
            ("- id: a\n  secret: b", "b"),
            ("  - {id: a, secret: b}\n", "b"),
            (r#"[{id: a, secret: 007}, {"id": "c", "secret": "d", "inbox": true}]"#, "007 d"),
        ] {
            let old = entries(file).unwrap();
            let longer = appended(file, &old, &[new_key("123", "shop")]);
            let mut all = access_keys(longer.as_bytes()).unwrap();
            assert_eq!(all.pop().unwrap().key.namespaces.unwrap(), ["123"], "{longer}");
            assert_eq!(Vec::from_iter(all.iter().map(|entry| &*entry.key.secret)).join(" "), secrets);
            assert!(all.iter().zip(&old).all(|(now, before)| now.inbox == before.inbox), "{longer}");
        }
    }

    #[test]
    fn cmq_clients_can_use_a_key() {
        assert!(new_key("bank", "shop")["id"].as_str().unwrap().starts_with("AKIDbank-"));
    }

    #[test]
    fn comments_stay() {
        let file = "# for the webhook\n- {id: a, secret: b} # until March\n";
        assert!(appended(file, &entries(file).unwrap(), &[new_key("bank", "shop")]).starts_with(file));
    }

    #[test]
    fn no_key_that_reaches_others_leaves_the_namespace_of_the_broker() {
        for (fields, fits_home, fits_team) in [
            ("", true, false),
            ("namespaces: [bank]", false, true),
            ("namespaces: [bank, shop]", true, false),
            ("namespaces: [bank], inbox: true", false, false),
            ("serviceAccount: bank/web", false, false),
        ] {
            let entry = &entries(&format!("- {{id: a, secret: b, {fields}}}")).unwrap()[0];
            assert_eq!(
                ["shop", "bank"].map(|it| fits(entry, it, "shop")),
                [fits_home, fits_team],
                "{fields}"
            );
        }
    }
}
