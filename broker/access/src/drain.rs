//! Drain keys, by which another broker receives from a queue that has agreed. The catalogue has them, so they also exist on an open broker.

use std::sync::Arc;

use cmq_admin::moving::DRAIN_KEY_PREFIX;
use cmq_admin::topics::Secret;
use cmq_cluster::Scope;

use crate::{Access, AtValues, Key, Keys, Policy};

/// An open broker has no setting for clocks, and gives a repeated call nothing that it denies to anybody.
static OF_OPEN_BROKER: Policy =
    Policy { at_values: AtValues::Covered, clock_skew_seconds: None, replay_guard: false };

impl Access {
    /// As [`Access::keys`], for a call that claims the key `id`. If that has the form of a drain key, the call must be signed with
    /// the secret that `drain_secret` finds for it.
    pub fn keys_or_drain_key(
        &self,
        id: Option<&str>,
        drain_secret: impl FnOnce(&str) -> Option<Secret>,
    ) -> Option<(Arc<Keys>, &Policy)> {
        let own = self.keys();
        let is_static = |id: &str| own.as_ref().is_some_and(|(keys, _)| keys.find(id).is_some());
        let Some(id) = id.filter(|id| id.starts_with(DRAIN_KEY_PREFIX) && !is_static(id)) else { return own };
        let key = drain_secret(id).map(|Secret(secret)| Key::new(id, &secret, Some(Scope::of_drain_key(id))));
        Some((Arc::new(Keys::new(key.into_iter(), 0)), own.map_or(&OF_OPEN_BROKER, |(_, policy)| policy)))
    }
}
