//! What a log entry asks of the trash.
//!
//! [`CatalogueCommand`] is released and gets no new member. So a command for the trash travels as a patch of [`TRASH`], which is the name of
//! no queue, and its arguments are the typed labels of that patch. This file alone writes and reads them.

use crate::attributes::{AttributesPatch, QueueId};
use crate::catalogue::CatalogueCommand;
use crate::catalogue::keys::{
    TRASH_ERASE, TRASH_EVICT, TRASH_EXPIRE, TRASH_RESTORE, TRASH_RETURN, TRASH_SWITCH,
};

const TRASH: &str = "trash:";

/// One operation on the trash. `id` is that of a [`TrashEntry`](super::TrashEntry). Engine versions before 4 refuse each as `Missing`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TrashCommand {
    /// Says whether purges and deletions make entries from now on. At first they do not.
    Switch(bool),
    /// Makes a deleted queue exist again, with its id and its messages. Nobody declares it.
    Restore {
        /// The entry.
        id: u64,
        /// A name that is free.
        name: Box<str>,
    },
    /// Puts the messages of an entry behind those of a queue or subscription of the same tenant. A purge of that queue ends it.
    Return {
        /// The entry.
        id: u64,
        /// Where to. While the queue of the entry exists, it must be that one.
        target: QueueId,
    },
    /// Drops an entry with its messages.
    Erase {
        /// The entry.
        id: u64,
    },
    /// Drops an entry whose time is over, unless its messages are returning.
    Expire {
        /// The entry.
        id: u64,
    },
    /// Drops an entry to make room, unless its messages are returning, and counts them.
    Evict {
        /// The entry.
        id: u64,
        /// How many messages the sender found in it.
        messages: u64,
    },
}

impl From<TrashCommand> for CatalogueCommand {
    fn from(command: TrashCommand) -> Self {
        let (key, text) = match command {
            TrashCommand::Switch(is_on) => (TRASH_SWITCH, is_on.to_string()),
            TrashCommand::Restore { id, name } => (TRASH_RESTORE, format!("{id} {name}")),
            TrashCommand::Return { id, target } => (TRASH_RETURN, format!("{id} {}", target.0)),
            TrashCommand::Erase { id } => (TRASH_ERASE, id.to_string()),
            TrashCommand::Expire { id } => (TRASH_EXPIRE, id.to_string()),
            TrashCommand::Evict { id, messages } => (TRASH_EVICT, format!("{id} {messages}")),
        };
        let (patch, labels) = (AttributesPatch::default(), vec![(key.into(), Some(text.into()))]);
        Self::Patch { name: TRASH.into(), patch, labels, sources_max: 0, revision: None }
    }
}

impl CatalogueCommand {
    /// What it asks of the trash; None: it is about something else.
    pub fn for_trash(&self) -> Option<TrashCommand> {
        let Self::Patch { name, labels, .. } = self else { return None };
        let (TRASH, [(key, Some(text))]) = (&**name, &labels[..]) else { return None };
        let (first, rest) = text.split_once(' ').unwrap_or((text, ""));
        let id = first.parse().ok();
        Some(match &**key {
            TRASH_SWITCH => TrashCommand::Switch(text.parse().ok()?),
            TRASH_RESTORE => TrashCommand::Restore { id: id?, name: rest.into() },
            TRASH_RETURN => TrashCommand::Return { id: id?, target: QueueId(rest.parse().ok()?) },
            TRASH_ERASE => TrashCommand::Erase { id: id? },
            TRASH_EXPIRE => TrashCommand::Expire { id: id? },
            TRASH_EVICT => TrashCommand::Evict { id: id?, messages: rest.parse().ok()? },
            _ => return None,
        })
    }
}
