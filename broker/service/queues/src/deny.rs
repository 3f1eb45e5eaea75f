//! Identities that the owner of the broker refuses, whatever their grants.

use std::collections::BTreeSet;

use cmq_admin::access::{Identity, Subject};
use cmq_cluster::types::ServiceError;
use parking_lot::RwLock;

use crate::{QueueCore, Queues};

/// Identities as `NAMESPACE/NAME` and namespaces as `NAMESPACE/`. Both are prefixes of an identity, so a lookup allocates nothing.
#[derive(Debug, Default)]
pub struct DenyList(RwLock<BTreeSet<String>>);

impl DenyList {
    pub fn is_empty(&self) -> bool {
        self.0.read().is_empty()
    }

    /// Whether it names this subject, or its namespace.
    pub fn has(&self, subject: &str) -> bool {
        let entries = self.0.read();
        entries.contains(subject) || subject.find('/').is_some_and(|at| entries.contains(&subject[..=at]))
    }

    /// Whether it names any identity that a subject stands for.
    pub fn overlaps(&self, subject: &str) -> bool {
        let Some(prefix) = subject.strip_suffix('*') else { return self.has(subject) };
        let entries = self.0.read();
        entries.range(prefix.to_owned()..).next().is_some_and(|entry| entry.starts_with(prefix))
    }

    /// Whether it names all of a namespace.
    pub fn has_namespace(&self, namespace: &str) -> bool {
        self.has(&format!("{namespace}/"))
    }
}

impl Queues<'_> {
    /// The deny list, sorted.
    pub fn denied(self) -> Vec<String> {
        let entries = self.core.denied.0.read();
        entries
            .iter()
            .map(|entry| if entry.ends_with('/') { format!("{entry}*") } else { entry.clone() })
            .collect()
    }

    /// Checks an identity against the deny list.
    ///
    /// # Errors
    /// The identity or its namespace is on the list.
    pub fn check_not_denied(self, identity: &Identity) -> Result<(), ServiceError> {
        if self.core.denied.has(identity.as_str()) {
            return Err(ServiceError::AccessDenied(format!(
                "{identity} is denied on this broker; its owner can change that in spec.access.deny of the Broker, or in the file of --deny"
            )));
        }
        Ok(())
    }
}

impl QueueCore {
    /// Replaces the deny list, and ends the long polls of those on it.
    pub fn deny(&self, subjects: &[Subject]) {
        let entries =
            subjects.iter().map(|subject| subject.as_str().trim_end_matches('*').to_owned()).collect();
        *self.denied.0.write() = entries;
        self.cluster.directory.announce_rights_change();
    }
}
