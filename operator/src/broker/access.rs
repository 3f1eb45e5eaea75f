//! The Secrets by which pods authenticate and limit callers: the access keys, and the operator's `NAME-cmq-access`.

use std::collections::BTreeMap;

use cmq_admin::access::{
    CREATORS_FILE, ISSUER_FILE, Issuer, KeyEntry, SIGNING_KEY_BYTES, SIGNING_KEY_FILE, TOKEN_POLICY_FILE,
    TokenPolicy,
};
use cmq_crds::broker::Broker;
use cmq_crds::deadline::{Deadline, Subject};
use cmq_crds::reference::SecretKeyRef;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use serde_json::json;

use super::refusal::Refusal;
use super::render::policy::{self, DENY_FILE, PEOPLE_FILE, QUOTAS_FILE};
use super::render::{Model, people};
use super::status::Outcome;
use super::{Error, keys};
use crate::apply::ApplyError;
use crate::context::Context;
use crate::issuer::unusable_key;
use crate::names;
use crate::pki::identity::text;
use crate::pki::store::{self, Wanted};
use crate::reason::Reason;

/// The state of the issuer's public keys in the Secret.
pub(super) enum IssuerKeys {
    /// Up to date, or not needed.
    Current,
    /// The refresh failed, or found a key that brokers cannot use. Pods work with the keys that they have.
    Stale(Refusal),
    /// There are none, so no pod can start.
    Missing(Refusal),
}

/// Writes the operator's Secret. Denials, quotas and roles reach it also while the issuer is unavailable.
pub(super) async fn ensure_secret(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    outcome: &mut Outcome<'_>,
) -> Result<IssuerKeys, Error> {
    let spec = model.spec;
    let may_have_forwards = outcome.pods.iter().any(|pod| pod.is_for_teams);
    if spec.service_accounts().is_none() {
        outcome.former_issuer = None;
    }
    if !policy::needs_secret(spec) && !may_have_forwards {
        return Ok(IssuerKeys::Current);
    }
    let (secrets, name) = (context.api::<Secret>(model.namespace), names::access_secret(model.name));
    let existing = store::get(&secrets, broker, &name).await?;
    let stored = |file| text(existing.as_ref()?, file).ok();
    // Both stay when the spec drops `serviceAccounts`: pods of the previous revision need them to start.
    let mut signing_key = stored(SIGNING_KEY_FILE).filter(|key| key.len() >= SIGNING_KEY_BYTES);
    let mut issuer = stored(ISSUER_FILE).and_then(|json| serde_json::from_str::<Issuer>(&json).ok());
    let mut tokens: TokenPolicy =
        stored(TOKEN_POLICY_FILE).and_then(|json| serde_json::from_str(&json).ok()).unwrap_or_default();
    tokens.self_service = broker.spec.sharing.self_service;
    tokens.self_service_namespaces = Some(outcome.teams.iter().cloned().collect());
    let mut state = IssuerKeys::Current;
    if spec.service_accounts().is_some() {
        signing_key.get_or_insert_with(|| keys::random_hex(SIGNING_KEY_BYTES));
        state = refresh(context, model, &mut issuer, &mut tokens).await;
        outcome.former_issuer = end_of_former_issuer(&tokens);
    }
    // The last valid file stays, because a pod with `--people` does not start without one.
    let people =
        spec.sharing.people.as_ref().and_then(|it| people::file(it).ok()).or_else(|| stored(PEOPLE_FILE));
    let deny = spec.access.as_ref().map(|access| access.deny.as_slice()).unwrap_or_default();
    let mut quotas = spec.quotas.clone();
    for backlog in quotas.iter_mut().filter_map(|quota| quota.backlog.as_mut()) {
        *backlog = super::render::stateful_set::whole_size(backlog);
    }
    let files = [
        (DENY_FILE, Some(json!(deny).to_string())),
        (CREATORS_FILE, (!spec.may_create().is_empty()).then(|| json!(spec.may_create()).to_string())),
        (QUOTAS_FILE, Some(json!(quotas).to_string())),
        (PEOPLE_FILE, people),
        (TOKEN_POLICY_FILE, issuer.is_some().then(|| json!(tokens).to_string())),
        (ISSUER_FILE, issuer.map(|issuer| json!(issuer).to_string())),
        (SIGNING_KEY_FILE, signing_key),
    ];
    let data = files.into_iter().filter_map(|(file, content)| Some((file.to_owned(), content?))).collect();
    let wanted = Wanted { name, kind: "Opaque", data, annotations: BTreeMap::new() };
    store::write(&secrets, broker, broker, existing.as_ref(), wanted).await?;
    Ok(state)
}

