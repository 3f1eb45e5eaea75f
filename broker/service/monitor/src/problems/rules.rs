//! What counts as a problem, and what is said about it. No I/O and no clock.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cmq_admin::Cluster;
use cmq_admin::problems::{ListedProblem, ProblemKind, Subject};
use cmq_admin::schedules::QueueSchedules;
use cmq_admin::topics::SubscriptionStatus;
use cmq_cluster::replica::{BlockedGroups, QueueReading};
use cmq_cluster::room::Room;
use cmq_cluster::types::stored;
use cmq_engine::attributes::QueueAttributes;
use cmq_engine::ledger::{RemovalCause, Removals};
use cmq_queues::claims::FalseClaim;

use super::replays::waits_behind_replay;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
pub(super) const DAY_MS: u64 = 24 * HOUR_MS;
/// The wait from which a backlog is a problem. The alert `CmqQueueOldestMessage` has the same threshold.
const BACKLOG_AGE_MAX_MS: u64 = HOUR_MS;
/// A loss stays listed for a week, so that one in a holiday is seen after it.
const LOSS_SHOWN_MS: u64 = 7 * DAY_MS;
/// A missed tick stays listed for a day, so that one at night is seen in the morning.
const MISS_SHOWN_MS: u64 = DAY_MS;

/// A queue, topic, archive or subscription that held messages when it was deleted.
#[derive(Clone, Debug)]
pub(super) struct Deleted {
    pub(super) subject: Subject,
    /// Whether it was the archive of `subject`.
    pub(super) is_archive: bool,
    pub(super) messages: u64,
    pub(super) at_ms: u64,
    /// Whether the trash still has some of the messages.
    pub(super) can_be_undone: bool,
}

/// The problems found so far, each with a weight that orders it within its kind.
pub struct Findings {
    now_ms: u64,
    found: Vec<(u64, ListedProblem)>,
}

