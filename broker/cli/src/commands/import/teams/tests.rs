use super::*;
use crate::aws::Attributes;
use crate::aws::sns::Subscription;
use crate::commands::import::source::Queue;

const MAP: &str = "
namespaces:
  - {prefix: shop-, namespace: shop, grants: [{serviceAccount: '*', rights: [send]}]}
  - {prefix: bank-, namespace: bank}
roles: {'arn:ledger': bank/worker}
";

fn attributes(fields: Value) -> Attributes {
    serde_json::from_value(fields).unwrap()
}

fn queue(name: &str, dead_letters: Option<&str>) -> (String, Queue) {
    let redrive = dead_letters.map(|name| json!({"deadLetterTargetArn": format!("arn:{name}")}).to_string());
    let attributes = attributes(json!({"QueueArn": format!("arn:{name}"), "RedrivePolicy": redrive}));
    (name.into(), Queue { attributes, tags: Tags::new() })
}

fn topic(name: &str, queues: &[&str]) -> (String, Topic) {
    let subscription = |queue: &&str| {
        let (arn, endpoint) = (format!("arn:{name}:{queue}"), format!("arn:{queue}"));
        (Subscription { arn, protocol: "sqs".into(), endpoint, is_foreign: false }, Attributes::default())
    };
    let subscriptions = queues.iter().map(subscription).collect();
    (name.into(), Topic { attributes: Attributes::default(), tags: Tags::new(), subscriptions })
}

/// The objects of all teams by `NAMESPACE/NAME`, and the warnings of each by `NAMESPACE`.
fn import(queues: Vec<(String, Queue)>, topics: Vec<(String, Topic)>) -> Result<Value> {
    let (map, account) = (Map::parse("map.yaml", MAP)?, Account { queues, topics, ..Account::default() });
    let teams = Teams::new(&map, &account, "platform/shared")?;
    let mut all = json!({"unplaced": teams.unplaced});
    for (namespace, manifests) in teams.manifests {
        let (objects, warnings) = manifests.finish();
        all[namespace] = json!(warnings.join("\n"));
        for object in objects {
            let key = format!("{namespace}/{}", object["metadata"]["name"].as_str().unwrap());
            all[key] = object;
        }
    }
    Ok(all)
}

#[test]
fn a_subscription_goes_to_its_queue_and_a_skipped_one_is_noted_twice() {
    let queues = ["bank-in", "bank-in.fifo", "shop-in", "stray"].map(|name| queue(name, None));
    let topics = vec![
        topic("shop-news", &["bank-in", "bank-in.fifo", "shop-in", "stray"]),
        topic("lost", &["bank-in"]),
    ];
    let all = import(queues.into(), topics).unwrap();
    assert_eq!(all["shop/shop-news"]["spec"]["subscribers"], json!(["bank"]));
    let topic_of = |key: &str| all[key]["spec"]["topicRef"].clone();
    assert_eq!(topic_of("bank/shop-news-to-bank-in"), json!({"name": "shop-news", "namespace": "shop"}));
    assert_eq!(topic_of("shop/shop-news-to-shop-in"), json!({"name": "shop-news"}));
    let notes = |words: &str| ["shop", "bank"].map(|team| all[team].as_str().unwrap().contains(words));
    assert_eq!(notes("needs a FIFO topic"), [true, true]);
    assert_eq!(notes("its queue is not imported"), [true, false]);
    assert_eq!(notes("its topic is not imported"), [false, true]);
    assert_eq!(notes("no ServiceAccount may use it"), [false, true]);
    assert_eq!(all["unplaced"], json!(["queue stray", "topic lost"]));
}

#[test]
fn dead_letter_queues_follow_their_sources_unless_teams_share_them() {
    let chain = || vec![queue("dead", Some("last")), queue("last", None), queue("shop-in", Some("dead"))];
    let all = import(chain(), Vec::new()).unwrap();
    let spec = &all["shop/last"]["spec"];
    assert_eq!(spec["grants"], json!([{"serviceAccount": "*", "rights": ["send"]}]));
    assert_eq!(spec["deletionPolicy"], "Retain");
    for shared in ["dead", "last", "shop-in"] {
        let mut queues = chain();
        queues.push(queue("bank-in", Some(shared)));
        let error = import(queues, Vec::new()).unwrap_err().to_string();
        assert!(error.contains(&format!("\n{shared} of ")), "{error}");
    }
}

#[test]
fn policies_become_grants_and_tags_become_labels() {
    let statement =
        json!({"Effect": "Allow", "Principal": {"AWS": ["arn:ledger"]}, "Action": "sqs:SendMessage"});
    let attributes = attributes(json!({"Policy": json!({"Statement": [statement]}).to_string()}));
    let tags = [("team", "shop"), ("owner", "Jo Doe"), ("cmq.dev/adopt", "true"), ("aws:stack", "a")];
    let tags = Tags::from(tags.map(|(key, value)| (key.to_owned(), value.to_owned())));
    let all = import(vec![("shop-in".into(), Queue { attributes, tags })], Vec::new()).unwrap();
    let (metadata, spec) = (&all["shop/shop-in"]["metadata"], &all["shop/shop-in"]["spec"]);
    assert_eq!(
        spec["grants"][0],
        json!({"serviceAccount": "worker", "namespace": "bank", "rights": ["send"]})
    );
    assert_eq!(metadata["labels"], json!({"team": "shop"}));
    assert_eq!(metadata["annotations"], json!({"owner": "Jo Doe"}));
    let warnings = all["shop"].as_str().unwrap();
    assert!(warnings.contains("tag cmq.dev/adopt") && warnings.lines().count() == 1, "{warnings}");
}
