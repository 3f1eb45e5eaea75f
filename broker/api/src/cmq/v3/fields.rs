//! The fields of a request, as flat parameters like those of a GET: `Tags.0.TagKey`. Those that version 2 reads get its names.

use std::collections::BTreeSet;
use std::fmt;

use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::Value;

use super::{Code, Error, Parameters};
use crate::cmq::Action;
use crate::cmq::parameters::PARAMETERS_MAX;
use crate::percent;

/// Bytes of a flat name at most. Every level adds to it, so it bounds the depth too.
///
/// Beyond it: the caller gets `InvalidParameter`.
pub(super) const NAME_BYTES_MAX: usize = 96;

/// Fields with their names in version 2. A message uses the first field of a name, unless [`field_of`] knows better.
const RENAMED: &[(&str, &str)] = &[
    ("BindingKey", "bindingKey"),
    ("DelaySeconds", "delaySeconds"),
    ("Endpoint", "endpoint"),
    ("FilterTag", "filterTag"),
    ("FilterTags", "filterTag"),
    ("FilterType", "filterType"),
    ("Limit", "limit"),
    ("MaxMsgHeapNum", "maxMsgHeapNum"),
    ("MaxMsgSize", "maxMsgSize"),
    ("MaxReceiveCount", "maxReceiveCount"),
    ("MaxTimeToLive", "maxTimeToLive"),
    ("MsgContent", "msgBody"),
    ("MsgRetentionSeconds", "msgRetentionSeconds"),
    ("MsgTag", "msgTag"),
    ("NotifyContentFormat", "notifyContentFormat"),
    ("NotifyStrategy", "notifyStrategy"),
    ("Offset", "offset"),
    ("PollingWaitSeconds", "pollingWaitSeconds"),
    ("Protocol", "protocol"),
    ("QueueName", "queueName"),
    ("RewindSeconds", "rewindSeconds"),
    ("SourceQueueName", "queueName"),
    ("StartConsumeTime", "startConsumeTime"),
    ("SubscriptionName", "subscriptionName"),
    ("TopicName", "topicName"),
    ("VisibilityTimeout", "visibilityTimeout"),
];

pub(super) fn of_query(query: &str) -> Result<Parameters<'static>, Error> {
    let mut fields = Parameters::empty();
    for (name, value) in percent::pairs(query.as_bytes()) {
        add(&mut fields, &String::from_utf8_lossy(&percent::decode(name)), &percent::decode(value))
            .map_err(|reason| Code::InvalidParameter.error(reason))?;
    }
    Ok(fields)
}

/// Builds no tree, which could take many times the size of the body.
pub(super) fn of_json(body: &[u8]) -> Result<Parameters<'static>, Error> {
    let (mut fields, mut json) = (Parameters::empty(), serde_json::Deserializer::from_slice(body));
    json.deserialize_map(Field { name: String::new(), fields: &mut fields })
        .and_then(|()| json.end())
        .map_err(|error| {
            Code::InvalidParameter
                .error(format!("cannot read the body as a JSON object: {:.200}", error.to_string()))
        })?;
    Ok(fields)
}

fn add(fields: &mut Parameters<'static>, name: &str, value: &[u8]) -> Result<(), String> {
    // An unknown field must not pass for a parameter of version 2.
    if !name.starts_with(|first: char| first.is_ascii_uppercase()) {
        return Ok(());
    }
    if fields.iter().len() == PARAMETERS_MAX {
        return Err(format!("a call may have {PARAMETERS_MAX} values"));
    }
    let (stem, rest) = name.split_at(name.find('.').unwrap_or(name.len()));
    let stem = RENAMED.iter().find(|(field, _)| *field == stem).map_or(stem, |(_, parameter)| parameter);
    fields.push(&[stem, rest].concat(), value);
    Ok(())
}

