//! The calls that order and show the brokers of a cluster. They are answered before there is one: somebody has to begin it.

use std::collections::HashSet;

use cmq_admin::{MemberStatus, MembersAnswer, MembersRequest};
use cmq_cluster::members::Membership;
use cmq_engine::catalogue::{MEMBERS_MAX, Member, REPLICATION_FACTORS, ZONE_BYTES_MAX};
use cmq_engine::limits::SHARDS_MAX;
use cmq_peers::{Members, PeerAddress};
use cmq_replication::GroupId;
use cmq_replication::figures::Standing;
use cmq_service::Service;
use hyper::StatusCode;

use super::frame::Need::{Operate, Read};
use super::frame::{ApiError, Call, Object, Own, Route, object_of};

/// What is allowed as a body.
const FORM: &str = "{\"members\": [{\"slot\": 1 to 9, \"volume\": 32 hexadecimal digits, \"address\": \"host:port\", \"zone\": up to 63 bytes, optional}], \"shards\": 1 to 511, optional, \"replicationFactor\": 3 or 5, optional}";

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /members", "getMembers", Read, get).about(
            "Get the membership. A broker with `--join` responds before it belongs to a cluster. \
             Without a quorum the call takes three seconds, and lists no members.",
        ),
        Route::new("PUT /members", "setMembers", Operate, set).body::<MembersRequest>().about(
            "Change the membership, in the background. A member that is left out leaves the cluster. \
             The change is complete when `settled` is true. While `degraded` is true, stop no other \
             member. The call that creates a cluster ignores `shards` and `replicationFactor`, and \
             uses `--shards` and a factor of 3.",
        ),
    ]
}

/// Reads an order.
pub(super) fn read(body: &[u8]) -> Result<MembersRequest<Member>, ApiError> {
    let invalid = |message: String| ApiError::body(message, FORM);
    let request: MembersRequest<Object<cmq_admin::Member>> = object_of(body, FORM)?;
    let member = |Object(member): Object<cmq_admin::Member>| {
        let volume = cmq_admin::long_id(&member.volume);
        let volume = volume.ok_or_else(|| {
            invalid(format!(
                "{:?} is not a volume id: that broker's log and its GET /api/v1/members show it",
                member.volume
            ))
        })?;
        if !(1..=MEMBERS_MAX).contains(&usize::from(member.slot)) {
            return Err(invalid(format!("there cannot be a slot {}", member.slot)));
        }
        if member.zone.len() > ZONE_BYTES_MAX {
            return Err(invalid(format!("the zone of slot {} is too long", member.slot)));
        }
        let address: PeerAddress = member.address.parse().map_err(invalid)?;
        Ok(Member {
            slot: member.slot,
            volume,
            address: address.to_string().into(),
            zone: member.zone.into(),
        })
    };
    if let Some(shards) = request.shards.filter(|shards| !(1..=SHARDS_MAX).contains(shards)) {
        return Err(invalid(format!("there cannot be {shards} shards")));
    }
    if let Some(factor) = request.replication_factor.filter(|factor| !REPLICATION_FACTORS.contains(factor)) {
        return Err(invalid(format!("the replication factor cannot be {factor}")));
    }
    let members: Vec<_> = request.members.into_iter().map(member).collect::<Result<_, _>>()?;
    let (mut volumes, mut addresses) = (HashSet::new(), HashSet::new());
    if let Some(twice) =
        members.iter().find(|it| !volumes.insert(it.volume) || !addresses.insert(&it.address))
    {
        return Err(invalid(format!("slot {} has the same volume or address as another", twice.slot)));
    }
    Ok(MembersRequest { members, shards: request.shards, replication_factor: request.replication_factor })
}

async fn get(call: Call) -> Result<MembersAnswer, ApiError> {
    answer(call.console.members(), call.service().ok(), None).await
}

async fn set(call: Call) -> Result<MembersAnswer, ApiError> {
    answer(call.console.members(), call.service().ok(), Some(read(&call.body)?)).await
}

