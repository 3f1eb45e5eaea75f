//! What happens between two turns for those who read rows beside the driver: the steps of a walk over a queue's messages, and the
//! beginning and end of cold reads. Each is bounded.

use std::collections::BTreeSet;

use cmq_engine::attributes::QueueId;
use cmq_engine::browse::{BrowseBounds, Browsed, Place};
use cmq_engine::chunk::{ChunkKey, Pages};
use cmq_engine::shard::Counts;
use cmq_engine::shared_lanes;

use super::Driver;
use crate::bodies::ColdRead;
use crate::group::Group;
use crate::log::keys::KeyPrefix;
use crate::runtime::browse::Walk;
use crate::state::pages::Peeked;
use crate::{Fatal, GroupId, Token, World};

/// What a step found.
#[derive(Debug)]
pub struct Step {
    /// The messages, and where to go on.
    pub browsed: Browsed,
    /// Where the rows of the shard are.
    pub(crate) prefix: KeyPrefix,
    /// The newest entry of the shard, if this node does not store its bodies.
    pub(crate) witnessed: Option<u64>,
    /// Of the pages that going on needs, those that are in memory.
    pub(crate) peeked: Vec<(ChunkKey, Peeked)>,
}

impl<T: Token> Driver<T> {
    /// Leaves the bodies that are not in memory to the caller, who must call [`Self::begin_reads`] after each turn from now on.
    pub fn read_apart(&mut self) {
        self.shared.bodies.fill_apart();
    }

    /// The reads that are due. The caller runs each one, and gives it to [`Self::end_read`].
    pub fn begin_reads(&mut self) -> Vec<ColdRead> {
        let mut reads = Vec::new();
        self.groups.iter_mut().for_each(|group| group.begin_reads(&mut reads, &mut self.shared));
        reads
    }

    /// Takes a read that has run. A turn must follow at once, which puts out the responses.
    ///
    /// # Errors
    /// The replica must stop, because it cannot read a body that nobody else is sure to have.
    pub fn end_read(&mut self, read: ColdRead, world: World) -> Result<(), Fatal> {
        self.shared.world = world;
        self.groups[usize::from(read.group().0)].end_read(read, &mut self.shared)
    }

    /// How many messages of a queue are in which state on each shard.
    pub fn counts_by_shard(&self, queue: QueueId) -> Vec<(GroupId, Counts)> {
        let of_shard = |group: &Group<T>| Some((group.id(), group.machine().shard()?.counts(queue)?));
        self.groups.iter().filter_map(of_shard).collect()
    }

    /// Does one step of a walk. None: the shard has no such queue, or no such message group.
    pub fn browse(&self, walk: &Walk, bounds: BrowseBounds, pages: &Pages) -> Option<Step> {
        let Walk { shard, queue, epoch, from, visited, filter } = walk;
        let group = self.groups.get(usize::from(shard.0))?;
        let state = group.machine().shard()?;
        // The messages of a group are in its own lane, in the lanes that it shares, or in both.
        let names =
            filter.group.iter().flat_map(|name| shared_lanes::names_for(name).chain([Box::from(&**name)]));
        let lanes = BTreeSet::from_iter(names.filter_map(|name| state.lane_of_group(*queue, &name)));
        let mut ahead = lanes.range(from.lane..).copied();
        let lane = if filter.group.is_some() { Some(ahead.next().or(lanes.last().copied())?) } else { None };
        let bounds = BrowseBounds { lane, ..bounds };
        let mut browsed =
            state.browse(*queue, *epoch, *from, *visited, bounds, pages, &mut |view| filter.accepts(view))?;
        browsed.next = browsed.next.or(ahead.next().map(|lane| Place { lane, sequence: 0 }));
        let peeked = browsed.pages.iter().filter_map(|key| Some((*key, group.peek_page(key)?))).collect();
        let witnessed = (!group.raft().is_holder()).then(|| group.raft().applied().index);
        Some(Step { browsed, prefix: group.prefix(), witnessed, peeked })
    }
}
