//! The commands of a log entry, as JSON: what each one is, and what it is about.

use cmq_engine::catalogue::{CatalogueCommand, TopicCommand};
use cmq_engine::command::Command;
use cmq_engine::take::Fate;
use cmq_replication::log::entry::Commands;
use serde_json::{Value, json};

pub(super) fn shown(commands: &Commands, operations: &[CatalogueCommand]) -> Vec<Value> {
    match commands {
        Commands::Shard(commands) => commands.iter().map(of_shard).collect(),
        Commands::Catalogue(commands) => commands.iter().chain(operations).map(of_catalogue).collect(),
    }
}

fn of_shard(command: &Command) -> Value {
    let about = |name: &str, messages: usize| json!({"command": name, "queueId": command.queue().map(|queue| queue.0), "messages": messages});
    match command {
        Command::Send { messages, .. } => about("send", messages.len()),
        Command::Receive { max, .. } => about("receive", usize::from(*max)),
        Command::Delete { deliveries, .. } => about("delete", deliveries.len()),
        Command::ChangeVisibility { deliveries, .. } => about("changeVisibility", deliveries.len()),
        Command::CompleteAndSend { .. } => about("deleteAndSend", 1),
        Command::Remove { .. } => about("remove", 1),
        Command::Return { .. } => about("return", 1),
        Command::Redrive { .. } => about("redrive", 1),
        Command::Take { fate, messages, .. } => about(name_of(*fate), messages.len()),
        Command::KeepTrash { seconds } => json!({"command": "keepTrash", "seconds": seconds}),
        Command::Expire => json!({"command": "expire"}),
        Command::Catalogue { revision, .. } => json!({"command": "followCatalogue", "revision": revision}),
        Command::Raise(version) => json!({"command": "raiseEngine", "version": version.number}),
    }
}

fn name_of(fate: Fate) -> &'static str {
    match fate {
        Fate::Discard => "discard",
        Fate::Erase => "erase",
        Fate::Move(_) => "move",
        Fate::Finish | Fate::FinishIfReady => "finishMove",
        Fate::MakeReady => "makeReady",
    }
}

fn of_catalogue(command: &CatalogueCommand) -> Value {
    let about = |command: &str, queue: &str| json!({"command": command, "queue": queue});
    match command {
        // Its handle key is a secret, and what is shown here gets into reports.
        CatalogueCommand::Found { members, .. } => json!({"command": "found", "members": members.len()}),
        CatalogueCommand::SetMembers { members } => {
            json!({"command": "setMembers", "members": members.len()})
        }
        CatalogueCommand::ReplaceVolume { node, .. } => json!({"command": "replaceVolume", "node": node}),
        CatalogueCommand::SetReplicationFactor(factor) => {
            json!({"command": "setReplicationFactor", "factor": factor})
        }
        CatalogueCommand::Grow(growth) => json!({"command": "addShards", "shards": growth.shards}),
        CatalogueCommand::Raise(version) => json!({"command": "raiseEngine", "version": version.number}),
        CatalogueCommand::Put { name, .. } => about("putQueue", name),
        CatalogueCommand::Patch { name, .. } => about("changeQueue", name),
        CatalogueCommand::Delete { name, .. } => about("deleteQueue", name),
        CatalogueCommand::DeleteClosed { name, .. } => about("deleteClosedQueue", name),
        CatalogueCommand::Withdraw { name, .. } => about("withdrawQueue", name),
        CatalogueCommand::Purge { name, .. } => about("purge", name),
        CatalogueCommand::Rewind { name, .. } => about("rewind", name),
        CatalogueCommand::Redrive { name, .. } => about("redrive", name),
        CatalogueCommand::StopRedrive { name, .. } => about("stopRedrive", name),
        CatalogueCommand::Topic(TopicCommand::Put(put)) => about("putHiddenQueue", &put.name),
        CatalogueCommand::Topic(TopicCommand::Delete { id, .. }) => {
            json!({"command": "deleteHiddenQueue", "queue": id.0})
        }
        CatalogueCommand::Topic(TopicCommand::Report(id, _)) => {
            json!({"command": "reportHealth", "queue": id.0})
        }
        CatalogueCommand::Topic(TopicCommand::RaiseArchiveFloor(id, floor_ms)) => {
            json!({"command": "raiseArchiveFloor", "queue": id.0, "floorMs": floor_ms})
        }
        CatalogueCommand::IfOwned { command, .. } => of_catalogue(command),
        CatalogueCommand::NoteUsers(uses) => json!({"command": "noteUsers", "users": uses.len()}),
        CatalogueCommand::Trash(_)
        | CatalogueCommand::KeepDeadCopies(_)
        | CatalogueCommand::EndDeadCopies(_) => {
            json!({"command": "operate", "operation": format!("{command:?}")})
        }
    }
}

#[cfg(test)]
mod tests {
    use cmq_engine::attributes::QueueId;
    use cmq_engine::message::QueueEpoch;

    use super::*;

    #[test]
    fn commands_have_fields_and_show_no_secret() {
        let found = CatalogueCommand::Found { cluster_id: 1, handle_key: [7; 32], members: Vec::new() };
        let purge = CatalogueCommand::Purge { name: "orders".into(), wait_ms: 0 };
        let owned = CatalogueCommand::IfOwned { owners: Vec::new(), note: None, command: purge.into() };
        assert_eq!(
            shown(&Commands::Catalogue(vec![found, owned]), &[]),
            [json!({"command": "found", "members": 0}), json!({"command": "purge", "queue": "orders"})]
        );
        let receive =
            Command::Receive { queue: QueueId(3), max: 10, max_bytes: 0, visibility_ms: None, attempt: None };
        assert_eq!(
            shown(&Commands::Shard(vec![receive]), &[]),
            [json!({"command": "receive", "queueId": 3, "messages": 10})]
        );
        let queue = QueueEpoch { queue: QueueId(3), epoch: 0 };
        let take = Command::Take { queue, fate: Fate::Discard, messages: Vec::new() };
        assert_eq!(
            shown(&Commands::Shard(vec![take, Command::KeepTrash { seconds: 60 }]), &[]),
            [
                json!({"command": "discard", "queueId": 3, "messages": 0}),
                json!({"command": "keepTrash", "seconds": 60})
            ]
        );
    }
}
