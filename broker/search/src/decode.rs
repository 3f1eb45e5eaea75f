//! Looks through the encodings in which frameworks wrap a message: Base64, gzip, zlib, and JSON in a JSON string.
//!
//! JSON is never parsed into values. Only its strings are replaced, so that the order of keys and the digits of numbers stay.

mod envelope;
#[cfg(test)]
mod tests;

use std::io::Read;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use cmq_admin::triage::Decoded;
use flate2::bufread::{MultiGzDecoder, ZlibDecoder};
use memchr::{memchr, memchr2};
use serde::de::IgnoredAny;

pub(crate) use envelope::sns_attribute;

/// Bytes that all layers of one message may decode to.
///
/// Beyond it: the rest is neither searched nor shown.
pub const DECODED_BYTES_MAX: usize = 4 << 20;
/// Encodings inside each other.
///
/// Beyond it: the rest stays encoded.
pub const DECODED_DEPTH_MAX: usize = 8;
/// Bytes of a decoded text that are shown.
const SHOWN_BYTES_MAX: usize = 1 << 20;
/// What the start of a decompressor counts as, so that many tiny streams reach the limit too.
const STREAM_COST_BYTES: usize = 4 << 10;
/// Too many shorter words are valid Base64.
const BASE64_CHARS_MIN: usize = 8;
/// Shorter Base64 is shown decoded only if it has padding, or holds JSON.
const BASE64_CHARS_SURE: usize = 16;

/// Decodes the parts of one message, which share its limits.
#[derive(Default)]
pub struct Decoder {
    spent_bytes: usize,
    encodings: Vec<&'static str>,
    is_truncated: bool,
}

/// Is shown each layer, also a binary one: pickle and protobuf hold their strings in plain.
type Visit<'a> = &'a mut dyn FnMut(&[u8]);

impl Decoder {
    /// The bytes of decoding so far, which count against [`DECODED_BYTES_MAX`].
    pub fn spent_bytes(&self) -> usize {
        self.spent_bytes
    }

    pub(crate) fn is_truncated(&self) -> bool {
        self.is_truncated
    }

    /// Whether `test` holds for anything that `bytes` decode to.
    pub fn any_layer(&mut self, bytes: &[u8], test: impl Fn(&[u8]) -> bool) -> bool {
        let mut holds = false;
        let text = self.decode(bytes, 0, &mut |layer| holds = holds || test(layer));
        holds || text.is_some_and(|text| test(text.as_bytes()))
    }

    /// Up to `bytes_max` of the readable form. None: there is nothing to decode.
    pub fn show(&mut self, bytes: &[u8], bytes_max: usize) -> Option<Decoded> {
        self.encodings.clear();
        let decoded = self.decode(bytes, 0, &mut |_| ());
        let text = decoded.as_deref().or_else(|| str::from_utf8(bytes).ok())?;
        let (envelope, payload) = envelope::open(text).unzip();
        if decoded.is_none() && envelope.is_none() {
            return None;
        }
        let cut = |text: &str| text[..text.floor_char_boundary(bytes_max.min(SHOWN_BYTES_MAX))].to_owned();
        Some(Decoded {
            encodings: envelope.iter().chain(&self.encodings).map(|name| (*name).into()).collect(),
            text: cut(text),
            payload: payload.as_deref().map(cut),
            truncated: self.is_truncated || text.len() > SHOWN_BYTES_MAX,
        })
    }

    /// The text that `bytes` stand for. None: they are plain already, or hold no text.
    fn decode(&mut self, bytes: &[u8], depth: usize, visit: Visit<'_>) -> Option<String> {
        if self.is_spent(depth) {
            return None;
        }
        if let Some(json) = as_json(bytes) {
            return self.decode_strings(json, depth, visit);
        }
        let (encoding, inner) = self.inflate(bytes).or_else(|| Some(("base64", from_base64(bytes)?)))?;
        self.spent_bytes += inner.len();
        visit(&inner);
        let is_doubtful = encoding == "base64" && bytes.len() < BASE64_CHARS_SURE && !bytes.ends_with(b"=");
        if is_doubtful && as_json(&inner).is_none() {
            return None;
        }
        let known = self.encodings.len();
        self.note(encoding);
        let text = self.decode(&inner, depth + 1, visit).or_else(|| self.readable(&inner));
        if text.is_none() {
            self.encodings.truncate(known);
        }
        text
    }

    /// Valid JSON with its strings decoded. None: no string changes.
    fn decode_strings(&mut self, json: &str, depth: usize, visit: Visit<'_>) -> Option<String> {
        let (mut out, mut copied, mut end) = (String::new(), 0, 0);
        while let Some(offset) = memchr(b'"', &json.as_bytes()[end..]) {
            let start = end + offset;
            end = string_end(json.as_bytes(), start)?;
            let is_key = json[end..].trim_ascii_start().starts_with(':');
            if let Some(decoded) = self.decode_string(&json[start..end], is_key, depth, visit) {
                out.extend([&json[copied..start], &decoded]);
                copied = end;
            }
        }
        (copied > 0).then(|| out + &json[copied..])
    }

