//! Every call that a test of this crate makes is compared with the OpenAPI document.

use std::sync::LazyLock;

use serde_json::{Value, json};

use super::Broker;
use crate::admin::{ROUTES, frame, openapi};

static DOCUMENT: LazyLock<Value> = LazyLock::new(|| openapi::document(&ROUTES));

pub(in crate::admin) fn assert_documented(
    method: &str,
    target: &str,
    request: &str,
    status: u16,
    response: &Value,
) {
    let assert_content = |described: &Value, value: &Value| {
        let schema = &described["content"]["application/json"]["schema"];
        assert!(conforms(schema, value), "{method} {target}: {value} is no {schema}");
    };
    if status != 200 {
        return assert_content(&DOCUMENT["components"]["responses"]["Error"], response);
    }
    let route =
        frame::find(&ROUTES, &method.parse().unwrap(), target.split('?').next().unwrap()).unwrap().route;
    let operation = &DOCUMENT["paths"][route.path][method.to_lowercase()];
    assert_content(&operation["responses"]["200"], response);
    // A declare call succeeds with invalid objects too, and lists them as problems.
    if !request.is_empty() && response["problems"][0].is_null() {
        assert_content(&operation["requestBody"], &serde_json::from_str(request).unwrap());
    }
}

/// Checks the structure of a value. Stricter than JSON Schema, it refuses a field that `properties` does not list.
fn conforms(schema: &Value, value: &Value) -> bool {
    let Some(keywords) = schema.as_object() else { return *schema == true };
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    keywords.iter().all(|(keyword, rule)| {
        let mut list = rule.as_array().into_iter().flatten();
        match (keyword.as_str(), value) {
            ("$ref", _) => conforms(DOCUMENT.pointer(&rule.as_str().unwrap()[1..]).unwrap(), value),
            ("type", _) => rule == kind || list.any(|it| it == kind),
            ("const", _) => rule == value,
            ("enum", _) => list.any(|it| it == value),
            ("oneOf" | "anyOf", _) => list.any(|it| conforms(it, value)),
            ("items", Value::Array(items)) => items.iter().all(|item| conforms(rule, item)),
            ("required", Value::Object(fields)) => {
                list.all(|name| fields.contains_key(name.as_str().unwrap()))
            }
            ("properties", Value::Object(fields)) => {
                fields.iter().all(|(name, it)| conforms(&rule[name], it))
            }
            _ => true,
        }
    })
}

#[test]
fn a_response_that_differs_is_noticed() {
    let clock = json!({"$ref": "#/components/schemas/Clock"});
    assert!(conforms(&clock, &json!({"clock": "system", "nowMs": 1})));
    assert!(!conforms(&clock, &json!({"clock": "system"})));
    assert!(!conforms(&clock, &json!({"clock": "system", "nowMs": "1"})));
    assert!(!conforms(&clock, &json!({"clock": "system", "nowMs": 1, "zone": "UTC"})));
}

#[tokio::test]
async fn the_committed_document_is_the_served_one() {
    let broker = Broker::start(1, true).await;
    let mut served = broker.get("openapi.json").await;
    broker.end().await;
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/openapi.json");
    if std::env::var_os("CMQ_UPDATE").is_some() {
        served.sort_all_objects();
        std::fs::write(path, format!("{served:#}\n")).unwrap();
    }
    let committed: Value = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    assert!(
        committed == served,
        "docs/reference/openapi.json is out of date: CMQ_UPDATE=1 cargo test -p cmq-api openapi"
    );
}
