//! A quick reader for the JSON of sends, receives and deletes.
//!
//! Most bodies are JSON themselves, so every seventh byte of the request is an escape, and serde_json makes two calls for each. This
//! reader knows only what SDKs send. It gives up at anything else, and serde_json then decides, and words the error.

use std::fmt;

use serde::de::{self, Deserialize, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use wide::u8x16;

use crate::escape::special_in_json;

/// Objects and arrays inside each other. A batch with attributes has five.
const DEPTH_MAX: u8 = 8;
/// Bytes of a string that are looked at together.
const BLOCK_BYTES: usize = 16;

/// What serde_json would read from the start of `json`. None: ask it.
///
/// `T` must take a string in the same way whether it asks for text or for bytes.
pub(super) fn read<'de, T: Deserialize<'de>>(json: &'de [u8]) -> Option<T> {
    let rest = simdutf8::basic::from_utf8(json).ok()?;
    T::deserialize(&mut Reader { rest, depth: 0, unescaped: Vec::new() }).ok()
}

#[derive(Debug, thiserror::Error)]
#[error("left to serde_json")]
struct GaveUp;

impl de::Error for GaveUp {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self
    }
}

struct Reader<'de> {
    rest: &'de str,
    depth: u8,
    /// The last string that had an escape.
    unescaped: Vec<u8>,
}

impl<'de> Reader<'de> {
    /// Skips white space, and takes `token` if that is next.
    fn take(&mut self, token: char) -> bool {
        // Not `trim_ascii_start`, which also takes a form feed.
        while let [b' ' | b'\t' | b'\n' | b'\r', ..] = self.rest.as_bytes() {
            self.rest = &self.rest[1..];
        }
        self.rest.strip_prefix(token).map(|rest| self.rest = rest).is_some()
    }

    fn require(&mut self, token: char) -> Result<(), GaveUp> {
        if self.take(token) { Ok(()) } else { Err(GaveUp) }
    }

    /// Reads what follows an opening quote.
    fn string<V: Visitor<'de>>(&mut self, visitor: V) -> Result<V::Value, GaveUp> {
        let bytes = self.rest.as_bytes();
        let in_blocks =
            BLOCK_BYTES * bytes.as_chunks().0.iter().take_while(|it| plain_bytes(it) == BLOCK_BYTES).count();
        let (text, rest) = self.rest.split_at(in_blocks + plain_bytes(&block(&bytes[in_blocks..])));
        if let Some(rest) = rest.strip_prefix('"') {
            self.rest = rest;
            return visitor.visit_borrowed_str(text);
        }
        self.unescaped.clear();
        self.unescaped.reserve(self.rest.len() + BLOCK_BYTES);
        self.unescaped.extend_from_slice(text.as_bytes());
        let left = unescape(rest.as_bytes(), &mut self.unescaped).ok_or(GaveUp)?.len();
        self.rest = &rest[rest.len() - left..];
        visitor.visit_str(simdutf8::basic::from_utf8(&self.unescaped).map_err(|_| GaveUp)?)
    }

    /// Reads a whole number without a sign. A fraction or an exponent is not the comma or the bracket that must follow.
    fn number(&mut self) -> Result<u64, GaveUp> {
        let digits;
        (digits, self.rest) = self.rest.split_at(self.rest.bytes().take_while(u8::is_ascii_digit).count());
        let has_leading_zero = digits.len() > 1 && digits.starts_with('0');
        digits.parse().ok().filter(|_| !has_leading_zero && self.depth > 0).ok_or(GaveUp)
    }

    /// Has `visit` read the members of an object or an array, up to `end`.
    fn members<T>(
        &mut self,
        end: char,
        visit: impl FnOnce(&mut Members<'_, 'de>) -> Result<T, GaveUp>,
    ) -> Result<T, GaveUp> {
        if self.depth == DEPTH_MAX {
            return Err(GaveUp);
        }
        self.depth += 1;
        let mut members = Members { reader: self, end, is_first: true, has_ended: false };
        let value = visit(&mut members)?;
        if members.has_next()? {
            return Err(GaveUp);
        }
        self.depth -= 1;
        Ok(value)
    }
}