/// The flat names of a list's elements, such as `Tags.0`. A single value counts as a list of one.
pub(super) fn elements(fields: &Parameters<'_>, list: &str) -> BTreeSet<String> {
    let element = |rest: &[u8]| match rest.split(|byte| *byte == b'.').nth(1) {
        Some(number) => format!("{list}.{}", String::from_utf8_lossy(number)),
        None => list.to_owned(),
    };
    fields.iter().filter_map(|field| field.after(list)).map(element).collect()
}

/// The elements of a list of texts, in any order.
pub(super) fn texts<'a>(fields: &'a Parameters<'_>, list: &str) -> Result<Vec<&'a str>, Error> {
    elements(fields, list).iter().map(|name| fields.text(name).map(Option::unwrap_or_default)).collect()
}

/// An object of version 2 with the names of API 3.0.
pub(super) fn capitalized(object: Value) -> Value {
    let Value::Object(object) = object else { return object };
    object.into_iter().map(|(name, value)| (name[..1].to_ascii_uppercase() + &name[1..], value)).collect()
}

/// A message of version 2 with the fields as the caller of `action` has spelled them.
pub(super) fn respell(message: &str, action: Option<Action>) -> String {
    let (mut respelled, mut previous) = (String::new(), "");
    let ends_word = |character: char| !character.is_ascii_alphanumeric();
    for piece in message.split_inclusive(ends_word) {
        let word = piece.trim_end_matches(ends_word);
        // `limit` and `endpoint` are ordinary words too.
        let is_name = previous == "parameter" || word.contains(char::is_uppercase);
        respelled.extend([field_of(word, action).filter(|_| is_name).unwrap_or(word), &piece[word.len()..]]);
        previous = word;
    }
    respelled.replace("routingKey or ", "").replace("routingKey", "MsgTag")
}

fn field_of(parameter: &str, action: Option<Action>) -> Option<&'static str> {
    match (parameter, action?) {
        ("queueName", Action::UnbindDeadLetterQueue) => Some("SourceQueueName"),
        ("filterTag", Action::SetSubscriptionAttributes) => Some("FilterTags"),
        ("GetQueueAttributes", _) => Some("DescribeCmqQueueDetail"),
        ("DeleteTopic", _) => Some("DeleteCmqTopic"),
        _ => RENAMED.iter().find(|(_, name)| *name == parameter).map(|(field, _)| *field),
    }
}

/// Adds the values in a piece of JSON.
struct Field<'a> {
    /// The flat name behind a dot; empty for the whole body.
    name: String,
    fields: &'a mut Parameters<'static>,
}

impl Field<'_> {
    fn child<E: de::Error>(&mut self, key: &str) -> Result<Field<'_>, E> {
        if self.name.len() + key.len() > NAME_BYTES_MAX {
            return Err(E::custom(format_args!("the path of a field may have {NAME_BYTES_MAX} bytes")));
        }
        Ok(Field { name: [&self.name, ".", key].concat(), fields: self.fields })
    }
}

impl<'de> DeserializeSeed<'de> for Field<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        from.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Field<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_unit<E: de::Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<(), E> {
        add(self.fields, self.name.get(1..).unwrap_or_default(), value.as_bytes()).map_err(E::custom)
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<(), E> {
        self.visit_str(&value.to_string())
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<(), E> {
        self.visit_str(&value.to_string())
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> Result<(), E> {
        self.visit_str(&value.to_string())
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> Result<(), E> {
        self.visit_str(&value.to_string())
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut from: A) -> Result<(), A::Error> {
        for number in 0..=PARAMETERS_MAX {
            if from.next_element_seed(self.child(&number.to_string())?)?.is_none() {
                return Ok(());
            }
        }
        Err(de::Error::custom(format_args!("a list may have {PARAMETERS_MAX} elements")))
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut from: A) -> Result<(), A::Error> {
        while let Some(key) = from.next_key::<String>()? {
            from.next_value_seed(self.child(&key)?)?;
        }
        Ok(())
    }
}
