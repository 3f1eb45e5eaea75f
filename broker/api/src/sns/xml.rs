//! Responses in XML.

use serde_json::{Value, json};

use super::Error;
use crate::sqs::query::{element, write_text};

const NAMESPACE: &str = "http://sns.amazonaws.com/doc/2010-03-31/";

/// Writes the result of an action. Arrays are lists, the object `Attributes` is a map, and nulls are left out.
pub(super) fn response(action: &str, request_id: &str, result: &Value) -> Vec<u8> {
    document(&format!("{action}Response"), |out| {
        write(&format!("{action}Result"), result, out);
        element("ResponseMetadata", out, |out| write_text("RequestId", request_id, out));
    })
}

pub(super) fn error_response(request_id: &str, error: &Error) -> Vec<u8> {
    let fault = if error.code.status().is_server_error() { "Receiver" } else { "Sender" };
    document("ErrorResponse", |out| {
        write("Error", &json!({"Type": fault, "Code": error.code.name(), "Message": error.text}), out);
        write_text("RequestId", request_id, out);
    })
}

fn document(root: &str, content: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut out = format!("<{root} xmlns=\"{NAMESPACE}\">").into_bytes();
    content(&mut out);
    out.extend(format!("</{root}>").bytes());
    out
}

fn write(name: &str, value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Null => {}
        Value::String(text) => write_text(name, text, out),
        Value::Bool(_) | Value::Number(_) => write_text(name, &value.to_string(), out),
        Value::Array(members) => {
            element(name, out, |out| members.iter().for_each(|member| write("member", member, out)))
        }
        Value::Object(entries) if name == "Attributes" => element(name, out, |out| {
            for (key, value) in entries.iter().filter(|(_, value)| !value.is_null()) {
                write("entry", &json!({"key": key, "value": value}), out);
            }
        }),
        Value::Object(members) => {
            element(name, out, |out| members.iter().for_each(|(name, value)| write(name, value, out)))
        }
    }
}
