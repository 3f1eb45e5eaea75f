//! What a replay can leave behind: a subscription that lacks messages, or that gets no new ones. Both end with its next replay, or
//! when somebody stops this one.

use cmq_admin::problems::{ProblemKind, Subject};
use cmq_admin::topics::{ReplayState, ReplayStatus, SubscriptionStatus};

use super::rules::Findings;

impl Findings {
    pub(super) fn check_replay(&mut self, name: &Subject, replay: &ReplayStatus) {
        let stop = format!("`cmq replay {name} --stop`");
        if replay.state == ReplayState::Failed {
            let cause = replay.failure.as_ref().map(|failure| format!(": {failure}")).unwrap_or_default();
            let summary = format!("The replay of {name} has failed{cause}.");
            let remedy = format!(
                "Replay what the archive still has with `cmq replay {name} --since TIME`, or accept the gap with {stop}."
            );
            self.add(ProblemKind::ReplayFailed, name, 0, summary, remedy);
        }
        if replay.span.ends_delivery && replay.span.until_ms.is_none_or(|until_ms| until_ms < self.now_ms()) {
            let summary =
                format!("{name} gets no new messages, because its ReplayPolicy has an EndingPoint.");
            let remedy =
                format!("Catch up with `cmq replay {name} --since TIME`, or go on from now with {stop}.");
            self.add(ProblemKind::DeliveryEnded, name, 0, summary, remedy);
        }
    }
}

/// Whether the backlog of a subscription waits for the end of a replay, as it does on a FIFO topic.
pub(super) fn waits_behind_replay(status: &SubscriptionStatus) -> bool {
    status.topic.ends_with(".fifo")
        && status.replay.as_ref().is_some_and(|it| it.state == ReplayState::InProgress)
}
