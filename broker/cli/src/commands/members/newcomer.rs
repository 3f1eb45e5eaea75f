//! A broker at a peer address that the cluster does not have yet. The cluster needs that address, and the id of its volume.

use anyhow::{Context, Result, ensure};
use cmq_admin::{MemberStatus, MembersAnswer, Resources};
use http::uri::Authority;

use super::state::State;
use crate::client::{ApiError, Client, Path, classify_repeatable};
use crate::retry::{self, Retry};
use crate::target::Target;

pub(super) struct Newcomer {
    pub(super) volume: String,
    /// None: it was not asked, or is too old to say.
    pub(super) resources: Option<Resources>,
}

/// The broker at a peer address: one with the `given` volume, or else what its admin port says.
pub(super) async fn meet(
    target: &Target,
    cluster: &Client,
    state: &State,
    address: &str,
    given: Option<&String>,
) -> Result<Newcomer> {
    if let Some(volume) = given {
        return Ok(Newcomer { volume: volume.clone(), resources: None });
    }
    let remedy = "Start it with --join on an empty directory. If its admin port is elsewhere or has another key, pass the volume id \
                  from its log with --volume.";
    let answer = ask(target, cluster, address, remedy).await?;
    let is_empty = answer.node == 0 && !answer.distrusts_data;
    // A command that is run again finds the broker that it has added.
    let is_member = state.wanted().any(|member| member.volume == answer.volume);
    ensure!(
        is_empty || is_member,
        "the broker at {address} has data, and is no member of this cluster; check the address, or start it with --join on an \
         empty directory"
    );
    Ok(Newcomer { volume: answer.volume, resources: answer.resources })
}

/// Fails unless the broker at a member's new peer address has that member's volume. Nothing else would notice a wrong address: open
/// connections go on, and the quorum is lost only when the brokers restart.
pub(super) async fn confirm_move(
    target: &Target,
    cluster: &Client,
    member: &MemberStatus,
    address: &str,
    given: Option<&String>,
) -> Result<()> {
    let remedy = "Give the peer port, and start the broker there first. If its admin port is not the next higher one or has another key, \
                  pass --volume.";
    let volume = match given {
        _ if address == member.address => return Ok(()),
        Some(volume) => volume.clone(),
        None => ask(target, cluster, address, remedy).await?.volume,
    };
    ensure!(
        volume == member.volume,
        "the broker at {address} has volume {volume}, but member {} has {}; check the address",
        member.slot,
        member.volume
    );
    Ok(())
}

/// What the broker at a peer address says of itself, on the port above it.
async fn ask(
    target: &Target,
    cluster: &Client,
    address: &str,
    remedy: &'static str,
) -> Result<MembersAnswer> {
    let (host, port) = split(address).context("this member has no peer address; pass --address")?;
    let ask_with = async |key_from| {
        let client =
            target.connect_to_admin_port(&format!("{host}:{}", port.saturating_add(1)), key_from, remedy)?;
        // A broker that was just started does not listen yet.
        Retry::new(retry::BRIEF)
            .run(async || client.get(&Path::new(["members"])).await.map_err(classify_repeatable))
            .await
    };
    // The port is a guess and the address may be mistyped, so only a broker that asks for the key gets it.
    let answer = match ask_with(None).await {
        Err(refusal) if ApiError::code_of(&refusal) == Some("key_missing") => ask_with(Some(cluster)).await,
        answer => answer,
    };
    answer.with_context(|| format!("cannot ask the broker at {address} for its volume"))
}

pub(super) fn parse_address(text: &str) -> Result<String> {
    let (host, port) = split(text).context("expected the peer address HOST:PORT, such as 10.0.0.4:9325")?;
    Ok(format!("{host}:{port}"))
}

pub(super) fn parse_volume(text: &str) -> Result<String> {
    let volume =
        cmq_admin::long_id(text).context("expected 32 hexadecimal digits, as in the broker's log")?;
    Ok(format!("{volume:032x}"))
}

fn split(address: &str) -> Option<(String, u16)> {
    let authority: Authority = address.parse().ok().filter(|_| !address.contains('@'))?;
    let port = authority.port_u16().filter(|port| *port > 0 && !authority.host().is_empty())?;
    Some((authority.host().into(), port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_address_is_a_host_and_a_port() {
        for address in ["10.0.0.4:9325", "[::1]:9325", "n4.example.com:1"] {
            assert_eq!(parse_address(address).unwrap(), address);
        }
        for text in ["", "10.0.0.4", ":9325", "n4:0", "n4:70000", "http://n4:9325", "me@n4:9325", "n4:1/x"] {
            parse_address(text).unwrap_err();
        }
    }
}
