//! `cmq import`. It only reads the source, and prints nothing until it has read everything.

mod dropped;
mod earlier;
mod manifests;
mod names;
mod source;

use std::path::PathBuf;

use anyhow::{Context, Result, bail};
use clap::Args;
use cmq_base::text::escape;
use http::Uri;
use serde_json::Value;

use super::Outcome;
use crate::aws::sns::Sns;
use crate::aws::sqs::Sqs;
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, json_line, note};
use crate::transport::parse_url;
use crate::{aws, input};
use manifests::Manifests;
use names::Names;
use source::Source;

const RENAMED: &str = "an earlier cmq gave other names to the objects with `--`. If you applied such an import, pass it with --keep-names.";
const DEFAULT_BROKER: &str = "main";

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
    /// Print the manifests even if the key may not read some objects
    #[arg(long)]
    partial: bool,
    #[command(flatten)]
    aws: aws::Options,
}

impl Import {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let place = &target.kubernetes;
        let names = match &self.keep_names {
            Some(file) => earlier::names(&input::text(file)?, place.namespace.as_deref())
                .with_context(|| format!("cannot keep the names of {}", input::name(file)))?,
            None => Names::default(),
        };
        let broker = place.broker.as_deref().unwrap_or(DEFAULT_BROKER);
        let (source, mut manifests) =
            (Source::new(&self.prefix), Manifests::new(place.namespace.clone(), broker, names));
        manifests.add_queues(source.queues(&Sqs::new(self.from.clone(), &self.aws)?).await?)?;
        if !self.no_topics {
            let added = self.add_topics(&source, &mut manifests).await;
            added
                .context("cannot import topics (--sns names another endpoint, and --no-topics skips them)")?;
        }
        let (objects, warnings) = manifests.finish();
        let warnings = source.take_warnings().into_iter().chain(warnings);
        let mut remarks = Vec::from_iter(warnings.map(|warning| format!("warning: {warning}")));
        // A pipe into `apply --prune` would remove what was skipped.
        if source.lacks_rights() && !self.partial {
            remarks.iter().for_each(note);
            bail!(
                "the key may not read all objects; pass --partial to import the others, and apply them without --prune"
            );
        }
        let is_renamed = |object: &Value| object["metadata"]["name"].as_str().is_some_and(names::is_hashed);
        if self.keep_names.is_none() && objects.iter().any(is_renamed) {
            remarks.push(format!("note: {RENAMED}"));
        }
        let mut lines = Vec::from_iter(remarks.iter().map(|remark| format!("# {remark}")));
        for object in &objects {
            lines.push("---".into());
            lines.extend(document(object)?.lines().map(String::from));
        }
        terminal.show_all(&objects, lines)?;
        remarks.iter().for_each(note);
        note(format_args!("Imported {}. Tags are not imported.", count(objects.len() as u64, "object")));
        Ok(Outcome::success_if(!objects.is_empty() && !source.lacks_rights()))
    }

    async fn add_topics(&self, source: &Source<'_>, manifests: &mut Manifests) -> Result<()> {
        let url = match &self.sns {
            Some(url) => url.clone(),
            None => self.from.to_string().replacen("://sqs.", "://sns.", 1).parse()?,
        };
        let sns = Sns::new(url, &self.aws)?;
        for (name, topic) in source.topics(&sns).await? {
            manifests.add_topic(&name, &topic).with_context(|| format!("topic {name}"))?;
        }
        Ok(())
    }
}

/// An object as YAML. If escaping for the terminal would change one of its values, it is written as JSON, which is YAML too.
fn document(object: &Value) -> Result<String> {
    let yaml = serde_saphyr::to_string(object)?;
    if yaml.lines().all(|line| escape(line) == line) { Ok(yaml) } else { json_line(object) }
}
