//! Users' text: read from files, and escaped for terminals and logs.

pub mod yaml;

use std::fmt::Display;
use std::io::{self, ErrorKind, Read};

use encoding_rs::UTF_8;

/// Reads and [`decode`]s a file or a pipe. Fails with [`ErrorKind::FileTooLarge`] beyond `bytes_max`.
pub fn read(from: impl Read, bytes_max: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    if from.take(bytes_max + 1).read_to_end(&mut bytes)? as u64 > bytes_max {
        return Err(io::Error::new(ErrorKind::FileTooLarge, format!("is larger than {bytes_max} bytes")));
    }
    decode(&bytes)
}

/// Decodes UTF-8, or the UTF-16 that a byte order mark announces, as from Windows PowerShell. The error names the first invalid line.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let (text, _, is_malformed) = UTF_8.decode(bytes);
    // A YAML parser may take a NUL for the end of the file, and ignore the rest.
    if !is_malformed && !text.contains('\0') {
        return Ok(text.into_owned());
    }
    let line = 1 + text.split('\n').take_while(|line| !line.contains(['\0', '\u{fffd}'])).count();
    Err(io::Error::new(
        ErrorKind::InvalidData,
        format!("line {line} is not UTF-8 text; save the file as UTF-8"),
    ))
}

/// PEM as the parser needs it. It would silently pass over a certificate that is indented, or was appended to a file with a byte order
/// mark of its own or without a final newline.
pub fn normalize_pem(pem: &[u8]) -> Vec<u8> {
    // Comments between the sections may be in any encoding.
    let (text, ..) = UTF_8.decode(pem);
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
    fn a_byte_order_mark_names_the_encoding() {
        let text = "# 订单 🚚\r\na: 1";
        let marked = format!("\u{feff}{text}");
        let [little, big] =
            [u16::to_le_bytes, u16::to_be_bytes].map(|unit| marked.encode_utf16().flat_map(unit).collect());
        for file in [Vec::from(text), little, big, marked.into_bytes()] {
            assert_eq!(decode(&file).unwrap(), text);
        }
    }

    #[test]
    fn other_encodings_are_refused_with_their_line() {
        for file in
            [&b"a: 1\n# \xb6\xa9"[..], b"a: 1\n\0\0", b"\n\0a\0", b"\xff\xfe\n\0a", b"\xff\xfe\n\0\0\xd8"]
        {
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
