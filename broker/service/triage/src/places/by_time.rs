//! The steps that name a queue or a subscription instead of a place, and end at a send time instead of a horizon.

use std::sync::Arc;

use cmq_admin::places::Stepped;
use cmq_admin::topics::CopiesDone;
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::{BodyPart, StoredMessage, TriageError};
use cmq_topics::Subscription;

use super::{Action, Holder, Place};
use crate::{Selection, Triage};

impl Triage<'_> {
    /// Moves one page of chosen messages to `to`, or each to the queue or subscription that gave it up.
    ///
    /// # Errors
    /// A queue missing, or as [`Triage::step`].
    pub async fn redrive_selected(
        self,
        queue: &str,
        to: Option<&str>,
        selection: Selection,
    ) -> Result<CopiesDone, TriageError> {
        let (selection, end_ms) = self.until_now(selection).await?;
        let place = Place::of_queue(self.queues().find(queue).await?);
        Ok(copies_done(self.act(&place, &Action::Move(to.map(Into::into)), selection).await?, end_ms))
    }

    /// Moves one page of parked copies back to the outbox, in the current format of the subscription. Their retries begin anew.
    ///
    /// # Errors
    /// As [`Triage::step`]. A copy may then be both sent and still parked.
    pub async fn redrive_parked(
        self,
        subscription: &Arc<Subscription>,
        selection: impl Into<Selection>,
    ) -> Result<CopiesDone, TriageError> {
        self.act_on_parked(subscription, Action::Move(None), selection.into()).await
    }

    /// Deletes one page of parked copies.
    ///
    /// # Errors
    /// As [`Triage::step`].
    pub async fn purge_parked(
        self,
        subscription: &Arc<Subscription>,
        selection: impl Into<Selection>,
    ) -> Result<CopiesDone, TriageError> {
        self.act_on_parked(subscription, Action::Delete, selection.into()).await
    }

    /// Moves the dead letters on one page of a queue back to their subscriptions, or `only` those of one. Other messages stay.
    ///
    /// # Errors
    /// Queue missing, or as [`Triage::redrive_parked`].
    pub async fn redrive_dead_copies(
        self,
        queue: &str,
        only: Option<&Subscription>,
        selection: impl Into<Selection>,
    ) -> Result<CopiesDone, TriageError> {
        let (selection, end_ms) = self.until_now(selection.into()).await?;
        let queue = self.queues().find(queue).await?;
        let is_wanted = |it: &StoredMessage| {
            it.origin().is_some_and(|origin| only.is_none_or(|only| only.gave_up(&origin)))
        };
        let (page, progress) = self.ready_page(&queue, selection, BodyPart::Whole, is_wanted).await?;
        Ok(copies_done(self.redrive_page(&queue, only, page, progress).await?, end_ms))
    }

    async fn act_on_parked(
        self,
        subscription: &Arc<Subscription>,
        action: Action,
        selection: Selection,
    ) -> Result<CopiesDone, TriageError> {
        let (selection, end_ms) = self.until_now(selection).await?;
        let Some(parked) = subscription.parked_queue() else { return Ok(CopiesDone::default()) };
        let place = Place::stored_in(Holder::of_copies(parked, subscription));
        Ok(copies_done(self.act(&place, &action, selection).await?, end_ms))
    }

    /// Leaves out what is in flight, and what is sent from now on. Returns the end of the send times too.
    async fn until_now(self, mut selection: Selection) -> Result<(Selection, u64), ServiceError> {
        self.cluster().catch_up().await?;
        let (query, now_ms) = (&mut selection.query, self.core.cluster.replica.newest_stamp_ms().await?);
        let end_ms = query.sent_before_ms.unwrap_or(u64::MAX).min(now_ms + 1);
        (query.sent_before_ms, query.visited.in_flight) = (Some(end_ms), false);
        Ok((selection, end_ms))
    }
}

fn copies_done(Stepped { done, kept, cursor, .. }: Stepped, sent_before_ms: u64) -> CopiesDone {
    CopiesDone { done, kept, cursor, sent_before_ms }
}
