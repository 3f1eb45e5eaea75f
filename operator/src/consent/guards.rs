//! The protective fields of each kind, and what happens without them.

use std::fmt;
use std::sync::LazyLock;

use cmq_admin::byte_size;
use cmq_admin::topics::{Archive, shortens_archive};
use cmq_crds::broker::BrokerSpec;
use cmq_crds::queue::QueueSpec;
use cmq_crds::subscription::FilterPolicyScope;
use cmq_model::QueueDefinition;
use cmq_model::protection::{Protection, losses};
use serde::Deserialize;
use serde_json::{Value, json};

use super::authorship::{Authorship, Origin};

const BROKER: &[Guard] = &[
    guard("access", GENERATED_KEYS).when(|old, _| names_credentials(old)),
    guard("access.keysSecretRef", GENERATED_KEYS).when(leaves_only_anonymous),
    guard("access.serviceAccounts", GENERATED_KEYS).when(leaves_only_anonymous),
    guard("access.deny", "denied callers get in").when(|_, new| new["access"]["anonymous"] != true),
    guard("people.roles", "without its namespace, a role is for the whole Broker")
        .when(|old, new| has_truncated_item(&old["people"]["roles"], &new["people"]["roles"])),
    guard("tls.client", "no encryption"),
    guard("networkPolicy", "any pod may connect"),
    guard("networkPolicy.clients.selector.matchLabels", MORE_NAMESPACES).within_parent().by_entry(),
    guard("networkPolicy.clients.selector.matchExpressions", MORE_NAMESPACES).within_parent(),
    guard("networkPolicy.monitoring.selector.matchLabels", MORE_NAMESPACES).within_parent().by_entry(),
    guard("networkPolicy.monitoring.selector.matchExpressions", MORE_NAMESPACES).within_parent(),
    guard("allowedNamespaces", "the objects of other namespaces are refused")
        .when(|old, _| old["allowedNamespaces"] != json!({})),
    guard("allowedNamespaces.selector.matchLabels", MORE_NAMESPACES).within_parent().by_entry(),
    guard("allowedNamespaces.selector.matchExpressions", MORE_NAMESPACES).within_parent(),
    guard("service.loadBalancerSourceRanges", "any address may connect").when(has_load_balancer),
    guard("service.annotations", "the load balancer may become public").when(has_load_balancer).by_entry(),
    guard("apiQueues", "clients may create queues"),
    guard("audit", "no audit log").when(|old, _| old["audit"] != "None"),
    guard("quotas", "limits are lifted"),
    guard("undoSeconds", "the trash keeps messages for a day"),
    guard("push.snsSigningSecretRef", "no signatures"),
    guard("push.paused", "pushes resume").when(|old, _| old["push"]["paused"] == true),
    guard("replicas", "one pod stays, the other volumes are deleted"),
    guard("replicationFactor", "fewer copies").when(has_fewer_copies),
    guard("maxVoters", "fewer copies").when(has_fewer_copies),
    guard("storage.size", "smaller volumes"),
    guard("storage.storageClassName", "new volumes get the default class"),
    guard("placement.spread", "replicas may share a node"),
    guard(
        "placement.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution",
        "replicas may share a node",
    ),
    guard("placement.topologySpreadConstraints", "replicas may share a zone"),
    guard("disruptionBudget", "drains may stop pods"),
    guard("backup", "no backups"),
    guard("backup.schedule", "no regular backups"),
    guard("backup.encryptTo", "backups are not encrypted"),
    guard("backup.maxAgeSeconds", "no alert for stale backups"),
];

/// As with every guard, a loss passes if somebody wrote the new value.
static QUEUE: LazyLock<Vec<Guard>> = LazyLock::new(|| {
    let of = |protection: Protection| {
        let effect = match protection {
            Protection::Retention => "messages older than the default are dropped",
            Protection::Rewind => "deleted messages are gone",
            Protection::DeadLetter => "failing messages expire",
            Protection::Retain => "the queue is deleted with this object",
        };
        Guard { protection: Some(protection), ..guard(protection.field(), effect) }
    };
    Protection::ALL.into_iter().map(of).chain([GRANTS]).collect()
});

const TOPIC: &[Guard] = &[
    guard("whenBacklogFull", "subscriptions may miss messages")
        .when(|old, _| old["whenBacklogFull"] == "Refuse"),
    guard("archive", "archived messages are dropped").when(has_shorter_archive).even_if_written(),
    GRANTS,
];

const SUBSCRIPTION: &[Guard] = &[
    guard("filterTags", ALL_MESSAGES).when(has_no_filter),
    guard("bindingKeys", ALL_MESSAGES).when(has_no_filter),
    guard("filterPolicy", ALL_MESSAGES).when(has_no_filter),
    guard("filterPolicyScope", "the policy no longer matches bodies")
        .when(|_, new| new["filterPolicy"].is_object()),
    guard("deadLetter", "failing messages are parked, and expire"),
    guard("http.caRef", "public CAs are trusted").within_parent(),
    guard("http.authorizationSecretRef", "no Authorization header").within_parent(),
    guard("http.signingSecretRef", "no signatures").within_parent(),
];

