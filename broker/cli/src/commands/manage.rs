//! `cmq queue`, `cmq topic` and `cmq subscription`: the commands for what no manifest declares.

pub(super) mod queue;
pub(super) mod subscription;
pub(super) mod topic;

use anyhow::{Result, bail};
use cmq_admin::DeclaredBy;

/// The broker would refuse too, but only after the user has answered a question.
fn refuse_declared(name: impl std::fmt::Display, owner: Option<&DeclaredBy>) -> Result<()> {
    match owner {
        Some(DeclaredBy { namespace, name: object, .. }) => {
            bail!("{name} is declared by {namespace}/{object}; change that object, or its file, instead")
        }
        None => Ok(()),
    }
}
