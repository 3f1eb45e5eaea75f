//! Which queues or topics a list shows.

use cmq_admin::names;
use cmq_engine::catalogue::Labels;

use super::{Action, Code, Error, Parameters, fields};
use crate::{cmq, tags};

/// Conditions that must all hold. One with several values holds for any of them, and one without values always.
#[derive(Debug, Default)]
pub(super) struct Selection<'a> {
    names: Vec<&'a str>,
    parts: Vec<Vec<&'a str>>,
    /// The key of a tag that must be there, and its values.
    tags: Vec<(&'a str, Vec<&'a str>)>,
}

impl<'a> Selection<'a> {
    pub(super) fn read(action: &Action, fields: &'a Parameters<'_>) -> Result<Self, Error> {
        let (field, parameter) = match action.base {
            cmq::Action::ListQueue => ("QueueName", "queueName"),
            _ => ("TopicName", "topicName"),
        };
        let (mut selection, name) = (Self::default(), Vec::from_iter(fields.text(parameter)?));
        if action.is_legacy() {
            selection.names = name;
            selection.tags.extend(fields.text("TagKey")?.map(|key| (key, Vec::new())));
        } else {
            selection.names = fields::texts(fields, &format!("{field}List"))?;
            selection.parts.push(name);
        }
        for filter in fields::elements(fields, "Filters") {
            let name = fields.required_text(&format!("{filter}.Name"))?;
            let values = fields::texts(fields, &format!("{filter}.Values"))?;
            match name.strip_prefix("tag:") {
                Some(key) => selection.tags.push((key, values)),
                None if name == field => selection.parts.push(values),
                // A script that deletes what it lists must not get everything.
                None => {
                    return Err(Code::InvalidParameterValue
                        .error(format!("the Name of a filter must be tag:KEY or {field}")));
                }
            }
        }
        Ok(selection)
    }

    /// A stored name counts only with a namespace: without one, the caller may mean another object by it.
    pub(super) fn has_name(&self, local: &str, stored: &str) -> bool {
        holds(&self.names, |name| name == local || name == stored && names::split(stored).is_some())
            && self.parts.iter().all(|parts| holds(parts, |part| local.contains(part)))
    }

    pub(super) fn needs_tags(&self) -> bool {
        !self.tags.is_empty()
    }

    pub(super) fn has_tags(&self, labels: &Labels) -> bool {
        self.tags.iter().all(|(wanted, values)| {
            tags::of(labels).any(|(key, value)| key == *wanted && holds(values, |wanted| wanted == value))
        })
    }
}

fn holds(values: &[&str], fits: impl Fn(&str) -> bool) -> bool {
    values.is_empty() || values.iter().copied().any(fits)
}
