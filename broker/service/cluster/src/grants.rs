//! The grants of a queue or topic, as the catalogue stores them: a label with a line such as `shop/web send,receive` for each subject.
//!
//! Calls read the label directly. So there is no second copy that could lag behind the catalogue.

use std::collections::{BTreeMap, BTreeSet};

use cmq_admin::FieldChange;
use cmq_admin::access::{Grant, Identity, Right};
use cmq_engine::catalogue::{Creator, Labels, QueueEntry};
use memchr::{memchr, memchr_iter};

/// The grants of a queue or topic, each with its namespace.
pub fn of(entry: &QueueEntry) -> Vec<Grant> {
    decode(entry.labels.grants())
}

/// The label, sorted and merged so that equivalent lists cause no change. A grant with an invalid name or no right grants nothing.
pub fn encode(grants: &[Grant], namespace: &str) -> Option<String> {
    let mut merged: BTreeMap<_, BTreeSet<Right>> = BTreeMap::new();
    for grant in grants.iter().filter(|grant| !grant.rights.is_empty()) {
        if let Ok(subject) = grant.subject(namespace) {
            merged.entry(subject).or_default().extend(&grant.rights);
        }
    }
    let lines = merged.iter().map(|(subject, rights)| {
        format!(
            "{} {}\n",
            subject.as_str(),
            Vec::from_iter(rights.iter().map(|right| right.name())).join(",")
        )
    });
    (!merged.is_empty()).then(|| lines.collect())
}

/// Reads what [`encode`] wrote. It skips malformed lines and unknown rights.
pub fn decode(label: Option<&str>) -> Vec<Grant> {
    let grants = lines(label).filter_map(|(subject, rights)| {
        let (namespace, name) = subject.split_once('/')?;
        let rights = rights.split(',').filter_map(|right| right.parse().ok()).collect();
        Some(Grant { service_account: name.into(), namespace: Some(namespace.into()), rights })
    });
    grants.collect()
}

/// The difference between two labels, for the plan of an apply.
pub fn change(old: Option<&str>, new: Option<&str>) -> Option<FieldChange> {
    let show = |label: Option<&str>| label.unwrap_or("none").trim_end().replace('\n', "; ");
    (old != new).then(|| FieldChange { field: "grants".into(), from: show(old), to: show(new) })
}

/// The subjects that have a right in the old label, and not in the new one.
pub fn revoked<'a>(old: Option<&'a str>, new: Option<&str>) -> Vec<&'a str> {
    let new = BTreeMap::from_iter(lines(new));
    let is_kept = |subject: &str, rights: &str| {
        new.get(subject)
            .is_some_and(|kept| rights.split(',').flat_map(str::parse).all(|it| includes(kept, it)))
    };
    lines(old).filter(|(subject, rights)| !is_kept(subject, rights)).map(|(subject, _)| subject).collect()
}

/// The old label without the rights that the new one lacks. It is never longer, so it needs no room.
pub fn narrowed(old: Option<&str>, new: Option<&str>) -> Option<String> {
    let (mut kept, new) = (decode(old), decode(new));
    for Grant { namespace, service_account, rights } in &mut kept {
        let covers = |it: &&Grant| {
            it.namespace == *namespace && ["*", service_account].contains(&&*it.service_account)
        };
        rights.retain(|right| {
            new.iter().filter(covers).any(|it| *right == Right::View || it.rights.contains(right))
        });
    }
    encode(&kept, "")
}

/// Each subject with its rights. Every call of an identity reads them several times, and `memchr` is faster than the searches of `str`.
fn lines(label: Option<&str>) -> impl Iterator<Item = (&str, &str)> {
    let (label, mut start) = (label.unwrap_or_default(), 0);
    memchr_iter(b'\n', label.as_bytes()).chain([label.len()]).filter_map(move |end| {
        let line = &label[start..end];
        start = end + 1;
        memchr(b' ', line.as_bytes()).map(|blank| (&line[..blank], &line[blank + 1..]))
    })
}

