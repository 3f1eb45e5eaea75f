//! `cmq edit`. The broker stores the edited message before it deletes the original.

use std::io::{IsTerminal, Write, stdin};
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use cmq_admin::people::Role;
use cmq_admin::triage::{Replaced, Replacement};
use cmq_admin::{Attribute, Body, ListedMessage, QueueDetails, QueueKind};
use tempfile::NamedTempFile;

use super::Outcome;
use super::send::parse_attribute;
use crate::client::{Client, Path};
use crate::input;
use crate::listing::find_reference;
use crate::target::Target;
use crate::terminal::format::place;
use crate::terminal::{Terminal, note};

#[derive(Args)]
#[command(after_help = "Without a new body or a change of attributes, the body opens in $VISUAL or $EDITOR.")]
pub(crate) struct Edit {
    /// Name of the queue
    queue: String,
    /// CMQ or SQS id of the message
    id: String,
    /// Use this text as the new body
    #[arg(long, value_name = "TEXT", conflicts_with = "body_file")]
    body: Option<String>,
    /// Read the new body from this text file; - is standard input
    #[arg(long, value_name = "FILE")]
    body_file: Option<PathBuf>,
    /// Set this attribute; the others stay
    #[arg(short, long = "attribute", value_name = "NAME[:TYPE]=VALUE", value_parser = parse_attribute)]
    attributes: Vec<Attribute>,
    /// Remove this attribute
    #[arg(long = "remove-attribute", value_name = "NAME")]
    removed: Vec<String>,
    /// Send the edited message to this queue [default: the source of a dead letter, otherwise the same queue]
    #[arg(long, value_name = "QUEUE")]
    to: Option<String>,
}

impl Edit {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect_to_queue(&mut self.queue).await?;
        client.require_role(Role::Operate, "an edit").await?;
        if let Some(to) = &mut self.to {
            client.resolve_queue(to).await?;
        }
        let reference = find_reference(&client, &self.queue, &self.id).await?;
        let original: ListedMessage =
            client.get(&Path::new(["queues", &self.queue, "messages", &reference])).await?;
        let mut edit = Replacement {
            body: original.message.body.clone().context("this broker hides bodies (--admin-bodies off)")?,
            attributes: self.changed_attributes(&original.message.metadata.attributes)?,
            to: self.to.clone(),
        };
        match self.body_file.as_deref().map(input::text).transpose()?.or(self.body.take()) {
            Some(text) => edit.body = Body::Text(text),
            None if edit.attributes.is_some() => {}
            None => return self.replace_from_editor(&client, &original, edit, terminal).await,
        }
        self.replace(&client, &original, &edit, terminal).await
    }

    /// Nothing if no option changes them.
    fn changed_attributes(&self, original: &[Attribute]) -> Result<Option<Vec<Attribute>>> {
        let has = |attributes: &[Attribute], name: &str| attributes.iter().any(|one| one.name == name);
        if let Some(name) = self.removed.iter().find(|name| !has(original, name)) {
            bail!("the message has no attribute {name}; `cmq peek --id` shows its attributes");
        }
        let kept = original
            .iter()
            .filter(|old| !self.removed.contains(&old.name) && !has(&self.attributes, &old.name));
        let is_changed = !self.attributes.is_empty() || !self.removed.is_empty();
        Ok(is_changed.then(|| kept.chain(&self.attributes).cloned().collect()))
    }

    async fn replace_from_editor(
        &self,
        client: &Client,
        original: &ListedMessage,
        mut edit: Replacement,
        terminal: &Terminal,
    ) -> Result<Outcome> {
        ensure!(stdin().is_terminal(), "an editor needs a terminal; pass --body, --body-file or --attribute");
        let Body::Text(before) = &edit.body else {
            bail!("the body is not text; pass --body or --body-file")
        };
        let mut draft =
            NamedTempFile::with_prefix("cmq-edit-").context("set TMPDIR to a writable directory")?;
        draft.write_all(before.as_bytes())?;
        let result = match run_editor(draft.path()) {
            Ok(Some(after)) => {
                edit.body = Body::Text(after);
                self.replace(client, original, &edit, terminal).await
            }
            Ok(None) => {
                note("The body is the same; nothing was changed.");
                Ok(Outcome::Negative)
            }
            Err(error) => Err(error),
        };
        if result.is_err() {
            note(format_args!("Your text is saved: pass --body-file {}", draft.keep()?.1.display()));
        }
        result
    }

    async fn replace(
        &self,
        client: &Client,
        original: &ListedMessage,
        edit: &Replacement,
        terminal: &Terminal,
    ) -> Result<Outcome> {
        let Self { queue, id, .. } = self;
        let details: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
        let broker = place(&client.broker().await?.name, details.declared_by.as_ref());
        let is_dead_letter = original.message.given_up.is_some() || original.origin.is_some();
        let to = self.to.as_deref().unwrap_or(if is_dead_letter { "its source" } else { queue });
        let order = if details.kind == QueueKind::Fifo {
            " The messages that wait in its group there are delivered before it."
        } else {
            ""
        };
        terminal.confirm(format!(
            "This sends the edited message to the end of {to}, and deletes the original from {queue} on {broker}.{order}"
        ))?;
        // A `ref` changes when the message is received, so it is looked up again after the question.
        let path =
            Path::new(["queues", queue, "messages", &find_reference(client, queue, id).await?, "replace"]);
        let replaced: Replaced = client.post(&path, edit).await?;
        let ids = replaced.sqs_id.as_ref().zip(replaced.id.as_ref());
        let new_id = ids.map(|(id, cmq_id)| format!(" as {id} (CMQ id {cmq_id})")).unwrap_or_default();
        let to = replaced.alias.as_ref().unwrap_or(&replaced.to);
        let fate = replaced.warning.as_deref().unwrap_or("The original is deleted.");
        terminal.show(&replaced, [format!("Sent the edited message to {to}{new_id}. {fate}")])?;
        Ok(Outcome::success_if(replaced.warning.is_none()))
    }
}

/// The text of `file` after the user has edited it; nothing if it is the same.
fn run_editor(file: &std::path::Path) -> Result<Option<String>> {
    // `input::text` would take out the byte order mark of the message, and refuse its NULs.
    let read =
        || std::fs::read_to_string(file).with_context(|| format!("cannot read {} as UTF-8", file.display()));
    let before = read()?;
    let editor =
        input::variable("VISUAL").or_else(|| input::variable("EDITOR")).unwrap_or_else(|| "vi".into());
    // As in git, the variable is a shell command, which may have arguments.
    let status = Command::new("sh").args(["-c", &format!("{editor} \"$1\""), "sh"]).arg(file).status();
    ensure!(
        status.is_ok_and(|status| status.success()),
        "the editor `{editor}` failed; name another in VISUAL"
    );
    let saved = read()?;
    // Most editors end the last line by themselves.
    let after = if before.ends_with(['\r', '\n']) { &saved } else { saved.trim_end_matches(['\r', '\n']) };
    Ok((after != before).then(|| after.to_owned()))
}
