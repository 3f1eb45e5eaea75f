//! Decoding of form-urlencoded text.

use std::borrow::Cow;

use memchr::{memchr, memchr2};

/// What a byte is worth as a hexadecimal digit; 255: it is none. Whether a digit is a letter is chance, so a branch would be slow.
static DIGITS: [u8; 256] = {
    let mut digits = [u8::MAX; 256];
    let mut byte = 0;
    while byte < digits.len() {
        if let Some(digit) = (byte as u8 as char).to_digit(16) {
            digits[byte] = digit as u8;
        }
        byte += 1;
    }
    digits
};

/// The names and values of a form, still encoded. A name without `=` has an empty value.
pub(crate) fn pairs(form: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let mut rest = form;
    std::iter::from_fn(move || {
        // A search for each `&` of a long run would take ten times as long.
        rest = &rest[rest.iter().position(|byte| *byte != b'&')?..];
        let pair = rest.split_off(..memchr(b'&', rest).unwrap_or(rest.len()))?;
        Some(memchr(b'=', pair).map_or((pair, &[][..]), |at| (&pair[..at], &pair[at + 1..])))
    })
}

/// Undoes form encoding: `+` is a blank, `%XX` a byte. Borrows where nothing is encoded, which most names and many
/// bodies are not. A `%` that two hexadecimal digits do not follow stands for itself, as browsers and the common
/// libraries read it.
pub(crate) fn decode(encoded: &[u8]) -> Cow<'_, [u8]> {
    if memchr2(b'%', b'+', encoded).is_none() {
        return Cow::Borrowed(encoded);
    }
    let mut text: Vec<u8> = encoded.iter().map(|&byte| if byte == b'+' { b' ' } else { byte }).collect();
    // In place, for it only gets shorter.
    let (mut read, mut written) = (0, 0);
    while let Some(plain) = memchr(b'%', &text[read..]) {
        text.copy_within(read..read + plain, written);
        (read, written) = (read + plain, written + plain);
        // Text that is not ASCII comes as long runs of escapes.
        while let [b'%', rest @ ..] = &text[read..] {
            let (byte, length) = hex_pair(rest).map_or((b'%', 1), |byte| (byte, 3));
            text[written] = byte;
            (read, written) = (read + length, written + 1);
        }
    }
    // A copy, for a message counts by its length while it waits for the disk. The allocator does not shrink a block by less than half.
    Cow::Owned([&text[..written], &text[read..]].concat())
}

/// The byte that the first two characters write in hexadecimal.
fn hex_pair(text: &[u8]) -> Option<u8> {
    let [high, low] = text.first_chunk()?.map(|character| DIGITS[usize::from(character)]);
    (high | low < 16).then_some(high << 4 | low)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn decodes() {
        for (encoded, decoded) in [
            ("", ""),
            ("plain", "plain"),
            ("a+b", "a b"),
            ("a%2Bb%2bc", "a+b+c"),
            ("%E4%BD%A0%e5%a5%bd", "你好"),
            ("%25", "%"),
            ("%2525", "%25"),
            ("100%", "100%"),
            ("100%2", "100%2"),
            ("%zz%4", "%zz%4"),
            ("%%41", "%A"),
            ("%41%+1%4+b", "A% 1%4 b"),
            ("%0D%0A", "\r\n"),
        ] {
            assert_eq!(decode(encoded.as_bytes()).as_ref(), decoded.as_bytes(), "{encoded}");
        }
    }

    #[test]
    fn borrows_what_is_not_encoded() {
        assert!(matches!(decode(b"orders"), Cow::Borrowed(_)));
        assert!(matches!(decode(b"%41"), Cow::Owned(_)));
    }

    proptest! {
        #[test]
        fn never_panics_and_never_grows(encoded in proptest::collection::vec(any::<u8>(), 0..200)) {
            prop_assert!(decode(&encoded).len() <= encoded.len());
        }

        #[test]
        fn undoes_any_choice_of_escapes(
            bytes in proptest::collection::vec((any::<u8>(), any::<bool>()), 0..200),
        ) {
            let mut encoded = Vec::new();
            for &(byte, escape) in &bytes {
                match byte {
                    b' ' if !escape => encoded.push(b'+'),
                    b'%' | b'+' => encoded.extend(format!("%{byte:02X}").bytes()),
                    _ if escape => encoded.extend(format!("%{byte:02x}").bytes()),
                    _ => encoded.push(byte),
                }
            }
            let plain: Vec<u8> = bytes.iter().map(|&(byte, _)| byte).collect();
            prop_assert_eq!(decode(&encoded).into_owned(), plain);
        }
    }
}