/// A grant that is left out is a revocation, and never waits.
const GRANTS: Guard = guard("grants", "without its namespace, a grant is for another ServiceAccount")
    .when(|old, new| has_truncated_item(&old["grants"], &new["grants"]));

const GENERATED_KEYS: &str = "generated keys replace its keys and tokens";
const MORE_NAMESPACES: &str = "more namespaces match";
const ALL_MESSAGES: &str = "the target gets all messages";

/// What the API server fills in for the guarded fields, by kind.
static DEFAULTS: LazyLock<Value> = LazyLock::new(|| {
    json!({
        "Broker": BrokerSpec::default(),
        "Queue": QueueSpec { broker: Some(BrokerSpec::default()), ..QueueSpec::default() },
        "Subscription": { "filterPolicyScope": FilterPolicyScope::default() },
    })
});

/// A protective field. It comes after the guarded block that it is in.
struct Guard {
    name: &'static str,
    effect: &'static str,
    /// Whether the field matters only while the block around it stays.
    needs_parent: bool,
    /// Whether the field is a map in which each entry protects.
    guards_entries: bool,
    /// Whether a value that somebody wrote needs consent too, because nothing brings back what a typo in it drops.
    guards_value: bool,
    /// Whether the removal has its effect, by the old and the new spec.
    applies: fn(&Value, &Value) -> bool,
    /// What the field is to a queue, if [`losses`] judges it.
    protection: Option<Protection>,
}

const fn guard(name: &'static str, effect: &'static str) -> Guard {
    Guard {
        name,
        effect,
        needs_parent: false,
        guards_entries: false,
        guards_value: false,
        applies: |_, _| true,
        protection: None,
    }
}

impl Guard {
    const fn when(self, applies: fn(&Value, &Value) -> bool) -> Self {
        Self { applies, ..self }
    }

    const fn by_entry(self) -> Self {
        Self { guards_entries: true, ..self }
    }

    const fn even_if_written(self) -> Self {
        Self { guards_value: true, ..self }
    }

    const fn within_parent(self) -> Self {
        Self { needs_parent: true, ..self }
    }
}

fn loses(protection: Protection, old: &Value, new: &Value) -> bool {
    let [old, new] = [old, new].map(|spec| QueueDefinition::deserialize(spec).unwrap_or_default());
    losses(&old, &new).contains(&protection)
}

fn names_credentials(spec: &Value) -> bool {
    ["keysSecretRef", "serviceAccounts"].iter().any(|field| !spec["access"][field].is_null())
}

/// An `anonymous: false` that was there before keeps the block valid, and is no order to generate keys.
fn leaves_only_anonymous(old: &Value, new: &Value) -> bool {
    [old, new].iter().all(|spec| spec["access"]["anonymous"] == false) && !names_credentials(new)
}

fn has_load_balancer(_: &Value, new: &Value) -> bool {
    new["service"]["type"] == "LoadBalancer"
}

fn has_fewer_copies(old: &Value, new: &Value) -> bool {
    let factor = |spec: &Value| spec["replicationFactor"].as_u64().max(spec["maxVoters"].as_u64());
    factor(new) < factor(old)
}

fn has_shorter_archive(old: &Value, new: &Value) -> bool {
    let [old, new] = [old, new].map(|spec| Archive::deserialize(&spec["archive"]).ok());
    shortens_archive(old, new)
}

fn has_no_filter(_: &Value, new: &Value) -> bool {
    ["filterTags", "bindingKeys", "filterPolicy"].iter().all(|filter| new[filter].is_null())
}

fn has_truncated_item(old: &Value, new: &Value) -> bool {
    new.as_array().into_iter().flatten().any(|item| truncated_from(item, old, new).is_some())
}

/// The item of the `old` list that has lost some fields, and so became this item of the `new` one.
fn truncated_from<'a>(item: &Value, old: &'a Value, new: &Value) -> Option<&'a Value> {
    let (old, new) = (old.as_array().filter(|old| !old.contains(item))?, new.as_array()?);
    old.iter().find(|whole| is_part_of(item, whole) && !new.contains(whole))
}

/// Whether leaving out fields, at any depth, turns `whole` into `part`.
fn is_part_of(part: &Value, whole: &Value) -> bool {
    match (part, whole) {
        (Value::Object(fields), Value::Object(_)) => {
            fields.iter().all(|(key, value)| is_part_of(value, &whole[key]))
        }
        (Value::Array(items), Value::Array(all)) => {
            items.len() == all.len() && items.iter().zip(all).all(|(item, whole)| is_part_of(item, whole))
        }
        _ => part == whole,
    }
}

/// A protective field of one spec, which the next may leave out.
pub(super) struct Removal {
    guard: &'static Guard,
    /// JSON pointer to the part of the spec that the guard's table is for.
    root: &'static str,
    /// JSON pointer to the field.
    path: String,
}