impl Findings {
    pub(super) fn new(now_ms: u64) -> Self {
        Self { now_ms, found: Vec::new() }
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Sorted by kind, and within a kind the heaviest first.
    pub(super) fn into_sorted(mut self) -> Vec<ListedProblem> {
        self.found.sort_by_cached_key(|(weight, problem)| (problem.kind, Reverse(*weight)));
        self.found.into_iter().map(|(_, problem)| problem).collect()
    }

    pub(super) fn check_queue(
        &mut self,
        queue: &Subject,
        attributes: &QueueAttributes,
        reading: &QueueReading,
        groups: BlockedGroups,
        is_dead_letter_queue: bool,
    ) {
        let held = stored(&reading.counts);
        let rescue = if is_dead_letter_queue {
            format!("Run `cmq redrive {queue}`, or raise its retention.")
        } else {
            format!(
                "Start its consumers, raise its retention, or save the messages with `cmq export {queue}`."
            )
        };
        self.check_retention(queue, std::slice::from_ref(reading), &rescue);
        if groups.stuck > 0 {
            let bound = if groups.is_partial { "at least " } else { "" };
            let summary = format!("{queue} has {bound}{}.", count(groups.stuck, "stuck group"));
            let remedy = format!("See why with `cmq blocked {queue}`.");
            self.add(ProblemKind::StuckGroups, queue, groups.blocked_messages, summary, remedy);
        }
        if is_dead_letter_queue && held > 0 {
            let summary = format!("{queue} has {}.", count(held, "dead letter"));
            let remedy = format!("See why with `cmq dead-letters {queue}`, then run `cmq redrive {queue}`.");
            self.add(ProblemKind::DeadLetters, queue, held, summary, remedy);
        }
        // Dead letters and stuck groups already explain why messages are old.
        if !is_dead_letter_queue && groups.stuck == 0 {
            self.check_backlog(queue, attributes, reading);
        }
        if let Some(seconds) = reading.counts.late_work_s {
            let time = duration(u64::from(seconds) * 1_000);
            let summary = format!(
                "Consumers of {queue} take up to {time}, so messages are delivered again while they work."
            );
            self.add(
                ProblemKind::LateConsumers,
                queue,
                seconds.into(),
                summary,
                "Raise the visibility timeout.",
            );
        }
        if attributes.settings.paused {
            let summary = format!("{queue} is paused: it accepts sends, but delivers nothing.");
            self.add(ProblemKind::Paused, queue, held, summary, "Resume it before its messages expire.");
        }
    }

    fn check_backlog(&mut self, queue: &Subject, attributes: &QueueAttributes, reading: &QueueReading) {
        let (counts, settings) = (&reading.counts, &attributes.settings);
        let waited_ms = counts.waiting_since_ms.map_or(0, |since_ms| self.since(since_ms));
        if counts.active == 0 || waited_ms < BACKLOG_AGE_MAX_MS {
            return;
        }
        let rate = settings.receives_per_second.filter(|_| reading.is_at_rate);
        let held_back = rate.map(|rate| format!("its `receivesPerSecond` of {rate} is the limit"));
        let (cause, remedy) = match held_back.as_deref() {
            _ if settings.paused => ("the queue is paused", "Resume it."),
            Some(cause) => (cause, "Raise it, or send less. More consumers would not help."),
            None if counts.in_flight == 0 => ("nothing is in flight", "Start its consumers."),
            None => ("consumers are behind", "Add consumers, or find the slow ones."),
        };
        self.add_old_backlog(queue, counts.active, waited_ms, cause, remedy);
    }

    /// `parts` are its outbox and its parked copies.
    pub(super) fn check_subscription(
        &mut self,
        name: &Subject,
        status: &SubscriptionStatus,
        parts: &[QueueReading],
    ) {
        let rescue =
            format!("Let its target take the backlog. If it has parked messages, run `cmq redrive {name}`.");
        self.check_retention(name, parts, &rescue);
        if status.suspended_since_ms.is_some() {
            let missed = count(status.missed, "message");
            let summary = format!("{name} is suspended, and misses new messages. It has missed {missed}.");
            let remedy = "Make room: let its target take the backlog, consume the queues of its namespace, or redrive its parked messages.";
            self.add(ProblemKind::SubscriptionSuspended, name, status.missed, summary, remedy);
        }
        if status.draining {
            let held = status.backlog + status.parked;
            let messages = count(held, "message");
            let summary =
                format!("{name} misses new messages, because its manifest is gone. It holds {messages}.");
            let remedy = "Apply its manifest again, or let it deliver them: it is deleted when it is empty.";
            self.add(ProblemKind::Closed, name, held, summary, remedy);
        }
        if let Some(failure) = status.failure.as_ref().filter(|_| status.blocks_topic) {
            let summary = format!("{name} blocks its topic: {}.", failure.last_error);
            let remedy = format!(
                "Fix or resume its target, and run `cmq redrive {name}` if it has parked messages. If it may miss \
                 messages, set `whenBacklogFull: Suspend` on the topic, or delete the subscription."
            );
            self.add(ProblemKind::TopicBlocked, name, status.backlog + status.parked, summary, remedy);
        } else if let Some(failure) = &status.failure {
            let summary = format!("{name} is failing: {}.", failure.last_error);
            let remedy = format!("Fix its target; see `cmq topics {}`.", status.topic);
            self.add(ProblemKind::SubscriptionFailing, name, status.backlog, summary, remedy);
        } else if let Some(age_ms @ BACKLOG_AGE_MAX_MS..) = status.oldest_age_ms {
            let (cause, remedy) = if status.paused {
                ("the subscription is paused", "Resume it.")
            } else if waits_behind_replay(status) {
                ("they follow a replay", "Let its target take messages faster, or stop the replay.")
            } else {
                ("its target is behind", "Let its target take messages faster.")
            };
            self.add_old_backlog(name, status.backlog, age_ms, cause, remedy);
        }
        if status.parked > 0 {
            let summary = format!("{name} has {}.", count(status.parked, "parked message"));
            let remedy = format!("See why with `cmq peek {name}`, then run `cmq redrive {name}`.");
            self.add(ProblemKind::Parked, name, status.parked, summary, remedy);
        }
        if status.paused && !status.paused_by_broker {
            let summary = format!("{name} is paused, with {} waiting.", count(status.backlog, "message"));
            self.add(
                ProblemKind::Paused,
                name,
                status.backlog,
                summary,
                "Resume it before its messages expire.",
            );
        }
        if status.matched == 0 && status.filtered > 0 {
            let summary = format!("The filter of {name} matched 0 of {}.", count(status.filtered, "message"));
            let remedy = format!("Try one with `cmq test-filter {name}`.");
            self.add(ProblemKind::FilterMatchesNothing, name, status.filtered, summary, remedy);
        }
        if let Some(replay) = &status.replay {
            self.check_replay(name, replay);
        }
    }

    /// Adds the messages that a subscription missed during a suspension that ended at `ended_ms`.
    pub(super) fn check_missed(&mut self, name: &Subject, status: &SubscriptionStatus, ended_ms: u64) {
        if status.missed > 0 && status.suspended_since_ms.is_none() && self.since(ended_ms) < LOSS_SHOWN_MS {
            let (missed, ago) = (count(status.missed, "message"), duration(self.since(ended_ms)));
            let summary = format!("{name} has missed {missed} in all, and was suspended until {ago} ago.");
            let remedy = "Publish again what is still needed. This is listed for a week.";
            self.add(ProblemKind::Lost, name, ended_ms, summary, remedy);
        }
    }

    /// Adds one problem for each namespace whose pushes the broker holds, so that each team learns of the pause.
    pub(super) fn check_pushes<'a>(&mut self, subscriptions: impl Iterator<Item = &'a SubscriptionStatus>) {
        let mut paused = BTreeMap::<_, u64>::new();
        for status in subscriptions.filter(|status| status.paused_by_broker) {
            *paused.entry(status.tenant.as_deref()).or_default() += 1;
        }
        for (namespace, number) in paused {
            let owner = namespace.map(|namespace| format!(" of namespace {namespace}")).unwrap_or_default();
            let summary =
                format!("The broker has paused the pushes to {}{owner}.", count(number, "subscription"));
            let remedy =
                "When the endpoints may get their messages, start the brokers without `--push-paused`.";
            self.add(ProblemKind::PushesPaused, &Subject::namespace(namespace), number, summary, remedy);
        }
    }

