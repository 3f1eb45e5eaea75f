//! The wait until the cluster is what a plan says. `settled` alone does not tell: it also holds while a new member that needs no vote
//! has never responded.

use std::collections::BTreeSet;
use std::time::Duration;

use cmq_admin::MemberStatus;
use tokio::time::{Instant, sleep, timeout};

use super::plan::{Plan, entry};
use super::state::{State, name};
use crate::client::Client;
use crate::terminal::format::count;
use crate::terminal::{note, progress};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A broker without a quorum responds after three seconds.
const POLL_TIMEOUT: Duration = Duration::from_secs(15);

/// What the cluster still lacks, as the end of "Waiting for".
enum Awaited {
    /// The cluster works on it, which may take hours.
    Work(String),
    /// It may never come without a person's help.
    Obstacle(String),
    /// The same for a full disk. Its broker frees what it has copied and tries again, so this comes and goes.
    Room(String),
}

/// The final state. Nothing if obstacles have lasted for `patience`.
pub(super) async fn until_done(client: &Client, plan: &Plan, patience: Duration) -> Option<State> {
    let _spinner = progress("Changing the cluster");
    let (mut shown, mut blocked_since) = (String::new(), None);
    let (mut released, mut way_out) = (BTreeSet::new(), String::new());
    loop {
        let awaited = match timeout(POLL_TIMEOUT, State::fetch(client)).await {
            Ok(Ok(state)) => {
                for leaver in state.answer.members.iter().filter(|member| !member.wanted && member.votes == 0)
                {
                    if released.insert(leaver.slot) {
                        note(format_args!("The cluster no longer needs {}: you can stop it.", name(leaver)));
                    }
                }
                way_out = state.way_out();
                let Some(awaited) = awaited(plan, &state) else { return Some(state) };
                awaited
            }
            Ok(Err(error)) => {
                let cause = error.to_string();
                Awaited::Obstacle(format!(
                    "the list of members: {}",
                    cause.lines().next().unwrap_or_default()
                ))
            }
            Err(_) => Awaited::Obstacle("the broker that you asked to respond".into()),
        };
        let (Awaited::Work(what) | Awaited::Obstacle(what) | Awaited::Room(what)) = &awaited;
        if *what != shown {
            let advice = if matches!(awaited, Awaited::Room(_)) { way_out.as_str() } else { "" };
            note(format_args!("Waiting for {what}.{advice}"));
            shown.clone_from(what);
        }
        if matches!(awaited, Awaited::Work(_)) {
            blocked_since = None;
        } else if blocked_since.get_or_insert_with(Instant::now).elapsed() >= patience {
            note(format_args!(
                "Gave up after {patience:?} of waiting for {what}. The change stays in force, and `cmq members` shows how far \
                 it is. Check the addresses and the brokers' logs.{way_out}"
            ));
            return None;
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn awaited(plan: &Plan, state: &State) -> Option<Awaited> {
    use Awaited::{Obstacle, Room, Work};
    let answer = &state.answer;
    if !state.wanted().map(entry).eq(plan.request.members.iter().cloned()) {
        return Some(Obstacle("the planned members: the cluster lists others".into()));
    }
    if answer.shards < plan.shards || answer.replication_factor != plan.factor {
        let shards = count(plan.shards.into(), "shard");
        return Some(Obstacle(format!("{shards} with a replication factor of {}", plan.factor)));
    }
    let is_awaited = |member: &&MemberStatus| plan.awaited.contains(&member.slot);
    let silent = |member: &MemberStatus| Obstacle(format!("{} to respond", name(member)));
    if let Some(member) = state.wanted().filter(is_awaited).find(|member| !member.reachable) {
        return Some(silent(member));
    }
    let copying = |member: &MemberStatus, what: &str| match state.health(member) {
        _ if !member.reachable => silent(member),
        Some(health) if !health.takes_sends => Room(format!("room on the disk of {}", name(member))),
        _ => Work(format!("{} to {what}", name(member))),
    };
    if let Some(member) = state.wanted().find(|member| member.fills > 0) {
        return Some(copying(member, &format!("copy {}", count(member.fills.into(), "shard"))));
    }
    let lags = |member: &&MemberStatus| state.health(member).is_none_or(|health| health.lags);
    if let Some(member) = state.wanted().filter(is_awaited).find(lags) {
        return Some(copying(member, "catch up"));
    }
    let leavers = || answer.members.iter().filter(|member| !member.wanted);
    let what = if answer.degraded {
        "the new volume to get its vote; stop no other member meanwhile".into()
    } else if let Some(member) = leavers().find(|member| member.votes > 0) {
        format!("{} to hand over its shards and votes", name(member))
    } else if let Some(member) = leavers().next() {
        format!("{} to leave: unless you stop it, it serves its clients for 30 seconds", name(member))
    } else if !answer.settled {
        "each shard to have its replicas and voters".into()
    } else {
        return None;
    };
    Some(state.wanted().find(|member| !member.reachable).map_or(Work(what), silent))
}
