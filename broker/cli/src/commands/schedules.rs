//! `cmq schedules`.

use anyhow::Result;
use clap::Args;
use cmq_admin::schedules::{QueueSchedules, SchedulePage, ScheduleStatus};

use super::Outcome;
use crate::client::{Client, Path, UnknownCall};
use crate::quorum::Freshness;
use crate::target::Target;
use crate::terminal::format::{age, cell, labels, time};
use crate::terminal::{Terminal, note, table};

/// A miss stays a problem for a day, so that one at night is seen in the morning.
const MISS_SHOWN_MS: u64 = 24 * 3_600_000;

#[derive(Args)]
pub(crate) struct Schedules {
    /// List only the schedules of this queue; JSON output then includes their bodies
    queue: Option<String>,
}

impl Schedules {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = match &mut self.queue {
            Some(queue) => target.connect_to_queue(queue).await?,
            None => target.connect().await?,
        };
        let queues = match &self.queue {
            Some(queue) => vec![client.get(&Path::new(["queues", queue, "schedules"])).await?],
            None => list(&client).await?,
        };
        if each(&queues).next().is_none() {
            note("There is no schedule. Declare one in spec.schedules of a Queue.");
            return Ok(Outcome::Negative);
        }
        let freshness = Freshness::check(&client).await?;
        let header = ["QUEUE", "SCHEDULE", "CRON", "ZONE", "LAST TICK", "NEXT TICK", "MISSED", "NOTES"];
        let rows = each(&queues).map(|(queue, status)| row(queue, status, freshness));
        terminal.show_all(&freshness.mark(&queues), table(header, rows))?;
        Ok(Outcome::Success)
    }
}

/// The lines of `cmq status`.
pub(super) async fn problems(client: &Client, now_ms: u64) -> Vec<String> {
    match list(client).await {
        Ok(queues) => each(&queues).filter_map(|(queue, status)| problem(queue, status, now_ms)).collect(),
        Err(error) if error.is::<UnknownCall>() => Vec::new(),
        Err(error) => vec![format!("Schedules are not checked: {error:#}")],
    }
}

fn problem(queue: &str, status: &ScheduleStatus, now_ms: u64) -> Option<String> {
    let subject = format!("Schedule {} of {queue}", status.schedule.name);
    if let Some(cause) = &status.problem {
        return Some(format!(
            "{subject} cannot send its tick: {cause}. Remove the cause before the deadline."
        ));
    }
    let ago = Some(now_ms.saturating_sub(status.last_miss_ms?)).filter(|ago| *ago < MISS_SHOWN_MS)?;
    Some(format!("{subject} missed a tick {} ago. If it is still needed, use `cmq send {queue}`.", age(ago)))
}

async fn list(client: &Client) -> Result<Vec<QueueSchedules>> {
    let mut queues =
        client.list(Path::new(["schedules"]), |page: SchedulePage| (page.queues, page.cursor)).await?;
    queues.retain(|queue| client.lists(queue.declared_by.as_ref()));
    Ok(queues)
}

fn each(queues: &[QueueSchedules]) -> impl Iterator<Item = (&str, &ScheduleStatus)> {
    queues.iter().flat_map(|it| it.schedules.iter().map(|status| (it.queue.as_str(), status)))
}

fn row(queue: &str, status: &ScheduleStatus, freshness: Freshness) -> [String; 8] {
    let ScheduleStatus { schedule, problem, .. } = status;
    let refusal = (problem.is_some(), problem.as_deref().unwrap_or_default());
    [
        queue.into(),
        schedule.name.clone(),
        schedule.cron.clone(),
        schedule.time_zone.clone(),
        cell(status.last_tick_ms.map(time)),
        cell(status.next_tick_ms.map(time)),
        status.missed.to_string(),
        labels([freshness.label(), (schedule.suspend, "suspended"), refusal]).unwrap_or_default(),
    ]
}

#[cfg(test)]
mod tests {
    use cmq_admin::schedules::Schedule;

    use super::*;

    #[test]
    fn a_miss_is_a_problem_for_a_day_and_a_refusal_while_it_lasts() {
        let mut status = ScheduleStatus::from(Schedule::new("nightly", "@daily", "report"));
        status.last_miss_ms = Some(1);
        assert!(problem("jobs", &status, MISS_SHOWN_MS).unwrap().contains("missed a tick 23h ago"));
        assert_eq!(problem("jobs", &status, MISS_SHOWN_MS + 1), None);
        status.problem = Some("the queue is full".into());
        assert!(problem("jobs", &status, u64::MAX).unwrap().contains("the queue is full"));
    }
}
