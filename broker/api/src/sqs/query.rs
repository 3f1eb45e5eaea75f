//! The Query form of the protocol: form parameters in, XML out. Requests become the JSON objects that newer clients send, and
//! answers begin as such, so that everything else of the protocol is written once.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::error::{Error, Kind};
use super::value::is_allowed;
use crate::{escape, percent};

/// Parameters of one request at most: ten messages with ten attributes each have 460.
///
/// Beyond it: the caller gets `MalformedInput`.
const PARAMETERS_MAX: usize = 1_024;
/// Parts of a parameter's name at most: `SendMessageBatchRequestEntry.1.MessageAttribute.2.Value.StringValue` has six.
const PARTS_MAX: usize = 8;
const NAMESPACE: &str = "http://queue.amazonaws.com/doc/2012-11-05/";

/// How keys and values of a map are called.
type Pair = (&'static str, &'static str);

/// How lists and maps are called in the Query form, and in JSON; of a map also how its keys and values are called.
const LISTS: [(&str, &str, Option<Pair>); 15] = [
    ("Attribute", "Attributes", Some(("Name", "Value"))),
    ("MessageAttribute", "MessageAttributes", Some(("Name", "Value"))),
    ("MessageSystemAttribute", "MessageSystemAttributes", Some(("Name", "Value"))),
    ("Tag", "Tags", Some(("Key", "Value"))),
    // The SDKs for Java write this in requests.
    ("Tags", "Tags", Some(("Key", "Value"))),
    ("AttributeName", "AttributeNames", None),
    ("MessageAttributeName", "MessageAttributeNames", None),
    ("MessageSystemAttributeName", "MessageSystemAttributeNames", None),
    ("TagKey", "TagKeys", None),
    ("AWSAccountId", "AWSAccountIds", None),
    ("ActionName", "Actions", None),
    ("Message", "Messages", None),
    ("QueueUrl", "QueueUrls", None),
    ("QueueUrl", "queueUrls", None),
    ("BatchResultErrorEntry", "Failed", None),
];

/// Parameters of a request as a tree: `a.1.b=c` is `c` at `b` of `1` of `a`.
#[derive(Debug, Default)]
pub(crate) struct Node {
    text: String,
    parts: BTreeMap<String, Node>,
}

/// Reads the parameters of a request, in a query and a body, as a JSON object.
///
/// # Errors
/// More parameters, or deeper ones, than any call has, or text that is not UTF-8.
pub(super) fn read(query: &str, body: &[u8]) -> Result<Map<String, Value>, Error> {
    tree(query, body).map(Node::into_object)
}

/// Reads the parameters of a request as a tree, with the errors of [`read`].
pub(crate) fn tree(query: &str, body: &[u8]) -> Result<Node, Error> {
    let malformed = |text: &'static str| Error::new(Kind::Serialization, text);
    let mut root = Node::default();
    let pairs = [query.as_bytes(), body].into_iter().flat_map(percent::pairs);
    for (number, (name, value)) in pairs.enumerate() {
        if number == PARAMETERS_MAX {
            return Err(malformed("the request has more than 1024 parameters"));
        }
        let (name, value) = (text(name)?, text(value)?);
        let mut node = &mut root;
        for (depth, part) in name.split('.').enumerate() {
            if depth == PARTS_MAX {
                return Err(malformed("the name of a parameter has more than 8 parts"));
            }
            node = node.parts.entry(part.to_owned()).or_default();
        }
        node.text = value;
    }
    Ok(root)
}

/// Undoes the encoding of a form.
fn text(encoded: &[u8]) -> Result<String, Error> {
    let decoded = percent::decode(encoded).into_owned();
    String::from_utf8(decoded)
        .map_err(|_| Error::new(Kind::InvalidMessageContents, "The request has text that is not UTF-8."))
}

impl Node {
    pub(crate) fn has(&self, name: &str) -> bool {
        self.parts.contains_key(name)
    }

    pub(crate) fn remove(&mut self, name: &str) -> Option<Self> {
        self.parts.remove(name)
    }

    pub(crate) fn into_text(self) -> String {
        self.text
    }

    fn into_value(self) -> Value {
        if self.parts.is_empty() { Value::String(self.text) } else { Value::Object(self.into_object()) }
    }

    fn into_object(self) -> Map<String, Value> {
        let members = self.parts.into_iter().filter(|(name, node)| !node.is_empty_list(name));
        members.map(|(name, node)| node.into_member(name)).collect()
    }

