//! Attributes of messages: what clients may give beside the body, and how receives show it.

use std::collections::BTreeMap;

use cmq_engine::head::{ATTRIBUTES_MAX, Attribute, AttributeValue};
use serde::{Deserialize, Serialize};

use super::bounded_list::BoundedMap;
use super::error::Error;
use super::value::{Binary, is_allowed, unchecked_text};

const NAME_CHARS_MAX: usize = 256;
const TYPE_CHARS_MAX: usize = 256;
const NUMBER_DIGITS_MAX: usize = 38;
/// The magnitude of a number other than 0.
const NUMBERS: std::ops::RangeInclusive<f64> = 1e-128..=1e126;

/// Value of an attribute on the wire.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Value {
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "unchecked_text")]
    string_value: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    binary_value: Option<Binary>,
    data_type: Option<String>,
}

/// Attributes on the wire, by name.
pub(super) type Values = BTreeMap<String, Value>;
/// Attributes as senders give them.
pub(super) type GivenValues = BoundedMap<Value, ATTRIBUTES_MAX>;

/// Reads the attributes that a sender gives.
///
/// # Errors
/// Too many, or a name, a type or a value that the protocol does not allow.
pub(super) fn read(values: Option<GivenValues>) -> Result<Vec<Attribute>, Error> {
    let values = values.map_or(Ok(Values::new()), BoundedMap::all).map_err(|given| {
        invalid(format!(
            "Number of message attributes [{given}] exceeds the allowed maximum [{ATTRIBUTES_MAX}]."
        ))
    })?;
    values.into_iter().map(|(name, value)| value.read(name)).collect()
}

/// Bytes of names, types and values, as the limits of the protocol count them.
pub(super) fn size(values: &GivenValues) -> usize {
    match values {
        BoundedMap::All(values) => values.iter().map(|(name, value)| name.len() + value.size()).sum(),
        BoundedMap::TooMany(_) => 0,
    }
}

/// Shows attributes to a receiver.
pub(super) fn shown(attributes: Vec<Attribute>) -> Values {
    let shown = |Attribute { name, data_type, value }| {
        let (string_value, binary_value) = match value {
            AttributeValue::Text(text) => (Some(text.into()), None),
            AttributeValue::Binary(bytes) => (None, Some(Binary(bytes))),
        };
        (String::from(name), Value { string_value, binary_value, data_type: Some(data_type.into()) })
    };
    attributes.into_iter().map(shown).collect()
}

/// Applies the rules of SQS to attributes that came another way, so that every SQS client can read them.
pub(crate) fn checked(attributes: Vec<Attribute>) -> Result<Vec<Attribute>, Error> {
    let (given, values) = (attributes.len(), shown(attributes));
    if values.len() < given {
        return Err(invalid("Two message attributes have the same name.".into()));
    }
    read(Some(if given > ATTRIBUTES_MAX { BoundedMap::TooMany(given) } else { BoundedMap::All(values) }))
}

impl Value {
    fn size(&self) -> usize {
        self.data_type.as_ref().map_or(0, String::len)
            + self.string_value.as_ref().map_or(0, String::len)
            + self.binary_value.as_ref().map_or(0, |value| value.0.len())
    }

    fn read(self, name: String) -> Result<Attribute, Error> {
        check_name(&name)?;
        let data_type = self.data_type.filter(|data_type| !data_type.is_empty()).ok_or_else(|| {
            invalid(format!("The message attribute '{name}' must contain non-empty message attribute type."))
        })?;
        if data_type.chars().count() > TYPE_CHARS_MAX || !is_allowed(&data_type) {
            return Err(invalid(format!(
                "The type of message attribute '{name}' must have at most {TYPE_CHARS_MAX} characters, and none of control."
            )));
        }
        let kind = data_type.split('.').next().unwrap_or_default();
        let value = match kind {
            "Binary" => self
                .binary_value
                .filter(|value| !value.0.is_empty())
                .map(|value| AttributeValue::Binary(value.0)),
            "String" | "Number" => self
                .string_value
                .filter(|value| !value.is_empty())
                .map(|value| AttributeValue::Text(value.into())),
            _ => {
                return Err(invalid(format!(
                    "The message attribute '{name}' has an invalid message attribute type, the set of supported type \
                     prefixes is Binary, Number, and String."
                )));
            }
        };
        let value = value.ok_or_else(|| {
            invalid(format!(
                "Message (user) attribute '{name}' must contain a non-empty value of type '{kind}'."
            ))
        })?;
        if let AttributeValue::Text(text) = &value {
            if !is_allowed(text) {
                return Err(invalid(format!(
                    "Message (user) attribute '{name}' contains a character that is not allowed."
                )));
            }
            if kind == "Number" && !is_number(text) {
                return Err(invalid(format!(
                    "Can't cast the value of message (user) attribute '{name}' to a number."
                )));
            }
        }
        Ok(Attribute { name: name.into(), data_type: data_type.into(), value })
    }
}

