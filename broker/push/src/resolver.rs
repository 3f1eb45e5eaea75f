//! Host names to addresses, by the system's resolver.
//!
//! `getaddrinfo` blocks a thread and cannot be cancelled. So concurrent lookups of a name are merged: a dead name server costs one thread
//! for each name, however many pushes wait for it.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use dns_lookup::{AddrInfoHints, getaddrinfo};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, SetOnce};

/// Concurrent lookups: half of tokio's blocking threads.
const LOOKUPS_MAX: usize = 256;

type Lookup = fn(&str) -> io::Result<Host>;
type Resolved = Result<Host, String>;
type Pending = HashMap<String, Arc<SetOnce<Resolved>>>;

#[derive(Clone, Debug)]
pub(super) struct Host {
    /// After search domains and aliases, in lower case. It is from the same lookup as the addresses, so neither can change in between.
    pub(super) canonical_name: String,
    pub(super) addresses: Vec<IpAddr>,
}

#[derive(Clone, Debug)]
pub(super) struct Resolver {
    lookup: Lookup,
    pending: Arc<Mutex<Pending>>,
    threads: Arc<Semaphore>,
}

impl Resolver {
    pub(super) fn system() -> Self {
        Self::new(look_up)
    }

    pub(super) fn new(lookup: Lookup) -> Self {
        Self { lookup, pending: Arc::default(), threads: Arc::new(Semaphore::new(LOOKUPS_MAX)) }
    }

    pub(super) async fn resolve(&self, host: &str) -> Resolved {
        self.join_or_start(host).wait().await.clone()
    }

    fn join_or_start(&self, host: &str) -> Arc<SetOnce<Resolved>> {
        let mut pending = self.pending.lock();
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
            if let Some(result) = self.pending.lock().remove(&host) {
                _ = result.set(resolved);
            }
        });
    }
}

fn look_up(host: &str) -> io::Result<Host> {
    let hints =
        AddrInfoHints { flags: libc::AI_CANONNAME, socktype: libc::SOCK_STREAM, ..AddrInfoHints::default() };
    let found = getaddrinfo(Some(host), None, Some(hints))?.collect::<io::Result<Vec<_>>>()?;
    Ok(Host {
        canonical_name: found
            .iter()
            .find_map(|it| it.canonname.as_deref())
            .unwrap_or(host)
            .to_ascii_lowercase(),
        addresses: found.iter().map(|it| it.sockaddr.ip()).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_system_gives_each_address_once() {
        // A number needs no name server.
        assert_eq!(look_up("127.1").unwrap().addresses, [IpAddr::from([127, 0, 0, 1])]);
    }
}
