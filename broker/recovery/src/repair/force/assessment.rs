//! What a survivor has, and what a new cluster on it would lack.

use cmq_peers::Survivor;
use cmq_replication::GroupId;
use cmq_replication::offline::GroupImage;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::inspect::findings;
use crate::inspect::volume::Volume;
use crate::repair::losses::Losses;

/// What no survivor can rule out: a majority may have committed entries without it.
const RISK: &str = "may be missing: whatever the other members acknowledged after these entries. Messages sent since then are lost, \
                    deleted ones come back, and changes of queues are undone. Messages in flight are delivered again";

/// The report that comes before any change.
pub(super) struct Assessment {
    facts: Vec<String>,
    /// Reasons to believe that the volume lacks more than the latest entries.
    gaps: Vec<String>,
}

impl Assessment {
    /// Assesses the survivor's part in the old cluster.
    pub(super) fn of_member(volume: &Volume, survivor: &Survivor) -> Self {
        let was_voter = |shard: &GroupImage| match shard.members.voters[..] {
            // The founders are not stored before the first checkpoint.
            [] => shard.last.0 > 0,
            // An interrupted run has left this.
            [only] if only == survivor.new_node() => true,
            _ => shard.members.voters.contains(&volume.node),
        };
        let followed = volume.shards().iter().filter(|shard| !was_voter(shard));
        let mut gaps =
            Vec::from_iter(followed.map(|shard| format!("it was not a voter of shard {}", shard.id.0)));
        if survivor.distrusts_data() {
            gaps.push("its broker has found the data corrupt or outdated".into());
        }
        Self { facts: volume.groups.iter().map(end_of_log).collect(), gaps }
    }

    /// Adds what a search through all messages has found.
    pub(super) fn add_contents(&mut self, volume: &Volume, losses: &Losses) {
        for queue in volume.catalogue().queues() {
            let counts = volume.shards().iter().filter_map(|group| group.shard()?.counts(queue.id));
            let messages: u64 = counts.map(|counts| counts.active + counts.in_flight + counts.delayed).sum();
            self.facts.push(format!("queue {}: {messages} messages are kept", queue.name.escape_debug()));
        }
        self.facts.extend_from_slice(&losses.saved);
        self.facts.extend(losses.lines.iter().map(|line| format!("lost: {line}")));
        if losses.messages > 0 {
            self.gaps.insert(0, format!("it lacks the bodies of {} messages", losses.messages));
        }
        if losses.deleted > 0 {
            self.gaps
                .push(format!("it lacks {} deleted messages that were kept for a rewind", losses.deleted));
        }
        let corruption = findings::of(volume).into_iter().filter(|finding| finding.is_lossy);
        self.gaps.extend(corruption.map(|finding| finding.what));
    }

    /// The main reason why the volume counts as incomplete, if it does.
    pub(super) fn first_gap(&self) -> Option<&str> {
        self.gaps.first().map(String::as_str)
    }

    pub(super) fn lines(&self) -> impl Iterator<Item = String> {
        let gaps = self.gaps.iter().map(|gap| format!("incomplete: {gap}"));
        self.facts.iter().cloned().chain([RISK.to_owned()]).chain(gaps)
    }
}

fn end_of_log(group: &GroupImage) -> String {
    let name = match group.id {
        GroupId::CATALOGUE => "catalogue".to_owned(),
        GroupId(shard) => format!("shard {shard}"),
    };
    let (index, term) = group.last;
    let time = OffsetDateTime::from_unix_timestamp_nanos(i128::from(group.stamp_ms()) * 1_000_000);
    let time = time.ok().and_then(|time| time.format(&Rfc3339).ok()).unwrap_or_default();
    format!("{name}: the log ends at entry {index} of term {term}, last changed {time}")
}
