//! The form of every CEL rule in the schemas.

use kube::core::{Reason, Rule};

/// A rule that an object breaks with the reason `FieldValueInvalid` and this message.
pub(crate) fn rule(expression: &str, message: &str) -> Rule {
    Rule::new(expression).message(message).reason(Reason::FieldValueInvalid)
}

/// A rule about changes that holds once the status has the field `proof`: a broker has accepted the object. Until then a typo can
/// be corrected.
pub(crate) fn once_declared(proof: &str, expression: &str, message: &str) -> Rule {
    rule(&format!("!has(oldSelf.status) || !has(oldSelf.status.{proof}) || ({expression})"), message)
}

/// An expression that holds if an optional field of the spec is neither added nor removed, and its `part` is unchanged.
pub(crate) fn unchanged(field: &str, part: &str) -> String {
    let (new, old) = (format!("self.spec.{field}"), format!("oldSelf.spec.{field}"));
    format!("has({new}) == has({old}) && (!has({new}) || {new}{part} == {old}{part})")
}
