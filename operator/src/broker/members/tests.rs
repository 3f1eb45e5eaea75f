//! Pods answer as `ordinal:volume/node`, with node 0 for one that has no data. Seats are `slot:volume/node`, with a `-` for one that
//! is to leave, `--` if it has no vote any more, and a `~` at the end while anything is on its way. An `x` after a claim says that it is being deleted, and a `?` that it is
//! not bound yet.

use super::*;

fn claims(text: &str) -> Vec<ClaimView> {
    let claim = |word: &str| {
        let ordinal = word.trim_end_matches(['x', '?']);
        ClaimView {
            ordinal: ordinal.parse().unwrap(),
            name: ordinal.to_owned(),
            bound: !word.ends_with('?'),
            ending: word.ends_with('x'),
            ..ClaimView::default()
        }
    };
    text.split_whitespace().map(claim).collect()
}

/// Number, volume and node.
fn parts(word: &str) -> (i32, String, u64) {
    let (number, rest) = word.split_once(':').unwrap();
    let (volume, node) = rest.split_once('/').unwrap();
    (number.parse().unwrap(), volume.to_owned(), node.parse().unwrap())
}

/// What the pods say; those that have data name the seats.
fn said(pods: &str, seats: &str) -> BTreeMap<i32, MembersAnswer> {
    let seat = |word: &str| {
        let (slot, volume, node) = parts(word.trim_end_matches('-'));
        MemberStatus {
            slot: slot as u8,
            volume,
            address: format!("{}:9325", names::pod_host("orders", "shop", slot - 1)),
            node,
            wanted: !word.ends_with('-'),
            votes: u16::from(!word.ends_with("--")),
            ..MemberStatus::default()
        }
    };
    let members: Vec<_> = seats.split_whitespace().filter(|word| *word != "~").map(seat).collect();
    let answer = |word: &str| {
        let (ordinal, volume, node) = parts(word);
        let members = if node == 0 { Vec::new() } else { members.clone() };
        let settled = !seats.ends_with('~');
        (
            ordinal,
            MembersAnswer {
                distrusts_data: false,
                volume,
                node,
                settled,
                shards: 1,
                replication_factor: 3,
                members,
                degraded: false,
                ..MembersAnswer::default()
            },
        )
    };
    pods.split_whitespace().map(answer).collect()
}

/// A plan as `pods: step`.
fn told(plan: &Plan) -> String {
    let step = match &plan.step {
        Step::Settled => "settled".to_owned(),
        Step::Order(order) => {
            let members = order.members.iter().map(|member| format!(" {}:{}", member.slot, member.volume));
            format!("order{}", members.collect::<String>())
        }
        Step::Release(_, claims) => {
            format!("release{}", claims.iter().map(|(name, _)| format!(" {name}")).collect::<String>())
        }
        Step::Renew(pods) => format!("renew {pods:?}"),
        Step::Changing => "changing".to_owned(),
        Step::Wait(_) => "wait".to_owned(),
        Step::Blocked(_) => "blocked".to_owned(),
    };
    format!("{}: {step}", plan.pods)
}

/// A Broker that has a cluster.
fn seen<'a>(
    replicas: i32,
    pods: i32,
    claims: &'a [ClaimView],
    said: &'a BTreeMap<i32, MembersAnswer>,
) -> Seen<'a> {
    Seen {
        views: &[],
        damaged: None,
        first_answers: true,
        name: "orders",
        namespace: "shop",
        replicas,
        shards: 1,
        replication_factor: 3,
        is_founded: true,
        may_have_data: false,
        awaits_backup: false,
        pods,
        claims,
        said,
    }
}

