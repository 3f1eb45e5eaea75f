//! Client requests.

pub mod forwarder;
pub mod pending;
pub(crate) mod reads;
pub(crate) mod share;
pub(crate) mod sizes;
pub mod waiters;
