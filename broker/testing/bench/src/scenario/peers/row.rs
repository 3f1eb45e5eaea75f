//! The closed-loop loads of a comparison.

use clap::ValueEnum;

use crate::contender::Load;
use crate::contender::deletes::Deletes;

/// A [`Load`], and who waits for its deletes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Row {
    /// Sends one message.
    Send,
    /// Sends, receives and deletes one message. Only RabbitMQ's clients do not wait for the delete.
    Cycle,
    /// A cycle in which no client waits for the delete.
    CycleUnawaited,
    /// A cycle in which every client waits until the delete is durable.
    CycleAwaited,
    /// Sends ten messages.
    Batches,
    /// Receives and deletes ten messages of a backlog.
    Drain,
}

impl Row {
    pub(super) const ALL: [Self; 6] =
        [Self::Send, Self::Cycle, Self::CycleUnawaited, Self::CycleAwaited, Self::Batches, Self::Drain];

    pub(super) fn load(self) -> Load {
        match self {
            Self::Send => Load::Send,
            Self::Cycle | Self::CycleUnawaited | Self::CycleAwaited => Load::Cycle,
            Self::Batches => Load::Batches,
            Self::Drain => Load::Drain,
        }
    }

    pub(super) fn deletes(self) -> Deletes {
        match self {
            Self::CycleUnawaited => Deletes::Unawaited,
            Self::CycleAwaited => Deletes::Awaited,
            Self::Send | Self::Cycle | Self::Batches | Self::Drain => Deletes::ByProtocol,
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self.deletes() {
            Deletes::ByProtocol => self.load().name(),
            Deletes::Unawaited => "cycle, delete not awaited",
            Deletes::Awaited => "cycle, delete awaited",
        }
    }

    /// What a reader must know to compare RabbitMQ's figure with the others.
    pub(super) fn caveat(self) -> Option<&'static str> {
        match self {
            Self::Cycle => {
                Some("In \"send, receive, delete\", only RabbitMQ's clients do not wait for the delete.")
            }
            Self::CycleAwaited => Some(
                "RabbitMQ does not confirm an ack, so \"delete awaited\" waits for the confirm of an empty message behind it \
                 in the queue's log. That is more work than the others do, so the figure is a lower bound for RabbitMQ.",
            ),
            Self::CycleUnawaited => Some(
                "In \"delete not awaited\", each client of CMQ and Redis deletes on a second connection. Redis could save \
                 syncs by pipelining on one.",
            ),
            Self::Send | Self::Batches | Self::Drain => None,
        }
    }
}

impl From<Load> for Row {
    fn from(load: Load) -> Self {
        match load {
            Load::Send => Self::Send,
            Load::Cycle => Self::Cycle,
            Load::Batches => Self::Batches,
            Load::Drain => Self::Drain,
        }
    }
}
