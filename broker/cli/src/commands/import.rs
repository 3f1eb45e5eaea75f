//! `cmq import`. It only reads the source, and prints nothing until it has read everything.

mod manifests;
mod names;

use anyhow::{Context, Result};
use clap::Args;
use cmq_base::text::escape;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::Uri;
use serde_json::Value;

use super::Outcome;
use crate::aws::sns::Sns;
use crate::aws::sqs::Sqs;
use crate::aws::{self, resource_name};
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, json_line, note, progress};
use crate::transport::parse_url;
use manifests::Manifests;

const CONCURRENCY: usize = 4;
const DEFAULT_BROKER: &str = "main";

#[derive(Args)]
#[command(after_help = format!("--broker and --namespace are written into the manifests.\n\n{}", aws::HELP))]
pub(crate) struct Import {
    /// URL of the SQS endpoint
    #[arg(long, value_name = "URL", value_parser = parse_url)]
    from: Uri,
    /// URL of the SNS endpoint [default: as --from, with a host sqs.* changed to sns.*]
    #[arg(long, value_name = "URL", value_parser = parse_url)]
    sns: Option<Uri>,
    /// Import only queues, for a source without SNS
    #[arg(long, conflicts_with = "sns")]
    no_topics: bool,
    /// Only queues and topics whose names begin with this text
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    prefix: String,
    #[command(flatten)]
    aws: aws::Options,
}

impl Import {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let place = &target.kubernetes;
        let mut manifests =
            Manifests::new(place.namespace.clone(), place.broker.as_deref().unwrap_or(DEFAULT_BROKER));
        let sqs = Sqs::new(self.from.clone(), &self.aws)?;
        let queues =
            self.describe("queues", sqs.queue_urls().await?, async |url| sqs.attributes(url).await).await?;
        manifests.add_queues(&queues)?;
        if !self.no_topics {
            let added = self.add_topics(&mut manifests).await;
            added
                .context("cannot import topics (--sns names another endpoint, and --no-topics skips them)")?;
        }
        let (objects, warnings) = manifests.finish();
        let mut lines = Vec::from_iter(warnings.iter().map(|warning| format!("# warning: {warning}")));
        for object in &objects {
            lines.push("---".into());
            lines.extend(document(object)?.lines().map(String::from));
        }
        terminal.show_all(&objects, lines)?;
        warnings.iter().for_each(|warning| note(format_args!("warning: {warning}")));
        note(format_args!("Imported {}.", count(objects.len() as u64, "object")));
        Ok(Outcome::success_if(!objects.is_empty()))
    }

    async fn add_topics(&self, manifests: &mut Manifests) -> Result<()> {
        let url = match &self.sns {
            Some(url) => url.clone(),
            None => self.from.to_string().replacen("://sqs.", "://sns.", 1).parse()?,
        };
        let sns = Sns::new(url, &self.aws)?;
        for (name, topic) in
            self.describe("topics", sns.topic_arns().await?, async |arn| sns.topic(arn).await).await?
        {
            manifests.add_topic(&name, &topic).with_context(|| format!("topic {name}"))?;
        }
        Ok(())
    }

    /// The name and the description of each resource that has the prefix, in the order of names.
    async fn describe<T>(
        &self,
        kind: &'static str,
        mut ids: Vec<String>,
        fetch: impl AsyncFn(&str) -> Result<T>,
    ) -> Result<Vec<(String, T)>> {
        ids.retain(|id| resource_name(id).starts_with(&self.prefix));
        ids.sort();
        let progress = progress("{bar:30} {human_pos} of {human_len} {msg}").with_message(kind);
        progress.set_length(ids.len() as u64);
        let fetch = &fetch;
        let calls = ids.iter().map(|id| async move {
            let description = fetch(id).await.with_context(|| id.clone())?;
            Ok((resource_name(id).to_owned(), description))
        });
        stream::iter(calls).buffered(CONCURRENCY).inspect(|_| progress.inc(1)).try_collect().await
    }
}

/// An object as YAML. If escaping for the terminal would change one of its values, it is written as JSON, which is YAML too.
fn document(object: &Value) -> Result<String> {
    let yaml = serde_saphyr::to_string(object)?;
    if yaml.lines().all(|line| escape(line) == line) { Ok(yaml) } else { json_line(object) }
}
