//! Message attributes. SNS allows more of them than SQS, allows the prefix `AWS.`, and words its errors differently.

use std::collections::BTreeMap;
use std::fmt::Display;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cmq_engine::head::{Attribute, AttributeValue};

use crate::sns::{Code, Error, Parameters};
use crate::sqs::message::is_number;
use crate::sqs::value::is_allowed;

/// Maximum length of a name, and of a data type with its label.
const NAME_BYTES_MAX: usize = 256;

/// Reads the parameter `MessageAttributes`, sorted by name.
pub(super) fn read(parameters: &mut Parameters, path: &str) -> Result<Vec<Attribute>, Error> {
    let entries = parameters.entries("MessageAttributes").into_iter();
    let by_name: BTreeMap<_, _> =
        entries.map(|mut entry| (entry.take("Name").unwrap_or_default(), entry.nested("Value"))).collect();
    by_name.into_iter().map(|(name, value)| attribute(name, value, path)).collect()
}

fn attribute(name: String, mut fields: Parameters, path: &str) -> Result<Attribute, Error> {
    check_name(&name)?;
    let Some(data_type) = fields.take("DataType") else {
        let text = format!(
            "1 validation error detected: Value null at '{path}messageAttributes.{name}.member.dataType' failed to satisfy \
             constraint: Member must not be null"
        );
        return Err(Error::new(Code::ValidationError, text));
    };
    let value = value(&data_type, fields)
        .map_err(|fault| invalid(format_args!("The message attribute '{name}' {fault}.")))?;
    Ok(Attribute { name: name.into(), data_type: data_type.into(), value })
}

/// The error is the end of a sentence about the attribute.
fn value(data_type: &str, mut fields: Parameters) -> Result<AttributeValue, String> {
    let kind = data_type.split('.').next().unwrap_or_default();
    let is_label_valid =
        data_type.len() <= NAME_BYTES_MAX && is_allowed(data_type) && !data_type.ends_with('.');
    if !matches!(kind, "Binary" | "Number" | "String") || !is_label_valid {
        return Err("has an invalid message attribute type, the set of supported type prefixes is Binary, Number, and String".into());
    }
    match (kind, fields.optional("StringValue"), fields.optional("BinaryValue")) {
        (_, None, None) => Err(format!(
            "must contain non-empty message attribute value for message attribute type '{data_type}'"
        )),
        ("Binary", _, None) => Err(format!("with type '{data_type}' must use field 'Binary'")),
        ("Binary", _, Some(base64)) => match STANDARD.decode(base64) {
            Ok(bytes) => Ok(AttributeValue::Binary(bytes.into())),
            Err(_) => Err("must have a value in base64".into()),
        },
        (_, None, _) => Err(format!("with type '{data_type}' must use field 'String'")),
        ("Number", Some(text), _) if !is_number(&text) => {
            Err("must have a decimal number as its value".into())
        }
        // A raw copy becomes an SQS message, whose attributes must be writable in XML.
        (_, Some(text), _) if !is_allowed(&text) => Err("contains a character that is not allowed".into()),
        (_, Some(text), _) => Ok(AttributeValue::Text(text.into())),
    }
}

fn check_name(name: &str) -> Result<(), Error> {
    if let Some(other) =
        name.chars().find(|&character| !character.is_ascii_alphanumeric() && !"-_.".contains(character))
    {
        return Err(invalid(format_args!(
            "Invalid non-alphanumeric character '#x{:X}' was found in the message attribute name. Can only include \
             alphanumeric characters, hyphens, underscores, or dots.",
            u32::from(other)
        )));
    }
    let faults = [
        (name.is_empty(), "The message attribute name must not be empty."),
        (name.len() > NAME_BYTES_MAX, "Length of message attribute name must be less than 256 bytes."),
        (name.starts_with('.'), "Invalid message attribute name starting with character '.' was found."),
        (name.ends_with('.'), "Invalid message attribute name ending with character '.' was found."),
        (name.contains(".."), "Message attribute name can not have successive '.' character."),
    ];
    faults.into_iter().find(|(applies, _)| *applies).map_or(Ok(()), |(_, text)| Err(invalid(text)))
}

fn invalid(text: impl Display) -> Error {
    Error::new(Code::ParameterValueInvalid, text)
}
