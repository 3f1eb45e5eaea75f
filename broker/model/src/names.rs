//! The names of Kubernetes, which manifests have too.

/// Characters of an object's name.
pub const OBJECT_NAME_LENGTH_MAX: u32 = 253;
/// A DNS subdomain.
pub const OBJECT_NAME_PATTERN: &str = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$";
/// Characters of a namespace's name.
pub const NAMESPACE_LENGTH_MAX: u32 = 63;
/// A DNS label.
pub const NAMESPACE_PATTERN: &str = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$";

/// Whether a text has the length and the characters of a namespace's name.
pub fn is_namespace(name: &str) -> bool {
    (1..=NAMESPACE_LENGTH_MAX as usize).contains(&name.len())
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
}
