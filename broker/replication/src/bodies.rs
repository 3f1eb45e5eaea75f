//! Message bodies.

pub mod body;
mod cache;
pub mod transfer;

pub use cache::BodyCache;
