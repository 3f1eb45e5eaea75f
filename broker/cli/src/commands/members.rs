//! `cmq members`. The admin API takes the whole list of members, so each change is planned from the present list, and then awaited.

mod newcomer;
mod plan;
mod state;
mod wait;

use std::time::Duration;

use anyhow::{Result, ensure};
use clap::{Args, Subcommand, value_parser};
use cmq_admin::{Backfill, MembersAnswer};
use indicatif::HumanBytes;

use super::Outcome;
use crate::client::{Client, Path};
use crate::target::Target;
use crate::terminal::{Terminal, note};
use newcomer::{parse_address, parse_volume};
use plan::Plan;
use state::State;

#[derive(Args)]
pub(crate) struct Members {
    #[command(subcommand)]
    change: Option<Change>,
}

#[derive(Subcommand)]
enum Change {
    /// Add brokers that run with --join on empty directories, also to a single or restored broker
    Add {
        /// Peer address of each new broker; its admin port must be the next higher one, unless you pass --volume
        #[arg(required = true, value_name = "HOST:PORT", value_parser = parse_address)]
        addresses: Vec<String>,
        /// Peer address of the single broker that you grow, which does not know it yet
        #[arg(long, value_name = "HOST:PORT", value_parser = parse_address)]
        own_address: Option<String>,
        /// Zone of each new broker, in the same order
        #[arg(long = "zone", value_name = "ZONE,...", value_delimiter = ',')]
        zones: Vec<String>,
        /// Volume id of each new broker, from its log [default: ask its admin port]
        #[arg(long = "volume", value_name = "ID,...", value_delimiter = ',', value_parser = parse_volume)]
        volumes: Vec<String>,
        #[command(flatten)]
        patience: Patience,
    },
    /// Replace a member whose volume is lost or too small with a broker that runs with --join on an empty directory
    Replace {
        /// Slot or peer address of the member
        member: String,
        /// Peer address of the new broker [default: that of the member]
        #[arg(long, value_name = "HOST:PORT", value_parser = parse_address)]
        address: Option<String>,
        /// Volume id of the new broker, from its log [default: ask its admin port, the one above its peer port]
        #[arg(long, value_name = "ID", value_parser = parse_volume)]
        volume: Option<String>,
        #[command(flatten)]
        patience: Patience,
    },
    /// Remove members, after the others have copied their messages
    Remove {
        /// Slot or peer address of each member
        #[arg(required = true, value_name = "MEMBER")]
        members: Vec<String>,
        #[command(flatten)]
        patience: Patience,
    },
    /// Change the address or the zone of a member that keeps its volume
    #[command(name = "change")]
    Relocate {
        /// Slot or peer address of the member
        member: String,
        /// Its new peer address, at which it must run already
        #[arg(long, value_name = "HOST:PORT", value_parser = parse_address, required_unless_present = "zone")]
        address: Option<String>,
        /// Volume id of the broker at that address, from its log [default: ask its admin port, the one above its peer port]
        #[arg(long, value_name = "ID", value_parser = parse_volume, requires = "address")]
        volume: Option<String>,
        /// Its new zone; the replicas of each shard are spread over the zones
        #[arg(long)]
        zone: Option<String>,
        #[command(flatten)]
        patience: Patience,
    },
    /// Add shards, or change the replication factor
    Layout {
        /// Have this many shards; you can never remove one
        #[arg(long, value_name = "N", required_unless_present = "replication_factor")]
        shards: Option<u16>,
        /// Store each message on this many members, 3 or 5
        #[arg(long, value_name = "N")]
        replication_factor: Option<u8>,
        #[command(flatten)]
        patience: Patience,
    },
}

#[derive(Args)]
struct Patience {
    /// Exit with 3 if a broker that the change needs is unreachable or full for this long; the change stays in force
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = value_parser!(u32).range(1..))]
    timeout: u32,
}