    /// Some clients write an empty list as its name alone, also as the one that JSON has for it.
    fn is_empty_list(&self, name: &str) -> bool {
        let is_entries = name == "Entries" || name.ends_with("RequestEntry");
        let is_list = is_entries
            || name != "QueueUrl" && LISTS.iter().any(|(one, many, _)| [*one, *many].contains(&name));
        is_list && self.parts.is_empty() && self.text.is_empty()
    }

    fn into_member(self, name: String) -> (String, Value) {
        // Only answers have a list of these.
        if name == "QueueUrl" {
            return (name, Value::String(self.text));
        }
        if name.ends_with("RequestEntry") {
            return ("Entries".to_owned(), Value::Array(self.into_list().map(Self::into_value).collect()));
        }
        match LISTS.iter().find(|(one, ..)| *one == name) {
            None => (name, self.into_value()),
            Some((_, many, None)) => {
                ((*many).to_owned(), Value::Array(self.into_list().map(Self::into_value).collect()))
            }
            Some((_, many, Some((key, value)))) => {
                let pair = |mut node: Self| {
                    let name = node.parts.remove(*key).unwrap_or_default().text;
                    (name, node.parts.remove(*value).unwrap_or_default().into_value())
                };
                ((*many).to_owned(), Value::Object(self.into_list().map(pair).collect()))
            }
        }
    }

    /// The elements in the order of their numbers, which may begin anywhere and have gaps. A single one needs no number.
    pub(crate) fn into_list(self) -> impl Iterator<Item = Self> {
        let number = |name: &str| name.parse::<u64>().ok();
        let mut elements = if self.parts.keys().any(|name| number(name).is_some()) {
            Vec::from_iter(self.parts)
        } else {
            vec![(String::new(), self)]
        };
        elements.sort_by_key(|(name, _)| number(name));
        elements.into_iter().map(|(_, node)| node)
    }
}

/// Writes the answer to a call; null: it has no result.
pub(super) fn answer(action: &str, request_id: &str, result: &Value) -> Vec<u8> {
    answer_in(NAMESPACE, action, request_id, result)
}

/// As [`answer`], in the XML namespace of another service.
pub(super) fn answer_in(namespace: &str, action: &str, request_id: &str, result: &Value) -> Vec<u8> {
    let mut out = format!("<?xml version=\"1.0\"?><{action}Response xmlns=\"{namespace}\">").into_bytes();
    if let Value::Object(members) = result {
        element(&format!("{action}Result"), &mut out, |out| write_members(action, members, out));
    }
    element("ResponseMetadata", &mut out, |out| write_text("RequestId", request_id, out));
    out.extend(format!("</{action}Response>").bytes());
    out
}

/// Writes the answer to a call that was refused.
pub(super) fn refusal(request_id: &str, error: &Error) -> Vec<u8> {
    let mut out = format!("<?xml version=\"1.0\"?><ErrorResponse xmlns=\"{NAMESPACE}\">").into_bytes();
    let text = match error.kind {
        Kind::UnknownOperation => return b"<UnknownOperationException/>".to_vec(),
        Kind::QueueDoesNotExist => "The specified queue does not exist for this wsdl version.",
        _ => &error.text,
    };
    element("Error", &mut out, |out| {
        write_text("Type", if error.is_callers() { "Sender" } else { "Receiver" }, out);
        write_text("Code", error.row().code, out);
        write_text("Message", text, out);
        out.extend(b"<Detail/>");
    });
    write_text("RequestId", request_id, &mut out);
    out.extend(b"</ErrorResponse>");
    out
}

fn write_members(action: &str, members: &Map<String, Value>, out: &mut Vec<u8>) {
    for (name, value) in members {
        let one = match name.as_str() {
            "Successful" | "Results" => &format!("{action}ResultEntry"),
            many => LISTS.iter().find(|(_, known, _)| *known == many).map_or(many, |(one, ..)| one),
        };
        match value {
            Value::Array(elements) => elements.iter().for_each(|value| write(action, one, value, out)),
            Value::Object(pairs) => {
                let names = LISTS.iter().find(|(_, many, _)| many == name).and_then(|(.., names)| *names);
                let Some((key_name, value_name)) = names else {
                    write(action, one, value, out);
                    continue;
                };
                for (key, value) in pairs {
                    element(one, out, |out| {
                        write_text(key_name, key, out);
                        write(action, value_name, value, out);
                    });
                }
            }
            _ => write(action, one, value, out),
        }
    }
}

fn write(action: &str, name: &str, value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Object(members) => element(name, out, |out| write_members(action, members, out)),
        Value::String(text) => write_text(name, text, out),
        other => write_text(name, &other.to_string(), out),
    }
}

