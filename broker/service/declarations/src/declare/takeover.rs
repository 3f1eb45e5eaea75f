//! Which queue that exists an object of a cluster gets, and what that queue would lose by a definition.

use cmq_admin::names::{Naming, qualify};
use cmq_engine::attributes::QueueKind;
use cmq_engine::catalogue::{Declarer, QueueEntry};
use cmq_model::QueueDefinition;
use cmq_model::protection::{Protection, losses};

use super::Takeover;

/// An object that wants a queue.
#[derive(Clone, Copy, Debug)]
pub struct Claim<'a> {
    /// Its namespace.
    pub namespace: &'a str,
    /// The object, if the UID of its namespace is known.
    pub declarer: Option<&'a Declarer>,
    /// Whether it asks for a queue that nobody declares, which is consent to every loss.
    pub adopt: bool,
}

impl Claim<'_> {
    /// What the object may take, if the `old` queue has the name that it wants. It gets those of its own namespace unasked.
    ///
    /// # Errors
    /// What the `new` definition lacks to keep the messages of a queue that a program has created.
    pub fn takeover(
        self,
        naming: Naming,
        old: Option<&QueueEntry>,
        new: &QueueDefinition,
    ) -> Result<Takeover, String> {
        match old.filter(|old| old.tenant() == Some(self.namespace)) {
            _ if self.adopt => Ok(Takeover::Undeclared),
            Some(old) if old.labels.creator().is_some() => match losses_of(old, new).first() {
                Some(lost) => Err(remedy(*lost, old)),
                None => Ok(Takeover::Undeclared),
            },
            // The operator asks for consent to these losses.
            Some(old) if takes_back(naming, old, self.declarer) => Ok(Takeover::Undeclared),
            _ => Ok(Takeover::Nothing),
        }
    }
}

/// Whether an object gets a queue unasked that a namespace of its name has left.
fn takes_back(naming: Naming, old: &QueueEntry, new: Option<&Declarer>) -> bool {
    // With names of its own, a team must be able to free the quota that its retained queue takes, by any object.
    let has_own_names = naming == Naming::PerNamespace;
    match (old.labels.declarer(), new) {
        (Some(old), Some(new)) => {
            old.namespace_uid == new.namespace_uid && (has_own_names || old.name == new.name)
        }
        _ => has_own_names,
    }
}

/// The protections that a queue loses by a definition.
pub(crate) fn losses_of(queue: &QueueEntry, new: &QueueDefinition) -> Vec<Protection> {
    let old = QueueDefinition {
        deletion_policy: queue.owner.as_ref().map(|owner| owner.deletion).unwrap_or_default(),
        settings: queue.attributes.settings,
        // Any target protects, so its name does not matter.
        dead_letter: queue.attributes.dead_letter.map(|policy| policy.rule.with_target("")),
        ..QueueDefinition::default()
    };
    losses(&old, new)
}

fn remedy(lost: Protection, old: &QueueEntry) -> String {
    let (field, settings) = (lost.field(), &old.attributes.settings);
    match lost {
        Protection::Retention => format!("at least {field}: {}", settings.retention_seconds),
        Protection::Rewind => format!("at least {field}: {}", settings.rewind_seconds),
        Protection::DeadLetter => format!("a spec with {field}"),
        Protection::Retain => format!("{field}: Retain"),
    }
}

/// Whether a queue differs from what the object wants in something that cannot be changed. Then that object never declared it.
pub fn is_of_former_object(queue: &QueueEntry, item: &cmq_admin::Withdrawal) -> bool {
    let scope = match queue.attributes.kind {
        QueueKind::Standard => None,
        QueueKind::Fifo { deduplication } => Some(deduplication),
    };
    let is_its_name = |name: &str| *name == *queue.name || qualify(&item.namespace, name) == *queue.name;
    item.queue_name.as_ref().is_some_and(|name| !is_its_name(name) || item.deduplication_scope != scope)
}
