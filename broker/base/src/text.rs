//! Users' text: read from files in the encodings that their tools write, and escaped for terminals and logs.

pub mod yaml;

use std::fmt::Display;
use std::io::{self, ErrorKind, Read};

/// Reads and [`decode`]s a file or a pipe. Fails with [`ErrorKind::FileTooLarge`] beyond `bytes_max`.
pub fn read(from: impl Read, bytes_max: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    if from.take(bytes_max + 1).read_to_end(&mut bytes)? as u64 > bytes_max {
        return Err(io::Error::new(ErrorKind::FileTooLarge, format!("is larger than {bytes_max} bytes")));
    }
    decode(&bytes)
}

/// Decodes UTF-8, or UTF-16 as Windows PowerShell writes it. The error names the first invalid line.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let text = match bytes {
        [0xff, 0xfe, ..] | [1..0x80, 0, ..] => utf16(bytes, u16::from_le_bytes)?,
        [0xfe, 0xff, ..] | [0, 1..0x80, ..] => utf16(bytes, u16::from_be_bytes)?,
        _ => str::from_utf8(bytes).map_err(|error| invalid_after(&bytes[..error.valid_up_to()]))?.to_owned(),
    };
    // A YAML parser may take a NUL for the end of the file, and ignore the rest.
    if let Some(nul) = text.find('\0') {
        return Err(invalid_after(&text.as_bytes()[..nul]));
    }
    // Concatenated files have a byte order mark wherever one of them began.
    Ok(text.split_inclusive('\n').map(|line| line.trim_start_matches('\u{feff}')).collect())
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> io::Result<String> {
    let (pairs, rest) = bytes.as_chunks();
    let mut text = String::new();
    for character in char::decode_utf16(pairs.iter().copied().map(unit)) {
        text.push(character.map_err(|_| invalid_after(text.as_bytes()))?);
    }
    if rest.is_empty() { Ok(text) } else { Err(invalid_after(text.as_bytes())) }
}

fn invalid_after(valid: &[u8]) -> io::Error {
    let line = 1 + memchr::memchr_iter(b'\n', valid).count();
    io::Error::new(ErrorKind::InvalidData, format!("line {line} is not UTF-8 text; save the file as UTF-8"))
}

/// PEM as the parser needs it. It would pass over a certificate that is indented, follows a byte order mark, or was appended
/// to a file without a final newline.
pub fn normalize_pem(pem: &[u8]) -> Vec<u8> {
    // Comments between the sections may be in any encoding.
    let text = decode(pem).unwrap_or_else(|_| String::from_utf8_lossy(pem).into_owned());
    let text = text.replace('\u{feff}', "").replace("----------BEGIN", "-----\n-----BEGIN");
    text.lines().flat_map(|line| line.trim().bytes().chain(*b"\n")).collect()
}

/// Escapes the characters that would start a line, control a terminal or reverse the direction of text.
pub fn escape(text: impl Display) -> String {
    let mut escaped = String::new();
    for character in text.to_string().chars() {
        if character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}') {
            escaped.extend(character.escape_default());
        } else {
            escaped.push(character);
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unicode_is_read_with_and_without_a_byte_order_mark() {
        let text = "# 订单 🚚\r\na: 1";
        for file in [text.to_owned(), format!("\u{feff}{text}")] {
            assert_eq!(decode(file.as_bytes()).unwrap(), text);
            for unit in [u16::to_le_bytes, u16::to_be_bytes] {
                assert_eq!(decode(&Vec::from_iter(file.encode_utf16().flat_map(unit))).unwrap(), text);
            }
        }
        assert_eq!(decode("\u{feff}a\n\u{feff}b".as_bytes()).unwrap(), "a\nb");
    }

    #[test]
    fn other_encodings_are_refused_with_their_line() {
        for file in [&b"a: 1\n# \xb6\xa9"[..], b"a: 1\n\0\0", b"\xff\xfe\n\0a", b"\xff\xfe\n\0\0\xd8"] {
            let error = decode(file).unwrap_err();
            assert_eq!(error.to_string(), "line 2 is not UTF-8 text; save the file as UTF-8");
        }
    }

    #[test]
    fn an_endless_pipe_is_refused() {
        assert_eq!(read(io::repeat(b'a'), 4).unwrap_err().kind(), ErrorKind::FileTooLarge);
        assert_eq!(read(&b"four"[..], 4).unwrap(), "four");
    }

    #[test]
    fn only_control_characters_are_escaped() {
        assert_eq!(escape("\"订单\"\r\n\x1b[31m\u{9b}\u{202e}"), r#""订单"\r\n\u{1b}[31m\u{9b}\u{202e}"#);
    }
}
