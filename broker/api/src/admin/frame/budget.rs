//! The memory that the calls of all admin listeners share, and what one tenant may use of it. A tenant is a namespace or a person.
//!
//! A call waits for memory only before its body is read, while it holds none. Later it gets more at once or is refused, so calls
//! never wait for each other in a circle. A call that has changed something is never refused: its response may overdraw the budget.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use hyper::StatusCode;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::error::ApiError;

/// The least memory for admin calls, which otherwise get half as much as `--memory`. A namespace or person may use half of what
/// the others leave, and never the last quarter.
///
/// Beyond it: the caller gets status 503, or 413 if the call can never fit.
const BUDGET_BYTES_MIN: usize = 48 << 20;
/// Memory that a call may use outside the budget, so that small calls never wait for large ones.
const SMALL_CALL_BYTES: usize = 64 << 10;
/// How long a call with a large body waits for memory.
///
/// Beyond it: the caller gets status 503.
const MEMORY_WAIT: Duration = Duration::from_secs(5);
/// Calls of one namespace or person at once, with those whose responses are unread. `cmq redrive` makes 16.
///
/// Beyond it: the broker refuses the call.
const TEAM_CALLS_MAX: usize = 20;

pub(super) struct Budget {
    bytes: usize,
    ledger: Mutex<Ledger>,
    released: Notify,
}

#[derive(Default)]
struct Ledger {
    held: usize,
    /// Those that have calls in progress.
    tenants: HashMap<String, Tenant>,
}

#[derive(Default)]
struct Tenant {
    calls: usize,
    held: usize,
    walk: Arc<tokio::sync::Mutex<()>>,
}

/// What one call holds of the budget, until it is dropped.
pub(crate) struct Charge {
    budget: Arc<Budget>,
    /// None for the owner of the broker and the operator.
    tenant: Option<String>,
    /// Changes only under the lock of the ledger.
    bytes: AtomicUsize,
    may_overdraw: AtomicBool,
}

impl Budget {
    /// For a broker with this `--memory`.
    pub(super) fn new(memory_bytes: u64) -> Self {
        let bytes = usize::try_from(memory_bytes / 2).unwrap_or(usize::MAX / 2).max(BUDGET_BYTES_MIN);
        Self { bytes, ledger: Mutex::default(), released: Notify::new() }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Begins a call, which holds no memory yet.
    pub(super) fn enter(self: &Arc<Self>, tenant: Option<String>) -> Result<Charge, ApiError> {
        if let Some(name) = &tenant {
            let mut ledger = self.ledger.lock();
            let calls = &mut ledger.tenants.entry(name.clone()).or_default().calls;
            if *calls >= TEAM_CALLS_MAX {
                return Err(ApiError::busy("this namespace or person has too many calls at once; retry"));
            }
            *calls += 1;
        }
        Ok(Charge {
            budget: self.clone(),
            tenant,
            bytes: AtomicUsize::new(0),
            may_overdraw: AtomicBool::new(false),
        })
    }
}

impl Charge {
    pub(super) fn tenant(&self) -> Option<&str> {
        self.tenant.as_deref()
    }

    /// The lock that a tenant holds while it walks over messages: a broker has few places for walks.
    pub(super) fn walk(&self) -> Option<Arc<tokio::sync::Mutex<()>>> {
        Some(self.budget.ledger.lock().tenants.get(self.tenant()?)?.walk.clone())
    }

    /// The most that this call can get, when no other holds any.
    pub(crate) fn bytes_max(&self) -> usize {
        if self.tenant.is_some() { self.budget.bytes / 2 } else { self.budget.bytes }
    }

    /// Waits for the memory that the call will probably need, or for as much as it can get.
    pub(super) async fn reserve(&self, bytes: usize) -> Result<(), ApiError> {
        let reserved = async {
            loop {
                let released = self.budget.released.notified();
                if self.try_resize(bytes.min(self.bytes_max())) {
                    break;
                }
                released.await;
            }
        };
        timeout(MEMORY_WAIT, reserved).await.map_err(|_| used_up())
    }

    /// Ends all refusals, because they would tell the caller that nothing was done.
    pub(super) fn allow_overdraft(&self) {
        self.may_overdraw.store(true, Relaxed);
    }

    /// Holds so much instead of what it held.
    pub(super) fn resize(&self, bytes: usize) -> Result<(), ApiError> {
        if bytes > self.bytes_max() && !self.may_overdraw.load(Relaxed) {
            let message = format!(
                "this call needs more than the {} MiB of memory that it may use",
                self.bytes_max() >> 20
            );
            return Err(ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, "over_budget", message).allowing(
                "fewer objects, messages or values in one call, or a broker with more memory (--memory)",
            ));
        }
        if self.try_resize(bytes) { Ok(()) } else { Err(used_up()) }
    }

    /// Holds at least so much.
    pub(crate) fn cover(&self, bytes: usize) -> Result<(), ApiError> {
        self.resize(bytes.max(self.bytes.load(Relaxed)))
    }

