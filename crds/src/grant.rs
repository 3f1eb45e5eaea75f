//! Rights of ServiceAccounts on a Queue or a Topic.

pub use cmq_admin::access::{GRANTS_MAX, Grant, Right};
use kube::core::Rule;

use crate::rule::rule;

pub(crate) fn rights_not_empty() -> Rule {
    rule("self.all(grant, grant.rights.size() > 0)", "each grant has at least one right")
}
