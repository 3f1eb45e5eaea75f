//! Programs that use parts of the operator as a library, with the released Broker and Queue types.

use std::sync::Arc;
use std::time::Duration;

use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use cmq_operator::apply;
use cmq_operator::context::{Context, Writers};
use cmq_operator::wakes::Key;
use cmq_operator::watch::own_kind;
use futures_util::{FutureExt, StreamExt};
use kube::runtime::reflector::store::Writer;
use kube::runtime::watcher::Event;
use serde_json::json;
use tokio::time::sleep;

use crate::cluster::operator::context;
use crate::cluster::scenario::simulated;
use crate::cluster::scenarios::{SHOP, broker, condition, get, queue};
use crate::cluster::world::{Snapshot, World};

const MINUTE: Duration = Duration::from_secs(60);

fn start_queue_controller(context: &Arc<Context>, writers: Vec<Writer<Queue>>) {
    let never = std::future::pending::<()>().shared();
    tokio::spawn(cmq_operator::queue::controller(context.clone(), writers, never));
}

#[test]
fn a_status_is_written_with_the_accepted_spec() {
    simulated(async {
        let world = World::start(Snapshot::empty(), &[]);
        broker(&world, "bus", json!({ "push": { "paused": true } }));
        let client = world.server.plain_client();
        let watched = own_kind::<Broker, _>(&client, None, Writer::default(), |_| {});
        let watched = Box::pin(watched).next().await.unwrap().unwrap();
        apply::status(&client, &watched, &json!({ "clusterId": "7" })).await.unwrap();
        let stored = get(&world, "Broker", "bus");
        assert_eq!(stored["status"]["clusterId"], "7");
        assert_eq!(stored["status"]["accepted"]["spec"], stored["spec"].to_string());
    });
}

#[test]
fn a_controller_reads_a_view_that_is_filled_by_hand() {
    simulated(async {
        let world = World::start(Snapshot::empty(), &[]);
        let (context, Writers { mut brokers, queues }) = context(&world);
        let mut stopped = Broker::new("bus", Default::default());
        (stopped.metadata.namespace, stopped.spec.stopped) = (Some(SHOP.into()), true);
        for event in [Event::InitApply(stopped), Event::InitDone] {
            brokers[0].apply_watcher_event(&event);
        }
        start_queue_controller(&context, queues);
        queue(&world, "work", json!({ "brokerRef": { "name": "bus" } }));
        sleep(MINUTE).await;
        assert_eq!(condition(&world, "Queue", "work", "Ready"), "False BrokerStopped");
    });
}

#[test]
fn a_controller_fills_the_view_of_its_kind() {
    simulated(async {
        let world = World::start(Snapshot::empty(), &[]);
        let (context, Writers { brokers: _unfilled, queues }) = context(&world);
        start_queue_controller(&context, queues);
        let (backup, push) = (json!({ "volumeClaimName": "backups" }), json!({ "clusterDomain": "example" }));
        queue(&world, "work", json!({ "broker": { "backup": backup, "restore": backup, "push": push } }));
        sleep(MINUTE).await;
        let stored: Queue = serde_json::from_value(get(&world, "Queue", "work")).unwrap();
        let seen = context.queues.get(&Key::new(SHOP, "work")).unwrap();
        assert_eq!((&seen.spec, &seen.status), (&stored.spec, &stored.status));
    });
}