/// Carries out an order, if there is one, and says how things are.
async fn answer(
    own: Option<&Own>,
    service: Option<&Service>,
    order: Option<MembersRequest<Member>>,
) -> Result<MembersAnswer, ApiError> {
    let Some(Own { members: own, wanted }) = own else {
        let message = "this broker runs alone: to grow it, start it with --join, and run `cmq members add`";
        let alone = || ApiError::new(StatusCode::CONFLICT, "runs_alone", message);
        // Whether there are others is known before it serves.
        return Err(service.map_or_else(ApiError::starting, |_| alone()));
    };
    let identity = own.identity();
    if let Some(order) = order {
        match (service, &identity) {
            (Some(service), _) => {
                service.cluster().order(order.members, order.replication_factor, order.shards).await?
            }
            (None, Some(_)) => return Err(ApiError::starting()),
            (None, None) => found(own, *wanted, &order.members)?,
        }
    }
    let Membership { members, is_settled, is_degraded, replication_factor } = match service {
        // Without a majority, it still says who it is.
        Some(service) => service.cluster().members().await.unwrap_or_default(),
        None => Default::default(),
    };
    let status = |Standing { seat, votes, follows, holds, fills, is_reachable, leads }| MemberStatus {
        slot: seat.member.slot,
        volume: format!("{:032x}", seat.member.volume),
        address: seat.member.address.to_string(),
        zone: seat.member.zone.to_string(),
        node: seat.node(),
        wanted: seat.is_wanted,
        votes,
        follows,
        holds,
        fills,
        reachable: is_reachable,
        leads_catalogue: leads.contains(&GroupId::CATALOGUE),
        leads_shards: leads
            .iter()
            .filter(|group| **group != GroupId::CATALOGUE)
            .map(|shard| shard.0)
            .collect(),
    };
    let answer = MembersAnswer {
        volume: format!("{:032x}", own.volume()),
        node: own.identity().map_or(0, |identity| identity.node),
        distrusts_data: own.is_lost(),
        founder: own.founder().map(|volume| format!("{volume:032x}")).unwrap_or_default(),
        sole_founder: own.is_sole_founder(),
        settled: is_settled,
        degraded: is_degraded,
        replication_factor,
        shards: service.map_or(0, |service| service.cluster().shards()),
        members: members.into_iter().map(status).collect(),
    };
    Ok(answer)
}

/// Begins a cluster. The others are taken in by the same order, once there is something to take them into.
fn found(own: &Members, wanted: Option<u128>, order: &[Member]) -> Result<(), ApiError> {
    if own.is_lost() {
        let message = "this broker waits for the others of its cluster, to get their data: start them, or repair its own by \
                       cmq-broker repair";
        return Err(ApiError::new(StatusCode::CONFLICT, "no_member", message));
    }
    match (order, wanted) {
        ([only], Some(wanted)) if only.volume == own.volume() => {
            let message = format!(
                "the volume is empty, and --cluster-id asks for cluster {wanted:032x}: run `cmq members add` against a member of that \
                 cluster, or start it without --cluster-id to begin a new one"
            );
            Err(ApiError::new(StatusCode::CONFLICT, "cluster_wanted", message))
        }
        ([only], None) if only.volume == own.volume() => own
            .found(u64::from(only.slot))
            .map_err(|error| ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", error.to_string())),
        _ => {
            let message = "this broker belongs to no cluster: run `cmq members add` or `replace` against a member. Only if there \
                           is no cluster yet, begin an empty one with a list that has this broker alone";
            Err(ApiError::new(StatusCode::CONFLICT, "no_member", message)
                .allowing(format!("for a new cluster: one member with volume {:032x}", own.volume())))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_allowed_is_read() {
        let volume = "0000000000000000000000000000002a";
        let member = |volume: &str| format!(r#"{{"slot": 1, "volume": "{volume}", "address": "a:1"}}"#);
        let read_one = |member: String| read(format!(r#"{{"members": [{member}]}}"#).as_bytes());
        let expected = Member { slot: 1, volume: 42, address: "a:1".into(), zone: "".into() };
        assert_eq!(read_one(member(volume)).unwrap().members, [expected]);
        read_one(member(volume).replace("a:1", "[]:1")).unwrap_err();
        let in_zone = |zone: &str| read_one(member(volume).replace('}', &format!(r#", "zone": "{zone}"}}"#)));
        assert_eq!(&*in_zone("west").unwrap().members[0].zone, "west");
        in_zone(&"z".repeat(ZONE_BYTES_MAX + 1)).unwrap_err();
        for (shards, is_allowed) in [(0, false), (1, true), (SHARDS_MAX, true), (SHARDS_MAX + 1, false)] {
            let order = read(format!(r#"{{"members": [], "shards": {shards}}}"#).as_bytes());
            assert_eq!(order.ok().and_then(|order| order.shards), is_allowed.then_some(shards));
        }
        for factor in 0..7 {
            let order = read(format!(r#"{{"members": [], "replicationFactor": {factor}}}"#).as_bytes());
            assert_eq!(
                order.ok().and_then(|order| order.replication_factor),
                [3, 5].contains(&factor).then_some(factor)
            );
        }

        read(format!(r#"[[{}]]"#, member(volume)).as_bytes()).unwrap_err();
        read_one(format!(r#"[1, "{volume}", "a:1"]"#)).unwrap_err();
        read_one(member(&volume.replacen('0', "+", 1))).unwrap_err();
        read_one(member(&volume[1..])).unwrap_err();
    }
}
