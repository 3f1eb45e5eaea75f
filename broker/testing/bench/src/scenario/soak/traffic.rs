//! Who sends and who takes.

use std::rc::Rc;
use std::time::Duration;

use cmq_harness::cmq::BATCH_MESSAGES_MAX;
use cmq_harness::ledger::Place;

use super::caller::Caller;
use super::grants::Role;
use super::lanes::{OUTAGE, OUTAGE_PERIOD, Taking};
use super::world::{Kind, Phase, World};
use crate::load::Schedule;

/// Calls a second that one connection is given: with 20 ms a call it is busy half of the time.
const CALLS_PER_CONNECTION: f64 = 25.0;

/// Large messages in one receive. More would hold up the other callers, which share the thread.
const LARGE_BATCH_MESSAGES: usize = 2;

/// How often somebody peeks.
const PEEK_INTERVAL: Duration = Duration::from_secs(5);

/// How often a task looks whether it is over.
const LOOK_INTERVAL: Duration = Duration::from_millis(200);

/// How many connections a rate of calls needs.
fn connections(calls_per_second: f64) -> usize {
    (calls_per_second / CALLS_PER_CONNECTION).ceil().max(1.0) as usize
}

/// Starts everybody who sends to a lane or takes from it.
pub(super) fn start(world: &Rc<World>, lane: usize, rate: f64) {
    let shape = &world.lanes[lane];
    let rate = rate * shape.share;
    let calls = rate / shape.batch as f64;
    // The publishers of the first subscriber feed the others too.
    let is_fed = shape.subscribes && world.lanes[..lane].iter().any(|earlier| earlier.subscribes);
    let senders = if is_fed { 0 } else { connections(calls) };
    for sender in 0..senders {
        let seed = (lane as u64) << 32 | sender as u64;
        tokio::task::spawn_local(send(world.clone(), lane, Schedule::new(calls / senders as f64, seed)));
    }
    match shape.taking {
        Taking::Waiting { poll, takers } => {
            let receives = f64::from(1 + u8::from(shape.deletes)) * calls;
            for _ in 0..connections(receives).max(takers) {
                tokio::task::spawn_local(take(world.clone(), (lane, Place::Queue), poll));
            }
        }
        Taking::Paced { share, depth } => {
            let takers = connections(2.0 * calls * share);
            for taker in 0..takers {
                let seed = (lane as u64) << 32 | 1 << 16 | taker as u64;
                let schedule = Schedule::new(calls * share / takers as f64, seed);
                tokio::task::spawn_local(take_paced(world.clone(), lane, schedule, depth));
            }
        }
        Taking::Outages => {
            tokio::task::spawn_local(take_between_outages(world.clone(), lane));
        }
        Taking::Peeking => {
            tokio::task::spawn_local(peek(world.clone(), lane));
        }
        Taking::Nobody => {}
    }
    if shape.dead_letter_queue.is_some() {
        for _ in 0..connections(2.0 * rate) {
            tokio::task::spawn_local(take(world.clone(), (lane, Place::DeadLetterQueue), 5));
        }
    }
}

/// Fills a lane up to the depth that it keeps.
pub(super) async fn fill(world: &Rc<World>, lane: usize) {
    let Taking::Paced { depth, .. } = world.lanes[lane].taking else { return };
    let mut caller = Caller::new(world);
    while world.book.queues[lane].ledger().open() < depth && world.failed() == 0 {
        caller.send(lane, BATCH_MESSAGES_MAX, 0, world.now()).await;
    }
}

/// Sends at the times of the schedule, whatever the broker does; what is late counts from its time.
async fn send(world: Rc<World>, lane: usize, mut schedule: Schedule) {
    let role = if world.lanes[lane].subscribes { Role::Publisher } else { Role::Owner };
    let mut caller = Caller::with_role(&world, role);
    let begin = world.now();
    let mut calls = 0u64;
    loop {
        let at = begin + schedule.next();
        tokio::time::sleep(at.saturating_sub(world.now())).await;
        if world.phase.get() != Phase::Load {
            return;
        }
        let shape = &world.lanes[lane];
        let delay = if shape.delay_max == 0 { 0 } else { 1 + (calls * 7) % shape.delay_max };
        if shape.subscribes {
            caller.publish(at).await;
        } else {
            caller.send(lane, shape.batch, delay, at).await;
        }
        calls += 1;
    }
}

/// Takes what comes.
async fn take(world: Rc<World>, from: (usize, Place), poll: u32) {
    let role = if world.lanes[from.0].subscribes { Role::Consumer } else { Role::Owner };
    let mut caller = Caller::with_role(&world, role);
    let deletes = world.lanes[from.0].deletes || from.1 == Place::DeadLetterQueue;
    while world.phase.get() != Phase::Over {
        // In the end nobody waits for long, so that everybody sees the end.
        let poll = if world.phase.get() == Phase::Load { poll } else { 1 };
        let held = caller.receive(from, 1, poll).await;
        if world.phase.get() == Phase::Load {
            let waited = held.iter().filter_map(|held| held.waited);
            waited.for_each(|waited| world.time(Kind::Delivery, waited));
        }
        if deletes {
            caller.delete(from, &held).await;
        }
    }
}

/// Takes at the times of the schedule, and only down to a depth; everything when the load is over.
async fn take_paced(world: Rc<World>, lane: usize, mut schedule: Schedule, depth: usize) {
    let (mut caller, from) = (Caller::new(&world), (lane, Place::Queue));
    let batch = world.lanes[lane].batch;
    let begin = world.now();
    while world.phase.get() == Phase::Load {
        let at = begin + schedule.next();
        tokio::time::sleep(at.saturating_sub(world.now())).await;
        if world.book.queues[lane].ledger().open() >= depth + batch {
            let held = caller.receive(from, batch, 0).await;
            caller.delete(from, &held).await;
        }
    }
    while world.phase.get() != Phase::Over {
        let held = caller.receive(from, BATCH_MESSAGES_MAX, 1).await;
        caller.delete(from, &held).await;
    }
}

/// Takes what is there, except during the outages of the load.
async fn take_between_outages(world: Rc<World>, lane: usize) {
    let (mut caller, from) = (Caller::new(&world), (lane, Place::Queue));
    let begin = world.now();
    while world.phase.get() != Phase::Over {
        let is_down = (world.now() - begin).as_secs() % OUTAGE_PERIOD.as_secs() < OUTAGE.as_secs();
        if is_down && world.phase.get() == Phase::Load {
            tokio::time::sleep(LOOK_INTERVAL).await;
        } else {
            let held = caller.receive(from, LARGE_BATCH_MESSAGES, 1).await;
            caller.delete(from, &held).await;
        }
    }
}

/// Now and then takes one and leaves it.
async fn peek(world: Rc<World>, lane: usize) {
    let mut caller = Caller::new(&world);
    while world.phase.get() != Phase::Over {
        tokio::time::sleep(PEEK_INTERVAL).await;
        caller.receive((lane, Place::Queue), 1, 0).await;
        world.book.queues[lane].ledger().expire(world.now());
    }
}

/// Waits until the soak leaves `phase`, or until `time` is over; whether the phase still holds.
pub(super) async fn rest(world: &World, phase: Phase, time: Duration) -> bool {
    let end = world.now() + time;
    while world.phase.get() == phase && world.now() < end {
        tokio::time::sleep(LOOK_INTERVAL.min(end.saturating_sub(world.now()))).await;
    }
    world.phase.get() == phase
}
