//! Orders of members, to the brokers in memory and to real processes.

use std::env;
use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use clap::Parser;
use cmq_admin::{BrokerInfo, Member, MembersAnswer, MembersRequest};
use cmq_api::admin::testing::BY;
use cmq_broker::config::{Cli, Config};
use cmq_harness::process::Ports;
use cmq_operator::admin::CallError;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::cluster::broker::{Brokers, Process, Volume};

/// The arguments of a broker, a line each; set for the processes that are only that.
const ARGUMENTS: &str = "CMQ_CONTRACT_BROKER";
/// Everything that is ordered is done by then, on a busy machine too.
const SOON: Duration = Duration::from_secs(180);

#[test]
#[ignore = "a broker of the test below"]
fn only_a_broker() {
    let Ok(arguments) = env::var(ARGUMENTS) else { return };
    _ = cmq_broker::server::run(Config { farewell_ms: 3_000, ..Cli::parse_from(arguments.lines()).serve });
}

/// A broker in a process of its own.
struct Real {
    process: Child,
    admin: SocketAddr,
    peer: SocketAddr,
}

impl Real {
    fn start(dir: &Path, cluster_id: Option<&str>) -> Self {
        let Ports { client, admin, peer } = Ports::reserve(1).unwrap()[0];
        let mut arguments = format!(
            "cmq-broker\n--join\n--shards\n1\n--data-dir\n{}\n--client-addr\n{client}\n--admin-addr\n{admin}\n--peer-addr\n{peer}",
            dir.display()
        );
        if let Some(id) = cluster_id {
            arguments += &format!("\n--cluster-id\n{id}");
        }
        let log = File::create(dir.with_extension("log")).unwrap();
        let mut command = Command::new(env::current_exe().unwrap());
        command.args([
            "--ignored",
            "--exact",
            "cluster::broker::contract::members::only_a_broker",
            "--nocapture",
        ]);
        command.env(ARGUMENTS, arguments).stdout(Stdio::null()).stderr(log);
        Self { process: command.spawn().unwrap(), admin, peer }
    }