    /// The JSON that takes the place of a string literal.
    fn decode_string(
        &mut self,
        literal: &str,
        is_key: bool,
        depth: usize,
        visit: Visit<'_>,
    ) -> Option<String> {
        if self.is_spent(depth) {
            return None;
        }
        let mut unescaped = None;
        if memchr(b'\\', literal.as_bytes()).is_some() {
            let text: &String = unescaped.insert(serde_json::from_str(literal).ok()?);
            self.spent_bytes += text.len();
            visit(text.as_bytes());
        }
        let value = unescaped.as_deref().unwrap_or(&literal[1..literal.len() - 1]);
        let is_document = |text: &str| !is_key && as_json(text.as_bytes()).is_some();
        let decoded = if is_key { None } else { self.decode(value.as_bytes(), depth + 1, visit) };
        let is_only_unescaped = decoded.is_none();
        let text = decoded.or(unescaped)?;
        let json = if is_document(&text) { text } else { serde_json::to_string(&text).ok()? };
        if json != literal && is_only_unescaped {
            self.note("json");
        }
        (json != literal).then_some(json)
    }

    fn inflate(&mut self, bytes: &[u8]) -> Option<(&'static str, Vec<u8>)> {
        let (encoding, stream): (_, Box<dyn Read>) = match bytes {
            [0x1f, 0x8b, ..] => ("gzip", Box::new(MultiGzDecoder::new(bytes))),
            [0x78, 0x01 | 0x5e | 0x9c | 0xda, ..] => ("zlib", Box::new(ZlibDecoder::new(bytes))),
            _ => return None,
        };
        let (room, mut inner) = (DECODED_BYTES_MAX - self.spent_bytes, Vec::new());
        let is_valid = stream.take(room as u64).read_to_end(&mut inner).is_ok();
        self.spent_bytes += STREAM_COST_BYTES + if is_valid { 0 } else { inner.len() };
        is_valid.then_some((encoding, inner))
    }

    /// `bytes` as text, unless they are binary.
    pub fn readable(&self, bytes: &[u8]) -> Option<String> {
        let text = match str::from_utf8(bytes) {
            // The limit may cut a character.
            Err(error) if self.is_truncated && error.error_len().is_none() => {
                bytes.utf8_chunks().next()?.valid()
            }
            text => text.ok()?,
        };
        (!text.contains(|c: char| c.is_control() && !c.is_ascii_whitespace())).then(|| text.into())
    }

    fn is_spent(&mut self, depth: usize) -> bool {
        let is_spent = depth >= DECODED_DEPTH_MAX || self.spent_bytes >= DECODED_BYTES_MAX;
        self.is_truncated |= is_spent;
        is_spent
    }

    fn note(&mut self, encoding: &'static str) {
        if !self.encodings.contains(&encoding) {
            self.encodings.push(encoding);
        }
    }
}

/// `bytes` as text, if they are a JSON object, array or string.
fn as_json(bytes: &[u8]) -> Option<&str> {
    let [b'{' | b'[' | b'"', ..] = bytes.trim_ascii_start() else { return None };
    str::from_utf8(bytes).ok().filter(|text| serde_json::from_str::<IgnoredAny>(text).is_ok())
}

/// The position behind the string literal that begins at `start`.
fn string_end(json: &[u8], start: usize) -> Option<usize> {
    let mut at = start + 1;
    loop {
        at += memchr2(b'"', b'\\', json.get(at..)?)?;
        if json[at] == b'"' {
            return Some(at + 1);
        }
        at += 2;
    }
}

/// Reads both alphabets, with or without padding and line breaks.
fn from_base64(bytes: &[u8]) -> Option<Vec<u8>> {
    // Hashes and UUIDs are valid Base64, and a search would find its text in their noise.
    let is_id = || bytes.iter().all(|byte| byte.is_ascii_hexdigit() || *byte == b'-');
    if bytes.len() < BASE64_CHARS_MIN || memchr2(b' ', b':', bytes).is_some() || is_id() {
        return None;
    }
    let joined = memchr(b'\n', bytes)
        .map(|_| Vec::from_iter(bytes.iter().copied().filter(|byte| !byte.is_ascii_whitespace())));
    let padded = joined.as_deref().unwrap_or(bytes);
    let digits = padded.strip_suffix(b"==").or(padded.strip_suffix(b"=")).unwrap_or(padded);
    let alphabet = if memchr2(b'-', b'_', digits).is_some() { &URL_SAFE_NO_PAD } else { &STANDARD_NO_PAD };
    alphabet.decode(digits).ok().filter(|decoded| !decoded.is_empty())
}
