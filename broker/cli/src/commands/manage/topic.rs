//! `cmq topic`.

use anyhow::{Context, Result, ensure};
use clap::{Args, Subcommand};
use cmq_admin::byte_size;
use cmq_admin::topics::{Archive, FilterType, TopicRow, shortens_archive};
use cmq_admin::triage::{Deleted, NewTopic};
use http::Method;

use super::refuse_declared;
use crate::client::{Client, Path};
use crate::commands::Outcome;
use crate::commands::topics::archive_line;
use crate::commands::users::confirm_deletion;
use crate::target::Target;
use crate::terminal::Terminal;
use crate::terminal::format::count;
use crate::{subscription, trash, when};

#[derive(Subcommand)]
pub(crate) enum Topic {
    /// Create a topic, and show its ARN
    Create {
        /// Name of the topic; one that ends in .fifo makes a FIFO topic
        topic: String,
        /// Let CMQ subscriptions filter by routing key, instead of by tags
        #[arg(long)]
        routing_keys: bool,
        #[command(flatten)]
        archive: ArchiveOptions,
    },
    /// Add, change or remove the archive of a topic
    Change {
        /// Name of the topic
        topic: String,
        #[command(flatten)]
        archive: ArchiveOptions,
        /// Delete the archive with its messages, for good
        #[arg(long, conflicts_with_all = ["retention_seconds", "max_bytes"])]
        no_archive: bool,
    },
    /// Delete a topic with its subscriptions and its archive
    Delete {
        /// Name of the topic
        topic: String,
        /// Keep nothing in the trash under this name, also not from earlier deletions
        #[arg(long)]
        erase: bool,
    },
}

#[derive(Args)]
pub(crate) struct ArchiveOptions {
    /// Keep each published message for this long, such as 7d, so that subscriptions can replay it
    #[arg(long = "archive", value_name = "LENGTH", value_parser = when::parse_length)]
    retention_seconds: Option<u32>,
    /// Remove the oldest archived messages beyond this size, such as 10Gi; `none` lifts the limit
    #[arg(long = "archive-max-bytes", value_name = "SIZE", value_parser = parse_size)]
    max_bytes: Option<SizeLimit>,
}

#[derive(Clone, Copy)]
struct SizeLimit(Option<u64>);

fn parse_size(text: &str) -> Result<SizeLimit> {
    match text {
        "none" => Ok(SizeLimit(None)),
        _ => Ok(SizeLimit(Some(byte_size(text).context("expected a size such as 512Mi or 10Gi, or none")?))),
    }
}

impl ArchiveOptions {
    /// The archive with these options, and the other settings of `present`. None: no option is given.
    fn over(&self, present: Option<Archive>) -> Result<Option<Archive>> {
        if self.retention_seconds.is_none() && self.max_bytes.is_none() {
            return Ok(None);
        }
        let archive = present.or(self.retention_seconds.map(Archive::keeping));
        let archive = archive.context("--archive-max-bytes needs an archive; pass --archive too")?;
        Ok(Some(Archive {
            retention_seconds: self.retention_seconds.unwrap_or(archive.retention_seconds),
            max_bytes: self.max_bytes.map_or(archive.max_bytes, |limit| limit.0),
            ..archive
        }))
    }
}

impl Topic {
    pub(in crate::commands) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        match self {
            Self::Create { topic, routing_keys, archive } => {
                let filter_type = if routing_keys { FilterType::RoutingKey } else { FilterType::Tags };
                let new = NewTopic { filter_type, archive: archive.over(None)?, ..NewTopic::default() };
                let client = target.connect_to_create().await?;
                show(terminal, "Created", &client.put(&Path::new(["topics", &topic]), &new).await?)?;
            }
            Self::Change { mut topic, archive, no_archive } => {
                let (client, present) = connect(target, &mut topic).await?;
                let archive = archive.over(present.archive)?;
                ensure!(
                    no_archive || archive.is_some(),
                    "name a setting to change, such as --archive; --help lists them"
                );
                change(&client, &topic, &present, archive, terminal).await?;
            }
            Self::Delete { topic, erase } => delete(target, topic, erase, terminal).await?,
        }
        Ok(Outcome::Success)
    }
}

async fn connect(target: &Target, name: &mut String) -> Result<(Client, TopicRow)> {
    let client = target.connect_to_topic(name).await?;
    let present: TopicRow = client.get(&Path::new(["topics", name.as_str()])).await?;
    refuse_declared(name, present.declared_by.as_ref())?;
    Ok((client, present))
}

async fn change(
    client: &Client,
    name: &str,
    present: &TopicRow,
    archive: Option<Archive>,
    terminal: &Terminal,
) -> Result<()> {
    let archived = archived(present);
    let removes = archived > 0 && shortens_archive(present.archive, archive);
    if removes {
        let extent = if archive.is_some() { "what is beyond the new limits, among " } else { "" };
        terminal.confirm(format!(
            "This deletes {extent}{} of {name} on {}. It cannot be undone.",
            count(archived, "archived message"),
            client.broker().await?.name,
        ))?;
    }
    let path = Path::new(["topics", name, "archive"]).with("force", removes);
    let changed = match archive {
        Some(archive) => client.put(&path, &archive).await?,
        None => client.call(Method::DELETE, &path).await?,
    };
    show(terminal, "Changed", &changed)
}

async fn delete(target: &Target, mut name: String, erases: bool, terminal: &Terminal) -> Result<()> {
    let (client, present) = connect(target, &mut name).await?;
    let all = subscription::list(&client, Path::new(["topics", &name, "subscriptions"])).await?;
    let (messages, archived) = (all.iter().map(|one| one.backlog + one.parked).sum(), archived(&present));
    let archive_notice = match archived {
        0 => String::new(),
        _ => format!(" No undo brings back its {}.", count(archived, "archived message")),
    };
    let consequence = format!(
        "This deletes the topic {name} on {}, with {} and {}. Subscribed queues still get what waits for them. {}{archive_notice}",
        client.broker().await?.name,
        count(all.len() as u64, "subscription"),
        count(messages, "undelivered message"),
        trash::undo_notice(&client, messages, erases).await?,
    );
    confirm_deletion(&client, ["topics", name.as_str()], consequence, terminal).await?;
    // The broker keeps messages that were archived while the question named none.
    let consent = present.archive.map(|_| if archived > 0 { "delete" } else { "delete_if_empty" });
    let path = Path::new(["topics", &name]).with("force", !all.is_empty()).with_optional("archive", consent);
    let deleted: Deleted = client.call(Method::DELETE, &path).await?;
    if erases {
        let is_own = |item: &trash::Item| {
            item.namespace.is_none() || all.iter().any(|one| one.tenant == item.namespace)
        };
        trash::erase_named(&client, &name, |item| item.topic() == Some(&name), is_own).await?;
    }
    terminal.show(&deleted, [format!("Deleted {name}.")])
}

fn archived(topic: &TopicRow) -> u64 {
    topic.archived.map_or(0, |archived| archived.messages)
}

fn show(terminal: &Terminal, verb: &str, topic: &TopicRow) -> Result<()> {
    let lines = [format!("{verb} {}.", topic.name), format!("ARN: {}", topic.arn)];
    terminal.show(topic, lines.into_iter().chain(archive_line(topic)))
}
