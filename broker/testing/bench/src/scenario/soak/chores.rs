//! What happens now and then: rewinds, clears, queues that come and go.

use std::rc::Rc;
use std::time::Duration;

use cmq_harness::cmq::Reply;
use cmq_harness::ledger::Span;

use super::caller::Caller;
use super::grants;
use super::lanes::Lane;
use super::traffic::rest;
use super::world::{Kind, Phase, World};

const REWIND_INTERVAL: Duration = Duration::from_secs(120);

/// How far a rewind goes back.
const REWIND_REACH: Duration = Duration::from_secs(60);

const CLEAR_INTERVAL: Duration = Duration::from_secs(60);

const BRIEF_INTERVAL: Duration = Duration::from_secs(2);

/// Names that the queues which come and go use in turn.
const BRIEF_NAMES: u64 = 50;

/// Messages that such a queue is sent; one is deleted, one is in flight at its end.
const BRIEF_MESSAGES: usize = 4;

/// Starts them all.
pub(super) fn start(world: &Rc<World>) {
    for (number, lane) in world.lanes.iter().enumerate() {
        match lane.name {
            "rewound" => drop(tokio::task::spawn_local(rewind(world.clone(), number))),
            "cleared" => drop(tokio::task::spawn_local(clear(world.clone(), number))),
            _ if lane.subscribes => drop(tokio::task::spawn_local(grants::probe(world.clone(), lane.name))),
            _ => {}
        }
    }
    tokio::task::spawn_local(come_and_go(world.clone()));
}

/// Creates a queue with its attributes; whether that succeeded.
pub(super) async fn create(caller: &mut Caller, lane: &Lane) -> bool {
    let none: [(&str, &str); 0] = [];
    if let Some(dead) = lane.dead_letter_queue
        && caller.ask(Kind::CreateQueue, "CreateQueue", dead, none).await.is_none()
    {
        return false;
    }
    let policy = lane.dead_letter_policy();
    let mut parameters = lane.attributes.to_vec();
    if let Some(policy) = &policy {
        parameters.push(("deadLetterPolicy", policy));
    }
    caller.ask(Kind::CreateQueue, "CreateQueue", lane.name, parameters).await.is_some()
}

async fn rewind(world: Rc<World>, lane: usize) {
    while rest(&world, Phase::Load, REWIND_INTERVAL).await {
        let start = world.now();
        let seconds = world.unix_seconds(start.saturating_sub(REWIND_REACH));
        let from = world.at_unix(seconds);
        world.book.queues[lane].ledger().begin_rewind(from, start);
        let parameters = [("startConsumeTime", seconds.to_string())];
        let mut caller = Caller::new(&world);
        let name = world.lanes[lane].name;
        if caller.ask(Kind::RewindQueue, "RewindQueue", name, parameters).await.is_some() {
            world.book.queues[lane].ledger().rewound(from, Span { start, end: world.now() });
        }
    }
}

async fn clear(world: Rc<World>, lane: usize) {
    while rest(&world, Phase::Load, CLEAR_INTERVAL).await {
        let start = world.now();
        world.book.queues[lane].ledger().begin_clear();
        let none: [(&str, &str); 0] = [];
        let mut caller = Caller::new(&world);
        if caller.ask(Kind::ClearQueue, "ClearQueue", world.lanes[lane].name, none).await.is_some() {
            world.book.queues[lane].ledger().cleared(Span { start, end: world.now() });
        }
    }
}

/// Creates a queue, uses it, and deletes it with messages of every state in it. A new one under an old name must be empty.
async fn come_and_go(world: Rc<World>) {
    let none: [(&str, &str); 0] = [];
    let mut caller = Caller::new(&world);
    let mut turn = 0u64;
    while rest(&world, Phase::Load, BRIEF_INTERVAL).await {
        let name = format!("brief-{}", turn % BRIEF_NAMES);
        if caller.ask(Kind::CreateQueue, "CreateQueue", &name, none).await.is_none() {
            continue;
        }
        let before = caller.ask(Kind::Receive, "ReceiveMessage", &name, none).await;
        if let Some(message) = before.map(Reply::messages).unwrap_or_default().first() {
            world.fail(format!("a new queue {name} has a message {}", message.msg_body));
        }
        let bodies: Vec<String> = (0..BRIEF_MESSAGES).map(|i| format!("{turn}.{i}")).collect();
        let messages = caller.use_briefly(&name, &bodies).await;
        if messages.is_empty() || messages.iter().any(|message| !bodies.contains(&message.msg_body)) {
            world.fail(format!("queue {name} gave {messages:?} in turn {turn}"));
        }
        caller.ask(Kind::DeleteQueue, "DeleteQueue", &name, none).await;
        turn += 1;
    }
}
