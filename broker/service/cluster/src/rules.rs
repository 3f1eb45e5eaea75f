//! What holds for the calls of clients.

use std::time::Duration;

use crate::{AccountId, Rates};

/// How long the same call is refused after one that takes a while elsewhere (the hosted services: 10 to 60 seconds).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Waits {
    /// For so long after its deletion a name cannot be used again.
    pub recreate: Duration,
    /// For so long after a purge a queue cannot be purged again.
    pub purge: Duration,
}

/// What holds for the calls of clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// How long the same call is refused.
    pub waits: Waits,
    /// How often queues may be called.
    pub rates: Rates,
    /// Whether calls may create queues.
    pub creates_queues: bool,
    /// Whether the broker follows files that declare queues. If not, the queues that files once declared can be adopted.
    pub has_manifests: bool,
    /// The account in URLs and ARNs.
    pub account: AccountId,
}

impl Default for Rules {
    /// Everything is allowed, at once and as often as one likes.
    fn default() -> Self {
        Self {
            waits: Waits::default(),
            rates: Rates::default(),
            creates_queues: true,
            has_manifests: true,
            account: AccountId::default(),
        }
    }
}
