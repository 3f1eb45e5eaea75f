//! Values of parameters, as both forms of the protocol send them.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use memchr::memchr;
use serde::de::{self, Deserialize, Deserializer, Visitor};
use serde::{Serialize, Serializer};

/// A whole number. The Query form sends it as text, and so do some clients that write their JSON by hand.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Integer(pub(super) i64);

impl<'de> Deserialize<'de> for Integer {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct Number;
        impl Visitor<'_> for Number {
            type Value = Integer;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a whole number")
            }

            fn visit_i64<E: de::Error>(self, number: i64) -> Result<Integer, E> {
                Ok(Integer(number))
            }

            fn visit_u64<E: de::Error>(self, number: u64) -> Result<Integer, E> {
                Ok(Integer(i64::try_from(number).unwrap_or(i64::MAX)))
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Integer, E> {
                text.trim()
                    .parse()
                    .map(Integer)
                    .map_err(|_| E::invalid_value(de::Unexpected::Str(text), &self))
            }
        }
        from.deserialize_any(Number)
    }
}

/// Bytes, which both forms write in base64.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Binary(pub(super) Box<[u8]>);

impl<'de> Deserialize<'de> for Binary {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = String::deserialize(from)?;
        let bytes = STANDARD.decode(text).map_err(|_| de::Error::custom("expected base64"))?;
        Ok(Self(bytes.into()))
    }
}

impl Serialize for Binary {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&STANDARD.encode(&self.0))
    }
}

/// Reads a text that [`is_allowed`] checks later. JSON may have half of a surrogate pair, which no `String` holds. That must
/// not fail a whole batch, so such a text is read as a character that is not allowed.
pub(super) fn unchecked_text<'de, D: Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
    const NOT_ALLOWED: &str = "\u{ffff}";
    struct Text;
    impl<'de> Visitor<'de> for Text {
        type Value = Option<String>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a string")
        }

        fn visit_none<E: de::Error>(self) -> Result<Self::Value, E> {
            Ok(None)
        }

        fn visit_some<D: Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
            from.deserialize_bytes(self)
        }

        fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Self::Value, E> {
            Ok(Some(simdutf8::basic::from_utf8(bytes).unwrap_or(NOT_ALLOWED).to_owned()))
        }

        fn visit_str<E: de::Error>(self, text: &str) -> Result<Self::Value, E> {
            self.visit_string(text.to_owned())
        }

        fn visit_string<E: de::Error>(self, text: String) -> Result<Self::Value, E> {
            Ok(Some(text))
        }
    }
    from.deserialize_option(Text)
}

/// Whether a text is 1 to `chars_max` letters, digits, hyphens and underscores.
pub(crate) fn is_word(text: &str, chars_max: usize) -> bool {
    let is_allowed = |character: u8| character.is_ascii_alphanumeric() || matches!(character, b'-' | b'_');
    (1..=chars_max).contains(&text.len()) && text.bytes().all(is_allowed)
}

/// Whether a text has only characters that messages may have: those of XML 1.0.
pub(crate) fn is_allowed(text: &str) -> bool {
    let is_control = |byte: u8| byte < b' ' && !matches!(byte, b'\t' | b'\n' | b'\r');
    // Without a way out before the end, compilers make each fold a few vector instructions. The first is the cheaper one.
    let has_control = text.bytes().fold(u8::MAX, u8::min) < b' '
        && text.bytes().fold(false, |found, byte| found | is_control(byte));
    // Both characters that are no such begin with this byte, which few texts have.
    !has_control && (memchr(0xef, text.as_bytes()).is_none() || !text.contains(['\u{fffe}', '\u{ffff}']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_may_be_text() {
        let read = |json| serde_json::from_str::<Integer>(json);
        for (json, number) in [("5", 5), ("-1", -1), ("\" 5\"", 5), ("18446744073709551615", i64::MAX)] {
            assert_eq!(read(json).unwrap(), Integer(number), "{json}");
        }
        for wrong in ["\"five\"", "\"\"", "5.5", "true", "[]", "{}"] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn characters_of_messages() {
        for good in ["", "\t\r\n ~\u{7f}", "\u{d7ff}\u{e000}\u{fffd}\u{10000}\u{10ffff}"] {
            assert!(is_allowed(good), "{good:?}");
        }
        for bad in ["\0", "a\u{8}", "\u{b}", "\u{c}", "\u{1f}", "\u{fffe}", "a\u{ffff}"] {
            assert!(!is_allowed(bad), "{bad:?}");
        }
    }
}
