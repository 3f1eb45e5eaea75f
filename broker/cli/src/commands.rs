//! The commands. Each has its arguments and a `run`.

mod apply;
mod backup;
mod blocked;
mod can_i;
mod console;
mod consumers;
mod dead_letters;
mod edit;
mod erase;
mod export;
mod history;
mod import;
mod load;
mod manage;
mod members;
mod move_messages;
mod peek;
mod queues;
mod ready;
mod receive;
mod redrive;
mod remove;
mod replay;
#[cfg(unix)]
mod restore;
mod rewind;
mod schedules;
mod search;
mod send;
mod status;
mod test_filter;
mod topics;
mod trace;
mod trash;
mod undo;
mod upgrade;
mod usage;
mod users;
#[cfg(unix)]
mod work;

use anyhow::Result;
use clap::{CommandFactory, Subcommand};
use clap_complete::Shell;

use crate::target::Target;
use crate::terminal::{self, Terminal};

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Show the health of the cluster and its members, and what needs attention
    Status(status::Status),
    /// List queues with their backlog, or show the state and settings of one
    Queues(queues::Queues),
    /// List topics with the state of each subscription
    Topics(topics::Topics),
    /// List schedules with their last and next tick
    Schedules(schedules::Schedules),
    /// Show the backlog and traffic of the last hour or day, with expiries, dead letters and purges
    History(history::History),
    /// Show the queues, topics, bytes and traffic of each team, with its quota
    Usage(usage::Usage),
    /// Send messages to a queue
    Send(send::SendMessages),
    /// Publish a message to a topic
    Publish(send::Publish),
    /// Receive messages as a consumer does
    Receive(receive::Receive),
    /// Run a Lambda handler or a web application for each message of a queue
    #[cfg(unix)]
    Work(work::Work),
    /// Read and search the messages of a queue or an archive, or the parked ones of a subscription, without receiving them
    Peek(peek::Peek),
    /// Search the messages of all queues for a text, without receiving them
    Search(search::Search),
    /// Show where a message is, and what happened to it
    Trace(trace::Trace),
    /// Show who receives from a queue, and which messages they hold
    Consumers(consumers::Consumers),
    /// Show who has used a queue or topic in the last 90 days, and what feeds the queue
    Users(users::Users),
    /// Show the blocked groups of a FIFO queue, each with the message that blocks it
    Blocked(blocked::Blocked),
    /// Check which subscriptions would get a message, and why not; publishes nothing
    TestFilter(test_filter::TestFilter),
    /// Count the messages of a dead-letter queue by source and cause
    DeadLetters(dead_letters::DeadLetters),
    /// Send dead letters or parked messages back to their source
    Redrive(redrive::Redrive),
    /// Replace a message with an edited one; a dead letter goes back to its source
    Edit(edit::Edit),
    /// Save messages as JSON Lines, without receiving them
    Export(export::Export),
    /// Send the messages of an export or an SQS dump to a queue, with their attributes and groups
    Load(load::Load),
    /// Make delayed or in-flight messages ready now
    Ready(ready::Ready),
    /// Delete one message, or a selection
    Delete(remove::Delete),
    /// Remove the selected messages for good from every place, also from archives, the rewind history and the trash
    Erase(erase::Erase),
    /// Delete all messages of a queue, or the parked ones of a subscription
    Purge(remove::Purge),
    /// List the purged, deleted and expired messages that can come back, or erase them
    Trash(trash::Trash),
    /// Bring back what a queue or subscription has lost by a purge, a deletion or expiry
    Undo(undo::Undo),
    /// Deliver deleted messages again, if the queue has rewindSeconds
    Rewind(rewind::Rewind),
    /// Deliver the archived messages of a topic again, to one subscription
    Replay(replay::Replay),
    /// Create and update queues, topics and subscriptions from manifests
    Apply(apply::Apply),
    /// Create, change or delete a queue that no manifest declares
    #[command(subcommand)]
    Queue(manage::queue::Queue),
    /// Create, change or delete a topic that no manifest declares
    #[command(subcommand)]
    Topic(manage::topic::Topic),
    /// Create, pause, resume or delete a subscription that no manifest declares
    #[command(subcommand)]
    Subscription(manage::subscription::Subscription),
    /// Check whether an identity has a right on a queue or topic
    CanI(can_i::CanI),
    /// Print the link to the web console; in Kubernetes, also forward its port
    Console(console::Console),
    /// Save all queues and messages to a file
    Backup(backup::Backup),
    /// Send the messages that one queue has in a backup to a running broker
    #[cfg(unix)]
    Restore(restore::Restore),
    /// List the members of a cluster, or add, replace and remove them
    Members(members::Members),
    /// Manage an upgrade
    #[command(subcommand)]
    Upgrade(upgrade::Upgrade),
    /// Print the queues, topics and subscriptions of an SQS and SNS endpoint as manifests
    Import(import::Import),
    /// Move the messages of an SQS queue into a queue of this broker, or the other way
    Move(move_messages::Move),
    /// Print the completion script for a shell
    Completions {
        /// Print the script for this shell
        shell: Shell,
    },
}

