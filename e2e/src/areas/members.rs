//! Members of a Broker that come and go.

use serde_json::json;

use crate::failure::Result;
use crate::scene::Scene;

use super::pods::{scale, volumes_left};

/// Numbers of pods, one after the other. Five are more than the replication factor: shards are added, and move to the new pods and back.
const STEPS: [usize; 5] = [1, 3, 5, 3, 1];

pub(super) fn changed(scene: &Scene<'_>) -> Result<()> {
    scene.queue_with(json!({}))?;
    for step in STEPS.windows(2) {
        let load = scene.load(&[])?;
        scale(scene, step[1])?;
        load.wait_until_sending()?;
        load.finish(&format!("pods from {} to {}", step[0], step[1]))?.expect_gap_within_failover()?;
        volumes_left(scene, step[1])?;
    }
    Ok(())
}
