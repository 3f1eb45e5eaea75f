//! The calls that order and show the brokers of a cluster. They are answered before there is one: somebody has to begin it.

use std::collections::{BTreeMap, HashSet};

use cmq_admin::{Backfill, DOES_NOT_FIT, MemberStatus, MembersAnswer, MembersRequest, Resources};
use cmq_cluster::members::{Membership, Misfit};
use cmq_engine::catalogue::{MEMBERS_MAX, Member, REPLICATION_FACTORS, ZONE_BYTES_MAX};
use cmq_engine::limits::SHARDS_MAX;
use cmq_peers::{Members, PeerAddress};
use cmq_replication::GroupId;
use cmq_replication::figures::Standing;
use hyper::StatusCode;
use tokio::task::spawn_blocking;

use super::frame::Need::{Operate, Read};
use super::frame::{ApiError, Call, Object, Own, Parameter, Route, Values, object_of};

/// What is allowed as a body.
const FORM: &str = "{\"members\": [{\"slot\": 1 to 9, \"volume\": 32 hexadecimal digits, \"address\": \"host:port\", \"zone\": up to 63 bytes, optional}], \"shards\": 1 to 511, optional, \"replicationFactor\": 3 or 5, optional, \"newcomers\": {volume: {\"freeBytes\", \"stateMemoryBytes\"}}, optional}";
const DRY_RUN: Parameter =
    Parameter::new("dryRun", Values::Flag, "Only check the room and the memory, and list the `backfills`.");

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /members", "getMembers", Read, get).about(
            "Get the membership. A broker with `--join` responds before it belongs to a cluster. \
             Without a quorum the call takes three seconds, and lists no members.",
        ),
        Route::new("PUT /members", "setMembers", Operate, set)
            .query(&[DRY_RUN])
            .body::<MembersRequest>()
            .about(
                "Change the membership, in the background. A member that is left out leaves the cluster. \
             The change is complete when `settled` is true. While `degraded` is true, stop no other \
             member. It is refused with `does_not_fit` if a member lacks the room for the messages \
             that it would copy, or a newcomer the memory. The call that creates a cluster ignores \
             `shards` and `replicationFactor`, and uses `--shards` and a factor of 3.",
            ),
    ]
}

/// Reads an order.
pub(super) fn read(body: &[u8]) -> Result<MembersRequest<Member>, ApiError> {
    let invalid = |message: String| ApiError::body(message, FORM);
    let request: MembersRequest<Object<cmq_admin::Member>> = object_of(body, FORM)?;
    let member = |Object(member): Object<cmq_admin::Member>| {
        let volume = volume_id(&member.volume)?;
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
    let MembersRequest { shards, replication_factor, newcomers, .. } = request;
    Ok(MembersRequest { members, shards, replication_factor, newcomers })
}

fn volume_id(text: &str) -> Result<u128, ApiError> {
    let problem =
        || format!("{text:?} is not a volume id: that broker's log and its GET /api/v1/members show it");
    cmq_admin::long_id(text).ok_or_else(|| ApiError::body(problem(), FORM))
}

async fn get(call: Call) -> Result<MembersAnswer, ApiError> {
    answer(&call, Vec::new()).await
}

async fn set(call: Call) -> Result<MembersAnswer, ApiError> {
    let MembersRequest { members, shards, replication_factor, newcomers } = read(&call.body)?;
    let newcomers = newcomers.iter().map(|(volume, resources)| Ok((volume_id(volume)?, *resources)));
    let newcomers = newcomers.collect::<Result<BTreeMap<_, _>, ApiError>>()?;
    let (own, is_dry_run) = (own(&call)?, call.query.flag(DRY_RUN.name));
    let mut backfills = Vec::new();
    match (call.service(), own.members.identity()) {
        (Ok(service), _) => {
            backfills = service.cluster().fit(&members, replication_factor, shards, &newcomers).await?;
            if !is_dry_run {
                service.cluster().order(members, replication_factor, shards).await?;
            }
        }
        (Err(_), Some(_)) => return Err(ApiError::starting()),
        (Err(_), None) if is_dry_run => {}
        (Err(_), None) => found(&own.members, own.options.cluster_id, &members)?,
    }
    answer(&call, backfills).await
}

impl From<Misfit> for ApiError {
    fn from(misfit: Misfit) -> Self {
        match misfit {
            Misfit::Service(error) => error.into(),
            misfit => Self::new(StatusCode::CONFLICT, DOES_NOT_FIT, misfit.to_string()),
        }
    }
}

fn own(call: &Call) -> Result<&Own, ApiError> {
    call.console.members().ok_or_else(|| {
        let message = "this broker runs alone: to grow it, start it with --join, and run `cmq members add`";
        // Whether there are others is known before it serves.
        match call.service() {
            Ok(_) => ApiError::new(StatusCode::CONFLICT, "runs_alone", message),
            Err(_) => ApiError::starting(),
        }
    })
}

/// None: the file system does not answer.
async fn resources(call: &Call, Own { options, .. }: &Own) -> Option<Resources> {
    let free_bytes = match call.console.opened() {
        Ok(opened) => (opened.volume)().free_bytes,
        Err(_) => {
            let options = options.clone();
            spawn_blocking(move || options.free_bytes()).await.ok()?.ok()?
        }
    };
    Some(Resources { free_bytes, state_memory_bytes: options.state_bytes })
}

/// How things are.
async fn answer(call: &Call, backfills: Vec<Backfill>) -> Result<MembersAnswer, ApiError> {
    let (own, service) = (own(call)?, call.service().ok());
    let (resources, own) = (resources(call, own).await, &own.members);
    let Membership { members, is_settled, is_degraded, replication_factor, queue_memory } = match service {
        // Without a majority, it still says who it is.
        Some(service) => service.cluster().members().await.unwrap_or_default(),
        None => Default::default(),
    };
    let status =
        |Standing { seat, votes, shard_votes, follows, holds, fills, is_reachable, leads }| MemberStatus {
            slot: seat.member.slot,
            volume: format!("{:032x}", seat.member.volume),
            address: seat.member.address.to_string(),
            zone: seat.member.zone.to_string(),
            node: seat.node(),
            wanted: seat.is_wanted,
            votes,
            shard_votes: Some(shard_votes),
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
        resources,
        queue_memory,
        backfills,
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
