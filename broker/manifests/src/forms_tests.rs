//! Manifests as kubectl, Helm, Kustomize, jq and Windows write them.

use super::tests::load;
use super::*;
use cmq_model::QueueDefinition;

fn queue(name: &str) -> String {
    let head = r#""apiVersion": "cmq.dev/v1alpha1", "kind": "Queue""#;
    format!(r#"{{{head}, "metadata": {{"name": "{name}"}}, "spec": {{"broker": {{}}}}}}"#)
}

fn parsed(text: &str) -> Result<Manifests, String> {
    parse(&Texts::of("a.yaml".as_ref(), text.to_owned()), Naming::Shared).map_err(|error| error.to_string())
}

#[test]
fn lists_arrays_and_json_streams_are_unpacked() {
    for form in [
        "apiVersion: v1\nitems:\n- ONE\n- TWO\nkind: List\nmetadata: {resourceVersion: ''}",
        "{\"apiVersion\": \"cmq.dev/v1alpha1\", \"kind\": \"QueueList\",\n\"items\": [\nONE,\nTWO]}",
        "[\nONE,\nnull,\nTWO\n]",
        "ONE\r\n\r\n\r\nTWO\r\n",
    ] {
        let text = |second| form.replace("ONE", &queue("a")).replace("TWO", &queue(second));
        assert_eq!(Vec::from_iter(parsed(&text("b")).unwrap().queue_names()), ["a", "b"]);
        assert!(parsed(&text("B")).unwrap_err().starts_with("a.yaml:4: metadata.name"), "{form}");
    }
}

#[test]
fn other_api_groups_are_skipped_with_a_warning_but_typos_are_not() {
    let of_group = |group| queue("b").replace("cmq.dev", group);
    let text = ["{apiVersion: v1, kind: ConfigMap}", &queue("a"), &of_group("rabbitmq.com")].join("\n---\n");
    let manifests = parsed(&text).unwrap();
    assert_eq!(Vec::from_iter(manifests.queue_names()), ["a"]);
    assert_eq!(
        manifests.warnings()[0].to_string(),
        "a.yaml: skipped objects of other API groups: 1 ConfigMap (v1), 1 Queue (rabbitmq.com/v1alpha1)"
    );
    for typo in ["cmq.io", "CMQ.dev", "cmq"] {
        assert!(parsed(&of_group(typo)).unwrap_err().starts_with("a.yaml:1: apiVersion"), "{typo}");
    }
}

#[test]
fn the_files_of_other_tools_get_a_way_on() {
    for (text, start) in [
        (
            "Resources:\n  Jobs:\n    Type: AWS::SQS::Queue\nOutputs: !Ref Jobs",
            "3: (file): is written for Cloud",
        ),
        (r#"{"Resources": {"News": {"Type": "AWS::SNS::Topic"}}}"#, "1: (file): is written for Cloud"),
        ("# the shop\nqueues {\n  jobs { delay = 5 seconds }\n}", "2: (file): is written for ElasticMQ"),
        ("Local:\n  Queues:\n    - Name: jobs", "2: (file): is written for GoAws"),
        ("resource \"aws_sqs_queue\" \"jobs\" {}", "1: (file): is written for Terraform"),
    ] {
        let error = parsed(text).unwrap_err();
        assert!(error.starts_with(&format!("a.yaml:{start}")) && error.contains("cmq import"), "{error}");
    }
    for group in ["sqs.services.k8s.aws", "sqs.aws.upbound.io", "sns.aws.crossplane.io"] {
        let manifests = parsed(&queue("a").replace("cmq.dev", group)).unwrap();
        assert!(manifests.warnings()[0].to_string().contains("cmq import"), "{group}");
    }
    let ours = format!("# It was an AWS::SQS::Queue.\n{}", queue("A"));
    assert!(parsed(&ours).unwrap_err().starts_with("a.yaml:2: metadata.name"));
}

#[test]
fn entries_of_a_directory_are_read_or_named() {
    let dir = tempfile::tempdir().unwrap();
    let utf16 = Vec::from_iter(format!("\u{feff}{}", queue("a")).encode_utf16().flat_map(u16::to_le_bytes));
    for file in ["A.YAML", ".b.yaml", "c.yaml.txt", "kustomization.yaml"] {
        std::fs::write(dir.path().join(file), &utf16).unwrap();
    }
    for subdirectory in ["team", "..data"] {
        std::fs::create_dir(dir.path().join(subdirectory)).unwrap();
    }
    let manifests = load(dir.path()).unwrap();
    assert_eq!(Vec::from_iter(manifests.queue_names()), ["a"]);
    let skipped = manifests.warnings().iter().map(|warning| warning.file().file_name().unwrap());
    assert_eq!(Vec::from_iter(skipped), [".b.yaml", "c.yaml.txt", "kustomization.yaml", "team"]);
}

#[test]
fn errors_are_plain_words() {
    let maps = |count| format!("a:\n{}", "- a: 1\n".repeat(count));
    for (text, words) in [
        ("- ".repeat(40), "nested deeper than 32 levels; allowed: fewer levels"),
        ("a:\u{a0}1\nb: 2".into(), "replace the non-breaking space in line 1"),
        ("// queues\n{\n\"a\": 1}".into(), "remove the // comment in line 1"),
        (maps(10_000), "has 20002 values; allowed: at most 20000"),
        (maps(17_000).replacen('a', "<<", 1), "more than 50000 values are written under `<<`"),
        (maps(65_000), "too many values or aliases for a file of this size"),
        ("- a\n".repeat(5_000), "and at least 950 more"),
        (queue("My_Orders"), "lower-case letters, digits, '-' and '.'"),
        (queue("My_Orders"), "spec.queueName"),
        (queue("a").replace("broker", r"x\n\e[31m"), r"spec.x\n\u{1b}[31m: unknown field"),
    ] {
        let error = parsed(&text).unwrap_err();
        assert!(error.contains(words), "{error}");
    }
}

#[test]
fn the_smallest_queue_is_a_name() {
    let read = |name, spec| {
        let text = format!("apiVersion: cmq.dev/v1alpha1\nkind: Queue\nmetadata: {{name: {name}}}\n{spec}");
        parsed(&text).unwrap()
    };
    for spec in ["", "spec:", "spec: {}"] {
        let manifests = read("orders", spec);
        assert_eq!(manifests.queues()[0].definition, QueueDefinition::default(), "{spec}");
        assert!(!manifests.has_placement(), "{spec}");
    }
    for spec in ["spec: {fifo: {}}", "spec: {fifo: {}, broker: {}}"] {
        assert_eq!(&*read("orders.fifo", spec).queues()[0].name, "orders.fifo");
    }
}
