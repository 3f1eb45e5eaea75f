//! Several processes that answer as one.

mod backup;
mod console;
mod quorum;
mod trace;
mod undo;

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use cmq_admin::MembersAnswer;
use cmq_harness::cmq::{self, Client, Reply};
use cmq_harness::http::{self, Connection};
use cmq_harness::process::{Ports, Program, Server};
use cmq_replication::log::keys::message_place;
use serde_json::{Value, json};
use tokio::task::{LocalSet, spawn_local};

const NONE: [(&str, &str); 0] = [];
/// On a busy machine, an election may take longer than a call.
const ELECTED_WITHIN: Duration = Duration::from_secs(60);

/// The program as one of some brokers.
fn one_of(ports: &[Ports]) -> Program {
    let peers: Vec<String> = ports.iter().map(|ports| ports.peer.to_string()).collect();
    Program::new(env!("CARGO_BIN_EXE_cmq-broker")).with(&["--peers", &peers.join(",")])
}

/// Where a broker has its data.
fn place(dir: &Path, ports: &Ports) -> PathBuf {
    dir.join(ports.peer.port().to_string())
}

fn spawn(dir: &Path, program: &Program, ports: &Ports) -> Server {
    let place = place(dir, ports);
    Server::spawn("broker", &mut program.command_at(&place, ports), &place.with_extension("log")).unwrap()
}

/// Starts three brokers, and waits until they serve.
async fn start(dir: &Path) -> Vec<(Ports, Server)> {
    let ports = Ports::reserve(3).unwrap();
    let program = one_of(&ports);
    let started = ports.into_iter().map(|ports| (ports, spawn(dir, &program, &ports)));
    let mut brokers: Vec<_> = started.collect();
    for (_, broker) in &mut brokers {
        broker.ready().await.unwrap();
    }
    brokers
}

/// Leaves the data of three brokers that have served.
async fn start_and_kill(dir: &Path) -> Vec<Ports> {
    start(dir).await.into_iter().map(|(ports, _killed)| ports).collect()
}

