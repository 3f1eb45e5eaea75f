//! Goes through the history of a run and says what the broker must not have done.
//!
//! What nobody knows is held in the broker's favour: an operation without an answer may have happened or not. What a
//! broker answered is held against it, whether or not the client heard it. Stamps are taken at their word where they are
//! compared with each other, and must keep to the clock as far as the clocks agree.

mod attempts;
mod bodies;
mod dead_letters;
mod deduplication;
mod deletes;
mod emptiness;
mod follow;
mod groups;
mod index;
mod leases;
mod loss;
mod operator;
mod order;
mod priorities;
mod purges;
mod rewinds;
mod times;

use crate::finding::Verdict;
use crate::history::{History, Observations};
use crate::tally::Tally;
use index::Index;

/// Checks all rules, for clocks that are wrong by up to `skew_ms`.
/// In the end of a run that `is_complete` nothing is left in the queues.
///
/// # Errors
/// The first rule that was broken.
pub fn check(history: &History, skew_ms: u64, is_complete: bool, tally: &mut Tally) -> Verdict {
    check_observed(history, &Observations::default(), skew_ms, is_complete, tally)
}

/// As [`check`], for a simulated run.
pub(crate) fn check_observed(
    history: &History,
    observations: &Observations,
    skew_ms: u64,
    is_complete: bool,
    tally: &mut Tally,
) -> Verdict {
    let index = Index::new(history, observations, skew_ms);
    bodies::check(&index)?;
    leases::check(&index)?;
    emptiness::check(&index)?;
    deletes::check(&index)?;
    follow::check(&index)?;
    attempts::check(&index, tally)?;
    order::check(&index)?;
    groups::check(&index)?;
    priorities::check(&index)?;
    deduplication::check(&index, tally)?;
    dead_letters::check(&index)?;
    times::check(&index)?;
    purges::check(&index)?;
    operator::check(&index)?;
    rewinds::check(&index, tally)?;
    if is_complete {
        loss::check(&index)?;
        rewinds::check_all_came_back(&index)?;
    }
    Ok(())
}
