//! What a correct queue never does.

use super::message::{Message, Wrong};
use crate::tally::Tally;

/// Findings of a kind that are kept with their text; all are counted.
const SHOWN_MAX: u64 = 5;

/// A kind of wrong answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Finding {
    /// Acknowledged, never deleted, and gone.
    Lost,
    /// Fewer messages than must be there.
    Missing,
    /// A queue that was made is not there.
    QueueLost,
    /// The broker did not serve again in time, or ended by itself.
    NotServing,
    /// A message that nobody sent, or to another queue, or whose send was refused.
    Invented,
    /// Not what was sent.
    Corrupt,
    /// Received after it was deleted, cleared or expired.
    CameBack,
    /// Two deletes of one message were acknowledged.
    DeletedTwice,
    /// Received while another receive still held it.
    TwoLeases,
    /// Received before its delay, or a dead letter before its limit.
    Early,
    /// Received, or a dead letter, too late.
    Late,
    /// Received although an earlier message of its group was not deleted.
    OutOfOrder,
    /// The latest handle of a running lease does not delete.
    HandleRefused,
    /// The receive count did not rise.
    CountFell,
    /// The number that a message got at its send is not that of its delivery.
    IdChanged,
    /// Counts that cannot be.
    Miscounted,
    /// An error that no load should bring about.
    Unexpected,
}

/// Counts by kind, and the first few of each in words.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    /// How many there are.
    pub counts: Tally<Finding>,
    shown: Vec<(Finding, String)>,
}

impl Findings {
    /// Enters one.
    pub fn add(&mut self, finding: Finding, text: String) {
        if self.counts.add(finding, 1) <= SHOWN_MAX {
            self.shown.push((finding, text));
        }
    }

    /// Enters what is wrong with a message.
    pub(super) fn about(&mut self, number: u64, message: &Message, wrong: impl IntoIterator<Item = Wrong>) {
        for (finding, what) in wrong {
            self.add(finding, format!("message {number}: {what}: {message:.1?}"));
        }
    }

    /// Adds those of another record.
    pub fn merge(&mut self, other: &Findings) {
        self.counts.merge(&other.counts);
        self.shown.extend_from_slice(&other.shown);
    }

    /// Whether something acknowledged is gone.
    #[must_use]
    pub fn have_loss(&self) -> bool {
        [Finding::Lost, Finding::Missing, Finding::QueueLost]
            .into_iter()
            .any(|loss| self.counts.get(loss) > 0)
    }

    /// The first of each kind.
    #[must_use]
    pub fn shown(&self) -> &[(Finding, String)] {
        &self.shown
    }
}