#[test]
fn pods_come_before_they_join_and_go_after_they_left() {
    let (three, all) = ("1:a/1 2:b/2 3:c/3", "0:a/1 1:b/2 2:c/3");
    for (what, replicas, pods, volumes, answers, seats, expected) in [
        ("settled", 3, 3, "0 1 2", all, three, "3: settled"),
        ("one is away", 3, 3, "0 1 2", "0:a/1 1:b/2", three, "3: settled"),
        ("stopped", 0, 3, "0 1 2", all, three, "0: settled"),
        ("the only voter has another pod", 1, 2, "0 1", "0:b/2 1:a/1", "1:a/1", "2: blocked"),
        ("the only volume has another pod", 1, 2, "0 1", "0:b/0 1:a/1", "1:a/1", "2: blocked"),
        ("more are wanted", 3, 1, "0", "0:a/1", "1:a/1", "3: wait"),
        ("they start", 3, 3, "0 1 2", "0:a/1 1:b/0 2:c/0", "1:a/1", "3: order 1:a 2:b 3:c"),
        ("one starts", 3, 3, "0 1 2", "0:a/1 2:c/0", "1:a/1", "3: order 1:a 3:c"),
        ("they join", 3, 3, "0 1 2", "0:a/1 1:b/2 2:c/0", "1:a/1 2:b/2 3:c/3 ~", "3: changing"),
        ("fewer are wanted", 1, 3, "0 1 2", all, three, "3: order 1:a"),
        ("they leave", 1, 3, "0 1 2", all, "1:a/1 2:b/2- 3:c/3- ~", "3: changing"),
        ("one has no vote any more", 1, 3, "0 1 2", all, "1:a/1 2:b/2- 3:c/3-- ~", "2: release 2"),
        ("they have no vote any more", 1, 3, "0 1 2", all, "1:a/1 2:b/2-- 3:c/3-- ~", "1: release 2 1"),
        ("they left", 1, 3, "0 1 2", all, "1:a/1", "1: release 2 1"),
        ("their claims are deleted", 1, 3, "0 1x 2x", all, "1:a/1 2:b/2-- 3:c/3-- ~", "1: release"),
        ("one claim is deleted", 1, 3, "0 1 2x", all, "1:a/1 2:b/2-- 3:c/3-- ~", "1: release 1"),
        ("who stays loses its claim", 1, 3, "0x 1 2", all, three, "3: blocked"),
        ("all lose their claims", 1, 3, "0x 1x 2x", all, three, "3: blocked"),
        ("all do so later", 1, 3, "0x 1x 2x", all, "1:a/1 2:b/2- 3:c/3- ~", "3: changing"),
        ("it does so later", 1, 3, "0x 1 2", all, "1:a/1 2:b/2-- 3:c/3-- ~", "3: order 1:a 2:b 3:c"),
        ("they end", 1, 1, "0 1x 2x", "0:a/1", "1:a/1", "1: settled"),
        (
            "wanted again before they go",
            3,
            3,
            "0 1 2",
            all,
            "1:a/1 2:b/2-- 3:c/3-- ~",
            "3: order 1:a 2:b 3:c",
        ),
        ("wanted again too late", 3, 3, "0 1x 2x", all, "1:a/1 2:b/2-- 3:c/3-- ~", "1: release"),
        ("wanted again between", 3, 3, "0 1 2x", all, "1:a/1", "3: order 1:a 2:b"),
        ("the last one goes first", 3, 3, "0 1 2x", all, "1:a/1 2:b/2", "2: release"),
        ("deleted before it joined", 3, 3, "0 1x 2", "0:a/1 1:b/0 2:c/3", "1:a/1 3:c/3", "3: renew [1]"),
        ("wanted again while they end", 3, 1, "0 1x 2x", "0:a/1", "1:a/1", "1: wait"),
        ("wanted again when they are gone", 3, 1, "0", "0:a/1", "1:a/1", "3: wait"),
        ("no StatefulSet", 3, 0, "0 1 2", all, three, "3: settled"),
        ("no StatefulSet, fewer are wanted", 1, 0, "0 1 2", all, three, "3: order 1:a"),
    ] {
        let (claims, said) = (claims(volumes), said(answers, seats));
        assert_eq!(told(&plan(&seen(replicas, pods, &claims, &said))), expected, "{what}");
    }
}

#[test]
fn the_others_give_their_data_to_a_new_volume() {
    for (what, replicas, answers, seats, expected) in [
        ("lost", 3, "0:a/1 1:x/0 2:c/3", "1:a/1 2:b/2 3:c/3", "3: order 1:a 2:x 3:c"),
        ("taken in", 3, "0:a/1 1:x/258 2:c/3", "1:a/1 2:x/258 3:c/3", "3: settled"),
        ("the old one is back", 3, "0:a/1 1:b/2 2:c/3", "1:a/1 2:x/258 3:c/3 ~", "3: blocked"),
        ("the only one that is to stay", 1, "0:x/0 1:b/2 2:c/3", "1:a/1 2:b/2 3:c/3", "3: order 1:x 2:b 3:c"),
        ("lost later", 1, "0:x/0 1:b/2 2:c/3", "1:a/1 2:b/2- 3:c/3- ~", "3: order 1:a 2:b 3:c"),
        ("the others may leave", 1, "0:x/0 1:b/2 2:c/3", "1:x/257 2:b/2 3:c/3 ~", "3: order 1:x"),
    ] {
        let (claims, said) = (claims("0 1 2"), said(answers, seats));
        assert_eq!(told(&plan(&seen(replicas, 3, &claims, &said))), expected, "{what}");
    }
}

