//! Attributes of SQS and SNS that promise a protection: a `Policy` that denies, and server-side encryption.
//!
//! The broker only stores them. So one with credentials refuses those that its [`Protections`] do not make true. One without stands in
//! for the hosted service in tests, and takes them all.

use cmq_engine::catalogue::Labels;
use serde_json::Value;

use crate::{QueueCore, Queues};

const POLICY: &str = "Policy";
const ENCRYPTION: [&str; 2] = ["KmsMasterKeyId", "SqsManagedSseEnabled"];
/// What the label of a topic has before the name of its attribute. That of a queue has nothing.
const TOPIC_PREFIX: &str = "attribute:";

/// What protects the messages of a broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Protections {
    /// Whether calls need a key or a token.
    pub has_credentials: bool,
    /// Whether the client port has TLS.
    pub has_tls: bool,
    /// Whether its owner has stated that the volumes are encrypted.
    pub has_encrypted_volumes: bool,
}

/// What an attribute promises, and the broker does not do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FalseClaim {
    /// A `Policy` denies calls.
    #[error("The broker enforces no Policy, so its Deny would deny nothing. {}", self.remedy())]
    Deny,
    /// A `Policy` denies only calls without TLS, and the client port has none.
    #[error("The Policy demands TLS, which this broker's client port does not have. {}", self.remedy())]
    Tls,
    /// The attribute of this name switches on encryption.
    #[error("{} would encrypt nothing, because the broker stores messages as they come. {}", .0, self.remedy())]
    Encryption(&'static str),
}

impl FalseClaim {
    /// What to do about it, as a whole sentence.
    pub fn remedy(self) -> &'static str {
        match self {
            Self::Deny => "Remove the statement, and limit callers with grants or keys (docs/access.md).",
            Self::Tls => {
                "Remove the statement, or give the broker `--client-tls` (in Kubernetes, `tls.client`)."
            }
            Self::Encryption(_) => {
                "Remove the attribute, or encrypt the broker's volumes and state that with `--volumes-encrypted` (in Kubernetes, \
                 `storage.encrypted`)."
            }
        }
    }
}

impl Protections {
    /// What the `value` of an attribute promises in vain, beyond what the `stored` one does already.
    pub fn false_claim(self, name: &str, value: &str, stored: Option<&str>) -> Option<FalseClaim> {
        if name == POLICY {
            // Frameworks read a policy, add a statement, and write it back.
            let (mut denials, stored) = (denials(value), stored.map(denials).unwrap_or_default());
            denials.retain(|denial| !stored.contains(denial));
            if !denials.iter().all(only_demands_tls) {
                return Some(FalseClaim::Deny);
            }
            return (!denials.is_empty() && !self.has_tls).then_some(FalseClaim::Tls);
        }
        let name = ENCRYPTION.into_iter().find(|known| *known == name)?;
        let is_harmless = ["", "false"].into_iter().chain(stored).any(|it| value.eq_ignore_ascii_case(it));
        (!is_harmless && !self.has_encrypted_volumes).then_some(FalseClaim::Encryption(name))
    }

    /// What the stored attributes of a queue promise in vain.
    pub fn false_claims_of_queue(self, labels: &Labels) -> impl Iterator<Item = FalseClaim> {
        self.stored_claims(labels, "")
    }

    /// What the stored attributes of a topic promise in vain.
    pub fn false_claims_of_topic(self, labels: &Labels) -> impl Iterator<Item = FalseClaim> {
        self.stored_claims(labels, TOPIC_PREFIX)
    }

    fn stored_claims(self, labels: &Labels, prefix: &'static str) -> impl Iterator<Item = FalseClaim> {
        labels
            .iter()
            .filter_map(move |(name, value)| self.false_claim(name.strip_prefix(prefix)?, value, None))
    }
}

/// The statements of a policy whose effect is `Deny`. A policy has a list of statements, or one.
fn denials(policy: &str) -> Vec<Value> {
    let policy: Value = serde_json::from_str(policy).unwrap_or_default();
    let denies = |statement: &&Value| members(statement, "Effect").any(|effect| is_text(effect, "Deny"));
    members(&policy, "Statement").flat_map(one_or_many).filter(denies).cloned().collect()
}

/// All conditions of a statement must hold, so with this one it denies no call that has TLS, whatever else it says.
fn only_demands_tls(denial: &Value) -> bool {
    let is_false = |value: &Value| *value == false || is_text(value, "false");
    members(denial, "Condition")
        .flat_map(|condition| members(condition, "Bool").chain(members(condition, "BoolIfExists")))
        .flat_map(|test| members(test, "aws:SecureTransport"))
        .any(|values| one_or_many(values).iter().all(is_false))
}