pub(crate) fn element(name: &str, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    let tag = |begin: &[u8], out: &mut Vec<u8>| {
        [begin, name.as_bytes(), b">"].iter().for_each(|part| out.extend_from_slice(part));
    };
    tag(b"<", out);
    let start = out.len();
    write(out);
    if out.len() == start {
        // As the hosted service writes it: some parsers give `<a/>` and `<a></a>` different values.
        out.insert(start - 1, b'/');
    } else {
        tag(b"</", out);
    }
}

/// A text with U+FFFD for each character that XML cannot write, and CMQ clients may send; None: it has none.
pub(super) fn mended(text: &str) -> Option<String> {
    let is_foreign = |character: char| !is_allowed(character.encode_utf8(&mut [0; 4]));
    (!is_allowed(text)).then(|| text.replace(is_foreign, "\u{fffd}"))
}

pub(crate) fn write_text(name: &str, text: &str, out: &mut Vec<u8>) {
    element(name, out, |out| escape::xml(mended(text).as_deref().unwrap_or(text).as_bytes(), out));
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn check(form: &str, object: Value) {
        assert_eq!(Value::Object(read("", form.as_bytes()).unwrap()), object, "{form}");
    }

    #[test]
    fn requests_become_the_objects_of_newer_clients() {
        check(
            "Action=ListQueues&QueueNamePrefix=a%20b",
            json!({"Action": "ListQueues", "QueueNamePrefix": "a b"}),
        );
        check(
            "Attribute.1.Name=DelaySeconds&Attribute.1.Value=5&Tag.7.Key=k&Tag.7.Value=&AttributeName.10=b&AttributeName.2=a",
            json!({"Attributes": {"DelaySeconds": "5"}, "Tags": {"k": ""}, "AttributeNames": ["a", "b"]}),
        );
        check("Tags.1.Key=k&Tags.1.Value=v", json!({"Tags": {"k": "v"}}));
        check(
            "QueueUrl=q&AttributeName=All&Attribute.Name=DelaySeconds&Attribute.Value=5",
            json!({"QueueUrl": "q", "AttributeNames": ["All"], "Attributes": {"DelaySeconds": "5"}}),
        );
        check(
            "QueueUrl=&AttributeNames=&Entries=&Tag=&SendMessageBatchRequestEntry=",
            json!({"QueueUrl": ""}),
        );
        check(
            "SendMessageBatchRequestEntry.0.Id=i&SendMessageBatchRequestEntry.0.MessageAttribute.1.Name=n\
             &SendMessageBatchRequestEntry.0.MessageAttribute.1.Value.DataType=String\
             &SendMessageBatchRequestEntry.0.MessageAttribute.1.Value.StringValue=v",
            json!({"Entries": [
                {"Id": "i", "MessageAttributes": {"n": {"DataType": "String", "StringValue": "v"}}}
            ]}),
        );
        assert!(read(&"a=1&".repeat(PARAMETERS_MAX + 1), b"").is_err());
        assert!(read(&"a.".repeat(PARTS_MAX), b"").is_err());
        assert_eq!(read("MessageBody=a%ffb", b"").unwrap_err().kind, Kind::InvalidMessageContents);
    }

    #[test]
    fn answers_are_flat_lists() {
        let result = json!({
            "Messages": [{"Body": "<a>\r&\"", "Attributes": {"SentTimestamp": "5"}}, {"Body": "b"}],
            "QueueUrls": ["u", "v"],
            "Successful": [{"Id": "i"}],
            "Failed": [{"Id": "j", "SenderFault": true}],
        });
        let written = String::from_utf8(answer("DeleteMessageBatch", "r", &result)).unwrap();
        for part in [
            "<DeleteMessageBatchResponse xmlns=\"http://queue.amazonaws.com/doc/2012-11-05/\"><DeleteMessageBatchResult>",
            "<Message><Attribute><Name>SentTimestamp</Name><Value>5</Value></Attribute>\
             <Body>&lt;a&gt;&#xD;&amp;&quot;</Body></Message><Message><Body>b</Body></Message>",
            "<QueueUrl>u</QueueUrl><QueueUrl>v</QueueUrl>",
            "<DeleteMessageBatchResultEntry><Id>i</Id></DeleteMessageBatchResultEntry>",
            "<BatchResultErrorEntry><Id>j</Id><SenderFault>true</SenderFault></BatchResultErrorEntry>",
            "</DeleteMessageBatchResult><ResponseMetadata><RequestId>r</RequestId></ResponseMetadata>",
        ] {
            assert!(written.contains(part), "{part} is not in {written}");
        }
        let written = String::from_utf8(answer("DeleteMessage", "r", &Value::Null)).unwrap();
        assert!(!written.contains("Result>"), "{written}");
    }
}
