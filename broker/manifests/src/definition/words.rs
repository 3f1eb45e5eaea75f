//! What was found and what is allowed, in words.

use serde_json::Value;

/// Characters of a user's text that an error repeats at most.
const QUOTED_LENGTH_MAX: usize = 80;

/// A DNS subdomain, as the API server wants the name of an object.
pub(super) const OBJECT_NAME_PATTERN: &str =
    r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$";

/// The patterns of the definitions, in words.
const PATTERNS: &[(&str, &str)] = &[
    (
        OBJECT_NAME_PATTERN,
        "lower-case letters, digits, '-' and '.', with a letter or digit at both ends and around each '.'",
    ),
    ("^[a-z0-9]([-a-z0-9]*[a-z0-9])?$", "lower-case letters, digits and '-', with no '-' at either end"),
    (
        "^[a-z]([-a-z0-9]*[a-z0-9])?$",
        "lower-case letters, digits and '-', with a letter first and no '-' last",
    ),
    (r"^[A-Za-z0-9_-]+(\.fifo)?$", "letters, digits, '-' and '_', and it may end in '.fifo'"),
    (r"^https?://[^\s/?#@]+([/?]\S*)?$", "an http:// or https:// URL without user and password"),
    (r"^https?://[^\s/?#@]+/[^\s?#]+$", "the URL of a queue, without user, password, query and fragment"),
    ("^[a-z0-9-]+$", "lower-case letters, digits and '-'"),
    (r"^https://[^\s/?#@]+(/[^\s?#]*)?$", "an https:// URL without user, password, query and fragment"),
    (r"^(\*|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$", "the name of a namespace, or '*'"),
    (r"^(\*|[a-z0-9]([-.a-z0-9]*[a-z0-9])?)$", "the name of a ServiceAccount without its namespace, or '*'"),
    (
        r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?/(\*|[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*)$",
        "NAMESPACE/NAME of a ServiceAccount, or NAMESPACE/*",
    ),
    ("^[-0-9A-Z_a-z]+$", "letters, digits, '-' and '_'"),
    ("^[-.0-9A-Z_a-z]+$", "letters, digits, '-', '_' and '.'"),
    ("^[-._a-zA-Z0-9]+$", "letters, digits, '-', '_' and '.'"),
    (
        r"^([1-9][0-9]{0,14}|[1-9][0-9]{0,8}\.[0-9]{1,3}|0\.[1-9][0-9]{0,2})(Ki|Mi|Gi|Ti|k|M|G|T)?$",
        "a size, such as 10Gi or 1.5Gi",
    ),
    (
        r"^([0-9]+(\.[0-9]*)?|\.[0-9]+)(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei|[eE][+-]?[0-9]+)?$",
        "a Kubernetes quantity, such as 500m or 1.5Gi",
    ),
    (r"^([0-9]{1,3}(\.[0-9]{1,3}){3}|[0-9a-f]*:[0-9a-f:]*)/[0-9]{1,3}$", "a CIDR range, such as 10.0.0.0/8"),
    (
        "^([-.a-z0-9]+/)?[A-Za-z0-9]([-._A-Za-z0-9]*[A-Za-z0-9])?$",
        "a name with an optional domain, such as example.com/internal",
    ),
    (
        "^[0-9A-Z_a-z][-.0-9A-Z_a-z]*(/[0-9A-Z_a-z][-.0-9A-Z_a-z]*)*$",
        "a relative path of letters, digits, '-', '_' and '.', no part of which begins with '-' or '.'",
    ),
    ("^https?://[^ $@?]+$", "an http:// or https:// URL without spaces, '$', '@' and '?'"),
    ("^http://[^ $@?]+$", "an http:// URL without user and password"),
    ("^[0-9a-z]+$", "lower-case letters and digits"),
    ("^age1[02-9ac-hj-np-z]{58}$", "a public key of age-keygen, which begins with age1"),
];

/// What stands where something else is allowed.
pub(super) fn found(value: &Value) -> String {
    match value {
        Value::Null => "empty".into(),
        Value::Bool(flag) => format!("{flag}"),
        Value::Number(number) => format!("{number}"),
        Value::String(text) => format!("the text {}", quoted(text)),
        Value::Array(_) => "a list".into(),
        Value::Object(_) => "a set of fields".into(),
    }
}

/// A value that is right by itself, though not beside the others.
pub(super) fn shown(value: &Value) -> String {
    match value {
        Value::String(text) => quoted(text),
        other => found(other),
    }
}

/// A user's text in quotes, cut when it is long. Of a URL with a user, a query or a fragment, only the scheme is shown.
pub(super) fn quoted(text: &str) -> String {
    // The parts of a malformed URL cannot be told apart: a password may have a '/', and a query an '@'.
    if let Some((start, rest)) = text.split_once(':')
        && rest.contains(['@', '?', '#'])
    {
        let is_scheme = rest.starts_with("//") && start.len() <= QUOTED_LENGTH_MAX;
        let shown = if is_scheme { format!("{start}://") } else { String::new() };
        return format!("{shown:?}… (the rest may hold a secret)");
    }
    if text.chars().count() <= QUOTED_LENGTH_MAX {
        return format!("{text:?}");
    }
    let cut: String = text.chars().take(QUOTED_LENGTH_MAX).collect();
    format!("{cut:?}… ({} characters)", text.chars().count())
}

/// The values by which an item of a list is known.
pub(super) fn listed(id: &[Value]) -> String {
    id.iter().map(Value::to_string).collect::<Vec<_>>().join(" and ")
}

/// What a schema allows.
pub(super) fn allowed(schema: &Value) -> String {
    if let Some(values) = schema["enum"].as_array() {
        let names: Vec<String> = values
            .iter()
            .map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
            .collect();
        return if names.len() == 1 { names.concat() } else { format!("one of {}", names.join(", ")) };
    }
    match schema["type"].as_str() {
        Some("integer") => integer(schema),
        Some("boolean") => "true or false".into(),
        Some("string") if schema["format"] == "date-time" => {
            "a time with its zone, such as 2027-01-31T09:00:00Z or 2027-01-31T10:00:00+01:00".into()
        }
        Some("string") => format!("text{}", form(schema)),
        Some("array") => match schema["maxItems"].as_u64() {
            Some(most) => format!("a list of at most {most} items"),
            None => "a list".into(),
        },
        Some("object") => object(schema),
        _ if schema["x-kubernetes-int-or-string"] == true => {
            format!("{}, or text{}", integer(schema), form(schema))
        }
        _ => "anything".into(),
    }
}

fn integer(schema: &Value) -> String {
    match (schema["minimum"].as_i64(), schema["maximum"].as_i64()) {
        (Some(least), Some(most)) => format!("a whole number from {least} to {most}"),
        (Some(least), None) => format!("a whole number of at least {least}"),
        _ => "a whole number".into(),
    }
}

fn form(schema: &Value) -> String {
    let length = match (schema["minLength"].as_u64(), schema["maxLength"].as_u64()) {
        (Some(least), Some(most)) => format!(" of {least} to {most} characters"),
        (None, Some(most)) => format!(" of at most {most} characters"),
        _ => String::new(),
    };
    let Some(pattern) = schema["pattern"].as_str() else { return length };
    let hint = schema["x-hint"].as_str().map(|hint| format!("; {hint}")).unwrap_or_default();
    match PATTERNS.iter().find(|(known, _)| *known == pattern) {
        Some((_, words)) => format!("{length}: {words}{hint}"),
        None => format!("{length} that matches {pattern}{hint}"),
    }
}

fn object(schema: &Value) -> String {
    if schema["properties"].is_object() {
        let none = if schema["required"].is_array() { "" } else { "{}, or " };
        return format!("{none}{}", fields(schema));
    }
    match schema["maxProperties"].as_u64() {
        Some(most) => format!("a set of at most {most} fields"),
        None => "a set of fields".into(),
    }
}

/// The fields that an object may have.
pub(super) fn fields(schema: &Value) -> String {
    let names: Vec<&str> = schema["properties"]
        .as_object()
        .into_iter()
        .flat_map(|known| known.keys())
        .map(String::as_str)
        .collect();
    format!("the fields {}", names.join(", "))
}