async fn refresh(
    context: &Context,
    model: &Model<'_>,
    issuer: &mut Option<Issuer>,
    tokens: &mut TokenPolicy,
) -> IssuerKeys {
    // Each Broker has its own audience, so that its owner cannot use the tokens of its clients anywhere else.
    let audience = names::client_host(model.name, model.namespace);
    let trusted = issuer.as_ref().map(|issuer| issuer.keys.clone()).unwrap_or_default();
    let unavailable = |message: String| Refusal::waiting(Reason::IssuerUnavailable, message);
    match context.issuer.get(&context.client, audience, trusted).await {
        Ok(current) => {
            if let Some(previous) = issuer {
                tokens.follow_issuer(
                    &previous.issuer,
                    &current.issuer,
                    context.clock.now().as_second().unsigned_abs(),
                );
            }
            unusable_key(&issuer.insert(current).keys)
                .map(unavailable)
                .map_or(IssuerKeys::Current, IssuerKeys::Stale)
        }
        Err(cause) if issuer.is_some() => {
            IssuerKeys::Stale(unavailable(format!("{cause}; pods use the keys that were read before")))
        }
        Err(cause) => IssuerKeys::Missing(unavailable(cause)),
    }
}

/// It needs no person, because all tokens with the former name have expired by then.
fn end_of_former_issuer(tokens: &TokenPolicy) -> Option<Deadline> {
    let until = tokens.former_issuers.iter().map(|former| former.until).min()?;
    let time = Timestamp::from_second(until.try_into().ok()?).ok()?;
    Some(Deadline { name: Subject::FormerIssuer, time: Time(time), warning_time: None })
}

/// Generates the access keys that are missing, and says what keeps pods from starting with theirs. Trouble that does not is noted.
pub(super) async fn ensure_keys(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    notes: &mut Vec<Refusal>,
) -> Result<Option<Refusal>, Error> {
    let mut failure = match keys::ensure(context, broker).await {
        Ok(()) => None,
        Err(error @ ApplyError::NotOurs { .. }) => {
            let message =
                format!("{error}; delete it to get generated keys, or name it in access.keysSecretRef");
            Some(Refusal::waiting(Reason::NameConflict, message))
        }
        Err(error) => Some(Error::from(error).sort()?),
    };
    let mut refusal = None;
    if let Some(source) = keys::checked(model.name, model.spec) {
        let unusable = check_keys(context, model, &source).await?;
        // A key that cannot be appended takes nothing from the others.
        refusal = failure.take_if(|failure| unusable.is_some() || !failure.is_of_api()).or(unusable);
    }
    notes.extend(failure);
    Ok(refusal)
}

/// What is wrong with the access keys. A pod that runs follows good changes only: with others it keeps the keys that it had, also
/// those that were withdrawn, and one that starts ends at once.
async fn check_keys(
    context: &Context,
    model: &Model<'_>,
    SecretKeyRef { name, key }: &SecretKeyRef,
) -> Result<Option<Refusal>, Error> {
    let secrets = context.api::<Secret>(model.namespace);
    let data = secrets.get_opt(name).await?.and_then(|secret| secret.data?.remove(key));
    let Some(data) = data else {
        let message = format!("Secret {name} with the key {key} does not exist yet");
        return Ok(Some(Refusal::waiting(Reason::SecretMissing, message)));
    };
    let problem = access_keys(&data.0).err();
    Ok(problem.map(|problem| {
        let message = format!("Secret {name}: {key}: {problem}; pods that run keep the keys that they had");
        Refusal::waiting(Reason::SecretInvalid, message)
    }))
}

/// The access keys in a value of a Secret.
///
/// # Errors
/// With what is wrong, where the broker refuses the list too; never shows a secret.
pub(crate) fn access_keys(bytes: &[u8]) -> Result<Vec<KeyEntry>, String> {
    let text = str::from_utf8(bytes).map_err(|_| "not text in UTF-8".to_owned())?;
    let keys: Option<Vec<KeyEntry>> =
        serde_saphyr::from_str(text).map_err(|_| "not a list of {id, secret}, each optionally with either namespaces or serviceAccount: NAMESPACE/NAME, and with either inbox or mayCreate, which needs one namespace".to_owned())?;
    let keys = keys.ok_or("the file is empty; write [] to revoke all keys")?;
    KeyEntry::check_all(&keys).map(|()| keys)
}
