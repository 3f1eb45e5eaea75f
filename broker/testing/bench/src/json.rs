//! Numbers in JSON, found without a parser: that would take time from the server that shares the machine.

/// The first field `name` in `text`, if it is a whole number. Inside a string the quotes of the name would be escaped, so it is not
/// found there.
#[must_use]
pub fn number(text: &[u8], name: &str) -> Option<u64> {
    let value = memchr::memchr_iter(b'"', text)
        .find_map(|at| text[at + 1..].strip_prefix(name.as_bytes())?.strip_prefix(b"\":"))?;
    let digits = value.iter().take_while(|byte| byte.is_ascii_digit()).count();
    std::str::from_utf8(&value[..digits]).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_fields_are_found() {
        let text = br#"{"message":"\"code\":1","codes":2,"code":7000,"name":"3"}"#;
        assert_eq!(["code", "name", "none"].map(|name| number(text, name)), [Some(7000), None, None]);
    }
}
