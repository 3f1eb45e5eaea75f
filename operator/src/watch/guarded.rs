//! Objects that anybody may have written, read so that a bad one cannot fail the list that it is in.
//!
//! kube's `DeserializeGuard` first reads the whole object into a tree. That fails for 128 levels of `podTemplate` or of managed fields,
//! which the API server accepts, and takes a hundred times the memory of the text.

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt;

use kube::Resource;
use kube::core::ObjectMeta;
use serde::de::{self, DeserializeOwned, DeserializeSeed, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

use crate::consent::{self, InForce, Review};

/// Levels of the spec, the status, or a field of the metadata, at most.
const DEPTH_MAX: usize = 32;
/// Values in each of them at most; lists and maps count too.
const VALUES_MAX: usize = 5_000;

/// An object with the spec that is [in force](consent), and without its managed fields.
#[derive(Clone, Debug)]
pub(crate) enum Guarded<K> {
    Read(K, Review),
    /// Name, namespace and version of one that cannot be read, and why not.
    Unreadable(Box<ObjectMeta>, String),
}

impl<K> Guarded<K> {
    /// The object, if it can be read. Otherwise the log names it.
    pub(crate) fn read(self) -> Option<K> {
        self.reviewed().map(|(object, _)| object)
    }

    /// [`Self::read`], with the review of its spec.
    pub(crate) fn in_force(self) -> Option<InForce<K>> {
        self.reviewed().map(|(object, review)| InForce::new(object, review))
    }

    fn reviewed(self) -> Option<(K, Review)> {
        match self {
            Self::Read(object, review) => Some((object, review)),
            Self::Unreadable(meta, error) => {
                tracing::warn!(
                    namespace = meta.namespace,
                    name = meta.name,
                    error,
                    "an object cannot be read and is left alone"
                );
                None
            }
        }
    }
}

impl<'de, K: DeserializeOwned> Deserialize<'de> for Guarded<K> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Parts {
            kind: Option<String>,
            metadata: BTreeMap<String, Bounded>,
            spec: Option<Bounded>,
            status: Option<Bounded>,
        }
        let Parts { kind, mut metadata, spec, status } = Parts::deserialize(from)?;
        let managed_fields = metadata.remove("managedFields").and_then(|fields| fields.0).unwrap_or_default();
        let text = |field| Some(metadata.get(field)?.0.as_ref()?.as_str()?.to_owned());
        let (name, namespace, resource_version) = (text("name"), text("namespace"), text("resourceVersion"));
        let parts = [("metadata", Some(Bounded::map(metadata))), ("spec", spec), ("status", status)];
        let mut whole =
            Bounded::map(parts.into_iter().filter_map(|(key, part)| Some((key.to_owned(), part?))));
        let review =
            kind.zip(whole.0.as_mut()).map(|(kind, object)| consent::review(&kind, object, &managed_fields));
        let why = match whole.0.map(K::deserialize) {
            Some(Ok(object)) => return Ok(Self::Read(object, review.unwrap_or_default())),
            Some(Err(error)) => error.to_string(),
            None => {
                format!("a part of it has more than {DEPTH_MAX} levels, or more than {VALUES_MAX} values")
            }
        };
        Ok(Self::Unreadable(
            Box::new(ObjectMeta { name, namespace, resource_version, ..ObjectMeta::default() }),
            why,
        ))
    }
}

/// kube's controller needs this. It goes through the review like every other read.
impl<'de, K: DeserializeOwned> Deserialize<'de> for InForce<K> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        match Guarded::deserialize(from)? {
            Guarded::Read(object, review) => Ok(Self::new(object, review)),
            Guarded::Unreadable(_, why) => Err(de::Error::custom(why)),
        }
    }
}

impl<K: Resource> Resource for Guarded<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn kind(of: &Self::DynamicType) -> Cow<'_, str> {
        K::kind(of)
    }

    fn group(of: &Self::DynamicType) -> Cow<'_, str> {
        K::group(of)
    }

    fn version(of: &Self::DynamicType) -> Cow<'_, str> {
        K::version(of)
    }

    fn plural(of: &Self::DynamicType) -> Cow<'_, str> {
        K::plural(of)
    }

    fn metadata_api() -> bool {
        K::metadata_api()
    }

    fn meta(&self) -> &ObjectMeta {
        match self {
            Self::Read(object, _) => object.meta(),
            Self::Unreadable(meta, _) => meta,
        }
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        match self {
            Self::Read(object, _) => object.meta_mut(),
            Self::Unreadable(meta, _) => meta,
        }
    }
}