/// AWS would refuse a name in another case. Here it must not hide a `Deny`.
fn members<'a>(object: &'a Value, name: &'a str) -> impl Iterator<Item = &'a Value> {
    let all = object.as_object().into_iter().flatten();
    all.filter(move |(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

fn one_or_many(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

fn is_text(value: &Value, text: &str) -> bool {
    value.as_str().is_some_and(|value| value.eq_ignore_ascii_case(text))
}

impl Queues<'_> {
    /// Sets what protects this broker, before it serves. Only the first call counts.
    pub fn set_protections(self, protections: Protections) {
        _ = self.core.protections.set(protections);
    }

    /// What protects this broker.
    pub fn protections(self) -> Protections {
        self.core.protections()
    }
}

impl QueueCore {
    /// What protects this broker: nothing, until [`Queues::set_protections`] is called.
    pub fn protections(&self) -> Protections {
        self.protections.get().copied().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const PLAIN: Protections =
        Protections { has_credentials: true, has_tls: false, has_encrypted_volumes: false };
    const WITH_TLS: Protections = Protections { has_tls: true, ..PLAIN };

    fn deny_if(condition: Value) -> Value {
        json!({"Effect": "Deny", "Principal": "*", "Action": "sqs:*", "Condition": condition})
    }

    fn policy(statements: Value) -> String {
        json!({"Version": "2012-10-17", "Statement": statements}).to_string()
    }

    #[test]
    fn a_deny_is_found_in_every_form() {
        let (allow, deny) = (json!({"Effect": "Allow", "Sid": "Deny"}), json!({"Effect": "Deny"}));
        for text in [
            &policy(json!([allow, deny])),
            &policy(deny),
            r#"{"statement": [{"effect": "DENY"}]}"#,
            r#"{"Statement": {"Effect": "\u0044eny"}}"#,
        ] {
            assert_eq!(WITH_TLS.false_claim(POLICY, text, None), Some(FalseClaim::Deny), "{text}");
        }
        for text in ["", "{}", &policy(json!([])), &policy(allow)] {
            assert_eq!(PLAIN.false_claim(POLICY, text, None), None, "{text}");
        }
    }

    #[test]
    fn a_deny_may_only_demand_the_tls_of_the_port() {
        for condition in [
            json!({"Bool": {"aws:SecureTransport": "false"}}),
            json!({"Bool": {"aws:securetransport": [false]}}),
            json!({"BoolIfExists": {"aws:SecureTransport": false, "aws:PrincipalIsAWSService": "false"}}),
        ] {
            let text = policy(json!([deny_if(condition.clone())]));
            assert_eq!(WITH_TLS.false_claim(POLICY, &text, None), None, "{text}");
            assert_eq!(PLAIN.false_claim(POLICY, &text, None), Some(FalseClaim::Tls), "{text}");
            let more = policy(json!([deny_if(condition), {"Effect": "Deny"}]));
            assert_eq!(WITH_TLS.false_claim(POLICY, &more, None), Some(FalseClaim::Deny), "{more}");
        }
        for condition in [
            json!({"Bool": {"aws:SecureTransport": "true"}}),
            json!({"Bool": {"aws:SecureTransport": ["false", "true"]}}),
            json!({"StringNotEquals": {"aws:SecureTransport": "false"}}),
            json!({"Bool": {"aws:ViaAWSService": "false"}}),
        ] {
            let text = policy(deny_if(condition));
            assert_eq!(WITH_TLS.false_claim(POLICY, &text, None), Some(FalseClaim::Deny), "{text}");
        }
    }

    #[test]
    fn a_stored_deny_may_stay_but_not_change() {
        let deny = |action| json!({"Effect": "Deny", "Action": action});
        let stored = policy(deny("sqs:PurgeQueue"));
        let claim = |statements| PLAIN.false_claim(POLICY, &policy(statements), Some(&stored));
        assert_eq!(claim(json!([deny("sqs:PurgeQueue"), {"Effect": "Allow"}])), None);
        assert_eq!(claim(json!([deny("sqs:*")])), Some(FalseClaim::Deny));
    }

    #[test]
    fn encryption_is_true_of_encrypted_volumes() {
        let encrypted = Protections { has_encrypted_volumes: true, ..PLAIN };
        for name in ENCRYPTION {
            assert_eq!(PLAIN.false_claim(name, "true", Some("other")), Some(FalseClaim::Encryption(name)));
            assert_eq!(encrypted.false_claim(name, "true", None), None);
            for value in ["", "False", "True"] {
                assert_eq!(PLAIN.false_claim(name, value, Some("true")), None, "{name}={value}");
            }
        }
        assert_eq!(PLAIN.false_claim("KmsDataKeyReusePeriodSeconds", "60", None), None);
    }
}
