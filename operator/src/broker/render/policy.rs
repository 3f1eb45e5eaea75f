//! ServiceAccounts, the deny list, quotas, people, naming, the audit log and the pause of pushes, as flags of the broker.
//!
//! An older image would ignore environment variables, and serve everybody. With a flag that it does not know, it exits.

use cmq_crds::broker::security::Audit;
use cmq_crds::broker::sharing::Naming;
use cmq_crds::broker::{Broker, BrokerSpec};
use k8s_openapi::api::core::v1::PodSpec;

use super::pod::{CONFIG_DIR, broker_of};

/// The volume of [`crate::names::access_secret`].
pub(super) const VOLUME: &str = "cmq-policy";
pub(crate) const DENY_FILE: &str = "deny.yaml";
pub(crate) const QUOTAS_FILE: &str = "quotas.yaml";
pub(crate) const PEOPLE_FILE: &str = "people.yaml";
const NAMING_FLAG: &str = "--naming=per-namespace";
const PUSH_PAUSED_FLAG: &str = "--push-paused";

/// Empty for a spec that uses none of these features, whose pod template therefore stays the same.
pub(crate) fn flags(spec: &BrokerSpec) -> Vec<String> {
    let accounts = spec.service_accounts();
    let flags = [
        (accounts.is_some(), identity_flag()),
        (accounts.is_some_and(|accounts| accounts.allow_plain_http), "--identity-allow-plain-http".into()),
        (has_deny_file(spec), deny_flag()),
        (!spec.quotas.is_empty(), format!("--quotas={CONFIG_DIR}/{VOLUME}/{QUOTAS_FILE}")),
        (spec.audit == Some(Audit::Changes), "--audit=changes".into()),
        (spec.audit == Some(Audit::All), "--audit=all".into()),
        (spec.sharing.people.is_some(), people_flag()),
    ];
    flags.into_iter().filter_map(|(is_set, flag)| is_set.then_some(flag)).collect()
}

/// [`flags`], then those of `spec.naming` and `spec.push.paused`. These two are apart because they enter the stored hash of the pod's
/// inputs in another form.
pub(super) fn all_flags(spec: &BrokerSpec) -> impl Iterator<Item = String> {
    let is_paused = spec.push.as_ref().is_some_and(|push| push.paused);
    let is_per_namespace = spec.sharing.naming == Some(Naming::PerNamespace);
    let more = [is_per_namespace.then_some(NAMING_FLAG), is_paused.then_some(PUSH_PAUSED_FLAG)];
    flags(spec).into_iter().chain(more.into_iter().flatten().map(String::from))
}

/// Whether a pod holds back the messages of all HTTP subscriptions.
pub(crate) fn pauses_pushes(pod: &PodSpec) -> bool {
    has_flag(pod, PUSH_PAUSED_FLAG)
}

/// Whether a pod gives each namespace its own names.
pub(crate) fn qualifies_names(pod: &PodSpec) -> bool {
    has_flag(pod, NAMING_FLAG)
}

/// Whether the pods mount [`VOLUME`].
pub(crate) fn needs_secret(spec: &BrokerSpec) -> bool {
    has_deny_file(spec) || !spec.quotas.is_empty() || spec.sharing.people.is_some()
}

/// Whether a pod has all flags that the spec asks for.
pub(crate) fn is_enforced_by(broker: &Broker, pod: &PodSpec) -> bool {
    all_flags(&broker.spec).all(|flag| has_flag(pod, &flag))
}

/// Whether a pod exchanges ServiceAccount tokens.
pub(crate) fn checks_tokens(pod: &PodSpec) -> bool {
    has_flag(pod, &identity_flag())
}

/// Whether a pod reads the deny list.
pub(crate) fn reads_denials(pod: &PodSpec) -> bool {
    has_flag(pod, &deny_flag())
}

/// Whether people sign in to a pod.
pub(crate) fn admits_people(pod: &PodSpec) -> bool {
    has_flag(pod, &people_flag())
}

/// With ServiceAccounts the file exists from the start, so that the first denial needs no restart.
fn has_deny_file(spec: &BrokerSpec) -> bool {
    spec.access.as_ref().is_some_and(|access| access.service_accounts.is_some() || !access.deny.is_empty())
}

fn deny_flag() -> String {
    format!("--deny={CONFIG_DIR}/{VOLUME}/{DENY_FILE}")
}

fn people_flag() -> String {
    format!("--people={CONFIG_DIR}/{VOLUME}/{PEOPLE_FILE}")
}

fn identity_flag() -> String {
    format!("--identity={CONFIG_DIR}/{VOLUME}")
}

fn has_flag(pod: &PodSpec, flag: &str) -> bool {
    broker_of(pod).is_some_and(|broker| broker.args.iter().flatten().any(|arg| arg == flag))
}
