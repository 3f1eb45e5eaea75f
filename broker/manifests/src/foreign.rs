//! Objects of other API groups, which Helm and Kustomize render into the same file as ours, and the files of other tools.

use std::collections::BTreeMap;
use std::path::Path;

use super::definition::Kind;
use super::document::Node;
use super::{Problem, Warning};

const WAY_ON: &str = "`cmq import --from URL` writes from the service or emulator that has these queues";
/// A tool, and words that its files with queues or topics all have.
const TOOLS: [(&str, &[&str]); 7] = [
    ("CloudFormation", &["AWS::SQS::"]),
    ("CloudFormation", &["AWS::SNS::"]),
    ("Terraform", &["resource \"aws_sqs_"]),
    ("Terraform", &["resource \"aws_sns_"]),
    ("ElasticMQ", &["queues {"]),
    ("ElasticMQ", &["include classpath("]),
    ("GoAws", &["Queues:", "- Name:"]),
];
/// How the API groups of ACK and Crossplane for SQS and SNS begin.
const HOSTED_GROUPS: [&str; 4] = ["sqs.services.k8s.aws/", "sns.services.k8s.aws/", "sqs.aws.", "sns.aws."];

/// What replaces the problems of another tool's file, whose remedies would lead nowhere.
pub(super) fn of_other_tool(file: &Path, text: &str) -> Option<Problem> {
    // Ours may mention such words, or stand beside a ConfigMap that has them.
    if text.contains("cmq.dev") {
        return None;
    }
    let (tool, words) = TOOLS.iter().find(|(_, words)| words.iter().all(|word| text.contains(word)))?;
    let line = (1..).zip(text.lines()).find(|(_, line)| line.contains(words[0]));
    Some(Problem {
        file: file.to_owned(),
        line: line.map_or(1, |(number, _)| number),
        field: "(file)".into(),
        problem: format!("is written for {tool}"),
        allowed: format!("manifests of CMQ, which {WAY_ON}"),
    })
}

/// Removes them from the objects of a file, and says how many of which kind there were.
pub(super) fn skip(file: &Path, objects: &mut Vec<Node>) -> Option<Warning> {
    let mut counts: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    for foreign in objects.iter().filter_map(foreign_type) {
        *counts.entry(foreign).or_default() += 1;
    }
    let kinds = counts.iter().map(|((kind, version), count)| format!("{count} {kind} ({version})"));
    let kinds = Vec::from_iter(kinds).join(", ");
    let is_hosted = counts.keys().any(|(_, version)| HOSTED_GROUPS.iter().any(|it| version.starts_with(it)));
    objects.retain(|object| foreign_type(object).is_none());
    let mut text = format!("{}: skipped objects of other API groups: {kinds}", file.display());
    if is_hosted {
        text += &format!("; replace those of ACK or Crossplane with the manifests that {WAY_ON}");
    }
    (!kinds.is_empty()).then(|| Warning::new(file, text))
}

/// The `kind` and `apiVersion` of a foreign object.
fn foreign_type(object: &Node) -> Option<(&str, &str)> {
    let (kind, version) = (object.text("kind")?, object.text("apiVersion")?);
    // Other operators have a Queue too, in a group with a domain. `v1` and `cmq.io/v1` are typos, which must not remove a queue.
    let lacks_domain = !version.contains('.') && Kind::ALL.iter().any(|ours| ours.name() == kind);
    let is_ours = lacks_domain || version.trim().to_ascii_lowercase().starts_with("cmq.");
    (!is_ours).then_some((kind, version))
}