    /// Finds what is about to expire in `parts`, and what they have lost. `rescue` says how to keep their messages.
    pub(super) fn check_retention(&mut self, subject: &Subject, parts: &[QueueReading], rescue: &str) {
        let expiries = parts.iter().filter(|part| stored(&part.counts) > 0).filter_map(|part| part.expiry);
        let times = expiries.map(|expiry| (expiry.at_ms.saturating_sub(self.now_ms), expiry.retention_ms));
        if let Some((left_ms, _)) = times.filter(|(left_ms, retention_ms)| *left_ms <= retention_ms / 4).min()
        {
            let summary = format!("The oldest message of {subject} expires in {}.", duration(left_ms));
            self.add(ProblemKind::Expiring, subject, u64::MAX - left_ms, summary, rescue);
        }
        let removals = parts.iter().fold(Removals::default(), |sum, part| sum.plus(&part.removals));
        let in_trash = parts.iter().map(|part| part.expired_in_trash).sum();
        // Somebody asked for the other removals, or they took only what was consumed or removed before.
        for (cause, word) in [(RemovalCause::Expired, "expiry"), (RemovalCause::Corrupted, "corruption")] {
            let tally = removals.of(cause);
            if tally.messages > 0 && self.since(tally.latest_ms) < LOSS_SHOWN_MS {
                let (messages, ago) =
                    (count(tally.messages, "message"), duration(self.since(tally.latest_ms)));
                let summary =
                    format!("{subject} has lost {messages} to {word} in all, the latest {ago} ago.");
                let way_back = way_back(subject, if cause == RemovalCause::Expired { in_trash } else { 0 });
                let remedy = format!("{way_back} This is listed for a week after the latest loss.");
                self.add(ProblemKind::Lost, subject, tally.latest_ms, summary, remedy);
            }
        }
    }

    pub(super) fn check_schedules(&mut self, list: &QueueSchedules) {
        let queue = &list.queue;
        for status in &list.schedules {
            let name = &status.schedule.name;
            let mut subject = Subject::queue(list.declared_by.as_ref().map(|owner| &*owner.namespace), queue);
            subject.schedule = Some(name.clone());
            if let Some(cause) = &status.problem {
                let summary = format!("Schedule {name} of {queue} cannot send its tick: {cause}.");
                self.add(
                    ProblemKind::ScheduleFailing,
                    &subject,
                    0,
                    summary,
                    "Remove the cause before the deadline.",
                );
            } else if let Some(miss_ms) =
                status.last_miss_ms.filter(|at_ms| self.since(*at_ms) < MISS_SHOWN_MS)
            {
                let summary = format!(
                    "Schedule {name} of {queue} missed a tick {} ago.",
                    duration(self.since(miss_ms))
                );
                let remedy = format!("If it is still needed, use `cmq send {queue}`.");
                self.add(ProblemKind::ScheduleMissed, &subject, miss_ms, summary, remedy);
            }
        }
    }

    pub(super) fn add_retained(&mut self, queue: &Subject, reading: &QueueReading) {
        let held = stored(&reading.counts);
        let summary = format!("{queue} has no Queue object any more, and holds {}.", count(held, "message"));
        let remedy =
            format!("Apply its manifest again, or have an administrator run `cmq queue delete {queue}`.");
        self.add(ProblemKind::Retained, queue, held, summary, remedy);
    }

    pub(super) fn add_false_claims(&mut self, subject: &Subject, claims: impl Iterator<Item = FalseClaim>) {
        for claim in claims {
            let summary = match claim {
                FalseClaim::Deny => format!("{subject} has a Policy with a Deny, which denies nothing."),
                FalseClaim::Tls => {
                    format!("{subject} has a Policy that demands TLS, but takes calls without it.")
                }
                FalseClaim::Encryption(name) => {
                    format!("{subject} asks for encryption with {name}, which encrypts nothing.")
                }
            };
            self.add(ProblemKind::NotEnforced, subject, 0, summary, claim.remedy());
        }
    }

