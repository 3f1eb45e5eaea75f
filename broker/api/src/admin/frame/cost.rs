//! The memory that a call needs, told from the JSON text of its body before anything is built from it.
//!
//! The figures hold for every type that a handler may read, so no route has any of its own. The size alone says little: `{}` may
//! become a structure of hundreds of bytes, and an outcome in the response.

/// Memory for an object: a structure in a growing list with its outcome, or the first node of a map.
const PER_OBJECT: usize = 768;
/// Memory for any element or field: its place in a growing list, a map or a buffer of serde, and its smallest allocation.
const PER_VALUE: usize = 128;
/// Copies of the longest string. The parser unescapes it into a buffer, and an error may quote each byte of it as `\u{7f}`.
const LONGEST_COPIES: usize = 8;
/// The longest string that a body is expected to have: the largest message.
const LONGEST_EXPECTED: usize = 1 << 20;

/// What a body of this length probably needs.
pub(super) fn expected(length: usize) -> usize {
    2 * length + LONGEST_COPIES * length.min(LONGEST_EXPECTED)
}

/// What this body needs, with its own bytes. It need not be valid.
pub(super) fn of(json: &[u8]) -> usize {
    let (mut bytes, mut cost, mut longest) = (json.iter(), json.len(), 0);
    while let Some(byte) = bytes.next() {
        cost += match byte {
            b'{' => PER_OBJECT + PER_VALUE,
            b'[' | b',' => PER_VALUE,
            b'"' => {
                let length = skip_string(&mut bytes);
                longest = longest.max(length);
                length
            }
            _ => 0,
        };
    }
    cost + LONGEST_COPIES * longest
}

/// Moves behind the closing quote, and returns the length of the string without its escapes, or a little more.
fn skip_string(bytes: &mut std::slice::Iter<'_, u8>) -> usize {
    let mut length = 0;
    while let Some(&byte) = bytes.next() {
        length += match byte {
            b'"' => break,
            b'\\' if bytes.next() == Some(&b'u') => {
                let is_ascii = matches!(bytes.as_slice(), [b'0', b'0', b'0'..=b'7', ..]);
                bytes.nth(3);
                if is_ascii { 1 } else { 3 }
            }
            _ => 1,
        };
    }
    length
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_string_says_is_only_text() {
        for (json, length) in [(r#""{[,""#, 3), (r#""\",{\\""#, 4), (r#""\u0001\u20ac""#, 4), (r#""\u"#, 3)] {
            assert_eq!(of(json.as_bytes()), json.len() + (1 + LONGEST_COPIES) * length, "{json}");
        }
        assert_eq!(of(br#"["\\",{}]"#), 9 + 1 + LONGEST_COPIES + 3 * PER_VALUE + PER_OBJECT);
    }
}
