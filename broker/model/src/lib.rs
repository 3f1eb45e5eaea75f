//! What a queue is, for the engine, the `Queue` resource, manifests and the admin API alike. Plain data: no I/O, and no stored form.
//!
//! The comments of fields are the descriptions that users read in `kubectl explain` and in the reference.
//!
//! Start at [`QueueDefinition`].

pub mod definition;
pub mod grant;
pub mod identity;
pub mod memory;
pub mod moving;
pub mod names;
pub mod protection;
pub mod queue;
pub mod schedule;
pub mod secret;

pub use definition::QueueDefinition;
pub use queue::QueueSettings;
