//! Which connections are closed when a port has used up a resource.
//!
//! One caller may use all there is: behind a proxy, thousands of clients have one address. When something is used up,
//! connections are closed that hold it and wait for nothing but their client: first those of the [`Group`] that holds most of
//! it, and of these the one with most.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use super::{Account, Caller, Port, Resource, Share, UNREAD};
use crate::http::limits::MOVES_WITHIN;

/// A search for room goes on until it has made so much: one in so many of all there is. It looks at every connection.
const ROOM_ONE_IN: usize = 64;
/// Pause after a search that found no room, before the same group may cause another.
pub(super) const IN_VAIN_PAUSE: Duration = Duration::from_millis(50);
/// Pause between two searches for slow holders of overdrafts. They look at every connection.
const OVERDRAFT_PAUSE: Duration = Duration::from_millis(50);

/// The connections whose holdings are added up.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Group {
    Network(IpAddr),
    Tenant(Arc<str>),
}

/// How much of a resource a connection has, and its whole group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Holding {
    group: usize,
    connection: usize,
}

/// The order in which connections give way: the greatest first, field by field.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// A connection is needed, and its client makes no use of this one.
    is_unused: bool,
    holding: Holding,
    /// Closing it interrupts nothing that goes on.
    is_cheap: bool,
    waits_for_client: bool,
    still_ms: u64,
}

impl Port {
    /// Closes connections so that `requester` may take more. False: too few have to give way, and none was closed.
    pub(super) fn make_room(
        &self,
        resource: Resource,
        amount: usize,
        requester: &Account,
        now_ms: u64,
    ) -> bool {
        let group = requester.group();
        let mut open = self.open();
        if open.paused.get(&(group.clone(), resource)).is_some_and(|until_ms| now_ms < *until_ms) {
            return false;
        }
        let free = self.free[resource as usize].load(Relaxed);
        let lacking = amount.saturating_add_signed(-free);
        if lacking == 0 {
            return true;
        }
        let is_memory = !matches!(resource, Resource::Connections | Resource::Calls);
        if is_memory && requester.held(resource) >= lacking && requester.is_slow(resource, now_ms) {
            // It is the one to give way. A search without it would fail, and pause those of its neighbours.
            return false;
        }
        let mut by_group: HashMap<Group, usize> = HashMap::new();
        for Caller(caller) in open.callers.values() {
            *by_group.entry(caller.group()).or_default() += caller.held(resource);
        }
        let own = Holding {
            connection: requester.held(resource) + amount,
            group: by_group.get(&group).copied().unwrap_or(0) + amount,
        };
        let others = open.callers.iter().filter(|(_, other)| !std::ptr::eq(Arc::as_ptr(&other.0), requester));
        let mut giving_way: Vec<_> = others
            .filter_map(|(number, Caller(other))| {
                let of_group = by_group[&other.group()];
                Some((Reverse(other.rank(resource, of_group, own, now_ms)?), *number))
            })
            .collect();
        let found: usize = giving_way.iter().map(|(Reverse(rank), _)| rank.holding.connection).sum();
        if found < lacking {
            open.paused.retain(|_, until_ms| now_ms < *until_ms);
            open.paused.insert((group, resource), now_ms + IN_VAIN_PAUSE.as_millis() as u64);
            return false;
        }
        giving_way.sort_unstable();
        let enough = lacking.max(self.all[resource as usize] / ROOM_ONE_IN);
        let (mut made, mut closing) = (0, Vec::new());
        for (Reverse(rank), number) in giving_way {
            if made >= lacking && (made >= enough || !rank.is_cheap) {
                break;
            }
            made += rank.holding.connection;
            closing.extend(open.callers.remove(&number));
        }
        drop(open);
        closing.iter().for_each(|Caller(caller)| caller.close());
        true
    }

