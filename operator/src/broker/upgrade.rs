//! The versions of a Broker's pods: those that are too old, and the last step of an upgrade, which begins a new engine version.
//!
//! The annotation that takes this step early names a version of the broker. So one that stays in a manifest does not finish the next upgrade too.

use cmq_crds::broker::Broker;
use cmq_crds::broker::status::UpgradeStatus;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;

use super::refusal::Refusal;
use super::status::{Outcome, bounded};
use crate::admin::{BrokerInfo, EngineInfo, EngineWait};
use crate::context::Context;
use crate::labels::FINISH_UPGRADE;
use crate::pki::IdentityError;
use crate::reason::Reason;
use crate::verdict::told;
use crate::{broker_state, names};

/// By how much the estimate must move before the status follows. Otherwise each reconcile would write another time.
const ESTIMATE_TOLERANCE: SignedDuration = SignedDuration::from_mins(2);

/// An upgrade that waits, as one pod reports it.
struct Pending<'a> {
    ordinal: i32,
    /// Version of that pod's program.
    program: &'a str,
    wait: &'a EngineWait,
}

impl<'a> Pending<'a> {
    fn find(infos: &'a [(i32, Result<BrokerInfo, String>)]) -> Option<Self> {
        infos.iter().find_map(|(ordinal, info)| {
            let info = info.as_ref().ok()?;
            Some(Self { ordinal: *ordinal, program: &info.version, wait: info.engine.waits_for.as_ref()? })
        })
    }

    fn is_requested(&self, broker: &Broker) -> bool {
        let named = broker.annotations().get(FINISH_UPGRADE);
        named.is_some_and(|version| version.trim_start_matches('v') == self.program)
    }

    fn message(&self, broker: &Broker) -> String {
        let program = self.program;
        if !self.wait.nodes.is_empty() {
            // The lowest byte of a node is its slot.
            let pod = |node: &u64| names::pod(&broker.name_any(), i32::from(*node as u8) - 1);
            let pods = Vec::from_iter(self.wait.nodes.iter().map(pod)).join(", ");
            format!("waits for pods that are unreachable or do not run {program}: {pods}")
        } else if self.is_requested(broker) {
            "finishes when the rollout is complete".into()
        } else if broker.annotations().contains_key(FINISH_UPGRADE) {
            format!(
                "the annotation {FINISH_UPGRADE} names another version: set it to {program} to finish now"
            )
        } else {
            format!("can still be rolled back; the annotation {FINISH_UPGRADE}={program} finishes it now")
        }
    }

    fn finish_time(&self, shown: Option<Timestamp>, now: Timestamp) -> Option<Timestamp> {
        let left = i64::try_from(self.wait.left_ms / 1_000).ok().filter(|_| self.wait.nodes.is_empty())?;
        let estimate = Timestamp::from_second(now.as_second() + left).ok()?;
        Some(
            shown
                .filter(|shown| shown.duration_since(estimate).abs() <= ESTIMATE_TOLERANCE)
                .unwrap_or(estimate),
        )
    }
}

/// Finishes the upgrade if the annotation asks for it. Returns the broker's response, or None if no call was due.
///
/// # Errors
/// As the API server says.
pub(super) async fn finish(
    context: &Context,
    broker: &Broker,
    infos: &[(i32, Result<BrokerInfo, String>)],
) -> kube::Result<Option<Result<EngineInfo, String>>> {
    let is_due = |pending: &Pending<'_>| pending.is_requested(broker) && pending.wait.nodes.is_empty();
    let Some(pending) = Pending::find(infos).filter(is_due) else { return Ok(None) };
    let response = match context.pod(broker, pending.ordinal).await {
        Ok(pod) => context.connector.finish_upgrade(&pod).await.map_err(|error| error.to_string()),
        Err(IdentityError::Api(error)) => return Err(error),
        Err(error) => Err(error.to_string()),
    };
    if let Ok(engine) = &response {
        let note =
            format!("the upgrade to {} is finished: engine version {}", pending.program, engine.version);
        context.events.normal(broker, Reason::UpgradeFinished, "FinishUpgrade", note).await;
    }
    Ok(Some(response))
}

