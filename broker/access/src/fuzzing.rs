//! The file of access keys, and tokens.

use std::path::Path;

use cmq_base::fuzzing::{Target, texts_as_seeds};

use cmq_admin::access::ACCESS_KEYS_MAX;

use super::{exchange, file, people};

pub const TARGETS: &[Target] = &[
    Target { name: "access_keys", run: access_keys, seeds: || texts_as_seeds(&FILES) },
    exchange::fuzzing::TOKEN,
    exchange::fuzzing::SESSION,
    people::fuzzing::ID_TOKEN,
];

const FILES: [&str; 3] = [
    "- id: AKIDa\n  secret: one\n- id: other\n  secret: 'two # three'\n",
    "[{id: a, secret: \"b\\x41\"}]",
    "- &key {id: AKIDa, secret: ' one'}\n- *key\n",
];

fn access_keys(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    match file::parse(Path::new("keys.yaml"), text) {
        Ok(keys) => assert!(keys.count() <= ACCESS_KEYS_MAX),
        Err(error) => assert!(error.to_string().starts_with("access keys keys.yaml: "), "{error}"),
    }
}
