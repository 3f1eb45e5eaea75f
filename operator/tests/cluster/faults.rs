//! Every write that an operator makes, and what can go wrong with it.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::sync::Notify;

/// A write by what it is to: the verb, kind and object of an API call, or a call of a broker. The same may be made often.
pub(crate) type Write = String;

/// What goes wrong with one write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WriteFailure {
    /// The operator ends before it.
    StopBefore,
    /// It is done, and the operator ends before it knows.
    StopAfter,
    /// Somebody else was faster.
    Conflict,
    /// It is not done, and no answer comes.
    LostCall,
    /// It is done, and the answer is lost.
    LostAnswer,
    /// A permission is missing, this once.
    Forbidden,
    /// The server has a problem, this once.
    Internal,
}

impl WriteFailure {
    pub(crate) const ALL: [WriteFailure; 7] = [
        WriteFailure::StopBefore,
        WriteFailure::StopAfter,
        WriteFailure::Conflict,
        WriteFailure::LostCall,
        WriteFailure::LostAnswer,
        WriteFailure::Forbidden,
        WriteFailure::Internal,
    ];
}

/// One fault at one write: the n-th of its name that changes anything in an act, counted from 0.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Plan {
    pub(crate) act: usize,
    pub(crate) write: Write,
    pub(crate) nth: usize,
    pub(crate) fault: WriteFailure,
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} at {} #{} of act {}", self.fault, self.write, self.nth, self.act)
    }
}

/// Notes writes, and lets the planned ones go wrong; shared by all operators of a cluster.
#[derive(Clone, Default)]
pub(crate) struct Faults {
    state: Arc<Mutex<State>>,
    /// Wakes when an operator has to end.
    pub(crate) stop: Arc<Notify>,
}

#[derive(Default)]
struct State {
    writes: Vec<Write>,
    /// The faults that are still to come.
    plans: Vec<Plan>,
    /// A part of the paths of writes that are slow, and how long each takes.
    slow: Vec<(&'static str, Duration)>,
}

impl Faults {
    /// Forgets the writes so far, and lets some of those to come go wrong.
    pub(crate) fn plan(&self, plans: Vec<Plan>) {
        *self.state() = State { writes: Vec::new(), plans, slow: Vec::new() };
    }

    /// Lets the writes take so long that have `part` in their path. They are done also if the operator gives up.
    pub(crate) fn slow_down(&self, part: &'static str, delay: Duration) {
        self.state().slow.push((part, delay));
    }

    pub(crate) fn delay(&self, path: &str) -> Option<Duration> {
        self.state().slow.iter().find(|(part, _)| path.contains(part)).map(|(_, delay)| *delay)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no holder panics")
    }

    /// What goes wrong with a write that is about to be made. Nothing does with one that changes nothing.
    pub(crate) fn at(&self, write: &str, changes: impl FnOnce() -> bool) -> Option<WriteFailure> {
        let State { writes, plans, .. } = &mut *self.state();
        let nth = || writes.iter().filter(|made| *made == write).count();
        let due = plans.iter().position(|plan| plan.write == write && plan.nth == nth())?;
        changes().then(|| plans.remove(due).fault)
    }

    /// Notes a write that changed something.
    pub(crate) fn note(&self, write: Write) {
        self.state().writes.push(write);
    }

    /// The faults that have not come about.
    pub(crate) fn left(&self) -> Vec<Plan> {
        self.state().plans.clone()
    }

    /// Every write since the last time that changed anything, in order.
    pub(crate) fn take_writes(&self) -> Vec<Write> {
        std::mem::take(&mut self.state().writes)
    }
}

/// Every fault at each write of an act.
pub(crate) fn plans(act: usize, writes: &[Write]) -> Vec<Plan> {
    let faults = |(at, write): (usize, &Write)| {
        let nth = writes[..at].iter().filter(|before| *before == write).count();
        WriteFailure::ALL.map(|fault| Plan { act, write: write.clone(), nth, fault })
    };
    writes.iter().enumerate().flat_map(faults).collect()
}