/// Whether the upgrade waits for something that no watch shows: a retry of the call, or pods that have yet to hear each other.
pub(super) fn is_under_way(outcome: &Outcome<'_>) -> bool {
    matches!(outcome.finished, Some(Err(_)))
        || Pending::find(outcome.infos).is_some_and(|pending| !pending.wait.nodes.is_empty())
}

/// The engine version that is in force; None if no pod says it.
pub(super) fn engine_version(outcome: &Outcome<'_>) -> Option<i64> {
    let reported = outcome.infos.iter().filter_map(|(_, info)| Some(&info.as_ref().ok()?.engine));
    let versions = reported.chain(outcome.finished.iter().flatten()).map(|engine| engine.version);
    versions.max().filter(|version| *version > 0).map(i64::from)
}

/// Why no new pod can join these ones. While none of them answers, the status tells what they are.
pub(super) fn too_old(broker: &Broker, infos: &[(i32, Result<BrokerInfo, String>)]) -> Option<Refusal> {
    let mut releases =
        Vec::from_iter(infos.iter().filter_map(|(_, info)| Some(&info.as_ref().ok()?.version)));
    if releases.is_empty() {
        releases.extend(broker.status.iter().flat_map(|status| &status.version));
    }
    let release = releases.into_iter().find(|release| broker_state::is_too_old(release))?;
    let detail = bounded(&format!("pods run release {release}, and a cluster rolls only from 0.5.0"));
    Some(Refusal::new(Reason::BrokerTooOld, told(Reason::BrokerTooOld, &detail)))
}

/// What keeps the queues and topics of a Broker waiting, though its rollout has ended.
pub(super) fn outdated(broker: &Broker, outcome: &Outcome<'_>) -> Option<Refusal> {
    too_old(broker, outcome.infos).or_else(|| {
        let waits = broker_state::engine_waits_under(broker, engine_version(outcome)?)?;
        Some(Refusal::waiting(waits.reason, waits.message()))
    })
}

/// The upgrade that waits, if there is one.
pub(super) fn status(broker: &Broker, outcome: &Outcome<'_>, now: Timestamp) -> Option<UpgradeStatus> {
    let pending = Pending::find(outcome.infos)?;
    let message = match &outcome.finished {
        Some(Ok(_)) => return None,
        Some(Err(problem)) => format!("could not be finished yet: {problem}"),
        None => pending.message(broker),
    };
    let shown = broker.status.as_ref().and_then(|status| status.upgrade.as_ref()?.finish_time.as_ref());
    Some(UpgradeStatus {
        engine_version: pending.wait.version.into(),
        finish_time: pending.finish_time(shown.map(|time| time.0), now).map(Time),
        message: bounded(&message),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_finish_time_ignores_jitter_and_follows_a_restarted_timer() {
        let at = |seconds| Timestamp::from_second(seconds).unwrap();
        for (shown, now, left_ms, nodes, expected) in [
            (None, 0, 900_500, vec![], Some(900)),
            (Some(900), 300, 603_000, vec![], Some(900)),
            (Some(900), 300, 900_000, vec![], Some(1_200)),
            (Some(900), 300, 600_000, vec![2], None),
        ] {
            let wait = &EngineWait { version: 6, left_ms, nodes };
            let pending = Pending { ordinal: 0, program: "0.6.0", wait };
            assert_eq!(pending.finish_time(shown.map(at), at(now)), expected.map(at), "{wait:?}");
        }
    }

    #[test]
    fn only_the_running_version_finishes_an_upgrade() {
        let pending = Pending { ordinal: 0, program: "0.6.0", wait: &EngineWait::default() };
        for (value, expected) in [("0.6.0", true), ("v0.6.0", true), ("0.5.0", false), ("true", false)] {
            let mut broker = Broker::new("bus", serde_json::from_str("{}").unwrap());
            broker.annotations_mut().insert(FINISH_UPGRADE.into(), value.into());
            assert_eq!(pending.is_requested(&broker), expected, "{value}");
            assert_eq!(pending.message(&broker).contains("set it to 0.6.0"), !expected, "{value}");
        }
    }
}
