//! Stores one batch at the destination, in either direction.
//!
//! A message that the destination refuses fails the batch only after all others are stored. Otherwise each run would receive those
//! again, until the source dead-letters them.

use std::ptr;

use anyhow::Result;

use super::workers::Direction;
use crate::retry::Failure;

/// The messages that one call has carried, each with its outcome.
pub(super) type Outcomes<'a, Message> = Vec<(&'a Message, Result<(), Failure>)>;

/// Stores messages, and takes those out of `pending` that the destination confirms. Retries only while `may_wait` holds.
pub(super) async fn store<D: Direction>(
    direction: &D,
    is_fifo: bool,
    pending: &mut Vec<&D::Message>,
    may_wait: impl Fn() -> bool,
) -> Result<()> {
    direction
        .destination_retry()
        .run_in_turn(may_wait, async || attempt(direction, is_fifo, pending).await)
        .await
}

async fn attempt<D: Direction>(
    direction: &D,
    is_fifo: bool,
    pending: &mut Vec<&D::Message>,
) -> Result<(), Failure> {
    let (mut untried, mut refusal, mut sends_singly) = (pending.clone(), None, false);
    while let Some(&first) = untried.first() {
        direction.refuse_loop(first).await?;
        let offered = if sends_singly { &untried[..1] } else { &untried[..] };
        let outcomes = match direction.send_once(offered).await {
            Ok(outcomes) => outcomes,
            // A server may refuse a whole call for one message, without saying which.
            Err(Failure::Permanent(_)) if offered.len() > 1 => {
                sends_singly = true;
                continue;
            }
            Err(failure) => vec![(first, Err(failure))],
        };
        let mut transient = None;
        for (message, outcome) in outcomes {
            untried.retain(|&other| !ptr::eq(other, message));
            match outcome {
                Ok(()) => pending.retain(|&other| !ptr::eq(other, message)),
                Err(Failure::Transient(error)) => _ = transient.get_or_insert(error),
                Err(Failure::Permanent(error)) => {
                    // The later messages of its FIFO group must not overtake it.
                    untried.retain(|other| !is_fifo || D::group(other) != D::group(message));
                    // The id lets the user edit or delete the message.
                    refusal.get_or_insert_with(|| error.context(format!("message {}", D::id(message))));
                }
            }
        }
        if let Some(error) = transient {
            return Err(Failure::Transient(error));
        }
    }
    refusal.map_or(Ok(()), |error| Err(Failure::Permanent(error)))
}
