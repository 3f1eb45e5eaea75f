//! The configured quotas, and their YAML form: that of `spec.quotas` of a Broker.

use std::collections::HashMap;
use std::num::NonZeroU32;

use cmq_admin::access::Subject;
use cmq_admin::byte_size;
use cmq_base::text::yaml;
use serde::Deserialize;
use serde_json::Value;

/// The entry for each namespace that has none of its own.
const OTHERS: &str = "*";
const FORM: &str = r#"allowed is a list such as [{namespace: "*", queues: 100, sendsPerSecond: 2000, backlog: 5Gi}], or [] for no quotas"#;

/// The quota of one namespace. `None` is unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    pub queues: Option<u32>,
    pub sends_per_second: Option<NonZeroU32>,
    pub backlog_bytes: Option<u64>,
}

/// The quotas of all namespaces.
#[derive(Clone, Debug, Default)]
pub struct Policy(HashMap<String, Limits>);

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Entry {
    namespace: String,
    queues: Option<u32>,
    sends_per_second: Option<u32>,
    /// A quantity, or a number of bytes.
    backlog: Option<Value>,
}

impl Policy {
    /// Reads the YAML form.
    ///
    /// # Errors
    /// What is wrong, and what is allowed. An empty text is wrong, so that a truncated file lifts no quota.
    pub fn parse(text: &str) -> Result<Self, String> {
        yaml::check_buffering(text).map_err(|limit| format!("line {}: {limit}", limit.line))?;
        let options = serde_saphyr::options! { with_snippet: false, budget: yaml::budget(text) };
        let documents: Vec<Vec<Entry>> =
            serde_saphyr::from_multiple_with_options(&yaml::join_json_stream(text), options).map_err(
                |error| {
                    let line = error.location().map(|at| format!("line {}: ", at.line())).unwrap_or_default();
                    format!("{line}{:.300}; {FORM}", yaml::explain(&error, text).0)
                },
            )?;
        if documents.is_empty() {
            return Err(format!("the file is empty; {FORM}"));
        }
        let mut quotas = HashMap::new();
        for (number, entry) in (1..).zip(documents.into_iter().flatten()) {
            let limits = entry.limits().map_err(|problem| format!("entry {number}: {problem}"))?;
            if quotas.insert(entry.namespace.clone(), limits).is_some() {
                return Err(format!("entry {number}: namespace {} is listed twice", entry.namespace));
            }
        }
        Ok(Self(quotas))
    }

    /// The namespace's own entry, or else that for `*`, or else no limits.
    pub fn limits(&self, namespace: &str) -> Limits {
        self.0.get(namespace).or_else(|| self.0.get(OTHERS)).copied().unwrap_or_default()
    }

    /// The namespaces with an entry of their own.
    pub fn namespaces(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str).filter(|namespace| *namespace != OTHERS)
    }

    /// Its entries, that for `*` included. 0: there are no quotas.
    pub fn entry_count(&self) -> usize {
        self.0.len()
    }
}

impl Entry {
    fn limits(&self) -> Result<Limits, &'static str> {
        if self.namespace != OTHERS && format!("{}/*", self.namespace).parse::<Subject>().is_err() {
            return Err("namespace is the name of a namespace, or \"*\"");
        }
        let rate =
            |rate| NonZeroU32::new(rate).ok_or("sendsPerSecond is at least 1; leave it out for no limit");
        let bytes = |size: &Value| {
            let bytes = size.as_u64().or_else(|| byte_size(size.as_str()?));
            bytes.filter(|bytes| *bytes > 0).ok_or("backlog is a size above 0, such as 5Gi or 1.5Gi")
        };
        Ok(Limits {
            queues: self.queues,
            sends_per_second: self.sends_per_second.map(rate).transpose()?,
            backlog_bytes: self.backlog.as_ref().map(bytes).transpose()?,
        })
    }
}
