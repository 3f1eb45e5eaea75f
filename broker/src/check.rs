//! `cmq-broker check`: manifests looked at without a broker.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::UNIX_EPOCH;

use cmq_admin::names::Naming;
use cmq_base::output::say;
use cmq_base::text::escape;
use cmq_manifests::definition::Kind;
use cmq_manifests::{self as manifests, Forecast, ManifestError, Manifests, Problem, Texts};
use serde_json::{Value, json};

use crate::config::CheckOutput;

/// Something in a manifest is wrong.
const WRONG: u8 = 1;
/// A file cannot be read.
const UNREADABLE: u8 = 2;

type Verdict = Result<Found, ManifestError>;

/// What the valid files of one argument hold.
#[derive(Default)]
struct Found {
    /// Objects of each of [`Kind::ALL`].
    counts: [usize; Kind::ALL.len()],
    warnings: Vec<String>,
    schedules: Vec<Forecast>,
}

impl Found {
    /// The part of `manifests` that is in `texts`.
    fn new(manifests: &Manifests, texts: &Texts) -> Self {
        let paths: HashSet<&Path> = texts.paths().collect();
        let warnings = manifests.warnings().iter().filter(|warning| paths.contains(warning.file()));
        let now_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
        Self {
            counts: Kind::ALL.map(|kind| paths.iter().map(|file| manifests.count(kind, file)).sum()),
            warnings: warnings.map(ToString::to_string).collect(),
            schedules: manifests.forecasts(now_ms, |file| paths.contains(file)),
        }
    }

    fn is_empty(&self) -> bool {
        self.counts.iter().all(|count| *count == 0)
    }
}

/// Checks the paths as one set, and prints what is wrong; `-` is standard input. Exits with 0, 1 for a wrong manifest and 2 for
/// one that cannot be read.
pub fn run(paths: &[PathBuf], output: CheckOutput, naming: Naming) -> ExitCode {
    let verdicts = check(paths, naming);
    let worst = verdicts.iter().map(code).max().unwrap_or(0);
    let verdicts = paths.iter().zip(&verdicts);
    match output {
        CheckOutput::Text => verdicts.for_each(|(path, verdict)| print(path, verdict)),
        CheckOutput::Json => {
            let reports = Vec::from_iter(verdicts.map(|(path, verdict)| report(path, verdict)));
            say(format!("{:#}", json!({ "ok": worst == 0, "paths": reports })));
        }
    }
    ExitCode::from(worst)
}

fn check(paths: &[PathBuf], naming: Naming) -> Vec<Verdict> {
    let inputs = Vec::from_iter(paths.iter().map(|path| read(path)));
    let set = manifests::examine(&inputs.iter().flatten().cloned().collect(), naming);
    let conflicts = |texts| judge(texts, &set).err().filter(|_| manifests::parse(texts, naming).is_ok());
    // Arguments that conflict only with each other may be meant for different brokers, as in `check staging/ production/`.
    let conflicts = match inputs.len() {
        1 => vec![None],
        _ => Vec::from_iter(inputs.iter().map(|texts| conflicts(texts.as_ref().ok()?))),
    };
    let are_separate = conflicts.iter().any(Option::is_some);
    let verdict = |path: &PathBuf, texts: Texts, conflict: Option<ManifestError>| {
        let alone = are_separate.then(|| manifests::examine(&texts, naming));
        let mut found = judge(&texts, alone.as_ref().unwrap_or(&set))?;
        let conflict =
            conflict.map(|error| format!("paths conflict, so each was checked by itself: {error}"));
        found.warnings.extend(conflict);
        if found.is_empty() {
            found.warnings.push(escape(format_args!("{}: declares nothing", path.display())));
        }
        Ok(found)
    };
    let arguments = paths.iter().zip(inputs).zip(conflicts);
    arguments.map(|((path, texts), conflict)| verdict(path, texts?, conflict)).collect()
}

fn read(path: &Path) -> Result<Texts, ManifestError> {
    if path == "-" { Texts::from_reader(path, std::io::stdin()) } else { manifests::read(path) }
}

/// The verdict on one argument, from that on a set that contains it.
fn judge(texts: &Texts, (set, problems): &(Manifests, Vec<Problem>)) -> Verdict {
    let paths: HashSet<&Path> = texts.paths().collect();
    let own = Vec::from_iter(problems.iter().filter(|problem| paths.contains(&*problem.file)).cloned());
    if own.is_empty() { Ok(Found::new(set, texts)) } else { Err(ManifestError::Invalid(own)) }
}

fn code(verdict: &Verdict) -> u8 {
    match verdict {
        Ok(_) => 0,
        Err(ManifestError::Invalid(_) | ManifestError::NoFiles { .. } | ManifestError::Blank { .. }) => WRONG,
        Err(
            ManifestError::Read { .. }
            | ManifestError::FileTooLarge { .. }
            | ManifestError::TooManyFiles { .. },
        ) => UNREADABLE,
    }
}

fn plural(kind: Kind) -> String {
    kind.name().to_lowercase() + "s"
}