/// Waits until one of the brokers leads, and takes it out.
async fn take_leader(brokers: &mut Vec<(Ports, Server)>) -> (Ports, Server) {
    loop {
        for at in 0..brokers.len() {
            if brokers[at].0.leads().await.unwrap() {
                return brokers.remove(at);
            }
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Sends to a broker until it is gone.
async fn send(address: SocketAddr) {
    let mut client = Client::new(address);
    while client.call("SendMessage", "orders", [("msgBody", "one")]).await.is_ok() {}
}

/// Makes a call that must succeed, and repeats it as a client would while the brokers cannot answer.
async fn must(client: &mut Client, action: &str, queue: &str, parameters: &[(&str, &str)]) -> Reply {
    let (until, mut is_repeated) = (Instant::now() + ELECTED_WITHIN, false);
    loop {
        let answer = client.call(action, queue, parameters.iter().copied()).await.unwrap();
        if answer.code == cmq::OK || is_repeated && answer.message.contains("queue is already existed") {
            return answer;
        }
        assert!(
            answer.code == cmq::SERVER_ERROR && Instant::now() < until,
            "{action} {queue}: {}",
            answer.message
        );
        is_repeated = true;
    }
}

/// The body of the next message.
async fn receive(address: SocketAddr) -> String {
    let poll = [("pollingWaitSeconds", "10")];
    must(&mut Client::new(address), "ReceiveMessage", "orders", &poll).await.messages().remove(0).msg_body
}

#[tokio::test]
async fn a_leader_that_is_told_to_end_hands_over() {
    LocalSet::new().run_until(end_leader_under_load()).await;
}

async fn end_leader_under_load() {
    let dir = tempfile::tempdir().unwrap();
    let mut brokers = start(dir.path()).await;
    must(&mut Client::new(brokers[0].1.client), "CreateQueue", "orders", &[]).await;
    let (ports, leader) = take_leader(&mut brokers).await;
    let senders: Vec<_> = (0..8).map(|_| spawn_local(send(leader.client))).collect();
    tokio::time::sleep(Duration::from_millis(200)).await;
    let log = place(dir.path(), &ports).with_extension("log");
    leader.stop().await.unwrap();
    // If it had nobody to hand over to, calls would wait until it gives up.
    let log = std::fs::read_to_string(log).unwrap();
    assert!(!log.contains("stopped before everything was settled"), "{log}");
    for sender in senders {
        sender.await.unwrap();
    }
}

#[tokio::test]
async fn a_frozen_broker_drops_a_purge_whose_client_has_given_up() {
    let dir = tempfile::tempdir().unwrap();
    let mut brokers = start(dir.path()).await;
    let (ports, frozen) = take_leader(&mut brokers).await;
    let mut client = Client::new(brokers[0].1.client);
    // One of them could be dropped by luck.
    let queues = Vec::from_iter((0..20).map(|number| format!("queue-{number}")));
    for queue in &queues {
        must(&mut client, "CreateQueue", queue, &[]).await;
    }
    frozen.pause(true).unwrap();
    // The signal takes a moment, in which the broker would see a client that is still there.
    while tokio::time::timeout(Duration::from_millis(500), ports.is_ready()).await == Ok(true) {}
    for queue in &queues {
        let form = format!("Action=ClearQueue&queueName={queue}");
        let request =
            format!("POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n\r\n{form}", form.len());
        std::net::TcpStream::connect(frozen.client).unwrap().write_all(request.as_bytes()).unwrap();
        must(&mut client, "SendMessage", queue, &[("msgBody", "later")]).await;
    }
    frozen.pause(false).unwrap();
    // It comes behind the purges, if there are any.
    must(&mut Client::new(frozen.client), "CreateQueue", "last", &[]).await;
    for queue in &queues {
        must(&mut client, "ReceiveMessage", queue, &[("pollingWaitSeconds", "2")]).await;
    }
}

#[tokio::test]
async fn clients_go_to_others_before_a_broker_ends() {
    let dir = tempfile::tempdir().unwrap();
    let mut brokers = start(dir.path()).await;
    let (ports, ended) = brokers.remove(0);
    let mut kept = Connection::open(ports.client).await.unwrap();
    let call = http::post("/v2/index.php", "application/x-www-form-urlencoded", b"Action=ListQueue");
    assert!(kept.call(&call).await.is_ok() && !kept.is_over());
    let stopping = tokio::spawn(ended.stop());
    while ports.is_ready().await {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert!(
        kept.call(&call).await.is_ok() && kept.is_over(),
        "the last call is answered, and said to be the last"
    );
    stopping.await.unwrap().unwrap();
}

/// Asks a broker for its members, or orders some.
async fn members(ports: &Ports, order: Option<Value>) -> Value {
    ask_for_members(ports, order).await.unwrap()
}

/// The same, where it may be refused.
async fn ask_for_members(ports: &Ports, order: Option<Value>) -> Result<Value, Value> {
    let (method, body) = match order {
        Some(order) => ("PUT", order.to_string()),
        None => ("GET", String::new()),
    };
    let head = "Host: localhost\r\nx-requested-by: test";
    let length = body.len();
    let request =
        format!("{method} /api/v1/members HTTP/1.1\r\n{head}\r\nContent-Length: {length}\r\n\r\n{body}");
    loop {
        // A broker that was just started does not listen yet.
        if let Ok(mut connection) = Connection::open(ports.admin).await {
            let answer = connection.exchange(request.as_bytes()).await.unwrap();
            let said: Value = serde_json::from_slice(answer.body).unwrap();
            match answer.status {
                200 => return Ok(said),
                503 => {}
                _ => return Err(said),
            }
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// A broker as an order names it.
async fn member(slot: u8, ports: &Ports) -> Value {
    json!({"slot": slot, "volume": members(ports, None).await["volume"], "address": ports.peer.to_string()})
}

#[tokio::test]
async fn a_broker_that_ran_alone_becomes_the_first_of_three() {
    let dir = tempfile::tempdir().unwrap();
    let ports = Ports::reserve(3).unwrap();
    let program = Program::new(env!("CARGO_BIN_EXE_cmq-broker"));
    let start = |at: usize, program: &Program| {
        let place = dir.path().join(at.to_string());
        Server::spawn("broker", &mut program.command_at(&place, &ports[at]), &place.with_extension("log"))
            .unwrap()
    };
    let mut alone = start(0, &program);
    alone.ready().await.unwrap();
    let mut client = Client::new(alone.client);
    assert_eq!(client.call("CreateQueue", "orders", NONE).await.unwrap().code, 0);
    assert_eq!(client.call("SendMessage", "orders", [("msgBody", "old")]).await.unwrap().code, 0);
    alone.stop().await.unwrap();

    let joining = program.with(&["--join"]);
    let mut brokers: Vec<Server> = (0..3).map(|at| start(at, &joining)).collect();
    let mut order = Vec::new();
    for (slot, ports) in (1..).zip(&ports) {
        order.push(member(slot, ports).await);
    }
    brokers[0].ready().await.unwrap();
    members(&ports[0], Some(json!({ "members": order }))).await;
    while members(&ports[0], None).await["settled"] != true {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    for broker in &mut brokers {
        broker.ready().await.unwrap();
    }
    brokers.remove(0).kill();
    // The message is where it never was sent.
    assert_eq!(receive(brokers[1].client).await, "old");
}

#[tokio::test]
async fn the_members_show_who_is_reachable_and_who_leads() {
    let dir = tempfile::tempdir().unwrap();
    let mut brokers = start(dir.path()).await;
    let (dead, leader) = take_leader(&mut brokers).await;
    leader.kill();
    let deadline = Instant::now() + ELECTED_WITHIN;
    loop {
        let answer: MembersAnswer = serde_json::from_value(members(&brokers[0].0, None).await).unwrap();
        let (up, down): (Vec<_>, Vec<_>) = answer.members.iter().partition(|member| member.reachable);
        if matches!(down[..], [only] if only.address == dead.peer.to_string())
            && up.iter().flat_map(|member| &member.leads_shards).eq(&[1])
            && up.iter().filter(|member| member.leads_catalogue).count() == 1
        {
            break;
        }
        assert!(Instant::now() < deadline, "{answer:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test]
async fn orders_that_no_other_could_undo_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let brokers = start(dir.path()).await;
    let ports = &brokers[0].0;
    while members(ports, None).await["settled"] != true {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let (first, second) = (member(1, ports).await, member(2, &brokers[1].0).await);
    let with = |member: &Value, field: &str, value: Value| {
        let mut member = member.clone();
        member[field] = value;
        member
    };
    let mistyped = with(&first, "address", json!("127.0.0.1:1"));
    let copied = with(&with(&second, "slot", json!(3)), "address", json!(brokers[2].0.peer.to_string()));
    for (order, why) in [
        (json!([mistyped, second]), "while a member is removed"),
        (json!([first, second, copied]), "same volume"),
    ] {
        let said = ask_for_members(ports, Some(json!({ "members": order }))).await.unwrap_err().to_string();
        assert!(said.contains(why), "{said}");
    }
}

#[tokio::test]
async fn the_only_voter_moves_to_another_address() {
    let dir = tempfile::tempdir().unwrap();
    let [first, second, spare] = Ports::reserve(3).unwrap().try_into().unwrap();
    let program = Program::new(env!("CARGO_BIN_EXE_cmq-broker")).with(&["--join"]);
    let (voter, mut learner) = (spawn(dir.path(), &program, &first), spawn(dir.path(), &program, &second));
    let mut order = vec![member(1, &first).await];
    members(&first, Some(json!({ "members": order }))).await;
    order.push(member(2, &second).await);
    members(&first, Some(json!({ "members": order }))).await;
    learner.ready().await.unwrap();

    voter.kill();
    let moved = Ports { peer: spare.peer, ..first };
    std::fs::rename(place(dir.path(), &first), place(dir.path(), &moved)).unwrap();
    let mut voter = spawn(dir.path(), &program, &moved);
    voter.ready().await.unwrap();
    // By then the other one lacks an entry, and gets no more until it has said so.
    assert_eq!(Client::new(voter.client).call("CreateQueue", "orders", NONE).await.unwrap().code, 0);
    order[0] = member(1, &moved).await;
    members(&moved, Some(json!({ "members": order }))).await;
    must(&mut Client::new(learner.client), "SendMessage", "orders", &[("msgBody", "one")]).await;
}

#[tokio::test]
async fn a_broker_whose_data_is_useless_gets_that_of_the_others() {
    let dir = tempfile::tempdir().unwrap();
    let mut brokers = start(dir.path()).await;
    let all: Vec<Ports> = brokers.iter().map(|(ports, _)| *ports).collect();
    let mut client = Client::new(brokers[0].1.client);
    must(&mut client, "CreateQueue", "orders", &[]).await;
    must(&mut client, "SendMessage", "orders", &[("msgBody", "kept")]).await;
    let (ports, third) = brokers.pop().unwrap();
    third.kill();
    let place = place(dir.path(), &ports);
    std::fs::remove_dir_all(place.join("db/log")).unwrap();

    // By the same command as ever.
    let mut third = spawn(dir.path(), &one_of(&all), &ports);
    third.ready().await.unwrap();
    loop {
        let now = members(&all[0], None).await;
        if now["settled"] == true && now["members"][2]["votes"] != 0 {
            assert_eq!(now["members"][2]["node"], 3 | 1 << 8, "{now}");
            break;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    while place.join("replaced").exists() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    for (at, ports) in all.iter().enumerate() {
        let mut admin = Connection::open(ports.admin).await.unwrap();
        let page = String::from_utf8_lossy(admin.call(&http::get("/metrics")).await.unwrap());
        assert_eq!(page.contains("\ncmq_data_given_up_timestamp_seconds 0\n"), at < 2, "{page}");
    }
    brokers.pop().unwrap().1.kill();
    assert_eq!(receive(third.client).await, "kept");
    // It goes on as the node that it is now.
    third.kill();
    spawn(dir.path(), &one_of(&all), &ports).ready().await.unwrap();
}

#[tokio::test]
async fn shards_grow_while_clients_send_and_a_broker_is_away() {
    let dir = tempfile::tempdir().unwrap();
    let mut brokers = start(dir.path()).await;
    let all: Vec<Ports> = brokers.iter().map(|(ports, _)| *ports).collect();
    let mut clients = [0, 1].map(|at| Client::new(all[at].client));
    let known = members(&all[0], None).await;
    let same = |it: &Value| json!({"slot": it["slot"], "volume": it["volume"], "address": it["address"]});
    let same: Vec<Value> = known["members"].as_array().unwrap().iter().map(same).collect();
    brokers.pop().unwrap().1.kill();
    // It may have led. From here on no send may fail.
    must(&mut clients[0], "CreateQueue", "orders", &[]).await;
    for client in &mut clients {
        must(client, "SendMessage", "orders", &[("msgBody", "before")]).await;
    }

    let growing = tokio::spawn({
        let first = all[0];
        async move { members(&first, Some(json!({"members": same, "shards": 4}))).await }
    });
    let (mut sent, mut afterwards) = (BTreeSet::new(), 0);
    while afterwards < 40 {
        afterwards += usize::from(growing.is_finished());
        let body = sent.len().to_string();
        let answer =
            clients[sent.len() % 2].call("SendMessage", "orders", [("msgBody", &*body)]).await.unwrap();
        assert_eq!(answer.code, 0, "{}", answer.message);
        sent.insert(body);
    }
    assert_eq!(growing.await.unwrap()["shards"], 4);

    // By the same command as ever.
    let mut third = spawn(dir.path(), &one_of(&all), &all[2]);
    third.ready().await.unwrap();
    brokers.remove(0).1.kill();
    let mut now = members(&all[2], None).await;
    let until = Instant::now() + ELECTED_WITHIN;
    while now["members"][0].is_null() && Instant::now() < until {
        now = members(&all[2], None).await;
    }
    assert!(now["shards"] == 4 && now["settled"] == true && now["members"][2]["votes"] == 5, "{now}");
    let (mut client, mut shards) = (Client::new(third.client), BTreeSet::new());
    while !sent.is_empty() {
        let answer = must(&mut client, "BatchReceiveMessage", "orders", &[("numOfMsg", "16")]).await;
        for message in answer.messages() {
            sent.remove(&*message.msg_body);
            shards.insert(message_place(message.msg_id.parse().unwrap()).0);
        }
    }
    assert_eq!(shards.len(), 4);
}

#[tokio::test]
async fn strangers_do_not_flood_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let brokers = start(dir.path()).await;
    let ports = &brokers[0].0;
    let greeting = b"cmq-peer\xff";
    for _ in 0..20 {
        let mut stream = std::net::TcpStream::connect(ports.peer).unwrap();
        stream.write_all(&[&(greeting.len() as u32).to_be_bytes()[..], greeting].concat()).unwrap();
        assert!(stream.read_to_end(&mut Vec::new()).unwrap() > 0);
    }
    let log = std::fs::read_to_string(place(dir.path(), ports).with_extension("log")).unwrap();
    assert!((1..10).contains(&log.matches("refused another broker").count()), "{log}");
}

#[tokio::test]
async fn clients_are_told_that_a_cluster_has_not_begun() {
    let dir = tempfile::tempdir().unwrap();
    let ports = Ports::reserve(2).unwrap();
    let program = one_of(&ports);
    let mut first = spawn(dir.path(), &program, &ports[0]);
    // It listens before it knows who it is.
    members(&ports[0], None).await;
    let mut client = Client::new(ports[0].client);
    let answer = client.call("CreateQueue", "orders", NONE).await.unwrap();
    assert_eq!(answer.code, 6000, "{}", answer.message);
    assert!(answer.message.contains("start all brokers of --peers"), "{}", answer.message);
    let mut second = spawn(dir.path(), &program, &ports[1]);
    first.ready().await.unwrap();
    second.ready().await.unwrap();
    let answer = Client::new(ports[0].client).call("CreateQueue", "orders", NONE).await.unwrap();
    assert_eq!(answer.code, 0, "{}", answer.message);
}

#[tokio::test]
async fn clients_that_are_put_off_leave_descriptors_for_the_broker() {
    let dir = tempfile::tempdir().unwrap();
    let ports = Ports::reserve(2).unwrap();
    let limit = format!("ulimit -n {} && exec \"$@\"", cmq_broker::server::DESCRIPTORS_KEPT + 4);
    let launcher = ["sh", "-c", limit.as_str(), "sh"].map(String::from).to_vec();
    let first = spawn(dir.path(), &Program { launcher, ..one_of(&ports) }, &ports[0]);
    members(&ports[0], None).await;
    let mut clients = Vec::new();
    for _ in 0..100 {
        clients.push(Connection::open(ports[0].client).await.unwrap());
    }
    // When the last one is answered or turned away, the broker has seen all of them.
    let _ = clients.last_mut().unwrap().exchange(&http::get("/")).await;
    let handles = first.handles().unwrap();
    assert!(handles < clients.len(), "{handles} open files");
}

#[tokio::test]
async fn clients_are_told_that_a_broker_waits_for_the_others() {
    let dir = tempfile::tempdir().unwrap();
    let ports = start_and_kill(dir.path()).await;
    let mut first = spawn(dir.path(), &one_of(&ports), &ports[0]);
    members(&ports[0], None).await;
    let mut client = Client::of_cluster([ports[0].client], Duration::from_secs(20));
    let answer = client.call("CreateQueue", "orders", NONE).await.unwrap();
    assert_eq!(answer.code, 6000, "{}", answer.message);
    assert!(answer.message.contains("waits for the others"), "{}", answer.message);
    let _second = spawn(dir.path(), &one_of(&ports), &ports[1]);
    first.ready().await.unwrap();
    let answer = Client::new(ports[0].client).call("CreateQueue", "orders", NONE).await.unwrap();
    assert_eq!(answer.code, 0, "{}", answer.message);
}

/// Whether the repair of a volume has worked, and what it says.
fn repair(place: &Path, flags: &[&str]) -> (bool, String) {
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_cmq-broker"));
    let done = command.args(["repair", "--data-dir"]).arg(place).args(flags).output().unwrap();
    (done.status.success(), String::from_utf8(done.stdout).unwrap())
}

#[tokio::test]
async fn a_repair_lets_a_broker_go_on_with_data_that_it_had_given_up() {
    let dir = tempfile::tempdir().unwrap();
    let ports = start_and_kill(dir.path()).await;
    let place = place(dir.path(), &ports[0]);
    assert!(cmq_peers::begin_anew(&place, 7).unwrap());
    let (is_done, said) = repair(&place, &["--apply"]);
    assert!(!is_done && said.contains("--apply --accept-loss lets it go on"), "{said}");
    let (is_done, said) = repair(&place, &["--apply", "--accept-loss"]);
    assert!(is_done, "{said}");
    // The third stays away, so the other one has no majority without it.
    let [mut first, _second] = [0, 1].map(|at| spawn(dir.path(), &one_of(&ports), &ports[at]));
    first.ready().await.unwrap();
    let member = std::fs::read_to_string(place.join("member")).unwrap();
    assert!(!member.contains("trusted"), "a later loss would be accepted too");
}

#[tokio::test]
async fn a_broker_that_follows_a_repaired_one_takes_its_new_receipt_handles() {
    const BODY: &str = "is-to-be-damaged";
    let dir = tempfile::tempdir().unwrap();
    let ports = Ports::reserve(2).unwrap();
    let program = Program::new(env!("CARGO_BIN_EXE_cmq-broker")).with(&["--join"]);
    let [mut voter, mut follower] = [0, 1].map(|at| spawn(dir.path(), &program, &ports[at]));
    let both = [member(1, &ports[0]).await, member(2, &ports[1]).await];
    members(&ports[0], Some(json!({ "members": both[..1] }))).await;
    voter.ready().await.unwrap();
    members(&ports[0], Some(json!({ "members": both }))).await;
    follower.ready().await.unwrap();
    let handle = async |at: usize| {
        let mut client = Client::of_cluster([ports[at].client], ELECTED_WITHIN);
        must(&mut client, "SendMessage", "orders", &[("msgBody", BODY)]).await;
        let answer = must(&mut client, "ReceiveMessage", "orders", &[("pollingWaitSeconds", "10")]).await;
        answer.messages()[0].receipt_handle.to_string()
    };
    let mut client = Client::of_cluster([follower.client], ELECTED_WITHIN);
    must(&mut client, "CreateQueue", "orders", &[]).await;
    let old = handle(1).await;

    voter.kill();
    let place = place(dir.path(), &ports[0]);
    for segment in std::fs::read_dir(place.join("db/log")).unwrap().map(|file| file.unwrap().path()) {
        let mut bytes = std::fs::read(&segment).unwrap();
        if let Some(at) = bytes.windows(BODY.len()).position(|there| there == BODY.as_bytes()) {
            bytes[at] ^= 1;
            std::fs::write(&segment, bytes).unwrap();
        }
    }
    let (is_done, said) = repair(&place, &["--apply", "--accept-loss"]);
    assert!(is_done && said.contains("lost"), "{said}");
    let mut voter = spawn(dir.path(), &program, &ports[0]);
    voter.ready().await.unwrap();
    let new = handle(0).await;
    handle(1).await;
    for (handle, code) in [(old, 4430), (new, 0)] {
        let answer = client.call("DeleteMessage", "orders", [("receiptHandle", &*handle)]).await.unwrap();
        assert_eq!(answer.code, code, "{}", answer.message);
    }
}

#[tokio::test]
async fn who_leaves_serves_until_it_ends() {
    let dir = tempfile::tempdir().unwrap();
    let mut brokers = start(dir.path()).await;
    let first = brokers.remove(0);
    let known = members(&first.0, None).await;
    let stays = ["slot", "volume", "address"].map(|key| (key.to_owned(), known["members"][0][key].clone()));
    let mut now =
        members(&first.0, Some(json!({ "members": [Value::Object(stays.into_iter().collect())] }))).await;
    while (1..3).any(|at| now["members"][at]["votes"].as_u64().is_some_and(|votes| votes > 0)) {
        tokio::time::sleep(Duration::from_millis(50)).await;
        now = members(&first.0, None).await;
    }
    for (at, (_, leaver)) in brokers.into_iter().enumerate() {
        let mut client = Client::new(leaver.client);
        let queue = format!("orders-{at}");
        for (action, parameters) in [("CreateQueue", None), ("SendMessage", Some(("msgBody", "one")))] {
            let answer = client.call(action, &queue, parameters).await.unwrap();
            assert_eq!(answer.code, 0, "{action}: {}", answer.message);
        }
        leaver.stop().await.unwrap();
    }
    while members(&first.0, None).await["settled"] != true {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test]
async fn who_is_told_to_end_before_it_serves_never_serves() {
    let dir = tempfile::tempdir().unwrap();
    let ports = start_and_kill(dir.path()).await;
    let log = place(dir.path(), &ports[0]).with_extension("log");
    let said = |what: &str| std::fs::read_to_string(&log).unwrap().contains(what);
    // Without the others it never has recovered.
    let alone = spawn(dir.path(), &one_of(&ports), &ports[0]);
    while !said("runs as a member of a cluster") {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    alone.stop().await.unwrap();
    assert!(!said("cmq-broker serves"));
}
