//! The source of a queue and the key that drains it, as the catalogue stores them in labels.
//!
//! Only declarations write these labels. Calls read them directly, so there is no second copy that could lag behind the catalogue.

use cmq_admin::moving::{Drain, Source, SourceKey};
use cmq_admin::topics::Secret;
use cmq_engine::catalogue::{Labels, QueueEntry};

/// What the references of a declaration's `source` and `drainTo` amount to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Links {
    /// None: nothing is drained into the queue.
    pub source: Option<Source>,
    /// None: no key drains the queue.
    pub drain_secret: Option<Secret>,
}

impl Links {
    /// The labels for a queue whose `drainTo` names this namespace and name. Without that, no drain key is stored.
    pub fn labels(&self, drain_to: Option<(&str, &str)>) -> Labels {
        const PLAIN: &str = "a source has only texts";
        let public = self.source.as_ref().map(|source| Source { key: None, ..source.clone() });
        let public = public.map(|source| serde_json::to_string(&source).expect(PLAIN));
        let key = self.source.as_ref().and_then(|source| source.key.as_ref());
        let key = key.map(|key| serde_json::to_string(key).expect(PLAIN));
        let drain = self.drain_secret.clone().zip(drain_to);
        let drain_key = drain.map(|(secret, (namespace, name))| {
            drain_label(&Drain { to: format!("{namespace}/{name}"), secret })
        });
        Labels::default().with_source(public.as_deref(), key.as_deref()).with_drain_key(drain_key.as_deref())
    }
}

/// The text of the label that puts a drain key into force.
pub fn drain_label(Drain { to, secret }: &Drain) -> String {
    format!("{} {to} {}", SourceKey::of_drain(secret.clone()).id, secret.0)
}

/// The source of a queue with its key, which no response or log may show.
pub fn source(queue: &QueueEntry) -> Option<Source> {
    let key = queue.labels.source_key().and_then(|key| serde_json::from_str(key).ok());
    Some(Source { key, ..serde_json::from_str(queue.labels.source()?).ok()? })
}

/// The Queue that may drain this one, as `NAMESPACE/NAME`.
pub fn drain_target(queue: &QueueEntry) -> Option<&str> {
    queue.labels.drain_key()?.split(' ').nth(1)
}

/// The id of the key that drains a queue.
pub(crate) fn drain_key_id(queue: &QueueEntry) -> Option<&str> {
    queue.labels.drain_key()?.split(' ').next()
}

pub(crate) fn drain_secret(queue: &QueueEntry) -> Option<Secret> {
    queue.labels.drain_key()?.splitn(3, ' ').nth(2).map(|secret| Secret(secret.into()))
}
