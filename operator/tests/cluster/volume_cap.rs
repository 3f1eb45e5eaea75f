//! An operator with `--cap-volumes`.

use cmq_operator::context::Settings;
use serde_json::json;

use crate::cluster::faults::Faults;
use crate::cluster::operator::{Operator, run_to_rest, settings};
use crate::cluster::scenario::simulated;
use crate::cluster::scenarios::{broker, get, ready, set};
use crate::cluster::world::{Snapshot, World};

fn caps(world: &World) -> Vec<String> {
    let pod = get(world, "Pod", "bus-cmq-0");
    let variables = pod["spec"]["containers"][0]["env"].as_array().unwrap();
    let caps = variables.iter().filter(|variable| variable["name"] == "CMQ_VOLUME_CAP");
    caps.map(|variable| variable["value"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn the_cap_is_opt_in_and_follows_accepted_sizes() {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let mut operator = Operator::start(&world, &faults);
        broker(&world, "bus", json!({ "storage": { "size": "10Gi" } }));
        run_to_rest(&world, &faults, &mut operator).await;
        assert!(caps(&world).is_empty());

        operator = Operator::start_with(&world, &faults, Settings { cap_volumes: true, ..settings() });
        // The volume of a single pod cannot shrink.
        for (size, gib) in [("10Gi", 10_u64), ("5Gi", 10), ("20Gi", 20)] {
            set(&world, "Broker", "bus", "/spec/storage/size", json!(size));
            run_to_rest(&world, &faults, &mut operator).await;
            assert_eq!(caps(&world), [(gib << 30).to_string()], "{size}");
        }

        let container = json!({ "name": "broker", "env": [{ "name": "CMQ_VOLUME_CAP", "value": "30GiB" }] });
        set(&world, "Broker", "bus", "/spec/podTemplate", json!({ "spec": { "containers": [container] } }));
        run_to_rest(&world, &faults, &mut operator).await;
        assert_eq!(caps(&world), ["30GiB"]);
        ready(&world, "Broker", &["bus"]);
    });
}