impl<'de> Deserializer<'de> for &mut Reader<'de> {
    type Error = GaveUp;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, GaveUp> {
        if self.take('"') {
            self.string(visitor)
        } else if self.take('{') {
            self.members('}', |members| visitor.visit_map(members))
        } else if self.take('[') {
            self.members(']', |members| visitor.visit_seq(members))
        } else {
            visitor.visit_u64(self.number()?)
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, GaveUp> {
        if !self.take('n') {
            return visitor.visit_some(self);
        }
        self.rest = self.rest.strip_prefix("ull").ok_or(GaveUp)?;
        visitor.visit_none()
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct newtype_struct seq tuple
        tuple_struct map struct enum identifier ignored_any
    }
}

struct Members<'a, 'de> {
    reader: &'a mut Reader<'de>,
    end: char,
    is_first: bool,
    has_ended: bool,
}

impl Members<'_, '_> {
    /// Takes the comma before the next member, or the end.
    fn has_next(&mut self) -> Result<bool, GaveUp> {
        self.has_ended = self.has_ended || self.reader.take(self.end);
        if !self.has_ended && !std::mem::take(&mut self.is_first) {
            self.reader.require(',')?;
        }
        Ok(!self.has_ended)
    }
}

impl<'de> SeqAccess<'de> for Members<'_, 'de> {
    type Error = GaveUp;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, GaveUp> {
        self.has_next()?.then(|| seed.deserialize(&mut *self.reader)).transpose()
    }
}

impl<'de> MapAccess<'de> for Members<'_, 'de> {
    type Error = GaveUp;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, GaveUp> {
        if !self.has_next()? {
            return Ok(None);
        }
        // A key must be a string, so the quote is looked at and put back.
        let key = self.reader.rest;
        self.reader.require('"')?;
        self.reader.rest = key;
        seed.deserialize(&mut *self.reader).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, GaveUp> {
        self.reader.require(':')?;
        seed.deserialize(&mut *self.reader)
    }
}

/// Appends the rest of a string to `out`, and returns what follows its closing quote.
fn unescape<'a>(mut json: &'a [u8], out: &mut Vec<u8>) -> Option<&'a [u8]> {
    loop {
        let block = block(json);
        let (plain, before) = (plain_bytes(&block), out.len());
        // A copy of a fixed size needs no call.
        out.extend_from_slice(&block);
        out.truncate(before + plain);
        json = &json[plain..];
        if plain == BLOCK_BYTES {
            continue;
        }
        json = match json {
            [b'\\', byte @ (b'"' | b'\\' | b'/'), rest @ ..] => {
                out.push(*byte);
                rest
            }
            [b'"', rest @ ..] => return Some(rest),
            _ => {
                let (character, rest) = other_escape(json)?;
                out.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
                rest
            }
        };
    }
}

/// The character of an escape at the start of `json`, and what follows it. None also for half of a surrogate pair.
fn other_escape(json: &[u8]) -> Option<(char, &[u8])> {
    match json {
        [b'\\', b'n', rest @ ..] => Some(('\n', rest)),
        [b'\\', b'r', rest @ ..] => Some(('\r', rest)),
        [b'\\', b't', rest @ ..] => Some(('\t', rest)),
        _ => {
            let (first, rest) = code_unit(json)?;
            if let Some(character) = char::from_u32(first.into()) {
                return Some((character, rest));
            }
            let (second, rest) = code_unit(rest)?;
            Some((char::decode_utf16([first, second]).next()?.ok()?, rest))
        }
    }
}

/// Reads `\uXXXX`.
fn code_unit(json: &[u8]) -> Option<(u16, &[u8])> {
    let (digits, rest) = json.strip_prefix(br"\u")?.split_first_chunk::<4>()?;
    let add = |unit: u16, digit: &u8| Some(unit << 4 | char::from(*digit).to_digit(16)? as u16);
    Some((digits.iter().try_fold(0, add)?, rest))
}

/// The first bytes, filled up with zeros, which no string may have.
#[inline]
fn block(json: &[u8]) -> [u8; BLOCK_BYTES] {
    json.first_chunk()
        .copied()
        .unwrap_or_else(|| std::array::from_fn(|at| json.get(at).copied().unwrap_or(0)))
}