fn print(path: &Path, verdict: &Verdict) {
    let found = match verdict {
        Ok(found) => found,
        Err(error) => return eprintln!("{error}"),
    };
    if !found.is_empty() {
        let counts = Kind::ALL.into_iter().zip(found.counts);
        let counts = counts.filter(|(kind, count)| *count > 0 || [Kind::Queue, Kind::Broker].contains(kind));
        let counts = Vec::from_iter(counts.map(|(kind, count)| format!("{count} {}", plural(kind))));
        say(format!("{}: {}, all right", escape(path.display()), counts.join(", ")));
    }
    for Forecast { queue, name, next_ticks, .. } in &found.schedules {
        let ticks = if next_ticks.is_empty() { "suspended".into() } else { next_ticks.join(", ") };
        say(format!("schedule {name} of {}: {ticks}", escape(queue)));
    }
    found.warnings.iter().for_each(|warning| say(format!("warning: {warning}")));
}

fn report(path: &Path, verdict: &Verdict) -> Value {
    let empty = json!([]);
    let (problems, error) = match verdict {
        Ok(_) => (empty, Value::Null),
        Err(ManifestError::Invalid(problems)) => (problems.iter().map(problem).collect(), Value::Null),
        Err(error) => (empty, json!(error.to_string())),
    };
    let nothing = Found::default();
    let found = verdict.as_ref().unwrap_or(&nothing);
    let mut report = json!({
        "path": path.display().to_string(),
        "ok": verdict.is_ok(),
        "warnings": found.warnings,
        "schedules": found.schedules,
        "problems": problems,
        "error": error,
    });
    for (kind, count) in Kind::ALL.into_iter().zip(found.counts) {
        report[plural(kind)] = count.into();
    }
    report
}

fn problem(problem: &Problem) -> Value {
    json!({
        "file": problem.file.display().to_string(),
        "line": problem.line,
        "field": problem.field,
        "problem": problem.problem,
        "allowed": problem.allowed,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "deadLetter: {queueRef: {name: dead}, maxReceiveCount: 1}";

    fn queue(name: &str, spec: &str) -> String {
        let head = format!("apiVersion: cmq.dev/v1alpha1\nkind: Queue\nmetadata: {{name: {name}}}");
        format!("---\n{head}\nspec: {{brokerRef: {{name: shared}}, {spec}}}\n")
    }

    /// The exit code and the number of warnings for each argument.
    fn outcome(texts: &[&str]) -> Vec<(u8, usize)> {
        let dir = tempfile::tempdir().unwrap();
        let paths = Vec::from_iter((0..texts.len()).map(|index| dir.path().join(index.to_string())));
        paths.iter().zip(texts).for_each(|(path, text)| std::fs::write(path, text).unwrap());
        check(&paths, Naming::Shared)
            .into_iter()
            .map(|it| (code(&it), it.map_or(0, |found| found.warnings.len())))
            .collect()
    }

    #[test]
    fn arguments_are_one_set() {
        let (source, dead) = (queue("orders", SOURCE), queue("dead", ""));
        assert_eq!(outcome(&[&source, &dead]), [(0, 0), (0, 0)]);
        assert_eq!(outcome(&[&source, &queue("other", "")]), [(WRONG, 0), (0, 0)]);
        assert_eq!(outcome(&[&source, &queue("dead", "typo: 1")]), [(0, 0), (WRONG, 0)]);
    }

    #[test]
    fn a_conflict_between_arguments_warns_and_hides_no_error() {
        let orders = queue("orders", "");
        assert_eq!(outcome(&[&orders, &orders]), [(0, 0), (0, 1)]);
        assert_eq!(outcome(&[&queue("orders", SOURCE), &orders]), [(WRONG, 0), (0, 1)]);
    }

    #[test]
    fn finding_nothing_warns() {
        assert_eq!(outcome(&[""]), [(0, 1)]);
    }

    #[test]
    fn reports_name_file_line_and_field() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a.yaml");
        std::fs::write(
            &path,
            "apiVersion: cmq.dev/v1alpha1\nkind: Queue\nmetadata: {name: a}\nspec:\n  broker: {}\n  delaySeconds: -1\n",
        )
        .unwrap();
        let load = |path: &Path| check(&[path.to_owned()], Naming::Shared).remove(0);
        let verdict = load(&path);
        assert_eq!(code(&verdict), WRONG);
        let found = report(&path, &verdict);
        assert_eq!(
            (&found["ok"], &found["queues"], &found["error"]),
            (&json!(false), &json!(0), &Value::Null)
        );
        let file = path.display().to_string();
        assert_eq!(
            found["problems"],
            json!([{
                "file": file, "line": 6, "field": "spec.delaySeconds", "problem": "is -1",
                "allowed": "a whole number from 0 to 3600"
            }])
        );
        let missing = load(&dir.path().join("b.yaml"));
        assert_eq!(code(&missing), UNREADABLE);
        assert!(report(&path, &missing)["error"].is_string());
        std::fs::write(&path, "").unwrap();
        let empty = load(&path);
        assert_eq!((code(&empty), &report(&path, &empty)["ok"]), (0, &json!(true)));
        std::fs::write(
            &path,
            "apiVersion: cmq.dev/v1alpha1\nkind: Broker\nmetadata: {name: a}\nspec: {}\n---\napiVersion: cmq.dev/v1alpha1\nkind: \
             Queue\nmetadata: {name: a}\nspec: {broker: {}}\n",
        )
        .unwrap();
        let both = report(&path, &load(&path));
        assert_eq!((&both["ok"], &both["queues"], &both["brokers"]), (&json!(true), &json!(1), &json!(1)));
        let warning = both["warnings"][0].as_str().unwrap();
        assert!(warning.starts_with("Queue a in") && warning.contains("NameConflict"), "{warning}");
    }
}
