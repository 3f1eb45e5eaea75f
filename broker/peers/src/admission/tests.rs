//! Brokers of several clusters with one authority, over real sockets.

use std::io;
use std::sync::Arc;

use cmq_base::testing::SOON;
use cmq_net::tls::testing::{self, Authority, Leaf};
use cmq_net::tls::{OPERATOR_NAME, Peers, Tls};
use cmq_replication::runtime::NodeHandle;
use rcgen::CertificateParams;
use tempfile::TempDir;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::*;
use crate::hello::{self, Answer, Card, Hello};
use crate::stream::Stream;
use crate::{AbortOnDrop, Contacts, Members, PeerAddress, accept};

const OURS: &str = "cmq-cluster-name.orders.example";
const THEIRS: &str = "cmq-cluster-name.billing.example";
const HOST: &str = "127.0.0.1";

struct Broker {
    dir: TempDir,
    cluster: Arc<Cluster>,
    address: PeerAddress,
    _serving: AbortOnDrop,
}

/// All certificates are good for the address of every broker, as on a shared machine.
fn issue(authority: &Authority, names: &[&str]) -> Leaf {
    let names = Vec::from_iter(names.iter().chain([&HOST]).map(|name| (*name).to_owned()));
    authority.sign(&CertificateParams::new(names).unwrap())
}

impl Broker {
    /// Node 1 of a cluster in which node 2 is at `second`.
    async fn start(authority: &Authority, names: &[&str], second: Option<&Self>) -> Self {
        let (dir, listener) = (TempDir::new().unwrap(), TcpListener::bind((HOST, 0)).await.unwrap());
        testing::write(dir.path(), &issue(authority, names), &[authority]);
        let tls = Tls::open(dir.path(), Peers::MustShowCertificate).unwrap();
        let members = Members::open(&dir.path().join("data"), None, 7).unwrap();
        members.found(1).unwrap();
        let address: PeerAddress = listener.local_addr().unwrap().to_string().parse().unwrap();
        let peers = Vec::from_iter([&address].into_iter().chain(second.map(|it| &it.address)).cloned());
        let node = watch::channel(Some(NodeHandle::without_driver())).1;
        let cluster = Arc::new(Cluster::new(None, members, Contacts::new(&peers), Some(tls), node));
        let _serving = AbortOnDrop(tokio::spawn(accept::serve(cluster.clone(), listener)).abort_handle());
        Self { dir, cluster, address, _serving }
    }

    fn take(&self, authority: &Authority, leaf: &Leaf) {
        testing::write(self.dir.path(), leaf, &[authority]);
        testing::reload(self.cluster.tls.as_ref().unwrap());
    }

    async fn connect(&self, other: &Self) -> io::Result<Box<dyn Stream>> {
        stream::connect(&self.cluster, HOST, &[other.address.to_string().parse().unwrap()]).await
    }

    /// Greets as node 2, and knows all that a member does. Gives the connection, or why it is refused.
    async fn greet(&self, other: &Self) -> Result<Box<dyn Stream>, String> {
        let mut stream = self.connect(other).await.map_err(|error| error.to_string())?;
        let (address, card) = (self.address.to_string(), Card { volume: 2, ..other.cluster.members.card() });
        let hello = Hello { from: 2, to: 1, volume: 7, address, peers: String::new(), card };
        hello::write(&mut stream, &hello.encode()).await.map_err(|error| error.to_string())?;
        match Answer::decode(&hello::read(&mut stream).await.map_err(|error| error.to_string())?).unwrap() {
            Answer::Welcome(_) => Ok(stream),
            Answer::Refused(reason) => Err(reason),
            answer => panic!("{answer:?}"),
        }
    }

    async fn refusal(&self, other: &Self) -> Option<String> {
        self.greet(other).await.err()
    }
}

fn unnamed() -> String {
    format!("the certificate names no cluster: reissue it with the additional DNS name {OURS}")
}

#[tokio::test]
async fn another_cluster_is_neither_called_nor_let_in() {
    let authority = Authority::new("shared");
    let caller = Broker::start(&authority, &[THEIRS], None).await;
    // It even is at the address of a member.
    let ours = Broker::start(&authority, &[OURS], Some(&caller)).await;
    let reason =
        format!("the certificate is for another cluster: it has the DNS name {THEIRS}, and needs {OURS}");
    assert_eq!(ours.connect(&caller).await.err().unwrap().to_string(), reason);
    let shown = stream::certificates_at(ours.cluster.tls.clone().unwrap(), caller.address.clone()).await;
    assert_eq!(check(&ours.cluster, 2, &shown.unwrap()).await.unwrap_err().to_string(), reason);

    caller.take(&authority, &issue(&authority, &[THEIRS, &OURS.to_uppercase()]));
    assert_eq!(caller.refusal(&ours).await, None, "one common name is enough");
    caller.take(&authority, &issue(&authority, &[OURS, OPERATOR_NAME]));
    assert!(caller.refusal(&ours).await.is_some(), "the operator is no broker");
}

#[tokio::test]
async fn members_are_reissued_in_any_order_and_back() {
    let authority = Authority::new("shared");
    let second = Broker::start(&authority, &[], None).await;
    let first = Broker::start(&authority, &[], Some(&second)).await;
    for (broker, names) in
        [(&first, &[OURS][..]), (&second, &[OURS]), (&second, &[]), (&first, &[]), (&second, &[OURS])]
    {
        broker.take(&authority, &issue(&authority, names));
        assert_eq!(second.refusal(&first).await, None);
    }
}

#[tokio::test]
async fn a_certificate_without_a_cluster_counts_only_while_its_member_shows_it() {
    let authority = Authority::new("shared");
    let second = Broker::start(&authority, &[], None).await;
    let first = Broker::start(&authority, &[OURS], Some(&second)).await;
    let stranger = Broker::start(&authority, &[], None).await;
    assert_eq!(stranger.refusal(&first).await, Some(unnamed()));

    let old = issue(&authority, &[]);
    second.take(&authority, &old);
    stranger.take(&authority, &old);
    assert_eq!(stranger.refusal(&first).await, None);
    second.take(&authority, &issue(&authority, &[OURS]));
    assert_eq!(
        stranger.refusal(&first).await,
        Some(unnamed()),
        "the address that it has claimed proves nothing"
    );

    drop(second);
    assert!(stranger.refusal(&first).await.is_some(), "nor does a member that is down");
}

#[tokio::test]
async fn a_new_certificate_ends_the_connections_of_strangers_only() {
    let authority = Authority::new("shared");
    let second = Broker::start(&authority, &[], None).await;
    let first = Broker::start(&authority, &[], Some(&second)).await;
    let mut of_member = second.greet(&first).await.unwrap();
    let mut of_strangers = Vec::new();
    for names in [&[][..], &[THEIRS]] {
        of_strangers.push(Broker::start(&authority, names, None).await.greet(&first).await.unwrap());
    }
    first.take(&authority, &issue(&authority, &[OURS]));
    for mut stream in of_strangers {
        timeout(SOON, stream.read_u8()).await.unwrap().unwrap_err();
    }
    assert!(timeout(Duration::from_millis(200), of_member.read_u8()).await.is_err());
}
