//! `cmq users`, and the users that a deletion names.

use anyhow::Result;
use clap::Args;
use cmq_admin::users::{Feeder, FeederKind, User, Users as UserList};

use super::Outcome;
use crate::client::{Client, Path, UnknownCall};
use crate::target::Target;
use crate::terminal::format::{age, cell};
use crate::terminal::{Terminal, note, table};

/// Users, and feeders, that a question names.
const NAMED_MAX: usize = 5;

#[derive(Args)]
pub(crate) struct Users {
    /// Name of the queue
    #[arg(required_unless_present = "topic")]
    queue: Option<String>,
    /// Show the publishers of this topic instead
    #[arg(long, conflicts_with = "queue")]
    topic: Option<String>,
}

impl Users {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let is_topic = self.topic.is_some();
        let mut name = self.topic.or(self.queue).unwrap_or_default();
        let (client, kind) = if is_topic {
            (target.connect_to_topic(&mut name).await?, "topics")
        } else {
            (target.connect_to_queue(&mut name).await?, "queues")
        };
        let list: UserList = client.get(&Path::new([kind, name.as_str(), "users"])).await?;
        let ago = |at_ms: Option<u64>| cell(at_ms.map(|at_ms| time_since(at_ms, list.now_ms)));
        let row = |user: &User| [user.identity.clone(), ago(user.last_send_ms), ago(user.last_receive_ms)];
        let mut lines = if list.users.is_empty() {
            vec![format!("No user of {name} is known.")]
        } else if is_topic {
            let rows = list.users.iter().map(|user| [user.identity.clone(), ago(user.last_send_ms)]);
            table(["IDENTITY", "LAST PUBLISH"], rows)
        } else {
            table(["IDENTITY", "LAST SEND", "LAST RECEIVE"], list.users.iter().map(row))
        };
        lines.extend((!list.feeders.is_empty()).then(String::new));
        lines.extend(list.feeders.iter().map(|feeder| format!("Fed by {}", describe(feeder))));
        terminal.show(&list, lines)?;
        if !list.stored {
            note("Until `cmq upgrade finish`, this broker knows only its own callers since its start.");
        }
        Ok(Outcome::success_if(!list.users.is_empty() || !list.feeders.is_empty()))
    }
}

/// Asks for consent to a deletion, and names first who would miss the queue or topic. `--yes` skips the question, but not the names.
///
/// `kind` is `queues` or `topics`.
pub(super) async fn confirm_deletion(
    client: &Client,
    [kind, name]: [&str; 2],
    consequence: String,
    terminal: &Terminal,
) -> Result<()> {
    let list = match client.get::<UserList>(&Path::new([kind, name, "users"])).await {
        // A broker of 0.5.0 keeps no users.
        Err(error) if error.is::<UnknownCall>() => UserList::default(),
        list => list?,
    };
    let user = |user: &User| {
        let latest_ms = user.last_send_ms.max(user.last_receive_ms).unwrap_or(list.now_ms);
        format!("{} ({})", user.identity, time_since(latest_ms, list.now_ms))
    };
    let sentences = [
        some_of(list.users.iter().map(user)).map(|names| format!("{name} was used by {names}. ")),
        some_of(list.feeders.iter().map(describe)).map(|names| format!("{name} is fed by {names}. ")),
    ];
    let sentences: String = sentences.into_iter().flatten().collect();
    if terminal.is_confirmed() && !sentences.is_empty() {
        note(sentences.trim_end());
    }
    terminal.confirm(format!("{sentences}{consequence}"))
}

fn time_since(at_ms: u64, now_ms: u64) -> String {
    format!("{} ago", age(now_ms.saturating_sub(at_ms)))
}

/// None: there are no names.
fn some_of(names: impl ExactSizeIterator<Item = String>) -> Option<String> {
    let all = names.len();
    let named = Vec::from_iter(names.take(NAMED_MAX)).join(", ");
    match all {
        0 => None,
        1..=NAMED_MAX => Some(named),
        _ => Some(format!("{named} and {} more, which `cmq users` lists", all - NAMED_MAX)),
    }
}

fn describe(Feeder { kind, name }: &Feeder) -> String {
    let (what, noun) = match kind {
        FeederKind::Subscription => ("", "subscription"),
        FeederKind::Schedule => ("", "schedule"),
        FeederKind::Source => ("", "source"),
        FeederKind::DeadLettersOfQueue => ("the dead letters of ", "queue"),
        FeederKind::DeadLettersOfSubscription => ("the dead letters of ", "subscription"),
    };
    match name {
        Some(name) => format!("{what}the {noun} {name}"),
        None => format!("{what}a {noun} of another team"),
    }
}
