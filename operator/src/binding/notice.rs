//! Trouble with a Secret that nobody named. No program may need that Secret, so the trouble is an Event, and fails no object.

use std::time::Duration;

use kube::Resource;
use tokio::time::Instant;

use crate::context::Context;
use crate::reason::Reason;
use crate::retry;
use crate::verdict::{Kind, Verdict};

/// Time after which an Event is repeated. Kubernetes keeps one for an hour.
const REPEATED_AFTER: Duration = Duration::from_secs(50 * 60);
/// Time for which trouble that may pass by itself causes no Event.
const PATIENCE: Duration = Duration::from_secs(60);
/// Wait before the first retry.
const FIRST_RETRY: Duration = Duration::from_secs(1);

/// What is known of the trouble of one binding.
#[derive(Clone, Copy, Default)]
pub(super) struct Notice {
    since: Option<Instant>,
    told: Option<(Reason, Instant)>,
}

impl Notice {
    /// Publishes the Event if one is due, and says when to try again. The waits double, for all Queues of a Broker may have the trouble.
    pub(super) async fn give(
        &mut self,
        context: &Context,
        object: &impl Resource<DynamicType = ()>,
        trouble: Option<&Verdict>,
    ) -> Option<Duration> {
        let Some(trouble) = trouble else {
            *self = Self::default();
            return None;
        };
        let lasted = self.since.get_or_insert_with(Instant::now).elapsed();
        let may_pass = matches!(trouble.kind, Kind::Waiting | Kind::Failing) && lasted < PATIENCE;
        let is_told =
            self.told.is_some_and(|(reason, at)| reason == trouble.reason && at.elapsed() < REPEATED_AFTER);
        if !may_pass && !is_told {
            self.told = Some((trouble.reason, Instant::now()));
            context.events.report(object, trouble.reason, "Bind", trouble.message()).await;
        }
        (trouble.kind != Kind::Settled).then(|| retry::jittered(lasted.clamp(FIRST_RETRY, retry::SETTLED)))
    }
}
