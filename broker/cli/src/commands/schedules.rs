//! `cmq schedules`.

use anyhow::Result;
use clap::Args;
use cmq_admin::schedules::{QueueSchedules, SchedulePage, ScheduleStatus};

use super::Outcome;
use crate::client::{Client, Path};
use crate::quorum::Freshness;
use crate::target::Target;
use crate::terminal::format::{cell, labels, time};
use crate::terminal::{Terminal, note, table};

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

async fn list(client: &Client) -> Result<Vec<QueueSchedules>> {
    let mut queues =
        client.list(Path::new(["schedules"]), |page: SchedulePage| (page.queues, page.cursor)).await?;
    queues.retain(|queue| client.lists(queue.declared_by.as_ref(), None));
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