impl Removal {
    /// What the annotation calls the field.
    pub(super) fn name(&self) -> &'static str {
        self.guard.name
    }

    pub(super) fn path(&self) -> &str {
        &self.path
    }

    /// Whether the new spec may still have the field, with a value that protects less.
    pub(super) fn may_be_lowered(&self) -> bool {
        self.guard.guards_value
    }

    /// The value of the field in `new`, with what it has lost since `old`.
    pub(super) fn undo(&self, old: &Value, new: &Value) -> Value {
        let (old, new) = (at(old, &self.path), at(new, &self.path));
        match new.as_array() {
            Some(items) => {
                items.iter().map(|item| truncated_from(item, old, new).unwrap_or(item).clone()).collect()
            }
            None => old.clone(),
        }
    }

    /// Whether a JSON pointer leads to this field, or into it.
    fn covers(&self, path: &str) -> bool {
        path.strip_prefix(&self.path).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// Where the new spec has its value from; `Written` unless that is the default, lacks a part, or is itself guarded.
    fn origin(&self, kind: &str, old: &Value, new: &Value, authorship: &Authorship<'_>) -> Origin {
        let mut entries =
            at(old, &self.path).as_object().filter(|_| self.guard.guards_entries).into_iter().flatten();
        match new.pointer(&self.path) {
            None => Origin::Defaulted,
            Some(_) if self.guard.guards_value => Origin::Defaulted,
            Some(map) if entries.any(|(key, _)| map[key].is_null()) => Origin::Defaulted,
            Some(list) if has_truncated_item(at(old, &self.path), list) => Origin::Defaulted,
            Some(value) if is_default(kind, &self.path, value) => authorship.origin(&self.path, value),
            Some(_) => Origin::Written,
        }
    }

    fn is_set(&self, kind: &str, spec: &Value) -> bool {
        match self.guard.protection {
            Some(protection) => loses(protection, spec, &json!({})),
            None => is_safer(at(spec, &self.path), at(&DEFAULTS[kind], &self.path)),
        }
    }

    fn has_effect(&self, old: &Value, new: &Value) -> bool {
        let (parent, _) = self.path.rsplit_once('/').unwrap_or_default();
        (!self.guard.needs_parent || at(new, parent).is_object())
            && (self.guard.applies)(at(old, self.root), at(new, self.root))
            && self.guard.protection.is_none_or(|protection| loses(protection, old, new))
    }
}

impl fmt::Display for Removal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.guard.name, self.guard.effect)
    }
}

/// Whether the API server fills in this value for a guarded field.
pub(super) fn is_default(kind: &str, path: &str, value: &Value) -> bool {
    DEFAULTS[kind].pointer(path) == Some(value)
}

/// Whether a spec has any protective field.
pub(super) fn protects(kind: &str, spec: &Value) -> bool {
    possible_removals(kind, spec).next().is_some()
}

/// The names of the protective fields that a spec lacks.
pub(super) fn absent(kind: &str, spec: &Value) -> impl Iterator<Item = &'static str> {
    all(kind).filter(move |field| !field.is_set(kind, spec)).map(|field| field.name())
}

/// The protective fields of `old` that `new` leaves out.
pub(super) fn removals(kind: &str, old: &Value, new: &Value, authorship: &Authorship<'_>) -> Vec<Removal> {
    let (mut removals, mut is_certain) = (Vec::<Removal>::new(), false);
    for removal in possible_removals(kind, old).filter(|removal| removal.has_effect(old, new)) {
        let origin = removal.origin(kind, old, new, authorship);
        if origin != Origin::Written && !removals.iter().any(|outer| outer.covers(&removal.path)) {
            is_certain |= origin == Origin::Defaulted;
            removals.push(removal);
        }
    }
    // By itself, a patch to a default value is meant. Beside a field that vanished, it is a part of the same slip.
    if is_certain { removals } else { Vec::new() }
}

/// The protective fields that a spec has.
pub(super) fn possible_removals(kind: &str, spec: &Value) -> impl Iterator<Item = Removal> {
    all(kind).filter(move |field| field.is_set(kind, spec))
}

fn all(kind: &str) -> impl Iterator<Item = Removal> {
    let tables: Vec<(&str, &[Guard])> = match kind {
        "Broker" => vec![("", BROKER)],
        "Queue" => vec![("/broker", BROKER), ("", &QUEUE)],
        "Topic" => vec![("", TOPIC)],
        "Subscription" => vec![("", SUBSCRIPTION)],
        _ => Vec::new(),
    };
    let guards = tables.into_iter().flat_map(|(root, table)| table.iter().map(move |guard| (root, guard)));
    guards.map(|(root, guard)| Removal {
        guard,
        root,
        path: format!("{root}/{}", guard.name.replace('.', "/")),
    })
}

fn is_safer(value: &Value, default: &Value) -> bool {
    let amount = |value: &Value| value.as_u64().or_else(|| byte_size(value.as_str()?));
    match (amount(value), amount(default)) {
        (Some(amount), Some(default)) => amount > default,
        _ => !value.is_null() && value != default && *value != json!([]),
    }
}

fn at<'a>(value: &'a Value, path: &str) -> &'a Value {
    value.pointer(path).unwrap_or(&Value::Null)
}
