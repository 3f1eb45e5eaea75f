//! The fuzz target for the URLs of endpoints. It opens no socket.

use cmq_base::fuzzing::{Target, texts_as_seeds};

use super::url;

pub const TARGETS: &[Target] = &[Target { name: "push_url", run: push_url, seeds: || texts_as_seeds(&URLS) }];

const URLS: [&str; 2] = ["https://Shop.Test/hook?a=b@c", "http://[::1]:81"];

fn push_url(input: &[u8]) {
    let Ok(parsed) = url::parse(&String::from_utf8_lossy(input)) else { return };
    let host = url::host(&parsed);
    assert!(!host.is_empty() && host.bytes().all(|byte| byte.is_ascii_graphic() && !b"@/?#".contains(&byte)));
    assert_ne!(url::port(&parsed), 0);
}
