//! How soon the operator sees that a quota has room again.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use crate::cluster::api::admission::QUOTA;
use crate::cluster::faults::Faults;
use crate::cluster::operator::{Operator, run_to_rest};
use crate::cluster::scenario::simulated;
use crate::cluster::scenarios::refused::quota;
use crate::cluster::scenarios::{broker, condition, delete, get};
use crate::cluster::world::{Snapshot, World};

#[test]
fn a_growth_goes_on_within_a_minute() {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let mut operator = Operator::start(&world, &faults);
        broker(&world, "bus", json!({}));
        run_to_rest(&world, &faults, &mut operator).await;
        quota(&world);
        broker(&world, "bus", json!({ "storage": { "size": "20Gi" } }));
        sleep(Duration::from_secs(10)).await;
        assert_eq!(condition(&world, "Broker", "bus", "Ready"), "True QuotaExceeded");
        delete(&world, "ConfigMap", QUOTA);
        sleep(Duration::from_secs(60)).await;
        let claim = get(&world, "PersistentVolumeClaim", "data-bus-cmq-0");
        assert_eq!(claim["spec"]["resources"]["requests"]["storage"], "20Gi");
    });
}