fn check_name(name: &str) -> Result<(), Error> {
    let is_allowed = |character: char| character.is_alphanumeric() || matches!(character, '_' | '-' | '.');
    let is_reserved = ["aws.", "amazon."]
        .iter()
        .any(|prefix| name.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix)));
    let is_good = !name.is_empty()
        && name.chars().count() <= NAME_CHARS_MAX
        && name.chars().all(is_allowed)
        && !name.starts_with('.')
        && !name.ends_with('.')
        && !name.contains("..");
    if is_reserved {
        return Err(invalid(format!(
            "Message (user) attribute name '{name}' begins with a reserved prefix."
        )));
    }
    if is_good {
        return Ok(());
    }
    let shown: String = name.chars().take(NAME_CHARS_MAX).collect();
    Err(invalid(format!(
        "Message (user) attribute name '{shown}' is invalid: 1 to {NAME_CHARS_MAX} letters, digits, '_', '-' and '.' are \
         allowed, without '.' at an end or beside another."
    )))
}

/// Whether a text is a decimal number that the protocol can hold.
pub(crate) fn is_number(text: &str) -> bool {
    let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
    let digits = mantissa.bytes().filter(u8::is_ascii_digit).count();
    let is_plain =
        text.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'+' | b'-' | b'.' | b'e' | b'E'));
    let significant = mantissa.trim_matches(['+', '-', '0', '.']).bytes().filter(u8::is_ascii_digit).count();
    let is_zero = significant == 0;
    is_plain
        && digits > 0
        && significant <= NUMBER_DIGITS_MAX
        && text.parse::<f64>().is_ok_and(|number| is_zero || NUMBERS.contains(&number.abs()))
}

fn invalid(text: String) -> Error {
    Error::invalid_parameter(text)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read_one(name: &str, value: serde_json::Value) -> Result<Vec<Attribute>, Error> {
        read(Some(BoundedMap::All(Values::from([(name.to_owned(), serde_json::from_value(value).unwrap())]))))
    }

    #[test]
    fn what_is_read_is_shown_again() {
        for value in [
            json!({"DataType": "String", "StringValue": "ü"}),
            json!({"DataType": "Number.float", "StringValue": "-1.50"}),
            json!({"DataType": "Binary.png", "BinaryValue": "AAH/"}),
        ] {
            let attributes = read_one("Größe.x-1", value.clone()).unwrap();
            assert_eq!(serde_json::to_value(shown(attributes)).unwrap(), json!({"Größe.x-1": value}));
        }
    }

    #[test]
    fn says_what_is_wrong() {
        let text = json!({"DataType": "String", "StringValue": "v"});
        for name in ["", "a b", ".a", "a.", "a..b", "AWS.x", "amazon.x", &"n".repeat(257)] {
            assert!(read_one(name, text.clone()).is_err(), "{name}");
        }
        for (value, due) in [
            (json!({"StringValue": "v"}), "must contain non-empty message attribute type."),
            (json!({"DataType": "Text", "StringValue": "v"}), "has an invalid message attribute type"),
            (json!({"DataType": "String"}), "must contain a non-empty value of type 'String'."),
            (
                json!({"DataType": "String", "StringValue": ""}),
                "must contain a non-empty value of type 'String'.",
            ),
            (
                json!({"DataType": "Binary", "StringValue": "v"}),
                "must contain a non-empty value of type 'Binary'.",
            ),
            (json!({"DataType": "String", "StringValue": "\u{1}"}), "a character that is not allowed"),
            (json!({"DataType": "Number", "StringValue": "five"}), "to a number."),
        ] {
            let error = read_one("n", value.clone()).unwrap_err();
            assert!(error.text.contains(due), "{value}: {error}");
        }
        assert!(
            read(Some(BoundedMap::TooMany(11)))
                .unwrap_err()
                .text
                .contains("[11] exceeds the allowed maximum [10]")
        );
    }

    #[test]
    fn numbers() {
        for good in
            ["0", "-0.0", "1", "+1.5", "007", "1e126", "-1E-128", &"9".repeat(38), &format!("1{:040}.0", 0)]
        {
            assert!(is_number(good), "{good}");
        }
        for bad in ["", ".", "-", "1,5", "0x10", "inf", "NaN", "1e127", "1e-129", "1 ", &"9".repeat(39)] {
            assert!(!is_number(bad), "{bad}");
        }
    }
}
