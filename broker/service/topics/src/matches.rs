//! How many messages the filter of each subscription let through, and left out.
//!
//! Only the broker that takes a publish runs the filters. So each one counts in memory and tells its peers, which costs no write.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueId;
use cmq_engine::codec::{DecodeError, Reader, Writer};
use cmq_engine::limits::SUBSCRIPTIONS_MAX;
use cmq_replication::NodeId;
use parking_lot::{Mutex, MutexGuard};
use tokio::task::coop::consume_budget;
use tokio::time::Instant;

use crate::publish::Routed;
use crate::{Published, Subscription, TopicCore};

/// The counts of a broker that has been silent for so long leave the sums.
const REPORT_LIFETIME: Duration = Duration::from_secs(60);

/// The counts of one filter.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    filter_hash: u32,
    pub(crate) matched: u64,
    pub(crate) filtered: u64,
    pub(crate) last_matched_ms: Option<u64>,
}

impl Tally {
    /// Adds the counts of `other`, if they are of the same filter.
    pub(crate) fn plus(self, other: Self) -> Self {
        if other.filter_hash != self.filter_hash {
            return self;
        }
        Self {
            matched: self.matched.saturating_add(other.matched),
            filtered: self.filtered.saturating_add(other.filtered),
            last_matched_ms: self.last_matched_ms.max(other.last_matched_ms),
            ..self
        }
    }
}

pub(crate) type Report = HashMap<QueueId, Tally>;

/// The latest report of each peer, with the time of its arrival.
#[derive(Debug, Default)]
pub(crate) struct PeerTallies(Mutex<HashMap<NodeId, (Instant, Report)>>);

impl PeerTallies {
    fn current(&self) -> MutexGuard<'_, HashMap<NodeId, (Instant, Report)>> {
        let mut reports = self.0.lock();
        reports.retain(|_, (arrived, _)| arrived.elapsed() < REPORT_LIFETIME);
        reports
    }
}

impl TopicCore {
    /// Counts the messages of a publish that were stored. Those that a subscription `missed` did match its filter.
    pub(crate) fn count_matches(
        &self,
        subscriptions: &[Arc<Subscription>],
        routed: &[Routed],
        outcomes: &[Result<Published, ServiceError>],
        missed: &[(usize, &Subscription)],
    ) {
        let (stored, now_ms) = ((0..routed.len()).filter(|at| outcomes[*at].is_ok()), self.cluster.clock().0);
        let all = stored.clone().count() as u64;
        let mut misses: BTreeMap<QueueId, usize> = BTreeMap::new();
        for (_, subscription) in missed.iter().filter(|(at, _)| outcomes[*at].is_ok()) {
            *misses.entry(subscription.id).or_default() += 1;
        }
        for subscription in subscriptions {
            let got = stored.clone().filter(|at| routed[*at].is_for(subscription));
            let matched = (got.count() + misses.get(&subscription.id).unwrap_or(&0)) as u64;
            subscription.activity.add_tally(Tally {
                filter_hash: subscription.filter_hash(),
                matched,
                filtered: all - matched,
                last_matched_ms: (matched > 0).then_some(now_ms),
            });
        }
    }

    /// The counts of all brokers for the present filter of a subscription.
    pub(crate) fn tally_of(&self, subscription: &Subscription) -> Tally {
        let none = Tally { filter_hash: subscription.filter_hash(), ..Tally::default() };
        let peers = self.peer_tallies.current();
        let theirs = peers.values().filter_map(|(_, report)| report.get(&subscription.id).copied());
        theirs.fold(none.plus(subscription.activity.tally()), Tally::plus)
    }

    /// All counts of this broker, for its peers. Empty if it has none.
    pub async fn match_report(&self) -> Vec<u8> {
        let mut out = Writer::default();
        for subscription in self.index.subscriptions() {
            consume_budget().await;
            let Tally { filter_hash, matched, filtered, last_matched_ms } = subscription.activity.tally();
            if matched > 0 || filtered > 0 {
                out.int(subscription.id.0.into()).int(filter_hash.into());
                out.int(matched).int(filtered).int_option(last_matched_ms);
            }
        }
        out.bytes
    }

    /// Takes the [`TopicCore::match_report`] of a peer in place of its last one.
    pub fn take_match_report(&self, from: NodeId, report: &[u8]) {
        if let Ok(report) = decode(report) {
            self.peer_tallies.current().insert(from, (Instant::now(), report));
        }
    }
}

pub(crate) fn decode(bytes: &[u8]) -> Result<Report, DecodeError> {
    let (mut from, mut report) = (Reader::new(bytes, "the counts of filters"), Report::new());
    while !from.is_empty() && report.len() < SUBSCRIPTIONS_MAX {
        let (id, filter_hash) = (QueueId(from.int32()?), from.int32()?);
        let (matched, filtered, last_matched_ms) = (from.int()?, from.int()?, from.int_option()?);
        report.insert(id, Tally { filter_hash, matched, filtered, last_matched_ms });
    }
    Ok(report)
}