impl Members {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let Some(change) = self.change else { return list(&target.connect().await?, terminal).await };
        ensure!(
            !target.is_kubernetes(),
            "in Kubernetes the operator sets the members: change replicas, shards or replicationFactor of the Broker, \
             or delete the claim of a lost volume"
        );
        ensure!(
            !target.signs_in(),
            "no role may change the members: call the admin port, without --token-command"
        );
        let client = target.connect().await?;
        let plan = change.plan(target, &client).await?;
        if plan.steps.is_empty() {
            note("There is nothing to change: the cluster has these members, volumes and shards already.");
        } else {
            plan.steps.iter().for_each(note);
            backfills(&client, &plan).await?.iter().map(describe).for_each(note);
            note(plan.result());
            terminal.confirm("This changes the cluster.")?;
            // The list replaces the cluster's, so it would undo what somebody else changed while the question was open.
            ensure!(
                change.plan(target, &client).await?.request == plan.request,
                "the members have changed meanwhile, so this change was not made; run the command again"
            );
            client.put::<MembersAnswer>(&Path::new(["members"]), &plan.order()).await?;
            note("The change has begun. It goes on if you interrupt this command.");
        }
        let Some(state) = wait::until_done(&client, &plan, change.timeout()).await else {
            return Ok(Outcome::Negative);
        };
        terminal.show(&state.answer, state.lines())?;
        Ok(Outcome::Success)
    }
}

impl Change {
    async fn plan(&self, target: &Target, client: &Client) -> Result<Plan> {
        let state = State::fetch(client).await?;
        let mut plan = Plan::keeping(&state);
        match self {
            Self::Add { addresses, own_address, zones, volumes, .. } => {
                for (flag, values) in [("--zone", zones), ("--volume", volumes)] {
                    ensure!(
                        [0, addresses.len()].contains(&values.len()),
                        "give {flag} one value for each address, with commas between them"
                    );
                }
                if let Some(address) = own_address {
                    let own = state.own()?;
                    plan.set_own_address(&state, own, address)?;
                    // With --volume, no admin port is asked.
                    if volumes.is_empty() {
                        newcomer::confirm_move(target, client, own, address, None).await?;
                    }
                }
                for (index, address) in addresses.iter().enumerate() {
                    if let Some(leaving) = state.leaving(address) {
                        plan.keep(leaving);
                        continue;
                    }
                    let newcomer =
                        newcomer::meet(target, client, &state, address, volumes.get(index)).await?;
                    plan.add(address, newcomer, zones.get(index).cloned().unwrap_or_default())?;
                }
            }
            Self::Replace { member, address, volume, .. } => {
                let old = state.find(member)?;
                let address = address.as_ref().unwrap_or(&old.address);
                let is_emptied = volume.is_none() && *address == old.address;
                let newcomer = newcomer::meet(target, client, &state, address, volume.as_ref()).await?;
                plan.replace(old, address, newcomer, is_emptied)?;
            }
            Self::Remove { members, .. } => {
                for member in members {
                    plan.remove(state.find(member)?);
                }
            }
            Self::Relocate { member, address, volume, zone, .. } => {
                let old = state.find(member)?;
                if let Some(address) = address {
                    newcomer::confirm_move(target, client, old, address, volume.as_ref()).await?;
                }
                plan.relocate(old, address.as_deref(), zone.as_deref())?;
            }
            Self::Layout { shards, replication_factor, .. } => {
                plan.lay_out(&state, *shards, *replication_factor)?
            }
        }
        plan.check(&state)?;
        Ok(plan)
    }

    fn timeout(&self) -> Duration {
        let (Self::Add { patience, .. }
        | Self::Replace { patience, .. }
        | Self::Remove { patience, .. }
        | Self::Relocate { patience, .. }
        | Self::Layout { patience, .. }) = self;
        Duration::from_secs(patience.timeout.into())
    }
}

/// What the members would copy. The broker refuses here what does not fit, before anybody is asked to agree.
async fn backfills(client: &Client, plan: &Plan) -> Result<Vec<Backfill>> {
    if !plan.is_checked() {
        return Ok(Vec::new());
    }
    let path = Path::new(["members"]).with("dryRun", true);
    Ok(client.put::<MembersAnswer>(&path, &plan.order()).await?.backfills)
}

fn describe(&Backfill { slot, bytes, room_bytes }: &Backfill) -> String {
    let room = match room_bytes {
        Some(room) if room < bytes => {
            format!("has room for only {}, so the change will wait", HumanBytes(room))
        }
        Some(room) => format!("has room for {}", HumanBytes(room)),
        None => "has not said whether it has the room".into(),
    };
    format!("Member {slot} copies {} of messages, and {room}.", HumanBytes(bytes))
}

async fn list(client: &Client, terminal: &Terminal) -> Result<Outcome> {
    let state = State::fetch(client).await?;
    terminal.show(&state.answer, state.lines())?;
    Ok(Outcome::Success)
}
