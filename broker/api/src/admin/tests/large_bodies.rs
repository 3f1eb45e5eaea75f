//! A body of 16 MiB that is refused must not take many times its size in memory first.

use serde_json::Value;

use super::{BY, Broker};

/// For each strict object that `schema` can contain, a text that ends in the middle of an unknown field of it.
fn cut_off_bodies(document: &Value, schema: &Value, before: &str) -> Vec<String> {
    let mut bodies = Vec::new();
    if schema["additionalProperties"] == false {
        bodies.push(format!(r#"{before}{{"surplus": [["#));
    }
    let mut descend = |schema, before: &str| bodies.extend(cut_off_bodies(document, schema, before));
    if let Some(reference) = schema["$ref"].as_str() {
        descend(document.pointer(&reference[1..]).unwrap(), before);
    }
    if let Some(item) = schema.get("items") {
        descend(item, &format!("{before}["));
    }
    for choice in ["anyOf", "oneOf"].iter().filter_map(|keyword| schema[keyword].as_array()).flatten() {
        descend(choice, before);
    }
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        descend(field, &format!(r#"{before}{{"{name}": "#));
    }
    bodies
}

/// A type with `serde(flatten)` reads the value into a tree first, and so would complain of the end of the text.
#[tokio::test]
async fn an_unknown_field_is_refused_before_its_value_is_read() {
    let broker = Broker::start(1, true).await;
    let (document, mut tried) = (broker.get("openapi.json").await, Vec::new());
    for (path, methods) in document["paths"].as_object().unwrap() {
        for (method, call) in methods.as_object().unwrap() {
            let request = &call["requestBody"];
            if request["description"] != "At most 16384 KiB." {
                continue;
            }
            let (method, target) =
                (method.to_uppercase(), format!("/api/v1{}", path.replace(['{', '}'], "")));
            for body in cut_off_bodies(&document, &request["content"]["application/json"]["schema"], "") {
                let (status, response) = broker.ask_with(&method, &target, BY, &body).await;
                let names_it = response["error"]["message"].to_string().contains("`surplus`");
                assert!(status == 400 && names_it, "{method} {path} {body}: {response}");
                tried.push(body);
            }
        }
    }
    for list in ["messages", "topics", "subscriptions", "withdrawTopics"] {
        assert!(tried.contains(&format!(r#"{{"{list}": [{{"surplus": [["#)), "{list}");
    }
    broker.end().await;
}
