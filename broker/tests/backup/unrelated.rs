//! A folder with the backups of several clusters.

use super::encryption::key_pair;
use super::mock_store::MockStore;
use super::*;

async fn send(address: SocketAddr, body: &str) {
    let sent = Client::new(address).call("SendMessage", "orders", [("msgBody", body)]).await.unwrap();
    assert_eq!(sent.code, 0, "{}", sent.message);
}

/// Three brokers with several shards and the queue `orders`, and their ports.
async fn cluster(place: &Path) -> (Vec<Server>, Vec<Ports>) {
    let ports = Ports::reserve(3).unwrap();
    let peers = Vec::from_iter(ports.iter().map(|ports| ports.peer.to_string())).join(",");
    let program = Program::new(BROKER).with(&["--shards", "3", "--peers", &peers]);
    let spawn = |(slot, ports): (usize, &Ports)| {
        let dir = place.join(slot.to_string());
        Server::spawn("broker", &mut program.command_at(&dir, ports), &dir.with_extension("log")).unwrap()
    };
    let mut brokers = Vec::from_iter(ports.iter().enumerate().map(spawn));
    for broker in &mut brokers {
        broker.ready().await.unwrap();
    }
    let created =
        Client::new(ports[0].client).call("CreateQueue", "orders", [("visibilityTimeout", "60")]).await;
    assert_eq!(created.unwrap().code, 0);
    (brokers, ports)
}

#[tokio::test]
async fn a_restore_follows_its_successors_and_asks_about_a_stranger() {
    let (store, place) = (MockStore::start(), tempfile::tempdir().unwrap());
    let (_first, ports) = cluster(place.path()).await;
    for ports in &ports {
        send(ports.client, "of the first").await;
    }
    let empty = start(&place.path().join("empty"), &[]).await;
    let (public, private) = key_pair(place.path());
    let (encrypt, decrypt) = (["--encrypt-to", public.as_str()], ["--decrypt-with", text(&private)]);
    let plain = place.path().join("backups/");
    for (folder, encrypt, decrypt) in [(text(&plain), &[][..], &[][..]), ("s3://bucket/", &encrypt, &decrypt)]
    {
        let dirs = tempfile::tempdir().unwrap();
        let back_up = |admin: SocketAddr| {
            let from = format!("--from=http://{admin}");
            let said =
                store.run(&[&["backup", &from, "--to", folder, "--keep=1"], encrypt].concat(), &[]).unwrap();
            let address = said.split_once("written to ").unwrap().1.split([',', '\n']).next().unwrap();
            address.rsplit('/').next().unwrap().to_owned()
        };
        let restore = |name: &str, dir: &str| {
            let (from, dir) = (format!("--from={folder}{name}"), dirs.path().join(dir));
            store.run(&[&["restore", &from, "--data-dir", text(&dir)], decrypt].concat(), &[]).map(|_| dir)
        };

        back_up(ports[1].admin);
        let second = start(&restore("", "second").unwrap(), &[]).await;
        send(second.client, "of the second").await;
        let of_second = back_up(second.admin.unwrap());
        let third = start(&restore("", "third").unwrap(), &[]).await;
        assert_eq!(look(third.admin.unwrap(), "queues/orders").await["counts"]["ready"], 4);

        let [_, of_empty] = [(); 2].map(|()| back_up(empty.admin.unwrap()));
        let said = restore("", "last").unwrap_err();
        let named = said.split_whitespace().filter(|word| word.ends_with(".backup"));
        assert!(named.eq([&of_empty, &of_second]) && said.contains(" bytes)"), "{said}");
        assert!(said.contains("restore.name") && !dirs.path().join("last").exists(), "{said}");
        let last = start(&restore(&of_second, "last").unwrap(), &[]).await;
        assert_eq!(look(last.admin.unwrap(), "queues/orders").await["counts"]["ready"], 4);
    }
}