    /// Closes the connections that have an overdraft and are slow, except that of `requester`.
    pub(super) fn close_overdrawn(&self, resource: Resource, requester: &Account, now_ms: u64) {
        let mut open = self.open();
        if now_ms < open.overdrafts_paused_ms {
            return;
        }
        open.overdrafts_paused_ms = now_ms + OVERDRAFT_PAUSE.as_millis() as u64;
        let gives_way = |caller: &Account| {
            caller.held[resource as usize].overdraft.load(Relaxed) > 0
                && caller.is_slow(resource, now_ms)
                && !std::ptr::eq(caller, requester)
        };
        let closing: Vec<_> = open.callers.extract_if(|_, caller| gives_way(&caller.0)).collect();
        drop(open);
        closing.iter().for_each(|(_, Caller(caller))| caller.close());
    }
}

impl Caller {
    /// Counts this connection toward an authenticated tenant, and no longer toward its address, which other tenants may share. The first
    /// tenant stays.
    pub fn set_tenant(&self, name: &str) {
        // No connection may change its group during a search for room.
        let _open = self.0.port.open();
        self.0.tenant.get_or_init(|| name.into());
    }
}

impl Account {
    fn group(&self) -> Group {
        self.tenant.get().cloned().map_or_else(|| Group::Network(network(self.peer)), Group::Tenant)
    }

    /// None: it need not give way to a `requester` that would have so much. Its own group has `of_group`.
    fn rank(&self, resource: Resource, of_group: usize, requester: Holding, now_ms: u64) -> Option<Rank> {
        let holding = Holding { group: of_group, connection: self.held(resource) };
        let (waits_for_client, is_idle) = (self.waits_for_client(), self.is_idle());
        let is_slow = self.is_slow(resource, now_ms);
        let has_far_more = holding.group > 2 * requester.group;
        let has_far_less = 2 * holding.group < requester.group;
        // On HTTP/2, a call that waits for the broker says nothing about the answers and bodies beside it.
        let owes_body = resource == Resource::RequestBytes && self.receiving.load(Relaxed) > 0;
        let is_up_to_client = waits_for_client || owes_body || UNREAD.contains(&resource);
        let is_in_the_way =
            is_slow && (is_up_to_client || holding.connection > requester.connection || has_far_more);
        // It is cheap to make a connection look busy, and the new one of a probe looks idle.
        let is_connection = resource == Resource::Connections;
        let is_spare = is_connection && (waits_for_client && has_far_more || is_idle && !has_far_less);
        (holding.connection > 0 && (is_in_the_way || is_spare)).then(|| Rank {
            is_unused: is_connection && (waits_for_client && is_slow || is_idle && has_far_more),
            holding,
            is_cheap: waits_for_client && (is_slow || is_idle),
            waits_for_client,
            still_ms: self.still_ms(resource, now_ms),
        })
    }

    /// For how long too little of a resource has moved. A connection moves with whatever moves on it.
    fn still_ms(&self, resource: Resource, now_ms: u64) -> u64 {
        let moved_ms = |share: &Share| share.moved_ms.load(Relaxed);
        now_ms.saturating_sub(match resource {
            Resource::Connections => self.held.iter().map(moved_ms).max().unwrap_or(0),
            other => moved_ms(&self.held[other as usize]),
        })
    }

    fn is_slow(&self, resource: Resource, now_ms: u64) -> bool {
        let reads = resource == Resource::AnswerBytes && now_ms < self.reads_until_ms.load(Relaxed);
        !reads && self.still_ms(resource, now_ms) >= MOVES_WITHIN.as_millis() as u64
    }

    /// Whether nothing is to be done before the client sends or reads more.
    fn waits_for_client(&self) -> bool {
        self.held(Resource::Calls) <= self.receiving.load(Relaxed)
    }

    /// Whether no call is being made, so that closing the connection costs its client nothing but another one.
    pub(super) fn is_idle(&self) -> bool {
        self.held(Resource::Calls) == 0
            && UNREAD.iter().all(|unread| self.held[*unread as usize].total() == 0)
    }
}

/// The network of an address. Who has an address of IP version 6 has all that share its first half.
pub(super) fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from(u128::from(address) >> 64 << 64).into(),
        address => address,
    }
}
