//! The sources of Queues, with their keys from the Secrets in the same files.

use std::collections::HashMap;

use cmq_admin::moving::{Source, SourceKey};
use cmq_admin::topics::{ObjectName, Secret};
use cmq_declarations::apply::needs_operator;
use cmq_engine::limits::LABELS_ALL_BYTES_MAX;
use cmq_model::moving::{KEY_ID, SECRET_KEY, SESSION_TOKEN};

use super::object::Object;
use super::queue::Queue;
use super::topics::Secrets;
use super::{Problem, Warning};

/// The source of each Queue that names a URL.
#[derive(Debug, Default)]
pub(super) struct Sources {
    by_object: HashMap<ObjectName, Source>,
    /// What they have copied of Secrets.
    pub(super) credentials_bytes: usize,
}

impl Sources {
    /// What works only in a cluster is a warning, because its files are checked here too.
    ///
    /// # Errors
    /// The copies of Secrets would not fit into a broker.
    pub(super) fn resolve(
        queues: &[Object<Queue>],
        secrets: &Secrets,
        warnings: &mut Vec<Warning>,
    ) -> Result<Self, Problem> {
        let mut sources = Self::default();
        for object in queues {
            warnings.extend(needs_operator(object.content.definition()).map(|text| object.warning(&text)));
            let Some(source) = source_of(object, secrets, warnings) else { continue };
            sources.credentials_bytes += credentials_bytes(&source);
            if sources.credentials_bytes > LABELS_ALL_BYTES_MAX {
                let problem = "a broker has no room for another copy of its Secrets".into();
                let allowed = format!("at most {LABELS_ALL_BYTES_MAX} bytes of Secrets in all sources");
                return Err(object.problem(&["spec", "source"], problem, allowed));
            }
            sources.by_object.insert(object.object_name(), source);
        }
        Ok(sources)
    }

    pub(super) fn of(&self, object: &Object<Queue>) -> Option<Source> {
        self.by_object.get(&object.object_name()).cloned()
    }
}

/// If a Secret is missing, the source has no key, and the broker reports it as failing.
fn source_of(object: &Object<Queue>, secrets: &Secrets, warnings: &mut Vec<Warning>) -> Option<Source> {
    let spec = object.content.definition().source.as_ref()?;
    let (url, secret_name) = (spec.url.clone()?, &spec.secret_ref.as_ref()?.name);
    let mut is_complete = true;
    let mut required = |name: &str, key: &str| {
        let value = secrets.get(&object.namespace, name, key);
        if value.is_none() {
            is_complete = false;
            let text = format!(
                "these files have no Secret {name} with text under {key}, so --manifests receives nothing from its source"
            );
            warnings.push(object.warning(&text));
        }
        value
    };
    let ca = spec.ca_ref.as_ref().and_then(|it| required(&it.name, &it.key)).map(|Secret(pem)| pem);
    let pair = required(secret_name, KEY_ID).and_then(|id| Some((id, required(secret_name, SECRET_KEY)?)));
    let key = pair.filter(|_| is_complete).map(|(Secret(id), secret)| SourceKey {
        id,
        secret,
        session_token: secrets.get(&object.namespace, secret_name, SESSION_TOKEN),
    });
    // Only the operator can tell that a Queue has agreed.
    Some(Source { url, region: spec.region.clone(), ca, key, agreed_namespace: None })
}

fn credentials_bytes(source: &Source) -> usize {
    let of_key = |key: &SourceKey| {
        key.id.len() + key.secret.0.len() + key.session_token.as_ref().map_or(0, |token| token.0.len())
    };
    source.ca.as_ref().map_or(0, String::len) + source.key.as_ref().map_or(0, of_key)
}

#[cfg(test)]
mod tests;