/// How a command ended that met no error.
pub(crate) enum Outcome {
    Success,
    /// The answer is no, or work remains.
    Negative,
}

impl Outcome {
    fn success_if(condition: bool) -> Self {
        if condition { Self::Success } else { Self::Negative }
    }
}

impl Command {
    pub(crate) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        match self {
            Self::Status(command) => command.run(target, terminal).await,
            Self::Queues(command) => command.run(target, terminal).await,
            Self::Topics(command) => command.run(target, terminal).await,
            Self::Schedules(command) => command.run(target, terminal).await,
            Self::History(command) => command.run(target, terminal).await,
            Self::Usage(command) => command.run(target, terminal).await,
            Self::Send(command) => command.run(target, terminal).await,
            Self::Publish(command) => command.run(target, terminal).await,
            Self::Receive(command) => command.run(target, terminal).await,
            #[cfg(unix)]
            Self::Work(command) => command.run(terminal).await,
            Self::Peek(command) => command.run(target, terminal).await,
            Self::Search(command) => command.run(target, terminal).await,
            Self::Trace(command) => command.run(target, terminal).await,
            Self::Consumers(command) => command.run(target, terminal).await,
            Self::Users(command) => command.run(target, terminal).await,
            Self::Blocked(command) => command.run(target, terminal).await,
            Self::TestFilter(command) => command.run(target, terminal).await,
            Self::DeadLetters(command) => command.run(target, terminal).await,
            Self::Redrive(command) => command.run(target, terminal).await,
            Self::Edit(command) => command.run(target, terminal).await,
            Self::Export(command) => command.run(target, terminal).await,
            Self::Load(command) => command.run(target, terminal).await,
            Self::Ready(command) => command.run(target, terminal).await,
            Self::Delete(command) => command.run(target, terminal).await,
            Self::Erase(command) => command.run(target, terminal).await,
            Self::Purge(command) => command.run(target, terminal).await,
            Self::Trash(command) => command.run(target, terminal).await,
            Self::Undo(command) => command.run(target, terminal).await,
            Self::Rewind(command) => command.run(target, terminal).await,
            Self::Replay(command) => command.run(target, terminal).await,
            Self::Apply(command) => command.run(target, terminal).await,
            Self::Queue(command) => command.run(target, terminal).await,
            Self::Topic(command) => command.run(target, terminal).await,
            Self::Subscription(command) => command.run(target, terminal).await,
            Self::CanI(command) => command.run(target, terminal).await,
            Self::Console(command) => command.run(target, terminal).await,
            Self::Backup(command) => command.run(target, terminal).await,
            #[cfg(unix)]
            Self::Restore(command) => command.run(target, terminal).await,
            Self::Members(command) => command.run(target, terminal).await,
            Self::Upgrade(command) => command.run(target, terminal).await,
            Self::Import(command) => command.run(target, terminal).await,
            Self::Move(command) => command.run(target, terminal).await,
            Self::Completions { shell } => completions(shell),
        }
    }
}

fn completions(shell: Shell) -> Result<Outcome> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut crate::Cli::command(), "cmq", &mut script);
    terminal::write(&script)?;
    Ok(Outcome::Success)
}
