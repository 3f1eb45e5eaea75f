//! Finds the trace of a missing pair of quotes in a filter. kubectl has converted the YAML before the API server sees it.

use cmq_crds::subscription::{FilterPolicyScope, SubscriptionSpec};
use serde_json::{Map, Value};

/// Says which attribute the filter compares with a boolean. In a body, booleans are too common to doubt.
pub(super) fn find(spec: &SubscriptionSpec) -> Option<String> {
    let is_on_attributes = matches!(spec.filter_policy_scope, FilterPolicyScope::MessageAttributes);
    let (name, value) = boolean_in(spec.filter_policy.as_ref().filter(|_| is_on_attributes)?)?;
    let words = if value { "yes, on or y" } else { "NO, off or n" };
    Some(format!(
        "spec.filterPolicy compares the attribute {name} with the boolean {value}, which is how YAML reads an unquoted {words}"
    ))
}

fn boolean_in(policy: &Map<String, Value>) -> Option<(&str, bool)> {
    policy.iter().find_map(|(name, conditions)| {
        let mut conditions = conditions.as_array()?.iter();
        match name.as_str() {
            "$or" => conditions.find_map(|alternative| boolean_in(alternative.as_object()?)),
            name => Some((name, conditions.find_map(Value::as_bool)?)),
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn only_a_compared_value_counts() {
        for (policy, found) in [
            (json!({ "a": ["x"], "country": ["DE", false] }), Some(("country", false))),
            (json!({ "$or": [{ "a": ["x"] }, { "mode": [true] }] }), Some(("mode", true))),
            (json!({ "a": ["false", { "exists": false }] }), None),
        ] {
            assert_eq!(super::boolean_in(policy.as_object().unwrap()), found, "{policy}");
        }
    }
}
