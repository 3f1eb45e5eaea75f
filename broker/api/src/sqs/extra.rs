//! Message attributes that are for the broker: they ask for more than the parameters of SQS can. Receivers do not see them.

use std::fmt::Display;
use std::time::Duration;

use cmq_engine::attributes::QueueKind;
use cmq_engine::head::{Attribute, AttributeValue};
use cmq_engine::limits::PRIORITY_MAX;

use super::error::Error;

const DELAY: &str = "cmq.delaySeconds";
const PRIORITY: &str = "cmq.priority";

/// What a sender asks for by attributes.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Extra {
    /// In place of `DelaySeconds`, and without its limit.
    pub(super) delay: Option<Duration>,
    /// Higher ones are received first.
    pub(super) priority: u8,
}

impl Extra {
    /// Takes them out of the attributes of a message.
    ///
    /// # Errors
    /// A value that is no number in the range, or that a FIFO queue or a message of a group does not take.
    pub(super) fn take(
        attributes: &mut Vec<Attribute>,
        kind: QueueKind,
        group: Option<&str>,
    ) -> Result<Self, Error> {
        let is_fifo = kind != QueueKind::Standard;
        let delay = take_number(attributes, DELAY, is_fifo, u32::MAX, "a whole number of seconds")?;
        let whole = format_args!("a whole number from 0 to {PRIORITY_MAX}");
        let priority = take_number(attributes, PRIORITY, is_fifo, PRIORITY_MAX.into(), whole)?;
        if let Some(priority) = priority
            && group.is_some()
        {
            return Err(Error::invalid(
                priority,
                PRIORITY,
                "A message has either a priority or a MessageGroupId.",
            ));
        }
        Ok(Self {
            delay: delay.map(|seconds| Duration::from_secs(seconds.into())),
            priority: priority.unwrap_or(0) as u8,
        })
    }
}

/// Takes an attribute that receivers do not see out of those of a message.
pub(super) fn take(attributes: &mut Vec<Attribute>, name: &str) -> Option<Attribute> {
    let at = attributes.iter().position(|attribute| &*attribute.name == name)?;
    Some(attributes.remove(at))
}

fn take_number(
    attributes: &mut Vec<Attribute>,
    name: &str,
    is_fifo: bool,
    max: u32,
    allowed: impl Display,
) -> Result<Option<u32>, Error> {
    let Some(Attribute { data_type, value, .. }) = take(attributes, name) else { return Ok(None) };
    let AttributeValue::Text(text) = value else {
        return Err(Error::invalid("of type Binary", name, format!("It must be {allowed}, of type Number.")));
    };
    if is_fifo {
        return Err(Error::invalid(text, name, "A FIFO queue delivers each message group in its order."));
    }
    let number = text.parse().ok().filter(|number| *number <= max && data_type.starts_with("Number"));
    let reason = || format!("It must be {allowed}, of type Number.");
    number.map(Some).ok_or_else(|| Error::invalid(&text, name, reason()))
}
