//! A spec that leaves out a protective field takes effect only with consent. Until then the last accepted spec stays in force.
//!
//! Each object is [reviewed](review) as it is read, and gets the spec that is in force. So no controller can act on the other one.
//! [`InForce`] keeps the result of the review with the object, until it is written to the status.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use cmq_crds::accepted::Accepted;
use cmq_crds::annotation::{ADOPT, ALLOW_REMOVAL};
use kube::{Resource, ResourceExt};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use authorship::{Authorship, Origin};
use guards::Removal;
pub(crate) use in_force::InForce;

mod authorship;
mod guards;
mod in_force;

/// Bytes of the list of removals with their effects. A condition has room for this, the annotation and a remedy.
const EFFECTS_BYTES_MAX: usize = 600;
/// Fields that follow the new spec while the rest waits, so that people can still scale, stop, revoke and delete.
const ALWAYS_FOLLOWED: [&str; 12] = [
    "replicas",
    "stopped",
    "paused",
    "deletionPolicy",
    "storage.deletionPolicy",
    "grants",
    "drainTo",
    "source",
    "publishers",
    "subscribers",
    "archive.sharesHistory",
    "selfService",
];
/// What becomes of the volumes of a Queue's own Broker.
const OWN_VOLUMES_POLICY: &str = "/broker/storage/deletionPolicy";
/// Blocks that say who gets in. They follow the new spec too, unless it lacks them altogether, which is probably a part of the slip.
const FOLLOWED_IF_WRITTEN: [&str; 6] =
    ["access", "people", "tls", "allowedNamespaces", "networkPolicy", "push"];
/// Fields of a Queue for which a lower value needs consent too.
const TIMES: [&str; 2] = ["retentionSeconds", "rewindSeconds"];
/// The field of a Topic that the broker guards too.
pub(crate) const ARCHIVE: &str = "archive";
/// Blocks of a Queue's spec whose types drop a written default, such as `push.paused: false`. The guards tell that from an omission.
const KEPT_AS_WRITTEN: [&str; 2] = ["/broker/backup", "/broker/push"];

