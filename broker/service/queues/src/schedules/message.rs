//! The message of a tick.

use cmq_cluster::types::Outgoing;
use cmq_engine::attributes::{QueueAttributes, QueueKind};
use cmq_engine::head::{Attribute, AttributeValue, MessageHead};
use cmq_model::schedule::Schedule;

use super::rfc3339;

pub(super) fn message(schedule: &Schedule, queue: &QueueAttributes, time_ms: u64) -> Outgoing {
    let (name, time) = (&*schedule.name, rfc3339(time_ms));
    let attribute = |name: &str, text: &str| Attribute {
        name: name.into(),
        data_type: "String".into(),
        value: AttributeValue::Text(text.into()),
    };
    let is_fifo = queue.kind != QueueKind::Standard;
    let head = MessageHead {
        attributes: vec![attribute("cmq.schedule", name), attribute("cmq.scheduledTime", &time)],
        group: is_fifo.then(|| name.into()),
        deduplication_id: is_fifo.then(|| format!("{name}@{time}").into()),
        ..MessageHead::default()
    };
    Outgoing { head: Some(head.into()), ..Outgoing::text(schedule.body.replace("${time}", &time)) }
}
