//! `cmq apply`. The broker parses the manifests and plans the changes, so they mean what its version says.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use clap::Args;
use cmq_admin::{AppliedObject, ApplyRequest, ApplyResponse, ManifestFile};
use cmq_base::text;

use super::Outcome;
use crate::client::Path;
use crate::kubernetes::Subject;
use crate::target::Target;
use crate::terminal::format::{count, word};
use crate::terminal::{Terminal, note, progress, table};

/// The limit of the request that carries the files.
const FILE_BYTES_MAX: u64 = 16 << 20;
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

#[derive(Args)]
pub(crate) struct Apply {
    /// A file, a directory of .yaml, .yml and .json files, or - for standard input
    #[arg(short, long = "filename", value_name = "PATH", required = true, num_args = 1..)]
    files: Vec<PathBuf>,
    /// Only show what would change or be dropped
    #[arg(long)]
    dry_run: bool,
    /// Also remove what an earlier apply created and these files lack, by its deletionPolicy
    #[arg(long)]
    prune: bool,
}

impl Apply {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        ensure!(!target.is_kubernetes(), "in Kubernetes the operator declares queues: use `kubectl apply`");
        let files = read_files(self.files)?;
        let client = target.connect(Subject::Broker).await?;
        let submit = async |request: &ApplyRequest| {
            let _progress = progress("applying");
            client.post::<ApplyResponse>(&Path::new(["apply"]), request).await
        };
        // Without `accept_loss`, the broker applies nothing of a plan that drops messages.
        let request = ApplyRequest { files, dry_run: self.dry_run, prune: self.prune, accept_loss: false };
        let mut response = submit(&request).await?;
        ensure!(!response.objects.is_empty(), "the files declare no Queue, Topic or Subscription");
        if !response.applied && !self.dry_run && problems(&response) == 0 {
            plan(response.objects.iter().filter(|object| object.drops > 0)).iter().for_each(note);
            let drops = count(response.objects.iter().map(|object| object.drops).sum(), "message");
            terminal.confirm(format!("This drops up to {drops} on {}.", client.broker().await?.name))?;
            response = submit(&ApplyRequest { accept_loss: true, ..request }).await?;
        }
        terminal.show(&response, plan(response.objects.iter()))?;
        response.warnings.iter().for_each(|warning| note(format_args!("warning: {warning}")));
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

fn plan<'a>(objects: impl Iterator<Item = &'a AppliedObject>) -> Vec<String> {
    let row = |object: &AppliedObject| {
        let changes =
            object.changes.iter().map(|change| format!("{}: {} -> {}", change.field, change.from, change.to));
        let drops = (object.drops > 0).then(|| format!("drops up to {}", count(object.drops, "message")));
        let details = Vec::from_iter(changes.chain(drops).chain(object.problem.clone()));
        let action = if object.problem.is_some() { "error".into() } else { word(&object.action) };
        [object.kind.clone(), format!("{}/{}", object.namespace, object.name), action, details.join("; ")]
    };
    table(["KIND", "NAME", "ACTION", "DETAILS"], objects.map(row))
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
    paths.into_iter().map(read_file).collect()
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

fn read_file(path: PathBuf) -> Result<ManifestFile> {
    let (name, text) = if path.as_os_str() == "-" {
        ("standard input".into(), text::read(io::stdin(), FILE_BYTES_MAX))
    } else {
        (path.display().to_string(), File::open(&path).and_then(|file| text::read(file, FILE_BYTES_MAX)))
    };
    Ok(ManifestFile { text: text.with_context(|| format!("cannot read {name}"))?, name })
}
