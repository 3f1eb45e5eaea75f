//! What the admin API and the metrics show of schedules.

use std::sync::Arc;

use cmq_admin::QUEUES_PAGE_MAX;
use cmq_admin::schedules::{QueueSchedules, SchedulePage, ScheduleStatus};
use cmq_cluster::directory::Directory;
use cmq_cluster::types::ServiceError;
use cmq_cluster::view;
use cmq_engine::catalogue::QueueEntry;
use cmq_metrics::schedules::ScheduleFigures;
use cmq_model::schedule::Schedule;

use super::state::State;
use crate::{QueueCore, Queues};

impl Queues<'_> {
    /// The schedules of a queue, with all that was stored before this call.
    ///
    /// # Errors
    /// Queue missing, or the broker cannot take the call now.
    pub async fn schedules(self, queue: &str, shows_bodies: bool) -> Result<QueueSchedules, ServiceError> {
        self.cluster().catch_up().await?;
        let show = |state: &State| {
            let mut status = self.core.schedule_status(state);
            if shows_bodies {
                status.schedule.body.clone_from(&state.schedule.body);
            }
            status
        };
        Ok(self.core.schedule_lists(&[self.find(queue).await?], show).await?.remove(0))
    }

    /// The queues with schedules whose names come behind `after`. The cursor is the last name.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn schedule_page(
        self,
        after: Option<&str>,
        limit: usize,
    ) -> Result<SchedulePage, ServiceError> {
        let (queues, has_more) = self.caller.directory.page_after(after, limit, has_schedules);
        let cursor = queues.last().filter(|_| has_more).map(|last| last.name.to_string());
        let queues = self.core.schedule_lists(&queues, |state| self.core.schedule_status(state)).await?;
        Ok(SchedulePage { queues, cursor })
    }
}

impl QueueCore {
    /// The metrics of the schedules of the queues in `directory`. At most `shown_max` get series of their own.
    pub async fn schedule_figures(
        &self,
        directory: &Directory,
        shown_max: usize,
    ) -> Result<ScheduleFigures, ServiceError> {
        Ok(ScheduleFigures::new(
            &self.schedule_lists(&scheduled_queues(directory), recorded).await?,
            shown_max,
        ))
    }

    /// The schedules of all queues.
    pub async fn all_schedules(&self) -> Result<Vec<QueueSchedules>, ServiceError> {
        self.schedule_lists(&scheduled_queues(&self.cluster.directory), |state| self.schedule_status(state))
            .await
    }

    async fn schedule_lists(
        &self,
        queues: &[Arc<QueueEntry>],
        show: impl Fn(&State) -> ScheduleStatus,
    ) -> Result<Vec<QueueSchedules>, ServiceError> {
        let mut lists = Vec::new();
        for page in queues.chunks(QUEUES_PAGE_MAX) {
            let states = page.iter().flat_map(|queue| State::all_of(queue)).collect();
            let states = self.read_progress(states).await?;
            for queue in page {
                lists.push(list(queue, states.iter().filter(|state| state.queue == queue.id).map(&show)));
            }
        }
        Ok(lists)
    }

    fn schedule_status(&self, state: &State) -> ScheduleStatus {
        let mut status = with_next_tick(state);
        if state.is_ahead() {
            status.problem = Some(
                "the clock was set back, and no tick is sent twice; wait, or rename the schedule".into(),
            );
        }
        let problems = self.schedules.problems();
        status.problem =
            status.problem.or_else(|| problems.get(&state.queue)?.get(&state.schedule.name).cloned());
        status
    }
}

/// The schedules of a queue on a broker without shards.
#[cfg(any(test, feature = "test-support"))]
pub fn statuses_without_ticks(queue: &QueueEntry) -> QueueSchedules {
    list(queue, State::all_of(queue).map(|state| with_next_tick(&state)))
}

fn has_schedules(queue: &QueueEntry) -> bool {
    queue.labels.schedules().is_some()
}

fn list(queue: &QueueEntry, schedules: impl Iterator<Item = ScheduleStatus>) -> QueueSchedules {
    QueueSchedules {
        queue: queue.name.to_string(),
        declared_by: queue.owner.as_ref().map(|owner| view::declared_by(&owner.object)),
        schedules: schedules.collect(),
    }
}

fn with_next_tick(state: &State) -> ScheduleStatus {
    let mut status = recorded(state);
    match state.cron() {
        Ok(cron) => status.next_tick_ms = state.pending(&cron).next(),
        Err(invalid) => status.problem = Some(invalid.to_string()),
    }
    status
}

/// What the catalogue and the shard have stored, without the body.
fn recorded(State { schedule, progress, .. }: &State) -> ScheduleStatus {
    ScheduleStatus {
        schedule: Schedule { body: String::new(), ..schedule.clone() },
        last_tick_ms: progress.last_tick_ms,
        next_tick_ms: None,
        missed: progress.missed,
        last_miss_ms: progress.last_miss_ms,
        problem: None,
    }
}

pub(super) fn scheduled_queues(directory: &Directory) -> Vec<Arc<QueueEntry>> {
    directory.page_after(None, usize::MAX, has_schedules).0
}
