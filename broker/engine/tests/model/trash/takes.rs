//! Takes in epochs that are live or in the trash, whose trash lanes go where they go.

use cmq_engine::browse::{BrowseBounds, MessageState, MessageView, Place};
use cmq_engine::chunk::Pages;
use cmq_engine::limits::TAKE_MESSAGES_MAX;
use cmq_engine::outcome::Handled;
use cmq_engine::take::Chosen;
use cmq_engine::version::TAKE_SINCE;

use super::*;

impl World {
    fn walk(&self, epoch: QueueEpoch, visited: Visited) -> Vec<MessageView> {
        let bounds = BrowseBounds { found_max: 300, looks_max: 700, pages_max: 2, lane: None };
        let (mut seen, mut pages, mut from) = (Vec::new(), Pages::default(), Some(Place::FIRST));
        while let Some(place) = from
            && let Some(step) = self.replica.shard.browse(
                epoch.queue,
                Some(epoch.epoch),
                place,
                visited,
                bounds,
                &pages,
                &mut |_| true,
            )
        {
            seen.extend(step.found);
            (pages, from) = (self.replica.pages(step.pages), step.next);
        }
        seen
    }

    pub(super) fn check_discarded(&self) {
        let filled = self.discarded.iter().filter(|(_, messages)| !messages.is_empty());
        let shown = self.replica.shard.all_trash_lanes().filter(|(_, lanes)| lanes.discarded > 0);
        assert_eq!(
            BTreeMap::from_iter(shown.map(|(epoch, lanes)| (epoch, lanes.discarded))),
            BTreeMap::from_iter(filled.map(|(epoch, messages)| (*epoch, messages.len() as u64))),
        );
    }

    pub(super) fn take(&mut self, nth: usize, visited: Visited, stride: usize, fate: Fate) {
        self.settle();
        let Some(&epoch) = self.model.keys().nth(nth % self.model.len().max(1)) else { return };
        let trashed =
            self.catalogue.trash().find(|entry| entry.epoch() == epoch).map(|it| it.queue.name.clone());
        let is_named = |name: &&str| trashed.as_deref() == Some(name) || self.live(name) == Some(epoch);
        let name = NAMES.into_iter().find(is_named).unwrap();
        let (is_fifo, target) = (name.ends_with(".fifo"), self.live(name));
        let is_live = target == Some(epoch) && visited == Visited::STORED;
        let has_takes = self.replica.shard.engine().number >= TAKE_SINCE;
        let fate = if let Fate::Move(_) = fate { Fate::Move(target.map(|it| it.queue)) } else { fate };

        let seen = self.walk(epoch, visited);
        let place = if visited == DISCARDED { &mut self.discarded } else { &mut self.model };
        let held = place.entry(epoch).or_default();
        let shown = BTreeSet::from_iter(seen.iter().map(|view| view.slot.body));
        assert_eq!(shown, BTreeSet::from_iter(held.iter().map(|it| it.body)));
        let (mut messages, mut verdicts, mut taken) = (Vec::new(), Vec::new(), Vec::new());
        for view in seen.iter().step_by(stride).take(TAKE_MESSAGES_MAX) {
            let at = held.iter().position(|it| it.body == view.slot.body).unwrap();
            let is_hidden =
                matches!(view.state, MessageState::InFlight { .. } | MessageState::Delayed { .. });
            let group = (is_fifo || held[at].group > 0).then(|| held[at].group.to_string().into());
            messages.push(Chosen::of(&MessageView { group, ..view.clone() }));
            let is_done = has_takes
                && match fate {
                    Fate::Move(to) => !is_live && to.is_some_and(|to| !is_fifo || to == epoch.queue),
                    Fate::MakeReady => is_live && is_hidden,
                    Fate::FinishIfReady => !is_hidden,
                    Fate::Discard | Fate::Erase | Fate::Finish => true,
                };
            verdicts.push(if is_done { Handled::Done } else { Handled::Unsuited });
            if is_done {
                (held[at].delayed_until_ms, held[at].leased_until_ms) = (0, 0);
                taken.extend((fate != Fate::MakeReady).then(|| held.remove(at)));
            }
        }
        assert_eq!(self.apply(Command::Take { queue: epoch, fate, messages }), Outcome::Taken(verdicts));

        if fate == Fate::Discard && is_live {
            self.discarded.entry(epoch).or_default().extend(taken);
        } else if let (Fate::Move(_), Some(target)) = (fate, target) {
            let (sent_ms, way) = (self.now_ms, vec![(self.index, u64::MAX)]);
            let renewed = |message| Message { sent_ms, handle: None, way: way.clone(), ..message };
            self.model.entry(target).or_default().extend(taken.into_iter().map(renewed));
        } else {
            assert!(taken.iter().all(|it| !self.bodies.contains(&it.body)), "a body stays after {fate:?}");
        }
    }
}

#[test]
fn an_undo_of_a_purge_brings_back_neither_the_erased_nor_the_discarded() {
    let mut world = World::new();
    let take = |visited, stride, fate| Op::Take { nth: 0, visited, stride, fate };
    world.send(NAMES[1], 1, 1_200, false);
    world.run(&take(Visited::STORED, 2, Fate::Discard));
    [Op::Purge(1), take(Visited::STORED, 3, Fate::Erase), Op::Checkpoint, Op::Crash, Op::Undo(0)]
        .iter()
        .for_each(|op| world.run(op));
    assert_eq!((0..4).map(|_| world.receive(NAMES[1], true)).sum::<usize>(), 400);
    world.run(&take(DISCARDED, 1, Fate::Move(None)));
    assert_eq!((0..4).map(|_| world.receive(NAMES[1], true)).sum::<usize>(), 600);
    world.end();
}
