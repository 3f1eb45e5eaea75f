//! A queue whose source this broker cannot drain.

use cmq_admin::problems::{ProblemKind, Subject};
use cmq_admin::{SourceState, SourceStatus};

use super::rules::Findings;

impl Findings {
    pub(super) fn check_source(&mut self, name: &Subject, source: &SourceStatus) {
        if let (SourceState::Failing, Some(reason)) = (source.state, &source.reason) {
            let summary = format!("The source of {name} is not drained: {reason}.");
            let remedy = "Remove the cause, and the broker goes on by itself. If the move is over, remove the source from the Queue.";
            let messages = source.counts.map_or(0, |counts| counts.total());
            self.add(ProblemKind::SourceFailing, name, messages, summary, remedy);
        }
    }
}
