//! End-to-end liveness of outgoing connections.
//!
//! Behind a sidecar proxy, TCP only shows that the proxy is alive: it goes on acknowledging bytes for a peer that is gone. The proof that a
//! connection works is a pulse in which the peer says that it hears this node. Other messages prove nothing, because a peer that has
//! restarted elsewhere sends them on a connection of its own.

use std::collections::BTreeMap;
use std::time::Duration;

use cmq_engine::catalogue::Seat;
use cmq_replication::{NodeId, PeerBody, PeerMessage};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

/// Time after which a connection is replaced, if the other broker has not confirmed that it hears this one. It is used until the new one is
/// open, so a false alarm loses no message.
pub const CONFIRMED_WITHIN: Duration = Duration::from_secs(5);

/// When the member in each slot last confirmed that it hears this node.
#[derive(Debug, Default)]
pub(super) struct Liveness(Mutex<BTreeMap<u8, Instant>>);

impl Liveness {
    /// Notes what a message of `peer` proves about the connection from the node `own` to it.
    pub(super) fn note(&self, peer: NodeId, own: NodeId, message: &PeerMessage) {
        if matches!(&message.body, PeerBody::Pulse(pulse) if pulse.hears.has(own)) {
            self.0.lock().insert(Seat::slot_of(peer), Instant::now());
        }
    }

    /// Completes when a peer has confirmed nothing for [`CONFIRMED_WITHIN`], counted from the first poll at the earliest.
    pub(super) async fn unconfirmed(&self, peer: NodeId) {
        let mut since = Instant::now();
        loop {
            sleep_until(since + CONFIRMED_WITHIN).await;
            match self.0.lock().get(&Seat::slot_of(peer)) {
                Some(confirmed) if *confirmed > since => since = *confirmed,
                _ => return,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use cmq_replication::GroupId;
    use tokio::time::sleep;

    use super::*;
    use crate::fuzzing::messages;

    #[tokio::test(start_paused = true)]
    async fn only_pulses_that_name_this_node_confirm_a_connection() {
        let (liveness, start) = (Liveness::default(), Instant::now());
        let peer = async {
            for second in 1..=60 {
                sleep(Duration::from_secs(1)).await;
                for mut body in messages() {
                    if let PeerBody::Pulse(pulse) = &mut body {
                        pulse.hears = [if second <= 20 { 1 } else { 3 }].into_iter().collect();
                    }
                    liveness.note(2, 1, &PeerMessage { group: GroupId::CATALOGUE, body });
                }
            }
        };
        tokio::select! {
            () = peer => {}
            () = liveness.unconfirmed(2) => {}
        }
        assert_eq!(start.elapsed().as_secs(), 20 + CONFIRMED_WITHIN.as_secs());
    }
}
