//! Host names to addresses, by the system's resolver.
//!
//! `getaddrinfo` blocks a thread and cannot be cancelled. So concurrent lookups of a name are merged: a dead name server costs one thread
//! for each name, however many pushes wait for it.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{Semaphore, SetOnce};

/// Concurrent lookups: half of tokio's blocking threads.
const LOOKUPS_MAX: usize = 256;

type Lookup = fn(&str) -> io::Result<Vec<IpAddr>>;
type Resolved = Result<Vec<IpAddr>, String>;
type Pending = HashMap<String, Arc<SetOnce<Resolved>>>;

#[derive(Clone, Debug)]
pub(super) struct Resolver {
    lookup: Lookup,
    pending: Arc<Mutex<Pending>>,
    threads: Arc<Semaphore>,
}

impl Resolver {
    pub(super) fn system() -> Self {
        Self::new(|host| Ok((host, 0).to_socket_addrs()?.map(|address| address.ip()).collect()))
    }

    pub(super) fn new(lookup: Lookup) -> Self {
        Self { lookup, pending: Arc::default(), threads: Arc::new(Semaphore::new(LOOKUPS_MAX)) }
    }

    pub(super) async fn resolve(&self, host: &str) -> Resolved {
        self.join_or_start(host).wait().await.clone()
    }

    fn join_or_start(&self, host: &str) -> Arc<SetOnce<Resolved>> {
        let mut pending = self.pending.lock().unwrap_or_else(PoisonError::into_inner);
        let start = || {
            tokio::spawn(self.clone().run(host.to_owned()));
            Arc::default()
        };
        pending.entry(host.to_owned()).or_insert_with(start).clone()
    }

    async fn run(self, host: String) {
        let thread = self.threads.acquire_owned().await;
        tokio::task::spawn_blocking(move || {
            let resolved = (self.lookup)(&host).map_err(|error| format!("cannot resolve {host}: {error}"));
            drop(thread);
            if let Some(result) = self.pending.lock().unwrap_or_else(PoisonError::into_inner).remove(&host) {
                _ = result.set(resolved);
            }
        });
    }
}
