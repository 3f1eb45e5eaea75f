//! A client of SQS, for a queue's source in the broker, and for `cmq`.
//!
//! [`sqs`] builds a [`Call`], and an [`Endpoint`] makes one attempt at it. The caller brings the connections and the key, and decides what
//! to repeat. The server is not trusted: its responses have [`Limits`], and no request goes to a host that it names.

mod attributes;
mod endpoint;
mod names;
mod refusal;
pub mod sqs;

pub use attributes::Attributes;
pub use endpoint::{Call, Endpoint, Error, Limits};
pub use names::{is_hosted, region_in, resource_name};
pub use refusal::Refusal;
