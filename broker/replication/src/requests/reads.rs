//! Answers that say how things are now, such as *there is no message*: they may leave only when this node's replicas are as
//! new as the call.
//!
//! Every replica asks its leader how far the log was committed, and the leader asks a majority whether it still leads
//! (ReadIndex). When the replica has applied as much, what it says was true at some time after the call came. All answers
//! that wait share one round.

use std::collections::VecDeque;

#[derive(Debug)]
struct Waiting<A> {
    answer: A,
    /// The round that has to be over.
    round: u64,
    until_ms: u64,
}

/// Answers of this node that wait for a round of some groups.
#[derive(Debug)]
pub(crate) struct Reads<A> {
    /// Newest round that was begun.
    begun: u64,
    /// A round that is needed, whether an answer waits here or not.
    ordered: u64,
    waiting: VecDeque<Waiting<A>>,
}

impl<A> Reads<A> {
    /// None yet. Rounds are numbered from `first` on, another number for each process of a node.
    pub(crate) fn new(first: u64) -> Self {
        Self { begun: first, ordered: first, waiting: VecDeque::new() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Keeps an answer until a round is over that begins after this call, at most until `until_ms`, which is never before
    /// that of the last one.
    pub(crate) fn wait(&mut self, answer: A, until_ms: u64) {
        self.waiting.push_back(Waiting { answer, round: self.begun + 1, until_ms });
    }

    /// Has a round begin after this call, and says which.
    pub(crate) fn order(&mut self) -> u64 {
        self.ordered = self.begun + 1;
        self.ordered
    }

    /// Begins a round if anybody waits for one that has not begun. `over` is the last one that all groups are through with:
    /// what comes while one is on its way shares the next.
    pub(crate) fn begin(&mut self, over: u64) -> Option<u64> {
        let is_wanted =
            self.ordered > self.begun || self.waiting.back().is_some_and(|last| last.round > self.begun);
        if !is_wanted || over < self.begun {
            return None;
        }
        self.begun += 1;
        Some(self.begun)
    }

    /// The round that is on its way.
    pub(crate) fn current(&self, over: u64) -> Option<u64> {
        (over < self.begun).then_some(self.begun)
    }

    /// Whether an answer may leave, now that all groups are through with this round.
    pub(crate) fn has_ready(&self, over: u64) -> bool {
        self.waiting.front().is_some_and(|first| first.round <= over)
    }

    /// Takes an answer that may leave, now that all groups are through with this round.
    pub(crate) fn take(&mut self, over: u64) -> Option<A> {
        self.waiting.pop_front_if(|first| first.round <= over).map(|waiting| waiting.answer)
    }

    /// Takes an answer whose time is over.
    pub(crate) fn take_overdue(&mut self, now_ms: u64) -> Option<A> {
        self.waiting.pop_front_if(|first| first.until_ms <= now_ms).map(|waiting| waiting.answer)
    }
}

/// A round that the leader has confirmed, with the entry that has to be applied for it.
#[derive(Debug)]
struct ReadIndex {
    round: u64,
    index: u64,
}

/// How far one group is with the rounds.
#[derive(Debug)]
pub(crate) struct Rounds {
    answered: VecDeque<ReadIndex>,
    /// Newest round that the leader was asked for.
    asked: u64,
    /// Newest round that is over.
    pub(crate) over: u64,
}

impl Rounds {
    /// Rounds are numbered from `first` on.
    pub(crate) fn new(first: u64) -> Self {
        Self { answered: VecDeque::new(), asked: first, over: first }
    }

    /// The leader is asked for a round.
    pub(crate) fn ask(&mut self, round: u64) {
        self.asked = self.asked.max(round);
    }

    /// The leader answered a round. Answers to a former process of this node come late, with any number.
    pub(crate) fn answer(&mut self, round: u64, index: u64) {
        if round <= self.asked && round > self.answered.back().map_or(self.over, |last| last.round) {
            self.answered.push_back(ReadIndex { round, index });
        }
    }

    /// All entries up to `applied` are applied.
    pub(crate) fn applied(&mut self, applied: u64) {
        while let Some(ReadIndex { round, .. }) = self.answered.pop_front_if(|first| first.index <= applied) {
            self.over = round;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_waits_for_a_round_that_began_after_it_came() {
        let (mut reads, mut rounds) = (Reads::new(7), Rounds::new(7));
        assert_eq!(reads.begin(rounds.over), None);
        reads.wait("first", 100);
        assert_eq!(reads.begin(rounds.over), Some(8));
        reads.wait("second", 100);
        assert_eq!(reads.begin(rounds.over), None, "one is on its way");
        rounds.ask(8);
        rounds.answer(4_711, 1);
        rounds.answer(8, 50);
        rounds.answer(8, 60);
        rounds.applied(49);
        assert_eq!(reads.take(rounds.over), None);
        rounds.applied(50);
        assert_eq!((reads.take(rounds.over), reads.take(rounds.over)), (Some("first"), None));
        assert_eq!(reads.begin(rounds.over), Some(9));
        assert_eq!((reads.take_overdue(99), reads.take_overdue(100)), (None, Some("second")));
    }
}
