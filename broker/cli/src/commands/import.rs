//! `cmq import`. It only reads the source, and prints or writes nothing until it has read everything.

mod dropped;
mod earlier;
mod homes;
mod manifests;
mod map;
mod names;
mod output;
mod policy;
mod source;
mod teams;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, bail, ensure};
use clap::Args;
use cmq_model::names::is_namespace;
use http::Uri;

use super::Outcome;
use crate::aws::sns::Sns;
use crate::aws::sqs::Sqs;
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, note};
use crate::transport::parse_url;
use crate::{aws, input};
use manifests::Manifests;
use map::Map;
use names::Names;
use source::{Account, Source};
use teams::Teams;

const DEFAULT_BROKER: &str = "main";
const NAMING: &str = "Names and ARNs stay the same only on a Broker with naming: Shared, and your accountId and region. \
    With PerNamespace, other teams must use NAMESPACE__NAME.";

#[derive(Args)]
#[command(after_help = format!("--broker and --namespace are written into the manifests.\n\n{}", aws::HELP))]
pub(crate) struct Import {
    /// Read the queues from this SQS endpoint
    #[arg(long, value_name = "URL", value_parser = parse_url)]
    from: Uri,
    /// Read the topics from this SNS endpoint [default: as --from, with a host sqs.* changed to sns.*]
    #[arg(long, value_name = "URL", value_parser = parse_url)]
    sns: Option<Uri>,
    /// Import only queues, for a source without SNS
    #[arg(long, conflicts_with = "sns")]
    no_topics: bool,
    /// Import only queues and topics whose names begin with this text
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    prefix: String,
    /// Keep the object names of these manifests, which you have already applied
    #[arg(long, value_name = "FILE")]
    keep_names: Option<PathBuf>,
    /// Divide the account among namespaces by the rules in this file
    #[arg(long, value_name = "FILE", requires = "to", conflicts_with_all = ["prefix", "keep_names"])]
    map: Option<PathBuf>,
    /// With --map, write NAMESPACE.yaml for each namespace into this directory
    #[arg(long, value_name = "DIR", requires = "map")]
    to: Option<PathBuf>,
    /// Go on even if the key may not read some objects, or no rule of the map matches them
    #[arg(long)]
    partial: bool,
    #[command(flatten)]
    aws: aws::Options,
}

impl Import {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        match (&self.map, &self.to) {
            (Some(map), Some(directory)) => self.write_teams(map, directory, target, terminal).await,
            _ => self.print(target, terminal).await,
        }
    }

    async fn print(&self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let place = &target.kubernetes;
        let names = match &self.keep_names {
            Some(file) => earlier::names(&input::text(file)?, place.namespace.as_deref())
                .with_context(|| format!("cannot keep the names of {}", input::name(file)))?,
            None => Names::default(),
        };
        let account = self.read(Source::with_prefix(&self.prefix)).await?;
        let broker = place.broker.as_deref().unwrap_or(DEFAULT_BROKER);
        let mut manifests = Manifests::new(place.namespace.clone(), broker, names);
        account.skipped.iter().for_each(|skipped| manifests.warn(skipped.warning.clone()));
        manifests.add_queues(account.queues.iter())?;
        for (name, topic) in &account.topics {
            let is_added =
                manifests.add_topic(name, &topic.attributes).with_context(|| format!("topic {name}"))?;
            for (subscription, attributes) in &topic.subscriptions {
                let added = if is_added {
                    manifests.add_subscription(name, None, topic, subscription, attributes)
                } else {
                    Err(anyhow!("its topic is not imported"))
                };
                if let Err(reason) = added {
                    manifests.warn(format!("{} is skipped: {reason:#}", source::label(name, subscription)));
                }
            }
        }
        let (objects, warnings) = manifests.finish();
        terminal.show_all(&objects, output::lines(&warnings, &objects)?)?;
        warnings.iter().for_each(|warning| note(format_args!("warning: {warning}")));
        note(format_args!(
            "Imported {}. Only --map imports tags and grants.",
            count(objects.len() as u64, "object")
        ));
        Ok(Outcome::success_if(!objects.is_empty() && !account.lacks_rights))
    }

    async fn write_teams(
        &self,
        map: &Path,
        directory: &Path,
        target: &Target,
        terminal: &Terminal,
    ) -> Result<Outcome> {
        let (place, file) = (&target.kubernetes, input::name(map));
        let map = Map::parse(&file, &input::text(map)?)?;
        ensure!(place.namespace.is_none(), "{file} names the namespaces, so leave out --namespace");
        // Without its namespace, each team would refer to another Broker, and no topic would reach another team's queue.
        let is_qualified = |broker: &&str| {
            broker
                .split_once('/')
                .is_some_and(|(namespace, name)| is_namespace(namespace) && is_namespace(name))
        };
        let broker = place.broker.as_deref().filter(is_qualified);
        let broker = broker.context("name the Broker that the teams share with --broker NAMESPACE/NAME")?;
        let account = self.read(Source::with_tags()).await?;
        let teams = Teams::new(&map, &account, broker)?;
        teams.unplaced.iter().for_each(|object| note(format_args!("warning: no rule matches {object}")));
        ensure!(
            teams.unplaced.is_empty() || self.partial,
            "{file} has no rule for {}; add rules, or pass --partial to import the others",
            count(teams.unplaced.len() as u64, "object")
        );
        ensure!(!teams.manifests.is_empty(), "found nothing to import; check --from, the key and {file}");
        let is_partial = account.lacks_rights || !teams.unplaced.is_empty();
        output::write(teams, directory, is_partial, terminal)?;
        note(NAMING);
        Ok(Outcome::success_if(!is_partial))
    }

    async fn read(&self, source: Source<'_>) -> Result<Account> {
        let sqs = Sqs::new(self.from.clone(), &self.aws)?;
        let url = match &self.sns {
            Some(url) => url.clone(),
            None => self.from.to_string().replacen("://sqs.", "://sns.", 1).parse()?,
        };
        let sns = (!self.no_topics).then(|| Sns::new(url, &self.aws)).transpose()?;
        let account = source.read(&sqs, sns.as_ref()).await?;
        // A pipe into `apply --prune` would remove what was skipped.
        if account.lacks_rights && !self.partial {
            account.skipped.iter().for_each(|skipped| note(format_args!("warning: {}", skipped.warning)));
            bail!(
                "the key may not read all objects; pass --partial to import the others, and apply them without --prune"
            );
        }
        Ok(account)
    }
}