/// What [`review`] found. The default is that of an object without protective fields.
#[derive(Clone, Debug, Default)]
pub(crate) struct Review {
    /// What `status.accepted` should be.
    accepted: Option<Accepted>,
    /// Whether the status has something else.
    is_unrecorded: bool,
    /// What waits for consent.
    held: Option<String>,
    /// The fields that the annotation names, and whose consent was not used before.
    consents: BTreeSet<String>,
    /// The fields of [`TIMES`] that have a default, of which nothing shows that somebody wrote it.
    defaulted: Vec<&'static str>,
    /// The blocks of [`KEPT_AS_WRITTEN`] that the spec has.
    written: Vec<(&'static str, Value)>,
    /// The hash of the spec in force. The rollback of a CRD prunes fields without a new generation.
    spec_hash: u64,
}

impl Review {
    /// Changes whenever the outcome of the review does, which can happen within one generation.
    pub(crate) fn fingerprint(&self) -> u64 {
        let accepted = self.accepted.as_ref().map(|it| (&it.spec, &it.used_consents));
        hash((accepted, self.is_unrecorded, &self.held, &self.defaulted, self.spec_hash))
    }
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Gives an object of our kinds the spec that is in force. Pure.
pub(crate) fn review(kind: &str, object: &mut Value, managed_fields: &Value) -> Review {
    let recorded = Accepted::deserialize(&object["status"]["accepted"]).ok();
    let named = named(&object["metadata"]);
    let mut used: BTreeSet<_> = recorded.iter().flat_map(|it| it.used_consents.clone()).collect();
    used.retain(|field| named.contains(field));
    let previous = recorded.as_ref().filter(|_| is_live(kind, object));
    // An object that has not been declared has had no change that could use a consent up.
    let is_declared = match kind {
        "Topic" => is_live(kind, object),
        _ => object["status"]["attributes"].is_object(),
    };
    // But a renamed manifest brings the annotation of its predecessor along.
    let is_successor = !is_declared && object["status"]["renaming"] == true;
    if is_successor {
        used.extend(TIMES.into_iter().filter(|field| named.contains(*field)).map(str::to_owned));
    }
    let is_fresh = |field: &&String| !(is_declared || is_successor) || !used.contains(*field);
    let consents = named.iter().filter(is_fresh).cloned().collect();
    let mut held = None;
    if let Some(previous) = previous.and_then(|it| serde_json::from_str(&it.spec).ok()) {
        let authorship = Authorship::new(&object["metadata"], managed_fields);
        let removals = guards::removals(kind, &previous, &object["spec"], &authorship);
        held = lacking_consent(&removals, &named, &used);
        match held {
            Some(_) => object["spec"] = in_force(&previous, &object["spec"], &removals),
            None => used.extend(removals.iter().map(|removal| removal.name().to_owned())),
        }
    }
    // An annotation that stays in Git must not cover a field that is added, and lost, later.
    used.extend(
        guards::absent(kind, &object["spec"]).filter(|field| named.contains(*field)).map(str::to_owned),
    );
    let is_lowered = |field: &&String| {
        let values = object["spec"][*field].as_u64().zip(object["status"]["attributes"][*field].as_u64());
        values.is_some_and(|(wanted, in_force)| wanted < in_force)
    };
    used.extend(named.iter().filter(is_lowered).cloned());
    // No spec shows that a Topic takes over a longer archive. So its first declaration uses the consent up, and so does the one that
    // follows a refusal.
    let may_take_over = kind == "Topic" && held.is_none() && (!is_declared || awaits_consent(object));
    if may_take_over && named.contains(ARCHIVE) {
        used.insert(ARCHIVE.to_owned());
    }
    let needs_record =
        !is_own_broker(kind, object) && (guards::protects(kind, &object["spec"]) || !used.is_empty());
    let accepted = needs_record
        .then(|| Accepted { spec: object["spec"].to_string(), used_consents: Vec::from_iter(used) });
    let written =
        KEPT_AS_WRITTEN.into_iter().filter_map(|at| Some((at, object["spec"].pointer(at)?.clone())));
    let spec_hash = hash(&object["spec"]);
    let authorship = Authorship::new(&object["metadata"], managed_fields);
    let is_defaulted = |field: &&str| {
        let (path, value) = (format!("/{field}"), &object["spec"][*field]);
        guards::is_default(kind, &path, value) && authorship.origin(&path, value) != Origin::Written
    };
    Review {
        is_unrecorded: accepted != recorded,
        accepted,
        held,
        consents,
        defaulted: TIMES.into_iter().filter(is_defaulted).collect(),
        written: written.collect(),
        spec_hash,
    }
}

/// Fails if a renamed object leaves out protective fields of its predecessor without consent.
pub(crate) fn check_successor<K>(predecessor: &InForce<K>, successor: &InForce<K>) -> Result<(), String>
where
    K: Resource<DynamicType = ()> + Serialize,
{
    let (kind, old, new) = (K::kind(&()), as_written(predecessor), as_written(successor));
    let removals = guards::removals(&kind, &old["spec"], &new["spec"], &Authorship::default());
    // A renamed manifest brings the annotation of its predecessor along.
    let used = predecessor.accepted().into_iter().flat_map(|it| it.used_consents.clone()).collect();
    let Some(held) = lacking_consent(&removals, &named(&new["metadata"]), &used) else {
        return Ok(());
    };
    Err(format!("{kind} {} does not take over, because it {held}", successor.name_any()))
}

/// Fails if a spec of this `kind` leaves out protective fields of the `former` one, whose data it takes back. `object` may consent, but not
/// for the `used` fields: the former object named them too, so that annotation has only stayed in the manifest.
pub(crate) fn check_take_back(
    kind: &str,
    (former, used): (&Value, &BTreeSet<String>),
    spec: &Value,
    object: &impl Resource,
) -> Result<(), String> {
    let removals = guards::removals(kind, former, spec, &Authorship::default());
    if removals.iter().any(|removal| used.contains(removal.name())) {
        return Err(format!(
            "leaves out {}. To consent, set its annotation {ADOPT}=\"true\"",
            effects(&removals)
        ));
    }
    lacking_consent(&removals, &named_by(object), &BTreeSet::new()).map_or(Ok(()), Err)
}

/// The fields that the annotation of an object names.
pub(crate) fn named_by(object: &impl Resource) -> BTreeSet<String> {
    named(&json!({ "annotations": object.meta().annotations }))
        .into_iter()
        .filter(|field| !field.is_empty())
        .collect()
}

/// The part of a spec that [`check_take_back`] needs of the former one.
pub(crate) fn protective_fields(kind: &str, spec: &Value) -> Value {
    let mut fields = json!({});
    for field in guards::possible_removals(kind, spec) {
        let keys = field.path().split('/').skip(1);
        *keys.fold(&mut fields, |block, key| &mut block[key]) = field.undo(spec, &Value::Null);
    }
    fields
}

/// An object as JSON, with the blocks of [`KEPT_AS_WRITTEN`] as their author wrote them.
fn as_written<K: Serialize>(object: &InForce<K>) -> Value {
    let mut json = json!(**object);
    for (path, block) in &object.review().written {
        set(&mut json["spec"], path, Some(block.clone()));
    }
    json
}

/// Whether an object has anything to protect yet.
fn is_live(kind: &str, object: &Value) -> bool {
    let has = |field: &str| !object["status"][field].is_null();
    match kind {
        "Broker" => has("clusterId"),
        // The finalizer comes as soon as a Queue's own Broker may have data.
        "Queue" if object["spec"]["brokerRef"].is_null() => object["metadata"]["finalizers"].is_array(),
        "Queue" => has("attributes"),
        _ => has("arn"),
    }
}

/// Whether the last reconcile of an object has asked for a consent.
fn awaits_consent(object: &Value) -> bool {
    let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
    conditions.any(|condition| condition["reason"] == "ConsentRequired")
}

/// A Queue's own Broker gets a spec that was reviewed as a part of the Queue.
fn is_own_broker(kind: &str, object: &Value) -> bool {
    let mut owners = object["metadata"]["ownerReferences"].as_array().into_iter().flatten();
    kind == "Broker" && owners.any(|owner| owner["kind"] == "Queue" && owner["controller"] == true)
}

/// Whether the annotation of an object names a field, used or not.
pub(crate) fn is_named(object: &impl ResourceExt, field: &str) -> bool {
    object
        .annotations()
        .get(ALLOW_REMOVAL)
        .is_some_and(|list| list.split(',').any(|name| name.trim() == field))
}

/// The fields that the annotation names.
fn named(metadata: &Value) -> BTreeSet<String> {
    let list = metadata["annotations"][ALLOW_REMOVAL].as_str().unwrap_or_default();
    list.split(',').map(|field| field.trim().to_owned()).collect()
}

/// All that a change would do and how to consent, unless each removal has its consent.
fn lacking_consent(
    removals: &[Removal],
    named: &BTreeSet<String>,
    used: &BTreeSet<String>,
) -> Option<String> {
    let names = Vec::from_iter(removals.iter().map(Removal::name));
    let is_reused = names.iter().any(|name| used.contains(*name));
    if !is_reused && names.iter().all(|name| named.contains(*name)) {
        return None;
    }
    let step = if is_reused {
        "remove the used annotation of this object, and then set"
    } else {
        "set its annotation"
    };
    let change =
        if removals.iter().any(Removal::may_be_lowered) { "leaves out or lowers" } else { "leaves out" };
    Some(format!(
        "{change} {}. To consent, {step} {ALLOW_REMOVAL}=\"{}\"",
        effects(removals),
        names.join(",")
    ))
}

fn effects(removals: &[Removal]) -> String {
    let effects = Vec::from_iter(removals.iter().map(Removal::to_string)).join(", ");
    if effects.len() > EFFECTS_BYTES_MAX { "fields that protect access and messages".into() } else { effects }
}

/// The previous spec, with those fields of the wanted one that never wait.
fn in_force(previous: &Value, wanted: &Value, removals: &[Removal]) -> Value {
    let paths = |field: &&str| ["", "/broker"].map(|root| format!("{root}/{}", field.replace('.', "/")));
    let written = FOLLOWED_IF_WRITTEN
        .iter()
        .flat_map(paths)
        .filter(|path| wanted.pointer(path).is_some_and(|block| *block != json!({})));
    let mut spec = previous.clone();
    for path in ALWAYS_FOLLOWED.iter().flat_map(paths).chain(written) {
        set(&mut spec, &path, wanted.pointer(&path).cloned());
    }
    for removal in removals {
        let kept = removal.undo(previous, &spec);
        set(&mut spec, removal.path(), Some(kept));
        // The deletion of a retained queue does not wait until it is empty, so its volumes must stay too.
        if removal.path() == "/deletionPolicy" {
            set(&mut spec, OWN_VOLUMES_POLICY, previous.pointer(OWN_VOLUMES_POLICY).cloned());
        }
    }
    spec
}

/// Sets or removes a field, if the block around it exists.
fn set(spec: &mut Value, path: &str, value: Option<Value>) {
    let (parent, field) = path.rsplit_once('/').unwrap_or_default();
    if let Some(Value::Object(parent)) = spec.pointer_mut(parent) {
        match value {
            Some(value) => parent.insert(field.into(), value),
            None => parent.remove(field),
        };
    }
}

#[cfg(test)]
mod omission_tests;
#[cfg(test)]
mod tests;
