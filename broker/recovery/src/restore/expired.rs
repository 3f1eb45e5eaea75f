//! The warning of `--drop-expired`, for messages that the first start of a broker would delete.

use std::collections::BTreeSet;
use std::sync::Arc;

use cmq_base::text::escape;
use cmq_engine::catalogue::{QueueEntry, Role};

/// Queues that the warning names. It counts the others.
const NAMED_MAX: usize = 20;

/// None if no queue holds messages that are past their retention.
pub(super) fn warning(expired: &[Arc<QueueEntry>]) -> Option<String> {
    let holders = BTreeSet::from_iter(expired.iter().map(|entry| describe(entry)));
    let mut named = Vec::from_iter(holders.iter().take(NAMED_MAX).map(|name| escape(name).to_string()));
    named.extend((holders.len() > NAMED_MAX).then(|| format!("and {} more", holders.len() - NAMED_MAX)));
    (!named.is_empty()).then(|| {
        format!(
            "warning: a broker will delete messages of this backup when it starts, because they are past their retention in: {}. To keep \
             them, restore into an empty directory without --drop-expired",
            named.join(", ")
        )
    })
}

fn describe(entry: &QueueEntry) -> String {
    let own_name = || entry.name.split_once(':').map_or(&*entry.name, |(_, name)| name).replacen(':', "/", 1);
    match entry.role {
        Role::Queue => format!("queue {}", entry.name),
        Role::Topic(_) => format!("topic {}", own_name()),
        Role::Subscription { .. } => format!("subscription {}", own_name()),
        Role::Archive { .. } => format!("the archive of topic {}", own_name()),
    }
}