fn includes(rights: &str, right: Right) -> bool {
    right == Right::View || rights.split(',').any(|name| name == right.name())
}

/// Whether any grant of the entry gives an identity a right. Its creator has all.
pub fn allow(entry: &QueueEntry, identity: &Identity, right: Right) -> bool {
    lines(entry.labels.grants()).any(|(subject, rights)| identity.matches(subject) && includes(rights, right))
        || entry.labels.creator() == Some(Creator::identity(identity.parts()))
}

/// Whether a topic grants `manage` to any identity of a namespace.
pub fn admit_subscribe_calls(topic: &QueueEntry, namespace: &str) -> bool {
    lines(topic.labels.grants()).any(|(subject, rights)| {
        subject.split('/').next() == Some(namespace) && includes(rights, Right::Manage)
    })
}

/// The subjects to which an entry grants a right.
fn holders(entry: &QueueEntry, right: Right) -> Vec<&str> {
    let granted = lines(entry.labels.grants()).filter(|(_, rights)| includes(rights, right));
    granted.map(|(subject, _)| subject).collect()
}

/// The subjects that may subscribe `target` to a topic, or redrive a queue to it: they have `manage` on `source`, and `send` on `target`.
pub fn possible_forwarders<'a>(source: &'a QueueEntry, target: &'a QueueEntry) -> Vec<&'a str> {
    let (managers, senders) = (holders(source, Right::Manage), holders(target, Right::Send));
    let subjects = managers.iter().chain(&senders).copied();
    subjects.filter(|subject| is_among(subject, &managers) && is_among(subject, &senders)).collect()
}

/// Whether `all` has a subject, or the wildcard of its namespace.
pub fn is_among(subject: &str, all: &[&str]) -> bool {
    all.iter().any(|it| it.strip_suffix('*').map_or(*it == subject, |prefix| subject.starts_with(prefix)))
}

/// Whether a topic grants `receive` to all of a namespace, which may then declare Subscriptions.
pub fn admit_subscriptions(topic: &QueueEntry, namespace: &str) -> bool {
    lines(topic.labels.grants()).any(|(subject, rights)| {
        subject.strip_suffix("/*") == Some(namespace) && includes(rights, Right::Receive)
    })
}

/// The label of a subscription that names who made it: `NAMESPACE/NAME` of an identity, or `NAMESPACE` of a key.
pub const SUBSCRIBER_KEY: &str = "engine:subscriber";

/// The namespace of the caller that made a subscription with these labels.
pub fn subscriber_namespace(labels: &Labels) -> Option<&str> {
    labels.get(SUBSCRIBER_KEY)?.split('/').next()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_malformed_line_takes_no_rights_from_the_next() {
        let label = "shop/web send\n\nshop/idle\nbank/* view,manage";
        assert_eq!(Vec::from_iter(lines(Some(label))), [("shop/web", "send"), ("bank/*", "view,manage")]);
        assert_eq!(lines(None).count(), 0);
    }

    #[test]
    fn the_stored_form_is_merged_and_has_only_valid_grants() {
        let grants: Vec<Grant> = serde_json::from_value(json!([
            {"serviceAccount": "web", "rights": ["receive"]},
            {"serviceAccount": "*", "namespace": "bank", "rights": ["view"]},
            {"serviceAccount": "web", "namespace": "shop", "rights": ["send", "send"]},
            {"serviceAccount": "idle", "rights": []},
            {"serviceAccount": "a view\nrival/*", "rights": ["manage"]},
        ]))
        .unwrap();
        let stored = encode(&grants, "shop");
        assert_eq!(stored.as_deref(), Some("bank/* view\nshop/web send,receive\n"));
        assert_eq!(encode(&decode(stored.as_deref()), "other"), stored);
        assert_eq!(encode(&grants[3..], "shop"), None);
    }
}
