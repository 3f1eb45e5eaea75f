//! The lanes of a queue, by number and by group name.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::ops::{Index, RangeBounds};
use std::sync::Arc;

use crate::lane::Lane;
use crate::message::LaneId;

#[derive(Clone, Debug, Default)]
pub(super) struct Lanes {
    /// Copy-on-write, so that a capture only has to share them.
    lanes: BTreeMap<LaneId, Arc<Lane>>,
    /// By the hash of the group name, which only the lane stores. A tree, because a hash table stalls the shard while it doubles.
    groups: BTreeSet<(u64, LaneId)>,
    /// Keyed, so that clients cannot choose names that collide. No outcome depends on the key.
    hasher: RandomState,
}

impl Lanes {
    pub(super) fn len(&self) -> usize {
        self.lanes.len()
    }

    /// How many of the lanes belong to message groups.
    pub(super) fn groups(&self) -> usize {
        self.groups.len()
    }

    pub(super) fn get(&self, id: &LaneId) -> Option<&Lane> {
        self.lanes.get(id).map(Arc::as_ref)
    }

    pub(super) fn get_mut(&mut self, id: &LaneId) -> Option<&mut Lane> {
        self.lanes.get_mut(id).map(Arc::make_mut)
    }

    /// The lane of a number, which is created without a group if it is missing.
    pub(super) fn get_or_create(&mut self, id: LaneId) -> &mut Lane {
        Arc::make_mut(self.lanes.entry(id).or_default())
    }

    pub(super) fn of_group(&self, name: &str) -> Option<LaneId> {
        let hash = self.hasher.hash_one(name);
        let candidates = self.groups.range((hash, LaneId(0))..).take_while(|(other, _)| *other == hash);
        candidates.map(|(_, id)| *id).find(|id| self[id].group.as_deref() == Some(name))
    }

    /// Adds a lane whose number and group are new.
    pub(super) fn insert(&mut self, id: LaneId, lane: Lane) {
        self.groups.extend(lane.group.as_deref().map(|name| (self.hasher.hash_one(name), id)));
        self.lanes.insert(id, Arc::new(lane));
    }

    pub(super) fn remove(&mut self, id: &LaneId) -> Option<Arc<Lane>> {
        let lane = self.lanes.remove(id)?;
        if let Some(name) = lane.group.as_deref() {
            self.groups.remove(&(self.hasher.hash_one(name), *id));
        }
        Some(lane)
    }

    /// Takes out the lanes that match.
    pub(super) fn extract(&mut self, matches: impl Fn(&Lane) -> bool) -> Self {
        let ids = Vec::from_iter(self.iter().filter(|(_, lane)| matches(lane)).map(|(id, _)| *id));
        ids.into_iter().filter_map(|id| Some((id, Arc::unwrap_or_clone(self.remove(&id)?)))).collect()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&LaneId, &Arc<Lane>)> {
        self.lanes.iter()
    }

    pub(super) fn range(&self, ids: impl RangeBounds<LaneId>) -> impl Iterator<Item = (&LaneId, &Arc<Lane>)> {
        self.lanes.range(ids)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (LaneId, &mut Lane)> {
        self.lanes.iter_mut().map(|(id, lane)| (*id, Arc::make_mut(lane)))
    }
}

impl Index<&LaneId> for Lanes {
    type Output = Lane;

    fn index(&self, id: &LaneId) -> &Lane {
        &self.lanes[id]
    }
}

impl FromIterator<(LaneId, Lane)> for Lanes {
    fn from_iter<I: IntoIterator<Item = (LaneId, Lane)>>(lanes: I) -> Self {
        let mut all = Self::default();
        lanes.into_iter().for_each(|(id, lane)| all.insert(id, lane));
        all
    }
}
