//! `cmq apply`. The broker parses the manifests and plans the changes, so they mean what its version says.

use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use clap::Args;
use cmq_admin::{AppliedObject, ApplyAction, ApplyRequest, ApplyResponse, ManifestFile};

use super::Outcome;
use crate::client::Path;
use crate::input;
use crate::target::Target;
use crate::terminal::format::{count, word};
use crate::terminal::{Terminal, note, progress, table};

const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

#[derive(Args)]
pub(crate) struct Apply {
    /// Apply this file, or this directory of .yaml, .yml and .json files; - is standard input
    #[arg(short, long = "filename", value_name = "PATH", required = true, num_args = 1..)]
    files: Vec<PathBuf>,
    /// Only show what would change or be dropped
    #[arg(long)]
    dry_run: bool,
    /// Also remove the objects that an earlier apply created and these files lack, each according to its deletionPolicy
    #[arg(long)]
    prune: bool,
    /// In a script, require --yes to remove an object, a protection or a right; otherwise only a change that can drop messages needs it
    #[arg(long)]
    strict: bool,
}

impl Apply {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        ensure!(!target.is_kubernetes(), "in Kubernetes the operator declares queues: use `kubectl apply`");
        let files = read_files(self.files)?;
        let client = target.connect().await?;
        let submit = async |call: &ApplyRequest| {
            let _progress = progress("applying");
            client.post::<ApplyResponse>(&Path::new(["apply"]), call).await
        };
        // A script needs no dry run first: without `accept_loss`, the broker applies nothing of a plan that drops messages.
        let dry_run = self.dry_run || self.strict || terminal.asks();
        let mut call = ApplyRequest { files, dry_run, prune: self.prune, ..ApplyRequest::default() };
        let mut response = submit(&call).await?;
        response.warnings.iter().for_each(|warning| note(format_args!("warning: {warning}")));
        ensure!(!response.objects.is_empty(), "the files declare no Queue, Topic or Subscription");
        if response.applied {
            response.losses.iter().flatten().for_each(|loss| note(format_args!("warning: {loss}")));
        }
        while !response.applied && !self.dry_run && problems(&response) == 0 {
            if call.accept_only.is_some() {
                note(
                    "The plan now removes more, so nothing was changed. If messages keep coming, pass --yes.",
                );
            }
            let removes = drops(&response) > 0 || response.losses.as_ref().is_some_and(|it| !it.is_empty());
            if removes {
                plan(&response, |it| it.action != ApplyAction::Unchanged || it.waits.is_some())
                    .iter()
                    .for_each(note);
                terminal.confirm(format!(
                    "This {} on {}.",
                    summary(&response),
                    client.broker().await?.name
                ))?;
            }
            (call.dry_run, call.accept_loss) = (false, removes);
            // A person agrees to the plan that was shown, and `--yes` to any.
            call.accept_only = response.losses.filter(|_| terminal.asks() || !removes);
            response = submit(&call).await?;
        }
        terminal.show(&response, plan(&response, |_| true))?;
        let failed = problems(&response);
        let effect = if response.applied { "the others were applied" } else { "nothing was changed" };
        ensure!(failed == 0, "{} cannot be applied; {effect}", count(failed, "object"));
        if self.dry_run {
            note("Dry run: nothing was changed.");
        }
        Ok(Outcome::Success)
    }
}

fn problems(response: &ApplyResponse) -> u64 {
    response.objects.iter().filter(|object| object.problem.is_some()).count() as u64
}

fn drops(response: &ApplyResponse) -> u64 {
    response.objects.iter().map(|object| object.drops).sum()
}

/// All that a plan does, such as `closes 1 queue, deletes 2 topics, drops up to 3 messages`. Its table may have scrolled away.
fn summary(response: &ApplyResponse) -> String {
    let mut totals = BTreeMap::new();
    for object in response.objects.iter().filter(|it| it.action != ApplyAction::Unchanged) {
        *totals.entry((word(&object.action), object.kind.to_lowercase())).or_default() += 1;
    }
    let actions = totals.iter().map(|((verb, kind), number)| format!("{verb}s {}", count(*number, kind)));
    Vec::from_iter(actions.chain(messages("drops up to", drops(response)))).join(", ")
}

fn messages(verb: &str, number: u64) -> Option<String> {
    (number > 0).then(|| format!("{verb} {}", count(number, "message")))
}

fn plan(response: &ApplyResponse, shows: fn(&&AppliedObject) -> bool) -> Vec<String> {
    let mut effects: HashMap<_, Vec<_>> = HashMap::new();
    for loss in response.losses.iter().flatten() {
        effects.entry(loss.object.clone()).or_default().push(loss.effect.clone());
    }
    let row = |object: &AppliedObject| {
        let mut details = effects.remove(&object.title()).unwrap_or_default();
        details.extend(
            [messages("drops up to", object.drops), messages("keeps", object.keeps)].into_iter().flatten(),
        );
        details.extend(object.changes.iter().map(|it| format!("{}: {} -> {}", it.field, it.from, it.to)));
        details.extend(object.waits.iter().chain(&object.problem).cloned());
        let action = if object.problem.is_some() { "error".into() } else { word(&object.action) };
        [object.kind.clone(), format!("{}/{}", object.namespace, object.name), action, details.join("; ")]
    };
    table(["KIND", "NAME", "ACTION", "DETAILS"], response.objects.iter().filter(shows).map(row))
}

fn read_files(arguments: Vec<PathBuf>) -> Result<Vec<ManifestFile>> {
    let mut paths = Vec::new();
    for path in arguments {
        if path.is_dir() {
            paths.extend(manifests_in(&path).with_context(|| format!("cannot read {}", path.display()))?);
        } else {
            paths.push(path);
        }
    }
    paths.iter().map(|path| Ok(ManifestFile { name: input::name(path), text: input::text(path)? })).collect()
}

fn manifests_in(directory: &std::path::Path) -> Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_lowercase();
        let is_manifest = name.rsplit_once('.').is_some_and(|(_, extension)| EXTENSIONS.contains(&extension));
        if is_manifest && !name.starts_with('.') {
            paths.push(entry.path());
        }
    }
    ensure!(!paths.is_empty(), "it has no .yaml, .yml or .json file; subdirectories are not searched");
    paths.sort();
    Ok(paths)
}
