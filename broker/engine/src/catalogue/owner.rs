//! Who declares a queue, and what becomes of it afterwards.

use std::fmt;

use crate::codec::{DecodeError, Reader, Writer};

pub use cmq_model::definition::DeletionPolicy;

/// Where declarations come from. Each source sees to its own queues and leaves those of the other alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Realm {
    /// Files that a broker reads.
    Manifests,
    /// Objects of a cluster.
    Cluster,
}

/// An object that declares a queue; displayed as `Queue shop/orders (cluster)`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ObjectRef {
    /// Where it is.
    pub realm: Realm,
    /// Its namespace.
    pub namespace: Box<str>,
    /// Its name, which is not the name on the wire.
    pub name: Box<str>,
}

impl fmt::Display for ObjectRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let realm = match self.realm {
            Realm::Manifests => "manifests",
            Realm::Cluster => "cluster",
        };
        write!(f, "Queue {}/{} ({realm})", self.namespace, self.name)
    }
}

impl Realm {
    /// An object of this realm.
    pub fn object(self, namespace: &str, name: &str) -> ObjectRef {
        ObjectRef { realm: self, namespace: namespace.into(), name: name.into() }
    }
}

impl ObjectRef {
    pub(super) fn encode(&self, out: &mut Writer) {
        let realm = match self.realm {
            Realm::Manifests => 0,
            Realm::Cluster => 1,
        };
        out.u8(realm).blob(self.namespace.as_bytes()).blob(self.name.as_bytes());
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let realm = match from.u8()? {
            0 => Realm::Manifests,
            1 => Realm::Cluster,
            _ => return Err(from.error()),
        };
        Ok(Self { realm, namespace: from.text()?.into(), name: from.text()?.into() })
    }
}

/// Who declares a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    /// The object.
    pub object: ObjectRef,
    /// What becomes of the queue when the object is gone.
    pub deletion: DeletionPolicy,
}

impl Owner {
    pub(super) fn encode(owner: Option<&Self>, out: &mut Writer) {
        out.flag(owner.is_some());
        if let Some(owner) = owner {
            owner.object.encode(out);
            out.u8(owner.deletion as u8);
        }
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Option<Self>, DecodeError> {
        if !from.flag()? {
            return Ok(None);
        }
        let object = ObjectRef::decode(from)?;
        let deletion = match from.u8()? {
            0 => DeletionPolicy::Retain,
            1 => DeletionPolicy::Delete,
            2 => DeletionPolicy::DeleteIfEmpty,
            _ => return Err(from.error()),
        };
        Ok(Some(Self { object, deletion }))
    }
}

/// Who created a queue or topic for a namespace. It is stored as `NAMESPACE/NAME`, or for a key as `NAMESPACE`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Creator<'a> {
    /// The namespace that the queue or topic belongs to.
    pub namespace: &'a str,
    /// None: a key of the whole namespace.
    pub service_account: Option<&'a str>,
}

impl<'a> Creator<'a> {
    /// A key of a whole namespace.
    pub fn key(namespace: &'a str) -> Self {
        Self { namespace, service_account: None }
    }

    /// A ServiceAccount, given as its namespace and its name.
    pub fn identity((namespace, name): (&'a str, &'a str)) -> Self {
        Self { namespace, service_account: Some(name) }
    }

    pub(super) fn decode(text: &'a str) -> Self {
        text.split_once('/').map_or(Self::key(text), Self::identity)
    }
}

impl std::fmt::Display for Creator<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.namespace)?;
        self.service_account.map_or(Ok(()), |name| write!(f, "/{name}"))
    }
}

/// An object of a cluster, told apart from its namesake in a namespace that was deleted and created again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Declarer {
    /// The UID of its namespace, without a slash.
    pub namespace_uid: Box<str>,
    /// Its name.
    pub name: Box<str>,
}

impl Declarer {
    /// A declarer with these parts.
    pub fn new(namespace_uid: &str, name: &str) -> Self {
        Self { namespace_uid: namespace_uid.into(), name: name.into() }
    }
}