/// A value of JSON. None: it is too deep or too large.
struct Bounded(Option<Value>);

impl Bounded {
    fn map(entries: impl IntoIterator<Item = (String, Self)>) -> Self {
        Self(
            entries
                .into_iter()
                .map(|(key, value)| Some((key, value.0?)))
                .collect::<Option<_>>()
                .map(Value::Object),
        )
    }
}

impl<'de> Deserialize<'de> for Bounded {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Budget { levels: DEPTH_MAX, values: &Cell::new(VALUES_MAX) }.deserialize(from).map(Self)
    }
}

/// What is left for a value. What goes beyond it is skipped, which needs neither memory nor stack.
#[derive(Clone, Copy)]
struct Budget<'a> {
    levels: usize,
    values: &'a Cell<usize>,
}

impl<'de> DeserializeSeed<'de> for Budget<'_> {
    type Value = Option<Value>;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
        let Some((levels, values)) = self.levels.checked_sub(1).zip(self.values.get().checked_sub(1)) else {
            return IgnoredAny::deserialize(from).map(|_| None);
        };
        self.values.set(values);
        from.deserialize_any(Self { levels, ..self })
    }
}

/// The methods of a visitor for values without parts.
macro_rules! visit_plain {
    ($($method:ident($kind:ty)),*) => {$(
        fn $method<E>(self, value: $kind) -> Result<Self::Value, E> {
            Ok(Some(value.into()))
        }
    )*};
}

impl<'de> Visitor<'de> for Budget<'_> {
    type Value = Option<Value>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    visit_plain!(visit_bool(bool), visit_i64(i64), visit_u64(u64), visit_f64(f64), visit_str(&str));

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(Some(Value::Null))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut from: A) -> Result<Self::Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = from.next_element_seed(self)? {
            let Some(item) = item else { return IgnoredAny.visit_seq(from).map(|_| None) };
            items.push(item);
        }
        Ok(Some(Value::Array(items)))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut from: A) -> Result<Self::Value, A::Error> {
        let mut entries = Map::new();
        while let Some(key) = from.next_key::<String>()? {
            // serde_json would later read the text under such a key as JSON, of any size.
            let Some(value) = from.next_value_seed(self)?.filter(|_| !key.starts_with("$serde_json::"))
            else {
                return IgnoredAny.visit_map(from).map(|_| None);
            };
            entries.insert(key, value);
        }
        Ok(Some(Value::Object(entries)))
    }
}

#[cfg(test)]
mod tests {
    use cmq_crds::broker::Broker;

    use super::*;

    #[test]
    fn a_bad_object_leaves_the_rest_of_its_list_readable() {
        let broker = |name: &str, fields: &str, pod: &str| {
            let metadata = format!(
                r#"{{"managedFields": [{{"fieldsV1": {fields}}}], "name": "{name}", "resourceVersion": "7"}}"#
            );
            format!(
                r#"{{"kind": "Broker", "metadata": {metadata}, "spec": {{"podTemplate": {{"spec": {pod}}}, "replicas": 3}}}}"#
            )
        };
        let deep = format!("{}0{}", r#"{"a":["#.repeat(2_000), "]}".repeat(2_000));
        let wide = format!(r#"{{"a": [{}0]}}"#, r#"{"": 0},"#.repeat(VALUES_MAX));
        let pod = r#"{"a":[true,-1,1,0.5,"text",null,{}]}"#;
        let list = [
            broker("deep", "{}", &deep),
            broker("wide", "{}", &wide),
            broker("wrong", "{}", "1"),
            broker("text", "{}", r#"{"a": {"$serde_json::private::RawValue": "[]"}}"#),
            broker("good", &deep, pod),
        ];
        let mut list: Vec<Guarded<Broker>> = serde_json::from_str(&format!("[{}]", list.join(","))).unwrap();

        let Some(Guarded::Read(good, _)) = list.pop() else { panic!("it is readable") };
        assert_eq!(serde_json::to_string(&good.spec.pod_template.as_ref().unwrap().spec).unwrap(), pod);
        assert_eq!((good.spec.replicas, good.metadata.managed_fields), (3, None));
        for (bad, name) in list.iter().zip(["deep", "wide", "wrong", "text"]) {
            let Guarded::Unreadable(meta, _) = bad else { panic!("{name}") };
            assert_eq!((meta.name.as_deref(), meta.resource_version.as_deref()), (Some(name), Some("7")));
        }
    }
}
