//! Which schedules are refused, and their stored form.

use cmq_engine::attributes::{QueueAttributes, QueueSettings};
use cmq_model::schedule::{BODIES_BYTES_MAX, Schedule};

use crate::schedules::{check, decode, encode};

#[test]
fn every_release_reads_a_number_for_the_deadline() {
    for (deadline, stored) in [(None, 86_401), (Some(3_600), 3_600), (Some(86_400), 86_400)] {
        let mut schedule = Schedule::new("a", "@daily", "b");
        schedule.starting_deadline_seconds = deadline;
        let line = format!("[\"a\",\"@daily\",\"UTC\",false]\t[{stored},\"b\"]");
        assert_eq!(encode(std::slice::from_ref(&schedule)), Some(format!("{line}\n")));
        assert_eq!(decode(&line), Some(schedule));
    }
}

#[test]
fn a_schedule_that_could_never_send_is_refused() {
    let attributes =
        QueueAttributes::from(QueueSettings { max_message_bytes: 1_024, ..QueueSettings::default() });
    for (name, body, cause) in [
        ("first", "x", "clashes"),
        ("second", "", "is empty"),
        ("second", "\0", "SQS forbids"),
        ("second", &"${time}".repeat(50), "maxMessageBytes"),
        ("second", &"x".repeat(BODIES_BYTES_MAX), "together"),
    ] {
        let schedules = [Schedule::new("first", "@daily", "x"), Schedule::new(name, "@daily", body)];
        let errors = check(&schedules, &attributes);
        assert!(matches!(&errors[..], [it] if it.index == 1 && it.to_string().contains(cause)), "{errors:?}");
    }
}
