//! The SQS and SNS calls of `import`, `move` and `work`: those of [`cmq_aws`], with a key and with retries.
//!
//! Calls go only to the endpoint that the user named, and never to a host in a response. [`credentials`] says who is asked for the key.

mod connector;
mod credentials;
mod key;
mod options;
mod service;
pub(crate) mod sns;
pub(crate) mod sqs;
mod web_identity;

pub(crate) use cmq_aws::{Attributes, Refusal, resource_name};
#[cfg(unix)]
pub(crate) use credentials::CHILD_PROCESSES;
pub(crate) use options::{HELP, Options};