    /// Status and JSON of a call, once the broker takes it.
    async fn call(&self, method: &str, path: &str, body: &str) -> (u16, Value) {
        let head =
            format!("{method} /api/v1/{path} HTTP/1.1\r\nhost: 127.0.0.1\r\nconnection: close\r\n{BY}");
        let request = format!("{head}content-length: {}\r\n\r\n{body}", body.len());
        let started = Instant::now();
        loop {
            // It does not listen yet when it was just started.
            if let Ok(mut stream) = TcpStream::connect(self.admin).await {
                let mut answer = String::new();
                stream.write_all(request.as_bytes()).await.unwrap();
                stream.read_to_string(&mut answer).await.unwrap();
                let (head, body) = answer.split_once("\r\n\r\n").unwrap();
                let status = head[9..12].parse().unwrap();
                if status != 503 {
                    return (status, serde_json::from_str(body).unwrap());
                }
            }
            assert!(started.elapsed() < SOON, "{method} {path}: no answer");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    async fn members(&self) -> MembersAnswer {
        serde_json::from_value(self.call("GET", "members", "").await.1).unwrap()
    }
}

impl Drop for Real {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The same brokers twice.
struct Both {
    dir: PathBuf,
    real: Vec<Real>,
    memory: Brokers,
    processes: Vec<Process>,
    /// What orders say of shards.
    shards: Option<u16>,
    /// What they say of the replication factor.
    factor: Option<u8>,
}

impl Both {
    /// Starts one more; `told`: with the id of the cluster that there is.
    async fn start(&mut self, told: bool) {
        let at = self.real.len();
        let wanted = told.then(|| self.memory.clusters.keys().next().unwrap().clone());
        let id = match told {
            true => {
                let (_, info) = self.real[0].call("GET", "broker", "").await;
                Some(serde_json::from_value::<BrokerInfo>(info).unwrap().cluster_id)
            }
            false => None,
        };
        self.real.push(Real::start(&self.dir.join(at.to_string()), id.as_deref()));
        let (volume, pod) = (at.to_string(), format!("orders-cmq-{at}"));
        self.memory.volumes.insert(
            volume.clone(),
            Volume { number: format!("{at:032x}"), member: None, founder: String::new() },
        );
        let process = Process {
            namespace: "shop".into(),
            pod: pod.clone(),
            volume,
            environment: Default::default(),
            version: String::new(),
            serves: true,
            wanted,
            tls: None,
            client_tls: None,
        };
        self.memory.processes.insert(pod, process.clone());
        self.processes.push(process);
    }

    /// Orders members, each a slot and the broker whose volume it has, and sees that both say the same, now and when all is done.
    async fn order(&mut self, asked: usize, members: &[(u8, usize)]) -> String {
        let (mut real, mut memory) = (Vec::new(), Vec::new());
        for (slot, of) in members {
            let volume = self.real[*of].members().await.volume;
            real.push(Member {
                slot: *slot,
                volume,
                address: self.real[*of].peer.to_string(),
                zone: String::new(),
            });
            let process = &self.processes[*of];
            let volume = self.memory.volumes[&process.volume].number.clone();
            memory.push(Member { slot: *slot, volume, address: process.peer_address(), zone: String::new() });
        }
        let body = json!({ "members": real, "shards": self.shards, "replicationFactor": self.factor });
        let body = body.to_string();
        let memory = MembersRequest {
            members: memory,
            shards: self.shards,
            replication_factor: self.factor,
            ..MembersRequest::default()
        };
        let (status, answer) = self.real[asked].call("PUT", "members", &body).await;
        let said = format!("{status} {}", answer["error"]["code"].as_str().unwrap_or_default());
        let expected = match self.memory.order(&self.processes[asked], &memory) {
            Ok(()) => "200 ".to_owned(),
            Err(CallError::Refused { status, code, .. }) => format!("{status} {code}"),
            Err(other) => panic!("{other}"),
        };
        assert_eq!(expected, said, "{asked}: {members:?}");
        self.level().await;
        said
    }

    async fn level(&mut self) {
        for _ in 0..3 {
            self.memory.settle(|_, _| true);
        }
        let serves: Vec<bool> = self.processes.iter().map(|it| self.memory.served_by(it).is_some()).collect();
        let answers = self.processes.iter().map(|it| self.memory.answer(it));
        let expected: Vec<_> =
            answers.zip(&serves).map(|(answer, serves)| essence(&answer, *serves)).collect();
        let started = Instant::now();
        loop {
            let mut found = Vec::new();
            for (broker, serves) in self.real.iter().zip(&serves) {
                found.push(essence(&broker.members().await, *serves));
            }
            if found == expected {
                return;
            }
            assert!(started.elapsed() < SOON, "in memory {expected:#?}, in fact {found:#?}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}

/// What the operator decides by, without what is random. Who has left may still hear of the others for a while.
fn essence(answer: &MembersAnswer, serves: bool) -> String {
    if !serves {
        return format!("node {}", answer.node);
    }
    let members: Vec<_> = answer
        .members
        .iter()
        .map(|it| (it.slot, it.node, it.wanted, it.votes, it.follows, it.address.is_empty()))
        .collect();
    let MembersAnswer { node, settled, shards, replication_factor, .. } = answer;
    format!("node {node}, settled {settled}, {shards} shards, factor {replication_factor}, {members:?}")
}

#[tokio::test]
async fn both_have_the_same_members() {
    let dir = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("members-{}", std::process::id()));
    fs::create_dir_all(&dir).unwrap();
    let mut both = Both {
        dir: dir.clone(),
        real: vec![],
        memory: Brokers::default(),
        processes: vec![],
        shards: None,
        factor: None,
    };
    both.start(false).await;
    both.start(false).await;
    both.level().await;
    // Nobody has a cluster yet: one broker begins it, by its own volume.
    assert_eq!(both.order(0, &[]).await, "409 no_member");
    assert_eq!(both.order(0, &[(1, 0), (2, 1)]).await, "409 no_member");
    assert_eq!(both.order(0, &[(1, 1)]).await, "409 no_member");
    assert_eq!(both.order(0, &[(10, 0)]).await, "400 invalid_body");
    assert_eq!(both.order(0, &[(1, 0)]).await, "200 ");

    both.start(true).await;
    // Only an order that is taken adds shards.
    both.shards = Some(3);
    assert_eq!(both.order(2, &[(3, 2)]).await, "409 cluster_wanted");
    assert_eq!(both.order(1, &[(1, 0), (2, 1)]).await, "409 no_member");
    assert_eq!(both.order(0, &[(2, 1), (3, 2)]).await, "409 refused");
    assert_eq!(both.order(0, &[(1, 0), (1, 1)]).await, "409 refused");
    assert_eq!(both.order(0, &[(1, 0), (2, 1), (3, 2)]).await, "200 ");
    both.shards = Some(2);
    both.factor = Some(5);
    // With two, one votes. Who left still says who it was.
    assert_eq!(both.order(2, &[(1, 0), (3, 2)]).await, "200 ");
    assert_eq!(both.order(2, &[(3, 2)]).await, "200 ");
    both.factor = Some(3);
    // It comes back as what it was.
    assert_eq!(both.order(2, &[(1, 0), (2, 1), (3, 2)]).await, "200 ");
    drop(both);
    fs::remove_dir_all(dir).unwrap();
}
