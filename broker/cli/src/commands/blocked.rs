//! `cmq blocked`, and the same check of many queues for `cmq queues`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use anyhow::Result;
use clap::{Args, value_parser};
use cmq_admin::triage::{BlockedGroup, BlockedGroups};
use cmq_admin::{QueueKind, QueueSummary};

use super::Outcome;
use crate::client::{ApiError, Client, Path};
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, note};

/// Each queue of a survey takes one call.
const SURVEYED_QUEUES_MAX: usize = 100;

#[derive(Args)]
pub(crate) struct Blocked {
    /// Name of the FIFO queue
    queue: String,
    /// Show up to this many groups, 100 at most
    #[arg(short, long, value_name = "N", default_value_t = 10, value_parser = value_parser!(u8).range(1..=100))]
    limit: u8,
}

impl Blocked {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let mut queue = self.queue.clone();
        let client = target.connect_to_queue(&mut queue).await?;
        let blocked = fetch(&client, &queue, self.limit).await?;
        let mut lines = vec![format!("{queue} has {}.", summary(&blocked))];
        if blocked.partial {
            lines.push("Only the groups with the oldest messages were examined.".into());
        }
        lines.extend(blocked.groups.iter().flat_map(|group| self.describe(group, target, &client)));
        terminal.show(&blocked, lines)?;
        if blocked.blocked_groups > blocked.groups.len() as u64 {
            note("There are more: see --limit.");
        }
        Ok(Outcome::success_if(blocked.stuck_groups == 0))
    }

    fn describe(&self, group: &BlockedGroup, target: &Target, client: &Client) -> Vec<String> {
        let (cmq_id, state) = (&group.blocker.id, if group.stuck { "stuck" } else { "blocked" });
        let id = group.blocker.sqs_id.as_str();
        let rest = if group.waiting > 0 {
            count(group.waiting, "message")
        } else {
            "its messages are in flight".into()
        };
        let mut lines = vec![
            String::new(),
            format!("Group {} is {state}: {rest} behind {id} (CMQ id {cmq_id})", group.group),
            format!("  {}", group.explanation),
            format!("  {}", group.remedy),
        ];
        if group.stuck {
            lines.push(format!(
                "  To read it:   {}",
                target.command_line(client, &["peek", &self.queue, "--id", id])
            ));
            lines.push(format!(
                "  To delete it: {}",
                target.command_line(client, &["delete", &self.queue, id])
            ));
        }
        lines
    }
}

/// The queues that have blocked groups, by name, each with the worst of them.
pub(super) async fn survey(
    client: &Client,
    queues: &[QueueSummary],
) -> Result<BTreeMap<String, BlockedGroups>> {
    let mut candidates =
        Vec::from_iter(queues.iter().filter(|queue| {
            queue.kind == QueueKind::Fifo && queue.counts.ready + queue.counts.in_flight > 0
        }));
    candidates.sort_by_key(|queue| Reverse((queue.counts.in_flight > 0, queue.counts.oldest_age_ms)));
    let mut found = BTreeMap::new();
    for queue in candidates.iter().take(SURVEYED_QUEUES_MAX) {
        match fetch(client, &queue.name, 1).await {
            Err(error) if ApiError::code_of(&error) == Some("queue_not_found") => {}
            Ok(blocked) if blocked.blocked_groups == 0 => {}
            result => _ = found.insert(queue.name.clone(), result?),
        }
    }
    if candidates.len() > SURVEYED_QUEUES_MAX {
        note(format_args!(
            "warning: only {SURVEYED_QUEUES_MAX} FIFO queues were checked for blocked groups; `cmq blocked QUEUE` checks any"
        ));
    }
    Ok(found)
}

/// `59 blocked messages in 2 groups (1 stuck)`.
pub(super) fn summary(blocked: &BlockedGroups) -> String {
    if blocked.blocked_groups == 0 {
        return "no blocked group".into();
    }
    let bound = if blocked.partial { "at least " } else { "" };
    if blocked.blocked_messages == 0 {
        return format!("{bound}{}", count(blocked.stuck_groups, "stuck group"));
    }
    let (messages, groups) =
        (count(blocked.blocked_messages, "blocked message"), count(blocked.blocked_groups, "group"));
    format!("{bound}{messages} in {groups} ({} stuck)", blocked.stuck_groups)
}

pub(super) async fn fetch(client: &Client, queue: &str, limit: u8) -> Result<BlockedGroups> {
    client.get(&Path::new(["queues", queue, "blocked-groups"]).with("limit", limit)).await
}
