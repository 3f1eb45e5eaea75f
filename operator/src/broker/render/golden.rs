//! Every child of a handful of Brokers, compared with what is committed: a difference in a pod template restarts users' pods.

use std::fs;

use cmq_crds::broker::Broker;
use serde_json::json;

use super::stateful_set::{self, Form};
use super::{Model, backup, model, pod};
use crate::broker::cluster::Told;
use crate::fixtures::{assert_golden, golden_folder, settings, yaml};

/// Every child of a Broker as one YAML text.
fn children(broker: &Broker) -> String {
    let settings = settings();
    // One that begins with a backup has no cluster yet.
    let id = broker.spec.restore.is_none().then(|| "0123456789abcdef0123456789abcdef".into());
    let told = Told { id, ..Told::default() };
    model::check(&broker.spec).unwrap();
    let model = Model::unchecked(broker, &settings, told);
    let form = Form {
        pods: broker.spec.replicas,
        template: pod::template(&model).unwrap(),
        open: false,
        claim: stateful_set::claim(&model),
        annotations: Default::default(),
    };
    let all = super::children(&model);
    let mut texts = vec![
        yaml(&all.service_account),
        yaml(&all.config_map),
        yaml(&all.pods_service),
        yaml(&all.client_service),
        yaml(&all.disruption_budget),
    ];
    texts.extend(all.network_policy.iter().map(yaml));
    texts.extend(all.pod_monitor.iter().map(yaml));
    let cron_job = broker.spec.backup.as_ref().map(|backup| backup::cron_job(&model, backup, None).unwrap());
    texts.extend(cron_job.iter().map(yaml));
    texts.extend(all.certificates.iter().map(yaml));
    texts.push(yaml(&stateful_set::stateful_set(&model, form)));
    texts.join("---\n")
}

#[test]
fn backups_do_not_inherit_the_service_account_of_a_restore() {
    let place = json!({ "volumeClaimName": "backups" });
    let broker: Broker = serde_json::from_value(json!({
        "apiVersion": "cmq.dev/v1alpha1", "kind": "Broker",
        "metadata": { "name": "bus", "namespace": "shop", "uid": "1" },
        "spec": { "backup": place, "restore": place },
    }))
    .unwrap();
    let settings = settings();
    let model = Model::unchecked(&broker, &settings, Told::default());
    let mut served = pod::template(&model).unwrap().spec.unwrap();
    served.service_account_name = Some("served".into());
    for (init_containers, expected) in [(served.init_containers.clone(), "bus-cmq"), (None, "served")] {
        served.init_containers = init_containers;
        let cron_job = backup::cron_job(&model, broker.spec.backup.as_ref().unwrap(), Some(&served));
        let job = cron_job.unwrap().spec.unwrap().job_template.spec.unwrap();
        assert_eq!(job.template.spec.unwrap().service_account_name.unwrap(), expected);
    }
}

#[test]
fn children_are_as_committed() {
    let mut count = 0;
    for file in fs::read_dir(golden_folder()).unwrap().map(Result::unwrap) {
        let file_name = file.file_name().into_string().unwrap();
        let Some(name) = file_name.strip_suffix(".broker.yaml") else { continue };
        let broker: Broker = serde_saphyr::from_str(&fs::read_to_string(file.path()).unwrap()).unwrap();
        let built = children(&broker);
        assert_eq!(built, children(&broker), "{name}: not the same twice");
        assert_golden(&format!("{name}.children.yaml"), &built);
        count += 1;
    }
    assert!(count >= 5, "{count} Brokers are there");
}
