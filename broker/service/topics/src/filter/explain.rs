//! Names the conditions of a filter that a message does not meet.

use cmq_admin::triage::FailedCondition;
use cmq_base::filter_policy::{Document, Field};
use serde_json::{Value, json};

use super::{Candidate, Filter, PolicyScope, Rule};

/// Conditions that are named for one filter, and values for one condition.
const NAMED_MAX: usize = 10;
/// Bytes of a quoted condition or value.
const QUOTED_BYTES_MAX: usize = 200;
const NO_OTHER_BRANCH: &str = " No other branch of its $or matches either.";
const OTHER_ELEMENT: &str = " It must hold in the same element of the array as the keys beside it.";

impl Filter {
    /// Empty exactly if the filter matches.
    pub(crate) fn failed_conditions(&self, message: &Candidate<'_>) -> Vec<FailedCondition> {
        match &self.0 {
            _ if self.matches(message) => Vec::new(),
            Rule::Everything => Vec::new(),
            Rule::Tags(tags) => {
                let found = (!message.tags().is_empty()).then(|| json!(message.tags()));
                vec![failed("The list of tags", "tags", &quoted(&json!(tags)), found)]
            }
            Rule::BindingKeys(keys) => {
                let expected = quoted(&keys.iter().map(|key| key.text()).collect());
                let found = (!message.routing_key().is_empty()).then(|| message.routing_key().into());
                vec![failed("The routing key", "routingKey", &expected, found)]
            }
            Rule::Policy(policy, scope) => {
                let document = message.document(*scope);
                let remark = |is_alternative| if is_alternative { NO_OTHER_BRANCH } else { "" };
                let failed = policy.failed_fields(document).into_iter();
                let mut fields =
                    Vec::from_iter(failed.map(|(field, is_alternative)| (field, remark(is_alternative))));
                if let Some(document) = document.filter(|_| fields.is_empty()) {
                    fields.extend(
                        policy.unmet_fields(document).into_iter().map(|field| (field, OTHER_ELEMENT)),
                    );
                }
                let named = fields.into_iter().take(NAMED_MAX);
                named.map(|(field, remark)| of_field(field, remark, *scope, document)).collect()
            }
        }
    }
}

fn of_field(field: &Field, remark: &str, scope: PolicyScope, document: Option<&Document>) -> FailedCondition {
    let leaves = document.into_iter().flat_map(|document| field.excerpts(document, QUOTED_BYTES_MAX));
    let mut leaves = Vec::from_iter(leaves.take(NAMED_MAX));
    let found = if leaves.len() > 1 { Some(Value::Array(leaves)) } else { leaves.pop() };
    let holds_as = |other: Option<Value>| other.is_some_and(|other| field.accepts(&other));
    let hint = match (&found, scope) {
        (_, PolicyScope::Body) if document.is_none() => " The body is no JSON object.",
        _ if document.is_none() => {
            " A message without String or Number attributes matches no policy on attributes."
        }
        // It may be only the beginning of a longer text.
        (Some(Value::String(text)), _) if text.len() >= QUOTED_BYTES_MAX => "",
        (Some(Value::String(text)), _) if holds_as(text.parse().ok().map(Value::Number)) => {
            " It is a string, and would match as a number."
        }
        (Some(Value::Number(number)), _) if holds_as(Some(number.to_string().into())) => {
            " It is a number, and would match as a string."
        }
        _ => "",
    };
    let noun = if scope == PolicyScope::Body { "Field" } else { "Attribute" };
    let mut condition =
        failed(&format!("{noun} {}", field.key()), field.key(), &shortened(field.source()), found);
    condition.explanation += hint;
    condition.explanation += remark;
    condition
}

fn failed(subject: &str, key: &str, expected: &str, found: Option<Value>) -> FailedCondition {
    let found = found.as_ref().map(quoted);
    let shown = found.as_deref().unwrap_or("missing");
    let explanation = format!("{subject} is {shown}, but the filter needs one of {expected}.");
    FailedCondition { key: key.into(), expected: expected.into(), found, explanation }
}

fn quoted(value: &Value) -> String {
    shortened(&value.to_string())
}

fn shortened(json: &str) -> String {
    let end = json.floor_char_boundary(QUOTED_BYTES_MAX);
    if end < json.len() { format!("{}…", &json[..end]) } else { json.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn explained(filter: &Filter, body: &str) -> String {
        let failed = filter.failed_conditions(&Candidate::new(body.as_bytes(), &[], &[], "a.b"));
        Vec::from_iter(failed.into_iter().map(|it| it.explanation)).join("|")
    }

    #[test]
    fn only_the_conditions_that_decide_are_named() {
        let policy = r#"{"a":{"b":[7]},"$or":[{"c":["x"]},{"d":[{"exists":false}]}]}"#;
        let filter = Filter::policy(policy, PolicyScope::Body).unwrap();
        assert_eq!(explained(&filter, r#"{"a":{"b":7}}"#), "");
        assert_eq!(
            explained(&filter, r#"{"a":{"b":"7"}}"#),
            r#"Field a.b is "7", but the filter needs one of [7]. It is a string, and would match as a number."#
        );
        let both = explained(&filter, r#"{"a":{"b":7},"d":1}"#);
        assert!(both.starts_with("Field c is missing") && both.contains("either.|Field d is 1"), "{both}");
        assert_eq!(explained(&filter, "text").matches("no JSON object").count(), 3);
    }

    #[test]
    fn a_key_that_holds_only_in_another_element_is_named() {
        let filter = Filter::policy(r#"{"a":{"b":[1],"c":[2]}}"#, PolicyScope::Body).unwrap();
        let said = explained(&filter, r#"{"a":[{"b":1},{"c":2}]}"#);
        assert_eq!(said, format!("Field a.b is 1, but the filter needs one of [1].{OTHER_ELEMENT}"));
    }

    #[test]
    fn tags_and_keys_are_named() {
        assert_eq!(
            explained(&Filter::tags(&["x"]).unwrap(), ""),
            r#"The list of tags is missing, but the filter needs one of ["x"]."#
        );
        assert_eq!(
            explained(&Filter::binding_keys(&["b.#"]).unwrap(), ""),
            r#"The routing key is "a.b", but the filter needs one of ["b.#"]."#
        );
    }
}
