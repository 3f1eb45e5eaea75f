//! The other brokers of a test's cluster: processes of the program that Cargo has built beside the tests.

use std::fs;
use std::net::SocketAddr;

use cmq_base::testing::until;
use cmq_harness::http::{self, Connection};
use cmq_harness::process::{Ports, Program, Server};
use tempfile::TempDir;

use super::Setup;

const KEYS: &str = "keys.yaml";
const LOG: &str = "log";

/// A broker in a process of its own. Dropping it kills it.
pub(super) struct Member {
    server: Server,
    ports: Ports,
    dir: TempDir,
}

impl Member {
    /// Starts one of the `peers`, and waits until their cluster serves.
    pub(super) async fn start(ports: Ports, peers: &str, setup: &Setup) -> Self {
        let (tests, dir) = (std::env::current_exe().unwrap(), tempfile::tempdir().unwrap());
        let mut places = tests.ancestors().map(|folder| folder.join("cmq-broker"));
        let path = places.find(|path| path.is_file()).expect("cmq-broker is built: cargo build --workspace");
        let [recreate, purge] =
            [setup.waits.recreate, setup.waits.purge].map(|wait| wait.as_secs().to_string());
        let mut program = Program::new(path)
            .with(&["--shards", "3", "--peers", peers, "--memory", "256MiB"])
            .with(&["--recreate-wait", &recreate, "--purge-wait", &purge]);
        if let Some(keys) = setup.keys {
            let file = dir.path().join(KEYS);
            fs::write(&file, keys).unwrap();
            program = program.with(&["--access-keys", file.to_str().unwrap()]);
            program = program.with(&["--clock-skew", "0", "--replay-guard", "off"]);
        }
        if setup.has_encrypted_volumes {
            program = program.with(&["--volumes-encrypted"]);
        }
        let mut command = program.command_at(&dir.path().join("data"), &ports);
        let mut server = Server::spawn("broker", &mut command, &dir.path().join(LOG)).unwrap();
        server.ready().await.unwrap();
        Self { server, ports, dir }
    }

    /// Where clients connect.
    pub(super) fn address(&self) -> SocketAddr {
        self.server.client
    }

    /// Receives that wait here.
    pub(super) async fn waiters(&self) -> usize {
        let metrics = self.admin("/metrics").await;
        metrics.lines().find_map(|line| line.strip_prefix("cmq_waiting_receives ")).unwrap().parse().unwrap()
    }

    /// Waits until it has heard of all that was answered, as it does before it tells how a redrive is going.
    pub(super) async fn catch_up(&self) {
        let answer = self.admin("/api/v1/queues/any/redrive").await;
        assert!(answer.contains("queue_not_found"), "{answer}");
    }

    /// Changes its file of keys, and waits until it has taken them.
    pub(super) async fn replace_keys(&self, keys: &str) {
        let (file, new) = (self.dir.path().join(KEYS), self.dir.path().join("new"));
        if fs::read_to_string(&file).unwrap() == keys {
            return;
        }
        let taken =
            || fs::read_to_string(self.dir.path().join(LOG)).unwrap().matches("access keys taken").count();
        let before = taken();
        fs::write(&new, keys).unwrap();
        fs::rename(new, file).unwrap();
        until("the change of keys", || taken() > before).await;
    }

    async fn admin(&self, path: &str) -> String {
        let mut connection = Connection::open(self.ports.admin).await.unwrap();
        String::from_utf8_lossy(connection.exchange(&http::get(path)).await.unwrap().body).into_owned()
    }
}