#[test]
fn a_cluster_begins_once_and_none_goes_without_its_word() {
    for (what, replicas, is_founded, volumes, answers, expected) in [
        ("new", 3, false, "0 1 2", "0:a/0 1:b/0 2:c/0", "3: order 1:a"),
        ("new, others have no volume yet", 3, false, "0", "0:a/0", "3: order 1:a"),
        ("new, the first has no volume yet", 3, false, "1 2", "1:b/0 2:c/0", "3: wait"),
        ("begun", 3, false, "0 1 2", "0:a/1 1:b/0 2:c/0", "3: wait"),
        ("new, a node lacks", 3, false, "0 1 2", "0:a/0 1:b/0", "3: order 1:a"),
        ("all are lost", 3, true, "0 1 2", "0:a/0 1:b/0 2:c/0", "3: blocked"),
        ("one is lost", 3, true, "0 1 2", "0:a/0", "3: wait"),
        ("most are lost", 3, true, "0 1 2", "0:a/0 1:b/0 2:c/3", "3: wait"),
        ("started with fewer", 1, true, "0 1 2", "", "3: wait"),
        ("started with more", 3, true, "0", "", "1: wait"),
        ("started with no claim left", 3, true, "", "", "1: wait"),
        ("the last claim still ends", 3, true, "0x", "", "0: wait"),
    ] {
        let (claims, said) = (claims(volumes), said(answers, ""));
        let seen = Seen { is_founded, ..seen(replicas, 0, &claims, &said) };
        assert_eq!(told(&plan(&seen)), expected, "{what}");
    }
}

#[test]
fn volumes_that_may_have_data_are_asked_first() {
    for (what, volumes, answers, expected) in [
        ("not all answer", "0 1 2", "0:a/0", "3: wait"),
        ("one is not bound yet", "0 1 2?", "0:a/0 1:b/0", "3: wait"),
        ("one has data", "0 1 2", "0:a/0 1:b/0 2:c/3", "3: wait"),
        ("all are empty", "0 1 2", "0:a/0 1:b/0 2:c/0", "3: order 1:a"),
    ] {
        let (claims, said) = (claims(volumes), said(answers, ""));
        let seen = Seen { is_founded: false, may_have_data: true, ..seen(1, 0, &claims, &said) };
        assert_eq!(told(&plan(&seen)), expected, "{what}");
    }
}

#[test]
fn the_founder_is_told_its_address() {
    let (claims, mut said) = (claims("0"), said("0:a/1", "1:a/1"));
    assert_eq!(told(&plan(&seen(1, 1, &claims, &said))), "1: settled");
    said.get_mut(&0).unwrap().members[0].address.clear();
    assert_eq!(told(&plan(&seen(1, 1, &claims, &said))), "1: order 1:a");
}

#[test]
fn the_factor_is_ordered_where_the_cluster_names_another() {
    for (wanted, named, expected) in [(3, 3, None), (5, 3, Some(5)), (3, 5, Some(3))] {
        let (claims, mut said) = (claims("0 1 2"), said("0:a/1", "1:a/1 2:b/2 3:c/3"));
        said.get_mut(&0).unwrap().replication_factor = named;
        match plan(&Seen { replication_factor: wanted, ..seen(3, 3, &claims, &said) }).step {
            Step::Order(order) => {
                assert!(expected.is_some(), "{named} to {wanted}: nothing is to be ordered");
                assert_eq!((order.members.len(), order.replication_factor), (3, expected));
            }
            step => assert_eq!((step, expected), (Step::Settled, None), "{named} to {wanted}"),
        }
    }
}

#[test]
fn pods_that_fetch_messages_are_named_and_nobody_goes_meanwhile() {
    let (claims, mut said) = (claims("0 1 2 3"), said("0:a/1", "1:a/1 2:b/2 3:c/3 4:d/4- ~"));
    said.get_mut(&0).unwrap().members[1].fills = 2;
    let plan = plan(&seen(3, 4, &claims, &said));
    assert_eq!(plan.pods, 4);
    assert!(matches!(&plan.step, Step::Wait(why) if why.ends_with(": orders-cmq-1")), "{plan:?}");
}

