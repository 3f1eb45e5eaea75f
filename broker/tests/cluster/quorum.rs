//! Most volumes are lost, and a survivor founds a new cluster.

use std::process::Command;

use super::*;

const BROKER: &str = env!("CARGO_BIN_EXE_cmq-broker");
const MESSAGES: usize = 30;

/// Runs `force-new-cluster`, expects success or failure, and returns all that it printed.
#[track_caller]
fn force(data: &Path, flags: &[&str], succeeds: bool) -> String {
    let output = Command::new(BROKER)
        .args(["force-new-cluster", "--data-dir"])
        .arg(data)
        .args(flags)
        .output()
        .unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.success(), succeeds, "{printed}");
    printed
}

fn joining() -> Program {
    Program::new(BROKER).with(&["--join"])
}

pub(super) async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + ELECTED_WITHIN;
    while !holds().await {
        assert!(Instant::now() < deadline, "never seen: {what}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

async fn settled(ports: &Ports) {
    until("settled members", async || members(ports, None).await["settled"] == true).await;
}

async fn serve(dir: &Path, program: &Program, ports: &Ports) -> Server {
    let mut broker = spawn(dir, program, ports);
    broker.ready().await.unwrap();
    broker
}

/// Founds a cluster, and waits until its shards are placed.
async fn found(dir: &Path, ports: &[Ports], shards: &str) -> Vec<Server> {
    let program = one_of(ports).with(&["--shards", shards]);
    let mut brokers = Vec::from_iter(ports.iter().map(|ports| spawn(dir, &program, ports)));
    for (broker, ports) in brokers.iter_mut().zip(ports) {
        broker.ready().await.unwrap();
        settled(ports).await;
    }
    brokers
}

/// Sends [`MESSAGES`] through one broker, which responds only when it has applied them itself. Returns their bodies.
async fn fill(ports: &Ports) -> BTreeSet<String> {
    let mut client = Client::new(ports.client);
    must(&mut client, "CreateQueue", "orders", &[("visibilityTimeout", "3600")]).await;
    let bodies = BTreeSet::from_iter((0..MESSAGES).map(|number| format!("order-{number}")));
    for body in &bodies {
        must(&mut client, "SendMessage", "orders", &[("msgBody", body)]).await;
    }
    bodies
}

async fn receive_all(ports: &Ports) -> BTreeSet<String> {
    let counts = must(&mut Client::new(ports.client), "GetQueueAttributes", "orders", &[]).await;
    let mut bodies = BTreeSet::new();
    for _ in 0..counts.active_msg_num {
        bodies.insert(receive(ports.client).await);
    }
    bodies
}

#[tokio::test]
async fn a_survivor_keeps_all_messages_refuses_old_members_and_takes_new_ones() {
    let (dir, ports) = (tempfile::tempdir().unwrap(), Ports::reserve(3).unwrap());
    let (dir, own) = (dir.path(), &ports[2]);
    let data = place(dir, own);
    let brokers = found(dir, &ports, "3").await;
    let mut sent = fill(own).await;
    force(&data, &["--apply"], false);
    drop(brokers);

    let identity = std::fs::read(data.join("member")).unwrap();
    let report = force(&data, &[], true);
    for expected in ["shard 3: the log ends", "queue orders: ", "may be missing", "nothing was changed"] {
        assert!(report.contains(expected), "{report}");
    }
    assert_eq!(std::fs::read(data.join("member")).unwrap(), identity);
    force(&data, &["--apply"], true);
    assert_eq!(cmq_recovery::repair::old_databases(&data).count(), 0);
    let survivor = serve(dir, &joining(), own).await;
    must(&mut Client::new(own.client), "SendMessage", "orders", &[("msgBody", "new")]).await;
    sent.insert("new".into());

    // Even as a majority of the old cluster, the old members do not reach the survivor.
    let mut old = Vec::from_iter(ports[..2].iter().map(|ports| spawn(dir, &joining(), ports)));
    old[0].ready().await.unwrap();
    must(&mut Client::new(ports[0].client), "ClearQueue", "orders", &[]).await;
    let log = place(dir, &ports[0]).with_extension("log");
    until("a refusal", async || std::fs::read_to_string(&log).unwrap().contains("of different clusters"))
        .await;
    assert_ne!(members(&ports[0], None).await["founder"], members(own, None).await["founder"]);
    drop(old);

    ports[..2].iter().for_each(|ports| std::fs::remove_dir_all(place(dir, ports)).unwrap());
    let mut empty = Vec::from_iter(ports[..2].iter().map(|ports| spawn(dir, &joining(), ports)));
    let order = [member(1, &ports[0]).await, member(2, &ports[1]).await, member(3, own).await];
    members(own, Some(json!({ "members": order }))).await;
    for (broker, ports) in empty.iter_mut().zip(&ports) {
        broker.ready().await.unwrap();
        settled(ports).await;
    }
    survivor.kill();
    assert_eq!(receive_all(&ports[0]).await, sent);
}

#[tokio::test]
async fn the_flag_acts_once_also_after_an_interrupted_run() {
    let (dir, ports) = (tempfile::tempdir().unwrap(), Ports::reserve(3).unwrap());
    let (dir, own) = (dir.path(), &ports[1]);
    let brokers = found(dir, &ports, "1").await;
    let sent = fill(own).await;
    let volume = members(own, None).await["volume"].take();
    drop(brokers);
    // As after a crash behind the exchange of the databases: the volume still has its old id.
    let file = place(dir, own).join("member");
    let identity = std::fs::read(&file).unwrap();
    force(&place(dir, own), &["--apply"], true);
    std::fs::write(file, identity).unwrap();

    let program = joining().with(&["--force-new-cluster", volume.as_str().unwrap()]);
    let survivor = serve(dir, &program, own).await;
    let forced = members(own, None).await;
    assert!(forced["volume"] != volume && forced["soleFounder"] == true, "{forced}");
    survivor.kill();
    let _survivor = serve(dir, &program, own).await;
    assert_eq!(members(own, None).await["volume"], forced["volume"]);
    assert_eq!(receive_all(own).await, sent);
}

#[tokio::test]
async fn a_witness_founds_a_cluster_only_if_the_loss_is_accepted() {
    let (dir, ports) = (tempfile::tempdir().unwrap(), Ports::reserve(4).unwrap());
    let dir = dir.path();
    let brokers = found(dir, &ports, "1").await;
    let answer: MembersAnswer = serde_json::from_value(members(&ports[0], None).await).unwrap();
    let own = &ports[answer.members.iter().position(|member| member.holds == 0).unwrap()];
    fill(own).await;
    drop(brokers);

    let refusal = force(&place(dir, own), &["--apply"], false);
    for expected in ["not a voter of shard 1", "lacks the bodies of", "--accept-loss"] {
        assert!(refusal.contains(expected), "{refusal}");
    }
    force(&place(dir, own), &["--apply", "--accept-loss"], true);
    let _survivor = serve(dir, &joining(), own).await;
    must(&mut Client::new(own.client), "SendMessage", "orders", &[("msgBody", "new")]).await;
    assert_eq!(Vec::from_iter(receive_all(own).await), ["new"]);
}
