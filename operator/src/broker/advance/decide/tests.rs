use cmq_admin::{BrokerInfo, MembersAnswer};
use serde_json::{from_value, json};

use super::*;
use crate::broker::pods::{self, PodView};
use crate::broker::refusal::Refusal;

/// A pod for each letter: `s` serves, `c` serves with corrupt data, `d` is down.
fn observed(states: &str) -> Observed {
    let mut observed = Observed::default();
    for (ordinal, state) in (0..).zip(states.chars()) {
        let metadata = json!({ "name": names::pod("bus", ordinal), "uid": "u", "creationTimestamp": "2030-01-01T00:00:00Z" });
        let pod = pods::view("bus", &from_value(json!({ "metadata": metadata })).unwrap()).unwrap();
        observed.pods.push(PodView { ready: state != 'd', ..pod });
        if state != 'd' {
            observed.infos.push((ordinal, Ok(BrokerInfo { damaged: state == 'c', ..BrokerInfo::default() })));
            observed.said.insert(ordinal, MembersAnswer { node: 1, ..MembersAnswer::default() });
        }
    }
    observed
}

#[test]
fn a_volume_is_replaced_only_when_the_others_can_spare_it() {
    let used = ClaimView::default();
    let (empty, deleted) =
        (ClaimView { is_new: true, ..used.clone() }, ClaimView { ending: true, ..used.clone() });
    let settled = Progress { pods: 3, may_start: true, members_settled: true, in_force: true };
    let rolling = Progress { in_force: false, ..settled };
    let scaling = Progress { members_settled: false, ..settled };
    let blocked = Progress { may_start: false, ..settled };
    for (what, claim, progress, pods, expected) in [
        ("all is well", &used, settled, "sss", true),
        ("during a rollout", &used, rolling, "sss", false),
        ("members change", &used, scaling, "sss", false),
        ("its pod could not start again", &used, blocked, "sss", false),
        ("its own pod is down", &used, settled, "dss", false),
        ("another pod is missing", &used, settled, "ss", false),
        ("its own data is corrupt", &used, settled, "css", true),
        ("other data is corrupt", &used, settled, "scs", false),
        ("deleted, during a rollout", &deleted, rolling, "dss", true),
        ("deleted, members change", &deleted, scaling, "sss", false),
        ("deleted, another pod is down", &deleted, settled, "sds", false),
        ("it never had data", &empty, blocked, "ddd", true),
    ] {
        assert_eq!(may_replace(claim, progress, &observed(pods)), expected, "{what}");
    }
}

#[test]
fn open_pods_stop_unless_a_rollout_can_close_them() {
    let closed: BrokerSpec = from_value(json!({ "access": { "serviceAccounts": {} } })).unwrap();
    let anonymous = crate::broker::open::anonymous(BrokerSpec::default());
    let fine = Outcome::default();
    let no_issuer =
        Outcome { refusal: Some(Refusal::waiting(Reason::IssuerUnavailable, "")), ..fine.clone() };
    let rolled_back = Outcome { lacks_policy: true, ..fine.clone() };
    for (what, spec, is_open, outcome, expected) in [
        ("open on purpose", &anonymous, true, &rolled_back, false),
        ("generated keys are missing", &BrokerSpec::default(), true, &no_issuer, true),
        ("the rollout goes on", &closed, true, &fine, false),
        ("the rollout cannot begin", &closed, true, &no_issuer, true),
        ("the rollout failed", &closed, true, &rolled_back, true),
        ("closed pods without an issuer", &closed, false, &no_issuer, false),
        ("closed pods after a rollback", &closed, false, &rolled_back, false),
    ] {
        assert_eq!(
            must_stop(spec, &Served { is_open, ..Served::default() }, &observed("s"), outcome),
            expected,
            "{what}"
        );
    }
}

#[test]
fn only_own_pods_are_maintained_under_a_refused_spec() {
    for (reason, cluster_id, pods, expected) in [
        (Reason::Invalid, None, "s", true),
        (Reason::Invalid, Some("1"), "", false),
        (Reason::VolumesRetained, None, "s", false),
        (Reason::VolumesRetained, Some("1"), "s", true),
    ] {
        let mut broker = Broker::new("bus", BrokerSpec::default());
        broker.status.get_or_insert_default().cluster_id = cluster_id.map(String::from);
        assert_eq!(maintains_pods(&broker, &observed(pods), reason), expected, "{reason} {cluster_id:?}");
    }
}

#[test]
fn foreign_and_adopted_volumes_count_as_inherited() {
    for (uid, adopted, expected) in [
        (Some("own"), false, false),
        (Some("own"), true, true),
        (Some("other"), false, true),
        (None, false, true),
    ] {
        let claim = ClaimView { broker_uid: uid.map(String::from), adopted, ..ClaimView::default() };
        assert_eq!(inherits_data("own", &[claim]), expected, "{uid:?} {adopted}");
    }
}

#[test]
fn at_most_one_pod_mounts_a_backup() {
    for (planned, restores, init_container, expected) in
        [(3, false, "mesh", 3), (3, true, "mesh", 1), (3, false, "restore", 1), (0, true, "restore", 0)]
    {
        let set =
            json!({ "spec": { "template": { "spec": { "initContainers": [{ "name": init_container }] } } } });
        let observed = Observed { set: from_value(set).unwrap(), ..Observed::default() };
        assert_eq!(
            pod_count(planned, restores, &observed),
            expected,
            "{planned} {restores} {init_container}"
        );
    }
}

#[test]
fn secrets_go_with_the_last_field_that_needs_them() {
    for (spec, expected) in [
        (json!({ "audit": "All" }), "bus-cmq-client-tls bus-cmq-access"),
        (json!({ "quotas": [{ "namespace": "*" }] }), "bus-cmq-client-tls"),
        (json!({ "tls": { "client": {} }, "access": { "serviceAccounts": {} } }), ""),
    ] {
        assert_eq!(unused_secrets("bus", &from_value(spec).unwrap()).join(" "), expected);
    }
}
