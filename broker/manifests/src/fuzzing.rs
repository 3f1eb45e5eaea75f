//! Files that declare queues.

use std::collections::HashSet;

use cmq_admin::names::Naming;
use cmq_base::fuzzing::{Target, texts_as_seeds};

use super::{ManifestError, Texts, parse};

pub const TARGETS: &[Target] =
    &[Target { name: "manifest", run: manifest, seeds: || texts_as_seeds(&FILES) }];

const FILES: [&str; 4] = [
    "apiVersion: cmq.dev/v1alpha1\nkind: Queue\nmetadata:\n  name: orders\nspec:\n  visibilityTimeoutSeconds: 30\n",
    include_str!("../../../examples/quickstart.yaml"),
    "{\"apiVersion\": \"v1\", \"kind\": \"ConfigMap\", \"metadata\": {\"name\": \"a\"}}\n---\n- &a [1, *a]\n",
    include_str!("../../../examples/schedules.yaml"),
];

fn manifest(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    match parse(&Texts::of("queues.yaml".as_ref(), text.to_owned()), Naming::Shared) {
        Ok(manifests) => {
            let (mut names, mut owners) = (HashSet::new(), HashSet::new());
            for queue in manifests.queues() {
                let target = queue.dead_letter_owner();
                assert!(target.is_none_or(|owner| owners.contains(&owner)), "dead-letter queues come first");
                assert!(!queue.name.is_empty() && names.insert(queue.name), "a name stands once");
                owners.insert(queue.owner);
            }
        }
        Err(ManifestError::Invalid(problems)) => {
            // To YAML a carriage return ends a line too.
            let lines = text.split(['\n', '\r']).count() as u64;
            for problem in &problems {
                assert!((1..=lines).contains(&problem.line), "{problem:?}");
            }
            assert!(!problems.is_empty());
        }
        Err(error) => panic!("no file was read: {error}"),
    }
}
