//! What each team and each person may use of a listener, so that one of them does not stop the others.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::error::ApiError;

/// Calls of one namespace or person at once. `cmq redrive` makes 16.
///
/// Beyond it: the broker refuses the call.
const TEAM_CALLS_MAX: usize = 20;

/// Held by each call of a tenant, and locked while it walks over messages: a broker has few places for walks.
pub(super) type Share = Arc<tokio::sync::Mutex<()>>;

/// The tenants that have calls in progress.
#[derive(Default)]
pub(super) struct Shares(Mutex<HashMap<String, Share>>);

impl Shares {
    /// `tenant` is a namespace, or the identity of a person.
    pub(super) fn enter(&self, tenant: &str) -> Result<Share, ApiError> {
        let calls = |share: &Share| Arc::strong_count(share) - 1;
        let mut shares = self.0.lock();
        shares.retain(|_, share| calls(share) > 0);
        let share = shares.entry(tenant.into()).or_default();
        if calls(share) >= TEAM_CALLS_MAX {
            return Err(ApiError::busy("this namespace or person has too many calls at once; retry"));
        }
        Ok(share.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_uses_up_only_its_own_calls() {
        let shares = Shares::default();
        let calls = Vec::from_iter((0..100).filter_map(|_| shares.enter("shop").ok()));
        assert_eq!(calls.len(), TEAM_CALLS_MAX);
        assert!(shares.enter("bank").is_ok());
        drop(calls);
        assert!(shares.enter("shop").is_ok());
        assert_eq!(shares.0.lock().len(), 1);
    }
}