    /// The same response, which keeps the call and its own size on the account until the client has read it.
    pub(super) fn hold(self: Arc<Self>, response: Bytes) -> Result<Bytes, ApiError> {
        self.resize(response.len())?;
        Ok(Bytes::from_owner(Unread { response, _charge: self }))
    }

    fn try_resize(&self, bytes: usize) -> bool {
        let (all, mut ledger) = (self.budget.bytes, self.budget.ledger.lock());
        let Ledger { held, tenants } = &mut *ledger;
        let (old, new) = (self.bytes.load(Relaxed), if bytes > SMALL_CALL_BYTES { bytes } else { 0 });
        let tenant = self.tenant().and_then(|name| tenants.get_mut(name));
        let stays_free = tenant.as_ref().map_or(0, |tenant| (tenant.held - old + new).max(all / 4));
        if new > old && *held - old + new + stays_free > all && !self.may_overdraw.load(Relaxed) {
            return false;
        }
        *held = *held - old + new;
        if let Some(tenant) = tenant {
            tenant.held = tenant.held - old + new;
        }
        self.bytes.store(new, Relaxed);
        drop(ledger);
        if new < old {
            self.budget.released.notify_waiters();
        }
        true
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.try_resize(0);
        let tenants = &mut self.budget.ledger.lock().tenants;
        if let Some(name) = &self.tenant
            && let Some(tenant) = tenants.get_mut(name)
        {
            tenant.calls -= 1;
            if tenant.calls == 0 {
                tenants.remove(name);
            }
        }
    }
}

fn used_up() -> ApiError {
    ApiError::busy("other large calls use the memory for admin calls; retry")
}

struct Unread {
    response: Bytes,
    _charge: Arc<Charge>,
}

impl AsRef<[u8]> for Unread {
    fn as_ref(&self) -> &[u8] {
        &self.response
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    const MIB: usize = 1 << 20;

    fn budget_of_64_mib() -> Arc<Budget> {
        Arc::new(Budget::new(128 << 20))
    }

    fn take(budget: &Arc<Budget>, tenant: Option<&str>, bytes: usize) -> Result<Charge, &'static str> {
        let charge = budget.enter(tenant.map(Into::into)).map_err(|error| error.code)?;
        charge.resize(bytes).map_err(|error| error.code)?;
        Ok(charge)
    }

    #[test]
    fn a_namespace_uses_up_only_its_own_calls() {
        let budget = budget_of_64_mib();
        let calls = Vec::from_iter((0..100).filter_map(|_| take(&budget, Some("shop"), 0).ok()));
        assert_eq!(calls.len(), TEAM_CALLS_MAX);
        assert!(take(&budget, Some("bank"), 0).is_ok());
        drop(calls);
        assert!(budget.ledger.lock().tenants.is_empty());
    }

    #[test]
    fn teams_leave_memory_to_each_other_and_to_the_operator() {
        let budget = budget_of_64_mib();
        let take_all = |team| Vec::from_iter(std::iter::from_fn(|| take(&budget, team, 4 * MIB).ok()));
        let held = [Some("shop"), Some("bank"), Some("mail"), None].map(take_all);
        assert_eq!(held.each_ref().map(|calls| 4 * calls.len()), [32, 16, 0, 16]);
        assert!(take(&budget, Some("mail"), SMALL_CALL_BYTES).is_ok());
        drop(held);
        assert!(take(&budget, None, 64 * MIB).is_ok());
    }

    #[test]
    fn only_a_call_that_may_fit_later_is_told_to_retry() {
        let budget = budget_of_64_mib();
        let _other = take(&budget, None, 40 * MIB).unwrap();
        assert_eq!(take(&budget, None, 64 * MIB).err(), Some("busy"));
        assert_eq!(take(&budget, None, 65 * MIB).err(), Some("over_budget"));
        assert_eq!(take(&budget, Some("shop"), 33 * MIB).err(), Some("over_budget"));
    }

    #[test]
    fn the_response_to_a_change_overdraws_and_holds_up_later_calls() {
        let budget = budget_of_64_mib();
        let (change, other) =
            (take(&budget, Some("shop"), 0).unwrap(), take(&budget, None, 60 * MIB).unwrap());
        change.allow_overdraft();
        let response = Arc::new(change).hold(vec![0; 40 * MIB].into()).unwrap();
        drop(other);
        assert_eq!(take(&budget, None, 25 * MIB).err(), Some("busy"));
        drop(response);
        assert!(take(&budget, None, 64 * MIB).is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_waits_until_a_response_is_read() {
        let budget = budget_of_64_mib();
        let shop = || take(&budget, Some("shop"), 0).unwrap();
        let response = Arc::new(shop()).hold(vec![0; MIB].into()).unwrap();
        let next = shop();
        assert_eq!(next.reserve(32 * MIB).await.unwrap_err().code, "busy");
        let mut waiting = Box::pin(next.reserve(32 * MIB));
        assert!(waiting.as_mut().now_or_never().is_none());
        drop(response);
        assert_eq!(waiting.await, Ok(()));
    }
}
