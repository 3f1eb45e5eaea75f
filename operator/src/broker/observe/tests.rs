//! What may be taken from a cluster of five pods and five shards.

use super::*;

/// All pods vote, and the claims of the first ones, so many, are being deleted.
fn five(replication_factor: u8, ending: i32) -> Observed {
    let seat = |slot: u8| MemberStatus {
        slot,
        node: u64::from(slot),
        wanted: true,
        votes: 1,
        ..MemberStatus::default()
    };
    let members: Vec<_> = (1..=5).map(seat).collect();
    let mut observed = Observed::default();
    for (ordinal, node) in (0..5).zip(1_u64..) {
        let pod = serde_json::json!({ "metadata": {
            "name": names::pod("orders", ordinal), "creationTimestamp": "2030-01-01T00:00:00Z",
        }});
        observed.pods.push(pods::view("orders", &serde_json::from_value(pod).unwrap()).unwrap());
        let claim = ClaimView { ordinal, bound: true, ending: ordinal < ending, ..ClaimView::default() };
        observed.claims.push(claim);
        let said = MembersAnswer {
            node,
            settled: true,
            shards: 5,
            replication_factor,
            members: members.clone(),
            ..MembersAnswer::default()
        };
        observed.said.insert(ordinal, said);
    }
    observed
}

#[test]
fn the_factor_says_how_many_volumes_may_go() {
    for (factor, ending, is_at_risk) in
        [(3, 0, false), (3, 1, false), (3, 2, true), (5, 2, false), (5, 3, true)]
    {
        assert_eq!(five(factor, ending).irreplaceable().is_some(), is_at_risk, "{ending} of {factor}");
    }
}

#[test]
fn the_config_map_of_a_former_broker_tells_no_cluster() {
    let with_uid = |uid: &str| {
        let mut broker = Broker::new("bus", Default::default());
        broker.metadata.uid = Some(uid.into());
        broker
    };
    let (old, new) = (with_uid("old"), with_uid("new"));
    let mut map = ConfigMap { data: Some([(CLUSTER_ID.into(), "1".into())].into()), ..ConfigMap::default() };
    map.metadata.uid = Some("map".into());
    map.metadata.owner_references = Some(vec![owner_reference(&old)]);
    let observed = Observed { config_map: Some(map), ..Observed::default() };
    assert_eq!(observed.told(&old).0, Some("1"));
    assert_eq!(observed.told(&new).0, None);
}
