//! Both ends of a move in words: the source that a queue drains, and the queue to which it is drained.

use cmq_admin::{QueueDetails, QueueKind, SourceCounts, SourceState, SourceStatus};
use indicatif::HumanCount;

use crate::terminal::format::{age, count, word};

/// For the notes of a list.
pub(super) fn source_note(source: &SourceStatus) -> String {
    let mut note = format!("source {}", word(&source.state));
    let left = source.counts.map(|counts| counts.total()).filter(|left| *left > 0);
    note.extend(left.map(|left| format!(" ({} left)", count(left, "message"))));
    note
}

/// Labels and texts for the summary of a queue. One that does not move has no text.
pub(super) fn rows(queue: &QueueDetails) -> [(&'static str, Option<String>); 5] {
    let source = queue.source.as_ref();
    let last_move_ms = source.and_then(|source| source.last_move_ms);
    [
        ("Source", source.map(|source| source.url.clone())),
        ("Source state", source.map(state)),
        ("At the source", source.and_then(|source| source.counts).map(counts)),
        ("Last move", last_move_ms.map(|ms| format!("{} ago", age(queue.at_ms.saturating_sub(ms))))),
        ("Drains to", queue.drains_to.as_deref().map(|target| drain(queue, target))),
    ]
}

fn state(source: &SourceStatus) -> String {
    match (source.state, &source.reason) {
        (SourceState::Drained, _) => "drained; the old queue can go once nobody sends to it".into(),
        (state, Some(reason)) => format!("{}: {reason}", word(&state)),
        (state, None) => format!("{}; keep the old queue", word(&state)),
    }
}

fn counts(counts: SourceCounts) -> String {
    let [ready, in_flight, delayed] = [counts.ready, counts.in_flight, counts.delayed].map(HumanCount);
    format!("{ready} ready, {in_flight} in flight, {delayed} delayed")
}

fn drain(queue: &QueueDetails, target: &str) -> String {
    let others = if queue.kind == QueueKind::Fifo { "; other consumers get nothing" } else { "" };
    let counts = &queue.counts;
    let outlook = match counts.ready + counts.in_flight + counts.delayed {
        0 => format!("this queue can go once `cmq users {}` shows no recent sender", queue.name),
        left => format!("{} left", count(left, "message")),
    };
    format!("{target}{others}; {outlook}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(queue: &QueueDetails) -> Vec<String> {
        rows(queue).into_iter().filter_map(|(_, text)| text).collect()
    }

    #[test]
    fn only_a_drained_source_can_go() {
        let mut source = SourceStatus {
            url: "http://127.0.0.1:1/0/old".into(),
            state: SourceState::Moving,
            counts: Some(SourceCounts { ready: 0, in_flight: 0, delayed: 1_200 }),
            last_move_ms: Some(1_000),
            ..SourceStatus::default()
        };
        let queue = QueueDetails { source: Some(source.clone()), at_ms: 4_000, ..QueueDetails::default() };
        assert_eq!(source_note(&source), "source moving (1,200 messages left)");
        assert_eq!(
            texts(&queue)[1..],
            ["moving; keep the old queue", "0 ready, 0 in flight, 1,200 delayed", "3s ago"]
        );
        (source.state, source.counts) = (SourceState::Drained, Some(SourceCounts::default()));
        assert_eq!(source_note(&source), "source drained");
        assert!(state(&source).contains("can go"));
        (source.state, source.reason) = (SourceState::Failing, Some("the key is refused".into()));
        assert_eq!(state(&source), "failing: the key is refused");
    }

    #[test]
    fn the_old_queue_names_its_successor() {
        let mut queue = QueueDetails { name: "old".into(), ..QueueDetails::default() };
        assert!(texts(&queue).is_empty());
        queue.drains_to = Some("finance/new".into());
        assert_eq!(
            texts(&queue),
            ["finance/new; this queue can go once `cmq users old` shows no recent sender"]
        );
        (queue.kind, queue.counts.delayed) = (QueueKind::Fifo, 1);
        assert_eq!(texts(&queue), ["finance/new; other consumers get nothing; 1 message left"]);
    }
}
