//! Bytes as hexadecimal digits.

/// Two digits a byte, in lower case.
pub fn encode(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let digits = |byte: &u8| [DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 15)]];
    String::from_utf8(Vec::from_iter(bytes.iter().map(digits)).into_flattened()).expect("digits are ASCII")
}