    pub(super) fn check_deleted<'a>(&mut self, all: impl Iterator<Item = &'a Deleted>) {
        for Deleted { subject, is_archive, messages, at_ms, can_be_undone } in all {
            if self.since(*at_ms) < LOSS_SHOWN_MS {
                let (ago, messages) = (duration(self.since(*at_ms)), count(*messages, "message"));
                let part = if *is_archive { "The archive of " } else { "" };
                let summary = format!("{part}{subject} was deleted {ago} ago, with {messages} in it.");
                let remedy = match can_be_undone {
                    true => {
                        "If that was a mistake, bring them back with `cmq undo`; `cmq trash` shows until when."
                    }
                    false => "If that was a mistake, restore them from a backup.",
                };
                self.add(ProblemKind::DeletedWithMessages, subject, *at_ms, summary, remedy);
            }
        }
    }

    fn add_old_backlog(&mut self, subject: &Subject, messages: u64, age_ms: u64, cause: &str, remedy: &str) {
        let (messages, age) = (count(messages, "message"), duration(age_ms));
        let summary = format!("{subject} has {messages} waiting for up to {age}; {cause}.");
        self.add(ProblemKind::OldBacklog, subject, age_ms, summary, remedy);
    }

    pub(super) fn add(
        &mut self,
        kind: ProblemKind,
        subject: &Subject,
        weight: u64,
        summary: String,
        remedy: impl Into<String>,
    ) {
        self.found.push((weight, ListedProblem::new(kind, subject.clone(), summary, remedy)));
    }

    pub(super) fn since(&self, stamp_ms: u64) -> u64 {
        self.now_ms.saturating_sub(stamp_ms)
    }
}

/// What to do about lost messages, of which the trash still has so many. No undo puts messages back into a topic.
fn way_back(subject: &Subject, in_trash: u64) -> String {
    if in_trash == 0 || subject.queue.is_none() && subject.subscription.is_none() {
        return "Resend what is still needed.".into();
    }
    format!("Bring back the {in_trash} in the trash with `cmq undo {subject} --in expired`.")
}

/// Tells what the trash holds of each full disk.
pub(super) fn name_trash(problems: &mut [ListedProblem], cluster: &Cluster, room: &Room) {
    for problem in problems.iter_mut().filter(|problem| problem.kind == ProblemKind::MemberDiskFull) {
        let member =
            cluster.members.iter().find(|member| Some(&member.name) == problem.subject.member.as_ref());
        let volume = member.and_then(|member| room.members().iter().find(|it| it.node() == member.node));
        if let Some(mebibytes @ 1..) = volume.map(|volume| volume.trash_bytes() >> 20) {
            problem.summary += &format!(" The trash holds {mebibytes} MiB of it.");
            problem.remedy += " The trash gives way by itself, and `cmq trash empty` erases all of it now.";
        }
    }
}

/// That the responding broker is no member any more. The others stop talking to it, which would look like a lost quorum.
pub(super) fn removed_broker() -> ListedProblem {
    let summary = "This broker was removed from its cluster.".into();
    ListedProblem::new(ProblemKind::BrokerBehind, Subject::default(), summary, "Stop it, and ask a member.")
}

/// That a group still counts the vote of a volume that is gone, although all members may be reachable.
pub(super) fn lost_voter() -> ListedProblem {
    let summary = "A replaced volume does not vote yet.".into();
    let remedy = "Stop no other member until it has copied the data. `cmq members` shows how far it is.";
    ListedProblem::new(ProblemKind::MemberLagging, Subject::default(), summary, remedy)
}

/// That the volume of the responding broker is at its limit. The other voters of its shards write as often.
pub(super) fn throttled_volume(cluster: &Cluster) -> Option<ListedProblem> {
    let name = &cluster.members.iter().find(|member| member.answering)?.name;
    let subject = Subject { member: Some(name.clone()), ..Subject::default() };
    let summary =
        format!("The volume of {name} is at its limit of IOPS or throughput, and calls wait for it.");
    let remedy =
        "Give the volumes more of both, or send and delete in batches. See docs/production.md#volumes.";
    Some(ListedProblem::new(ProblemKind::VolumeThrottled, subject, summary, remedy))
}

pub(super) fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// In the largest unit of which it has at least two, rounded down.
pub(super) fn duration(milliseconds: u64) -> String {
    let units = [(DAY_MS, "day"), (HOUR_MS, "hour"), (MINUTE_MS, "minute")];
    let (length, unit) =
        units.into_iter().find(|(length, _)| milliseconds >= 2 * length).unwrap_or((1_000, "second"));
    count(milliseconds / length, unit)
}
