//! Which leadership transfers even out the number of shards that each node leads.
//!
//! Every node plans for the whole cluster, and makes only its own transfers. So several leaders do not all choose the same idle node.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::{GroupId, NodeId};

/// A shard, its leader, and the nodes that could lead it instead.
#[derive(Debug)]
pub(crate) struct Lead {
    pub(crate) shard: GroupId,
    pub(crate) leader: NodeId,
    pub(crate) candidates: Vec<NodeId>,
}

/// A planned leadership transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Move {
    pub(crate) shard: GroupId,
    pub(crate) to: NodeId,
}

/// Transfers to nodes that lead at least two shards fewer than the shard's leader.
pub(crate) fn direct_moves(leads: &[Lead]) -> Vec<Move> {
    let (mut loads, mut moves) = (loads(leads), Vec::new());
    for lead in leads {
        let idlest = lead.candidates.iter().copied().min_by_key(|node| (loads[node], *node));
        if let Some(to) = idlest.filter(|node| loads[node] + 2 <= loads[&lead.leader]) {
            loads.entry(to).and_modify(|load| *load += 1);
            loads.entry(lead.leader).and_modify(|load| *load -= 1);
            moves.push(Move { shard: lead.shard, to });
        }
    }
    moves
}

/// The first transfer on the shortest augmenting path: a busy node that shares no shard with an idle one passes its surplus on through
/// others. Each such transfer shortens the path, until a direct one is left.
pub(crate) fn indirect_move(leads: &[Lead]) -> Option<Move> {
    let loads = loads(leads);
    let path_to = |idle: &NodeId| {
        let (mut seen, mut frontier) = (BTreeSet::from([*idle]), VecDeque::from([(*idle, 1)]));
        while let Some((to, length)) = frontier.pop_front() {
            for lead in leads.iter().filter(|lead| lead.candidates.contains(&to)) {
                if loads[idle] + 2 <= loads[&lead.leader] {
                    return Some((length, Move { shard: lead.shard, to }));
                }
                if seen.insert(lead.leader) {
                    frontier.push_back((lead.leader, length + 1));
                }
            }
        }
        None
    };
    let most = *loads.values().max()?;
    loads.keys().filter(|node| loads[*node] + 2 <= most).filter_map(path_to).min().map(|(_, first)| first)
}

/// How many shards each leader and each candidate leads.
fn loads(leads: &[Lead]) -> BTreeMap<NodeId, usize> {
    let mut loads =
        BTreeMap::from_iter(leads.iter().flat_map(|lead| &lead.candidates).map(|node| (*node, 0)));
    leads.iter().for_each(|lead| *loads.entry(lead.leader).or_default() += 1);
    loads
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ring_of_holders_becomes_even_from_every_start() {
        const NODES: u16 = 7;
        for start in 0..3_usize.pow(NODES.into()) {
            let mut leads = Vec::from_iter((0..NODES).map(|shard| {
                let candidates = Vec::from_iter((shard..shard + 3).map(|node| NodeId::from(node % NODES)));
                let leader = candidates[start / 3_usize.pow(shard.into()) % 3];
                Lead { shard: GroupId(shard), leader, candidates }
            }));
            let next = |leads: &[Lead]| direct_moves(leads).pop().or_else(|| indirect_move(leads));
            for _ in 0..2 * NODES {
                let Some(Move { shard, to }) = next(&leads) else { break };
                leads[usize::from(shard.0)].leader = to;
            }
            assert!(loads(&leads).values().all(|load| *load == 1), "{start}: {leads:?}");
            assert_eq!(next(&leads), None);
        }
    }
}
