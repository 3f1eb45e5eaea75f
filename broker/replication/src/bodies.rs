//! Message bodies. Each is written once, as a row of its log entry ([`body`]), and stays there until its message is deleted.
//!
//! Only the holders of a shard store them ([`roles`](crate::membership::roles)). A holder reads its own (`local`, `cold`, `many`, [`BodyCache`]).
//! A witness reads them from a holder (`remote`), or fetches all to become one (`backfill`). [`fetch`] has the messages for both.

pub(crate) mod backfill;
pub mod body;
mod cache;
pub(crate) mod cold;
pub mod fetch;
pub(crate) mod local;
pub(crate) mod many;
pub(crate) mod remote;

pub use cache::BodyCache;
pub use cold::ColdRead;