#[test]
fn a_member_has_the_zone_of_its_pod_and_keeps_it_while_that_is_away() {
    let pod = serde_json::json!({ "metadata": {
        "name": "orders-cmq-0", "creationTimestamp": "2030-01-01T00:00:00Z",
        "labels": { "topology.kubernetes.io/zone": "west" },
    }});
    let views = [crate::broker::pods::view("orders", &serde_json::from_value(pod).unwrap()).unwrap()];
    let mut said = said("0:a/1", "1:a/1 2:b/2");
    said.get_mut(&0).unwrap().members[1].zone = "east".into();
    let Step::Order(order) = plan(&Seen { views: &views, ..seen(2, 2, &[], &said) }).step else { panic!() };
    assert_eq!(Vec::from_iter(order.members.iter().map(|member| member.zone.as_str())), ["west", "east"]);
}

#[test]
fn pods_that_serve_apart_get_no_order_and_keep_their_claims() {
    // Pod 0 runs on a copy from the time when it was alone.
    let others = said("1:b/2 2:c/3", "1:a/1 2:b/2 3:c/3");
    let claims = claims("0 1 2");
    for (replicas, seats) in
        [(3, "1:a/1"), (1, "1:a/1"), (1, "1:a/1 2:b/2-- 3:c/3--"), (3, "1:a/1 2:x/258 3:c/3")]
    {
        let mut said = said("0:a/1", seats);
        said.extend(others.clone());
        let plan = plan(&seen(replicas, 3, &claims, &said));
        let Step::Blocked(refusal) = &plan.step else { panic!("{seats}: {}", told(&plan)) };
        assert!(plan.pods == 3 && refusal.message.contains("separate clusters"), "{seats}: {plan:?}");
    }
}

#[test]
fn a_growth_that_a_damaged_only_pod_cannot_fill_can_be_taken_back() {
    for (answers, seats, expected) in
        [("0:a/1", "1:a/1", "1: release 2 1"), ("0:a/1 1:b/2 2:c/3", "1:a/1 2:b/2 3:c/3 ~", "3: order 1:a")]
    {
        let (claims, mut said) = (claims("0 1 2"), said(answers, seats));
        // The newcomers vote in the catalogue alone.
        said.values_mut().for_each(|said| said.members[0].votes = 2);
        assert_eq!(told(&plan(&Seen { damaged: Some(0), ..seen(1, 3, &claims, &said) })), expected);
    }
}

#[test]
fn a_silent_first_pod_calls_nobody_back_who_leaves() {
    let (claims, mut said) =
        (claims("0 1 2 3 4"), said("1:b/2 2:c/3 3:d/4 4:e/5", "1:a/1 2:b/2 3:c/3 4:d/4- 5:e/5- ~"));
    said.values_mut().flat_map(|said| &mut said.members).for_each(|seat| seat.votes = 2);
    assert_eq!(told(&plan(&Seen { first_answers: false, ..seen(1, 5, &claims, &said) })), "5: changing");
}

#[test]
fn the_room_of_new_pods_is_checked_unless_one_replaces_a_lost_volume() {
    for (answers, seats, expected) in
        [("0:a/1 1:b/0 2:c/0", "1:a/1", &["b", "c"][..]), ("0:a/1 1:x/0 2:c/3", "1:a/1 2:b/2 3:c/3", &[])]
    {
        let (claims, mut said) = (claims("0 1 2"), said(answers, seats));
        said.values_mut().for_each(|said| said.resources = Some(Resources::default()));
        let Step::Order(order) = plan(&seen(3, 3, &claims, &said)).step else { panic!("{answers}") };
        assert_eq!(Vec::from_iter(newcomers(&order, &said).into_keys()), expected);
        said.get_mut(&0).unwrap().resources = None;
        assert!(newcomers(&order, &said).is_empty(), "a broker of 0.5.0 would refuse the field");
    }
}

#[test]
fn a_growth_that_lacks_room_says_so_and_can_be_taken_back() {
    let (claims, mut said) = (claims("0 1 2"), said("0:a/1 1:b/2", "1:a/1 2:b/2 3:c/3 ~"));
    said.values_mut().for_each(|said| said.members[2].fills = 1);
    let step = plan(&seen(3, 3, &claims, &said)).step;
    assert!(matches!(&step, Step::Wait(why) if why.contains("spec.storage.size")), "{step:?}");
    assert_eq!(told(&plan(&seen(1, 3, &claims, &said))), "3: order 1:a");
}
