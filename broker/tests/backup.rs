//! A backup that is made under load, and what is restored from it.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::rc::Rc;
use std::time::Duration;

use cmq_harness::cmq::Client;
use cmq_harness::http::{self, Connection};
use cmq_harness::process::{Ports, Program, Server};
use cmq_replication::backup::format::{Block, BlockReader};
use serde_json::Value;
use tokio::task::{LocalSet, spawn_local};

pub(crate) mod aged;
mod clouds;
mod encryption;
mod expired;
mod fixed_names;
mod folders;
mod mock_store;
mod paused_pushes;
mod s3;
mod topics;
mod unrelated;

const BROKER: &str = env!("CARGO_BIN_EXE_cmq-broker");
/// For so long a received message is hidden, in seconds.
const HIDDEN_S: &str = "2";

/// What clients did. Messages are told by their bodies.
#[derive(Clone, Default)]
struct Calls {
    /// Sends that were begun, and those that were acknowledged.
    sent: (BTreeSet<String>, BTreeSet<String>),
    /// The same for deletes.
    deleted: (BTreeSet<String>, BTreeSet<String>),
}

fn tool(arguments: &[&str]) -> Output {
    Command::new(BROKER).args(arguments).output().unwrap()
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// Restores a backup that has to be refused; answers why.
fn refused(from: &Path, dir: &Path) -> String {
    let output = tool(&["restore", "--from", text(from), "--data-dir", text(dir)]);
    assert!(!output.status.success());
    String::from_utf8(output.stderr).unwrap()
}

async fn start(dir: &Path, flags: &[&str]) -> Server {
    Program::new(BROKER).with(flags).start(dir, &dir.with_extension("log")).await.unwrap()
}

async fn produce(address: SocketAddr, name: usize, calls: Rc<RefCell<Calls>>) {
    let mut client = Client::new(address);
    for number in 0.. {
        let body = format!("{name}-{number}-{}", "x".repeat(number % 3_000));
        calls.borrow_mut().sent.0.insert(body.clone());
        let Ok(reply) = client.call("SendMessage", "orders", [("msgBody", &body)]).await else { return };
        // On a slow disk, a cluster may not know in time what became of it.
        if !reply.message.contains("may have been done") {
            assert_eq!(reply.code, 0, "{}", reply.message);
            calls.borrow_mut().sent.1.insert(body);
        }
    }
}

async fn consume(address: SocketAddr, calls: Rc<RefCell<Calls>>) {
    let mut client = Client::new(address);
    loop {
        let Ok(reply) = client.call("ReceiveMessage", "orders", [("pollingWaitSeconds", "1")]).await else {
            return;
        };
        for message in reply.messages() {
            let body = message.msg_body;
            calls.borrow_mut().deleted.0.insert(body.clone());
            let handle = [("receiptHandle", &message.receipt_handle)];
            let Ok(reply) = client.call("DeleteMessage", "orders", handle).await else { return };
            if reply.code == 0 {
                calls.borrow_mut().deleted.1.insert(body);
            }
        }
    }
}

/// Receives and deletes everything, and counts it.
async fn drain(address: SocketAddr) -> BTreeMap<String, usize> {
    let (mut client, mut found) = (Client::new(address), BTreeMap::new());
    // New leases have to last until their deletes; those in the backup stay short.
    let changed = client.call("SetQueueAttributes", "orders", [("visibilityTimeout", "60")]).await.unwrap();
    assert_eq!(changed.code, 0, "{}", changed.message);
    loop {
        let asked = [("numOfMsg", "16"), ("pollingWaitSeconds", "4")];
        let messages = client.call("BatchReceiveMessage", "orders", asked).await.unwrap().messages();
        if messages.is_empty() {
            return found;
        }
        let handles: Vec<_> = (1..)
            .zip(&messages)
            .map(|(at, message)| (format!("receiptHandle.{at}"), message.receipt_handle.clone()))
            .collect();
        let deleted = client.call("BatchDeleteMessage", "orders", handles).await.unwrap();
        assert_eq!(deleted.code, 0, "{}", deleted.message);
        messages.into_iter().for_each(|message| *found.entry(message.msg_body).or_default() += 1);
    }
}

/// What the admin API of a broker answers; null if it fails.
async fn look(admin: SocketAddr, path: &str) -> Value {
    let mut connection = Connection::open(admin).await.unwrap();
    let answer = connection.call(&http::get(&format!("/api/v1/{path}"))).await;
    answer.map_or(Value::Null, |answer| serde_json::from_slice(answer).unwrap())
}

#[tokio::test]
async fn what_was_acknowledged_is_restored() {
    let place = tempfile::tempdir().unwrap();
    let broker = start(&place.path().join("old"), &["--shards", "3"]).await;
    LocalSet::new().run_until(back_up_under_load(broker, &[], place.path())).await;
}

#[tokio::test]
async fn a_broker_that_stores_only_some_shards_shows_and_backs_up_all() {
    let (place, ports) = (tempfile::tempdir().unwrap(), Ports::reserve(4).unwrap());
    let peers = Vec::from_iter(ports.iter().map(|ports| ports.peer.to_string())).join(",");
    let program = Program::new(BROKER).with(&["--shards", "2", "--peers", &peers]);
    let dirs = [1, 2, 3, 4].map(|slot| place.path().join(slot.to_string()));
    let spawn = |(dir, ports): (&PathBuf, &Ports)| {
        Server::spawn("broker", &mut program.command_at(dir, ports), &dir.with_extension("log")).unwrap()
    };
    let mut brokers = Vec::from_iter(dirs.iter().zip(&ports).map(spawn));
    for broker in &mut brokers {
        broker.ready().await.unwrap();
    }
    let Ports { client, admin, .. } = ports[3];
    while look(admin, "members").await["settled"] != true {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(look(admin, "members").await["members"][3]["holds"], 1);

    assert_eq!(
        Client::new(client).call("CreateQueue", "kept", [("visibilityTimeout", "1")]).await.unwrap().code,
        0
    );
    for ports in ports.iter().cycle().take(8) {
        assert_eq!(
            Client::new(ports.client).call("SendMessage", "kept", [("msgBody", "one")]).await.unwrap().code,
            0
        );
    }
    for ports in &ports {
        let page = look(ports.admin, "queues/kept/messages?body=full").await;
        assert_eq!(page.to_string().matches(r#""one""#).count(), 8, "{page}");
    }
    let others = Vec::from_iter(ports[..3].iter().map(|ports| ports.client));
    LocalSet::new().run_until(back_up_under_load(brokers.remove(3), &others, place.path())).await;
    let repair = tool(&["repair", "--data-dir", text(&dirs[3])]);
    assert!(repair.status.success(), "{}", String::from_utf8_lossy(&repair.stdout));
}

/// Makes a backup of a broker under load, kills it, and restores the backup. The `others` of its cluster get sends too.
async fn back_up_under_load(broker: Server, others: &[SocketAddr], place: &Path) {
    let (new, file) = (place.join("new"), place.join("backup"));
    let (address, admin) = (broker.client, broker.admin.unwrap());
    let created = Client::new(address).call("CreateQueue", "orders", [("visibilityTimeout", HIDDEN_S)]).await;
    assert_eq!(created.unwrap().code, 0);

    let calls = Rc::<RefCell<Calls>>::default();
    let addresses = (0..12).zip(others.iter().chain([&address]).cycle());
    let mut callers =
        Vec::from_iter(addresses.map(|(name, to)| spawn_local(produce(*to, name, calls.clone()))));
    tokio::time::sleep(Duration::from_secs(2)).await;
    callers.extend((0..8).map(|_| spawn_local(consume(address, calls.clone()))));
    tokio::time::sleep(Duration::from_secs(1)).await;

    let before = calls.borrow().clone();
    let (from, to) = (format!("http://{admin}"), file.clone());
    let making = tokio::task::spawn_blocking(move || tool(&["backup", "--from", &from, "--to", text(&to)]));
    let made = making.await.unwrap();
    let after = calls.borrow().clone();
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    assert!(after.sent.1.len() > before.sent.1.len(), "it served meanwhile");
    // A handle of the old broker, for later.
    let held =
        Client::new(address).call("ReceiveMessage", "orders", [("pollingWaitSeconds", "5")]).await.unwrap();
    broker.kill();
    for caller in callers {
        caller.abort();
        assert!(caller.await.err().is_none_or(|error| error.is_cancelled()));
    }

    // Some volumes come with it.
    std::fs::create_dir_all(new.join(".snapshot")).unwrap();
    for said in ["restored ", "has data already"] {
        let output = tool(&["restore", "--from", text(&file), "--data-dir", text(&new), "--if-empty"]);
        assert!(output.status.success(), "{output:?}");
        assert!(String::from_utf8(output.stdout).unwrap().contains(said), "{said}");
    }
    assert!(refused(&file, &new).contains("has data already"));

    let broker = start(&new, &[]).await;
    let handle = &held.messages()[0].receipt_handle;
    let stale = Client::new(broker.client).call("DeleteMessage", "orders", [("receiptHandle", handle)]).await;
    assert_ne!(stale.unwrap().code, 0, "it names another message here");
    let found = drain(broker.client).await;
    let lost: Vec<_> =
        before.sent.1.difference(&after.deleted.0).filter(|body| !found.contains_key(*body)).collect();
    assert!(lost.is_empty(), "{} lost, such as {}", lost.len(), lost[0]);
    for (body, count) in &found {
        assert!(after.sent.0.contains(body), "invented: {body}");
        assert!(!before.deleted.1.contains(body), "came back: {body}");
        assert_eq!(*count, 1, "{body}");
    }
    println!(
        "{} messages restored of {} sent before and {} after",
        found.len(),
        before.sent.1.len(),
        after.sent.1.len()
    );
    // What is restored once can be started again, and inspected.
    broker.stop().await.unwrap();
    let shown = tool(&["inspect", "--data-dir", text(&new)]);
    assert!(shown.status.success(), "{}", String::from_utf8_lossy(&shown.stdout));
}

#[tokio::test]
async fn a_backup_that_is_not_whole_is_refused() {
    let place = tempfile::tempdir().unwrap();
    let (old, new, file) = (place.path().join("old"), place.path().join("new"), place.path().join("backup"));
    let broker = start(&old, &[]).await;
    let from = format!("http://{}", broker.admin.unwrap());
    assert!(tool(&["backup", "--from", &from, "--to", text(&file)]).status.success());
    let whole = std::fs::read(&file).unwrap();
    std::fs::write(&file, &whole[..whole.len() - 1]).unwrap();
    assert!(refused(&file, &new).contains("cut off"));
    let mut bent = whole.clone();
    bent[whole.len() / 2] ^= 4;
    std::fs::write(&file, &bent).unwrap();
    assert!(refused(&file, &new).contains("damaged data in the backup"));
    assert!(std::fs::read_dir(&new).unwrap().all(|left| left.unwrap().file_name() == "lock"));

    // As a crash leaves it: nobody begins an empty broker there, and the restore can be done again.
    std::fs::create_dir(new.join("restoring")).unwrap();
    let said = Program::new(BROKER).command(&new).output().unwrap().stderr;
    assert!(String::from_utf8(said).unwrap().contains("restore it again"));
    assert!(refused(&file, &new).contains("damaged data in the backup"));
    std::fs::write(&file, &whole).unwrap();
    let restored = tool(&["restore", "--from", text(&file), "--data-dir", text(&new)]);
    assert!(restored.status.success(), "{}", String::from_utf8_lossy(&restored.stderr));
    start(&new, &[]).await.stop().await.unwrap();
}

#[tokio::test]
async fn a_restore_leaves_a_broker_alone_that_started_meanwhile() {
    let place = tempfile::tempdir().unwrap();
    let (dir, pipe) = (place.path().join("data"), place.path().join("pipe"));
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let arguments = ["restore", "--from", text(&pipe), "--data-dir", text(&dir)];
    // It finds the directory empty, and then waits for its backup.
    let mut restore = Command::new(BROKER).args(arguments).spawn().unwrap();
    let broker = start(&dir, &[]).await;
    let mut feed = std::fs::File::options().read(true).write(true).open(&pipe).unwrap();
    feed.write_all(&[0; 1_024]).unwrap();
    assert!(!restore.wait().unwrap().success());
    broker.stop().await.unwrap();
    assert!(dir.join("db").exists());
}

#[test]
fn a_pod_goes_by_its_own_name_and_not_by_that_of_its_host() {
    let place = tempfile::tempdir().unwrap();
    let tries = |pod: &str| {
        let arguments = ["restore", "--from=missing", "--data-dir", text(place.path()), "--only-on=first"];
        let output = Command::new(BROKER).args(arguments).env("CMQ_POD", pod).output().unwrap();
        String::from_utf8(output.stderr).unwrap().contains("open the backup")
    };
    assert!(tries("first") && !tries("second"));
}

#[tokio::test]
async fn a_restore_takes_its_shards_from_the_backup() {
    let place = tempfile::tempdir().unwrap();
    let (old, new, file) = (place.path().join("old"), place.path().join("new"), place.path().join("backup"));
    let broker = start(&old, &["--shards", "3"]).await;
    let from = format!("http://{}", broker.admin.unwrap());
    assert!(tool(&["backup", "--from", &from, "--to", text(&file)]).status.success());
    assert!(
        tool(&["restore", "--from", text(&file), "--data-dir", text(&new), "--shards=1"]).status.success()
    );

    let restored = start(&new, &["--shards=1"]).await;
    let from = format!("http://{}", restored.admin.unwrap());
    let again = tool(&["backup", "--from", &from, "--to=-"]).stdout;
    let first = BlockReader::new(&again[..]).next_block().unwrap();
    assert!(matches!(first, Block::Beginning(beginning) if beginning.shards == 3));
}

#[tokio::test]
async fn no_id_is_given_twice_by_added_shards_or_a_second_restore() {
    let place = tempfile::tempdir().unwrap();
    let (old, file) = (place.path().join("old"), place.path().join("backup"));
    let broker = start(&old, &[]).await;
    assert_eq!(
        Client::new(broker.client).call("CreateQueue", "orders", [("", ""); 0]).await.unwrap().code,
        0
    );
    let from = format!("http://{}", broker.admin.unwrap());
    assert!(tool(&["backup", "--from", &from, "--to", text(&file)]).status.success());
    broker.stop().await.unwrap();
    let mut ids = BTreeSet::new();
    for dir in [old, place.path().join("first"), place.path().join("second")] {
        let restore =
            ["restore", "--from", text(&file), "--data-dir", text(&dir), "--shards=2", "--if-empty"];
        assert!(tool(&restore).status.success());
        let broker = start(&dir, &["--shards=2"]).await;
        let mut client = Client::new(broker.client);
        for _ in 0..4 {
            client.call("SendMessage", "orders", [("msgBody", "one")]).await.unwrap();
        }
        for _ in 0..4 {
            let received = client.call("ReceiveMessage", "orders", [("pollingWaitSeconds", "1")]).await;
            assert!(ids.insert(received.unwrap().messages().remove(0).msg_id), "{}", dir.display());
        }
        broker.stop().await.unwrap();
    }
}

#[tokio::test]
async fn a_clock_that_is_turned_goes_on_where_it_stood() {
    let place = tempfile::tempdir().unwrap();
    let (old, new, file) = (place.path().join("old"), place.path().join("new"), place.path().join("backup"));
    let broker = start(&old, &["--clock", "manual"]).await;
    let from = format!("http://{}", broker.admin.unwrap());
    assert!(tool(&["backup", "--from", &from, "--to", text(&file)]).status.success());
    let restored = tool(&["restore", "--from", text(&file), "--data-dir", text(&new)]);
    assert!(restored.status.success(), "{}", String::from_utf8_lossy(&restored.stderr));
    start(&new, &["--clock", "manual"]).await.stop().await.unwrap();
}