/// How many bytes come before the first quote, backslash or control character.
#[inline]
fn plain_bytes(block: &[u8; BLOCK_BYTES]) -> usize {
    (special_in_json(u8x16::from(*block)).to_bitmask() as u16).trailing_zeros() as usize
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::Value;

    use super::*;
    use crate::sqs::delete::{DeleteMessage, DeleteMessageBatch};
    use crate::sqs::receive::ReceiveMessage;
    use crate::sqs::send::SendMessageBatch;

    /// Whether the reader takes it. If so, serde_json must read the same.
    fn agrees<'de, T: Deserialize<'de> + fmt::Debug>(json: &'de [u8]) -> bool {
        let Some(quick) = read::<T>(json) else { return false };
        let due = T::deserialize(&mut serde_json::Deserializer::from_slice(json));
        let text = String::from_utf8_lossy(json);
        assert_eq!(format!("{quick:?}"), format!("{:?}", due.expect(&text)), "{text}");
        true
    }

    fn batch(body: &str) -> String {
        format!(
            r#"{{"QueueUrl": "q", "Other":[{{}},[],10], "Entries": [{{"Id":"a","MessageBody":{body},"DelaySeconds":0,"MessageGroupId":null,
            "MessageAttributes":{{"n":{{"DataType":"String","StringValue":{body}}},"b":{{"BinaryValue":"AAH\/","DataType":"Binary"}}}}}}]}}"#
        )
    }

    #[test]
    fn what_is_no_json_is_left_to_serde_json() {
        let deep = format!("{}{}", "[".repeat(100_000), "]".repeat(100_000));
        let strings =
            [r#""a"#, r#""\"#, r#""\x""#, r#""\u12""#, r#""\u+123""#, r#""\ud800""#, r#""\udc00\ud800""#];
        let others =
            ["", "\"\n\"", "[1,]", "[,1]", "[1 2]", "[01]", "[1.5]", "1e3", "[+1]", "\x0c[]", "[}", &deep];
        for json in strings.into_iter().chain(others).chain(["{1:2}", r#"{"a":1,}"#, r#"{"a" 1}"#]) {
            assert!(read::<Value>(json.as_bytes()).is_none(), "{json}");
        }
    }

    #[test]
    fn receives_and_deletes_are_read_as_serde_json_would() {
        let receive = r#"{"QueueUrl":"http:\/\/h/1/q","MaxNumberOfMessages":10,"WaitTimeSeconds":"20","AttributeNames":["All"]}"#;
        assert!(agrees::<ReceiveMessage>(receive.as_bytes()));
        assert!(agrees::<DeleteMessage>(br#"{"QueueUrl": "q", "ReceiptHandle": "a-b_c"}"#));
        assert!(agrees::<DeleteMessageBatch>(
            br#"{"QueueUrl":"q","Entries":[{"Id":"0","ReceiptHandle":"a"},{}]}"#
        ));
    }

    proptest! {
        #[test]
        fn the_strings_of_any_sdk_are_taken(text in "([a-z]{0,40}[\"\\\\/\n\r\t\\x01\\x7fü茶😀]){0,10}") {
            let ascii = String::from_iter(text.encode_utf16().map(|unit| format!("\\u{unit:04X}")));
            for string in [serde_json::to_string(&text).unwrap(), format!("\"{ascii}\"")] {
                prop_assert_eq!(read::<String>(string.as_bytes()), Some(text.clone()));
                prop_assert!(agrees::<SendMessageBatch>(batch(&string).as_bytes()));
            }
        }

        #[test]
        fn a_changed_byte_never_makes_the_readers_differ(
            byte in prop_oneof![any::<u8>(), prop::sample::select(&br#""\,:{}[]0d. "#[..])],
        ) {
            let whole = batch(r#""{\"sixteen bytes or more\":\"\ud83d\ude00 茶\n\"}""#).into_bytes();
            for at in 0..whole.len() {
                let (before, after) = whole.split_at(at);
                for json in [[before, &[byte], after].concat(), [before, &[byte], &after[1..]].concat()] {
                    agrees::<SendMessageBatch>(&json);
                }
            }
        }

        #[test]
        fn any_tokens(json in r#"(\[|\]|\{|\}|,|:| |"a"|"|\\|0|1|\.|-|null){0,12}"#) {
            agrees::<Value>(json.as_bytes());
        }
    }
}
