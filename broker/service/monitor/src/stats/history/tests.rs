//! A recorder that gets a sample for each minute.

use cmq_engine::shard::Counts;

use super::*;

/// Each queue has an id, and the number of messages that were sent to it and are still there.
fn sample(minute: u64, queues: &[(u32, u64)]) -> Sample {
    let reading = |&(id, sent): &(u32, u64)| {
        let counts = Counts { active: sent, waiting_since_ms: Some(0), ..Counts::default() };
        let stats = QueueStats { counts, totals: Totals { sent, ..Totals::default() }, waiting: 0 };
        Reading { id: QueueId(id), stats, epoch: 0, purged_ms: None }
    };
    let now_ms = minute * STEP_MS;
    Sample { queues: queues.iter().map(reading).collect(), now_ms, wall_ms: now_ms, ..Sample::default() }
}

#[test]
fn rates_are_right_while_queues_come_and_go() {
    let mut recorder = Recorder::default();
    recorder.add(&sample(0, &[(1, 100)]));
    assert!(recorder.history(None, Span::Hour).sent.is_empty());
    recorder.add(&sample(1, &[(1, 103)]));
    recorder.add(&sample(2, &[(1, 103), (2, 5)]));
    let sum = recorder.history(Some(&[1, 2].map(QueueId)), Span::Hour);
    assert_eq!((sum.backlog, sum.oldest_age_seconds), (vec![103, 108], vec![60, 120]));
    recorder.add(&sample(3, &[(2, 7)]));
    let all = recorder.history(None, Span::Hour);
    assert_eq!((all.sent, all.backlog, all.end_ms), (vec![3, 5, 2], vec![103, 108, 7], 3 * STEP_MS));
    assert_eq!(recorder.history(Some(&[QueueId(2)]), Span::Hour).oldest_age_seconds, [0, 120, 180]);
    assert_eq!((recorder.queues.len(), recorder.span_for(Span::Day)), (1, Span::Hour));
}

#[test]
fn one_hour_and_one_day_are_kept() {
    let mut recorder = Recorder::default();
    (0..=2_003).for_each(|minute| recorder.add(&sample(minute, &[(1, minute)])));
    assert_eq!(recorder.history(Some(&[QueueId(1)]), Span::Hour).backlog, Vec::from_iter(1_944..=2_003));
    let day = recorder.history(None, recorder.span_for(Span::Day));
    assert_eq!((day.step_ms, day.end_ms, day.sent), (10 * STEP_MS, 2_000 * STEP_MS, vec![10; 144]));
    assert_eq!(day.backlog, Vec::from_iter((570..=2_000).step_by(10)));
}

#[test]
fn the_events_of_a_night_are_marked_at_once_and_for_a_day() {
    let night = |minute: u64| {
        let mut sample = sample(minute, &[(1, 0), (2, 0)]);
        sample.queues[0].stats.totals.expired = if minute < 123 { 5 } else { 6 };
        sample.queues[1].stats.totals.expired = if minute < 125 { 0 } else { 39 };
        (sample.queues[0].epoch, sample.queues[0].purged_ms) = (u32::from(minute >= 602), Some(0));
        sample.terms = vec![(minute != 200).then_some(if minute < 200 { 1 } else { 4 }), Some(1)];
        sample
    };
    let marks = |minutes: u64, span| {
        let mut recorder = Recorder::default();
        (0..minutes).for_each(|minute| recorder.add(&night(minute)));
        let marks = recorder.marks(&night(minutes), span, |queue| Some(format!(" in {}", queue.0)));
        Vec::from_iter(marks.into_iter().map(|Mark { from_ms, at_ms, count, kind, queue, .. }| {
            format!("{}-{}: {count} {kind}{}", from_ms / STEP_MS, at_ms / STEP_MS, queue.unwrap_or_default())
        }))
    };
    assert_eq!(marks(602, Span::Hour), ["601-602: 1 purged in 1"]);
    assert_eq!(
        marks(605, Span::Day),
        ["120-130: 40 expired in 2", "200-201: 1 leader_changed", "600-605: 1 purged in 1"]
    );
    assert_eq!(marks(2_000, Span::Day), ["600-610: 1 purged in 1"]);
}

#[test]
fn a_subscription_that_changes_its_dead_letter_queue_marks_only_new_dead_letters() {
    let at = |minute, queue: Option<u32>, count| Sample {
        dead_letters: [(queue.map(QueueId), vec![(QueueId(9), count)])].into(),
        ..sample(minute, &[(1, 0), (2, 0)])
    };
    let mut recorder = Recorder::default();
    [at(0, Some(1), 5), at(1, Some(1), 8), at(2, None, 8)].iter().for_each(|sample| recorder.add(sample));
    let marks = recorder.marks(&at(3, Some(2), 9), Span::Hour, |queue| Some(queue.0.to_string()));
    let marks = Vec::from_iter(marks.iter().map(|mark| (mark.count, mark.queue.as_deref())));
    assert_eq!(marks, [(3, Some("1")), (1, Some("2"))]);
}
