//! The copy of a shard whose bodies this node does not store. A holder makes it, and hands it over a block at a time.
//!
//! Messages may get lost, so the borrower asks for each block until it comes. Either side gives up when the other falls silent.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cmq_engine::limits::SHARDS_MAX;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::format::Block;
use super::{CopyError, Row};
use crate::integrity::tails::Tail;
use crate::runtime::NodeHandle;
use crate::{GroupId, NodeId, PeerBody, PeerMessage};

/// Time after which a question is repeated, and between two signs of life.
const AGAIN: Duration = Duration::from_secs(1);
/// Time without a word of the other side after which a copy is given up. Longer than a holder waits to begin.
///
/// Beyond it: the backup fails.
const SILENCE: Duration = Duration::from_secs(15);
/// Copies that a node borrows and lends at once at most.
///
/// Beyond it: the caller gets a retryable error.
const LINES_MAX: usize = 2 * SHARDS_MAX as usize;
/// Messages that wait for one copy: all that come while a holder waits to begin.
///
/// Beyond it: messages are dropped, and sent again.
const HEARD_MAX: usize = 32;

/// A word about one copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Relay {
    /// Names the copy; random.
    pub id: u64,
    /// What is said.
    pub word: Word,
}

/// What the two sides say.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Word {
    /// Asks for block 0 of a copy that has this entry at least.
    Begin(u64),
    /// Asks for a later block.
    Next(u64),
    /// The borrower is still there.
    Wait,
    /// The borrower needs no more.
    End,
    /// A [`Block`] with its number: the group, then rows, then the end.
    Block(u64, Bytes),
    /// The holder cannot go on, and why.
    Failed(String),
}

/// By the other node, and the id of the copy.
type Listeners = HashMap<(NodeId, u64), mpsc::Sender<Word>>;

/// Where the words about each copy go.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lines(Arc<Mutex<Listeners>>);

impl Lines {
    fn lock(&self) -> MutexGuard<'_, Listeners> {
        self.0.lock()
    }
}

/// The other side of a copy.
#[derive(Clone, Debug)]
struct Other {
    own: NodeHandle,
    node: NodeId,
    shard: GroupId,
    id: u64,
}

impl Other {
    fn tell(&self, word: Word) {
        let (to, body) = (self.node, PeerBody::Relay(Box::new(Relay { id: self.id, word })));
        let message = PeerMessage { group: self.shard, body };
        self.own.leave_order(move |driver| driver.tell(to, message));
    }

    /// Listens to it from now on. None: there are too many copies.
    fn listen(self) -> Option<Line> {
        let (sender, heard) = mpsc::channel(HEARD_MAX);
        let mut lines = self.own.lines().lock();
        (lines.len() < LINES_MAX).then(|| lines.insert((self.node, self.id), sender))?;
        drop(lines);
        Some(Line { other: self, heard })
    }
}

#[derive(Debug)]
struct Line {
    other: Other,
    heard: mpsc::Receiver<Word>,
}

impl Drop for Line {
    fn drop(&mut self) {
        self.other.own.lines().lock().remove(&(self.other.node, self.other.id));
    }
}

impl NodeHandle {
    /// Takes what another node says about a copy.
    pub(crate) fn hear_relay(&self, node: NodeId, shard: GroupId, Relay { id, word }: Relay) {
        if let Some(line) = self.lines().lock().get(&(node, id)) {
            _ = line.try_send(word);
            return;
        }
        let other = Other { own: self.clone(), node, shard, id };
        match word {
            Word::Begin(index) => _ = other.listen().map(|line| tokio::spawn(line.lend(index))),
            Word::Next(_) => other.tell(Word::Failed(CopyError::GivenUp.to_string())),
            Word::Wait | Word::End | Word::Block(..) | Word::Failed(_) => {}
        }
    }
}

impl Line {
    async fn lend(mut self, index: u64) {
        if let Err(reason) = self.try_to_lend(index).await {
            self.other.tell(Word::Failed(reason));
        }
    }

    async fn try_to_lend(&mut self, index: u64) -> Result<(), String> {
        let id = self.other.shard;
        let mut copy = self.other.own.copy_shard(id, index).await.map_err(|error| error.to_string())?;
        let (mut number, mut block) = (0, Bytes::from(Block::Group { id, applied: copy.applied }.encode()));
        self.other.tell(Word::Block(number, block.clone()));
        while let Ok(Some(word)) = timeout(SILENCE, self.heard.recv()).await {
            match word {
                Word::Begin(_) if number == 0 => {}
                Word::Next(asked) if asked == number => {}
                Word::Next(asked) if asked == number + 1 => {
                    let rows = copy.next_page().await.map_err(|error| error.to_string())?;
                    (number, block) =
                        (asked, rows.map_or(Block::End { rows: 0 }, Block::Rows).encode().into());
                }
                Word::End => break,
                _ => continue,
            }
            self.other.tell(Word::Block(number, block.clone()));
        }
        Ok(())
    }

    /// Says something until the block of a number comes.
    async fn ask(&mut self, word: Word, number: u64) -> Result<Block, CopyError> {
        let until = Instant::now() + SILENCE;
        while Instant::now() < until {
            self.other.tell(word.clone());
            let again = Instant::now() + AGAIN;
            while let Ok(Some(heard)) = timeout_at(again, self.heard.recv()).await {
                match heard {
                    Word::Block(of, block) if of == number => return Ok(Block::decode(&block)?),
                    Word::Failed(reason) => return Err(self.failure(reason)),
                    _ => {}
                }
            }
        }
        Err(self.failure("it does not answer, or the link to it is too slow; retry".into()))
    }

    fn failure(&self, reason: String) -> CopyError {
        CopyError::Holder { node: self.other.node, shard: self.other.shard.0, reason }
    }
}

/// A copy that a holder keeps for this node.
#[derive(Debug)]
pub(super) struct Borrowed {
    line: Line,
    /// The newest block that came.
    number: u64,
    /// The holder keeps its copy while other shards are read.
    _signs_of_life: JoinSet<()>,
}

impl Borrowed {
    /// Has a holder begin a copy with the entry `index` at least; gives it with index and term of its newest entry.
    pub(super) async fn begin(
        own: &NodeHandle,
        node: NodeId,
        shard: GroupId,
        index: u64,
    ) -> Result<(Self, Tail), CopyError> {
        let other =
            Other { own: own.clone(), node, shard, id: getrandom::u64().map_err(|_| CopyError::GivenUp)? };
        let line = other.clone().listen().ok_or(CopyError::GivenUp)?;
        let mut signs_of_life = JoinSet::new();
        signs_of_life.spawn(async move {
            loop {
                sleep(AGAIN).await;
                other.tell(Word::Wait);
            }
        });
        let mut borrowed = Self { line, number: 0, _signs_of_life: signs_of_life };
        match borrowed.line.ask(Word::Begin(index), 0).await? {
            Block::Group { applied, .. } => Ok((borrowed, applied)),
            _ => Err(borrowed.line.failure("its copy has no beginning".into())),
        }
    }

    /// The next rows; None: these were all.
    pub(super) async fn next_page(&mut self) -> Result<Option<Vec<Row>>, CopyError> {
        self.number += 1;
        match self.line.ask(Word::Next(self.number), self.number).await? {
            Block::Rows(rows) => Ok(Some(rows)),
            Block::End { .. } => Ok(None),
            _ => Err(self.line.failure("its copy has a second beginning".into())),
        }
    }
}

impl Drop for Borrowed {
    fn drop(&mut self) {
        self.line.other.tell(Word::End);
    }
}
