//! Messages between brokers as bytes, and who is let in.

use std::path::Path;
use std::time::Duration;

use cmq_engine::catalogue::{Member, Seat};
use cmq_net::tls::testing::{self, Authority};
use cmq_replication::{Input, PeerBody};
use cmq_storage::StoreError;
use cmq_storage::offline::Guard;
use proptest::prelude::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::fuzzing::{frame, messages};
use super::hello::Card;
use super::wire::HEAD_BYTES;
use super::*;

#[test]
fn every_message_survives_the_way() {
    for body in messages() {
        let bytes = frame(body.clone());
        let (length, crc) = wire::head(&bytes[..HEAD_BYTES]);
        assert_eq!(length, bytes.len() - HEAD_BYTES);
        let read = wire::decode(&bytes[HEAD_BYTES..].to_vec().into(), crc).unwrap();
        assert_eq!(format!("{:?}", read.body), format!("{body:?}"));
    }
}

#[test]
fn pulses_are_compatible_with_release_0_1_0() {
    let fields = [7, 3, 1, 9, 0, 0, 0, 0, 6, 0, 0, 1];
    let old = [&fields[..], &[0]].concat();
    let read = wire::decode(&old.clone().into(), cmq_base::checksum::of(&old)).unwrap();
    let PeerBody::Pulse(mut pulse) = read.body else { panic!("{read:?}") };
    assert_eq!((pulse.engine, pulse.is_damaged, pulse.upgraded_ms), (1, true, 0));
    assert_eq!(frame(PeerBody::Pulse(pulse))[HEAD_BYTES..], old);
    let full = Some(cmq_replication::leadership::pulse::DiskSpace { free_bytes: 0, total_bytes: 9 });
    for added in [(5, 0, None), (0, 0, full), (0, 7, None), (5, 7, full)] {
        (pulse.upgraded_ms, pulse.state_bytes, pulse.space) = added;
        let new = frame(PeerBody::Pulse(pulse))[HEAD_BYTES..].to_vec();
        assert!(new.starts_with(&fields));
        let read = wire::decode(&new.clone().into(), cmq_base::checksum::of(&new)).unwrap();
        assert!(matches!(read.body, PeerBody::Pulse(read) if read == pulse));
    }
}

proptest! {
    #[test]
    fn a_flipped_bit_is_noticed(at in any::<prop::sample::Index>(), bit in 0..8_u8, which in any::<prop::sample::Index>()) {
        let all = messages();
        let bytes = frame(all[which.index(all.len())].clone());
        let (_, crc) = wire::head(&bytes[..HEAD_BYTES]);
        let mut bent = bytes[HEAD_BYTES..].to_vec();
        let at = at.index(bent.len());
        bent[at] ^= 1_u8 << bit;
        prop_assert!(wire::decode(&bent.into(), crc).is_err());
    }
}

#[test]
fn a_flipped_bit_in_a_greeting_or_its_answer_is_noticed() {
    let card = Card { volume: 2, founders: vec![(1, 7)] };
    let answers = [hello::Answer::Welcome(card.clone()), hello::Answer::Lost(1 << 100)];
    let hello = hello::Hello { from: 2, to: 1, volume: 7, address: "b:1".into(), peers: String::new(), card };
    for bytes in answers.iter().map(hello::Answer::encode).chain([hello.encode()]) {
        for bit in 0..8 * bytes.len() {
            let mut bent = bytes.clone();
            bent[bit / 8] ^= 1 << (bit % 8);
            // A refusal only makes the caller try again.
            let is_harmless = matches!(hello::Answer::decode(&bent), Err(_) | Ok(hello::Answer::Refused(_)));
            assert!(is_harmless && hello::Hello::decode(&bent).is_err(), "bit {bit} of {bytes:?}");
        }
    }
}

fn founder(dir: &Path, place: NodeId) -> Members {
    Members::open(dir, Some((place, 3)), 100 + u128::from(place)).unwrap()
}

fn node(members: &Members) -> Option<NodeId> {
    members.joined().borrow().as_ref().map(|identity| identity.node)
}

/// Lets each of the brokers hear of each other.
fn introduce(all: &[(NodeId, &Members)]) -> Vec<String> {
    let pairs = all.iter().flat_map(|one| all.iter().map(move |other| (one, other)));
    let apart = pairs.filter(|((one, _), (other, _))| one != other);
    apart.filter_map(|((_, one), (peer, other))| one.meet(*peer, &other.card()).err()).collect()
}

#[test]
fn a_cluster_begins_when_all_are_there_and_takes_no_other_volume() {
    let dirs: Vec<_> = (0..4).map(|_| tempfile::tempdir().unwrap()).collect();
    let [one, two, three] = [1, 2, 3].map(|place| founder(dirs[place as usize - 1].path(), place));
    assert!(introduce(&[(1, &one), (2, &two)]).is_empty());
    assert_eq!((node(&one), node(&two)), (None, None), "the third may sleep on a full disk");
    assert!(introduce(&[(1, &one), (3, &three)]).is_empty());
    assert_eq!((node(&one), node(&two)), (Some(1), None));
    // The second learns from the first that it belongs there.
    assert!(introduce(&[(1, &one), (2, &two)]).is_empty());
    assert_eq!(node(&two), Some(2));
    assert_eq!(founder(dirs[0].path(), 1).card(), one.card(), "it is written down");

    let error = Members::open(dirs[0].path(), Some((2, 3)), 5).unwrap_err().to_string();
    assert!(error.contains("in slot 1, and --peers has this broker as number 2"), "{error}");

    let empty = Members::open(dirs[3].path(), Some((3, 3)), 777).unwrap();
    let refused = introduce(&[(1, &one), (3, &empty)]);
    assert!(refused[0].contains("the volume of broker 3 is not one"), "{refused:?}");
    assert!(refused[1].contains("start it with --join"), "{refused:?}");
}

#[test]
fn copies_of_one_directory_begin_no_cluster() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [one, two] =
        [1, 2].map(|place| Members::open(dirs[place as usize - 1].path(), Some((place, 2)), 7).unwrap());
    let refused = introduce(&[(1, &one), (2, &two)]);
    assert!(refused.len() == 2 && refused[0].contains("is a copy"), "{refused:?}");
    assert_eq!((node(&one), node(&two)), (None, None));
}

#[test]
fn an_empty_volume_takes_the_number_by_which_a_member_calls_it() {
    let dirs: Vec<_> = (0..3).map(|_| tempfile::tempdir().unwrap()).collect();
    let open = |at: usize| Members::open(dirs[at].path(), None, 100 + at as u128).unwrap();
    let (first, newcomer, stranger) = (open(0), open(1), open(2));
    first.found(1).unwrap();
    first.found(2).unwrap();
    assert_eq!(node(&first), Some(1), "ordering it again changes nothing");
    stranger.found(1).unwrap();

    let card = first.card();
    assert!(newcomer.answer_to(2, 999, &card).unwrap_err().contains("another volume is wanted"));
    assert!(
        newcomer.answer_to(2, newcomer.volume(), &Card { founders: Vec::new(), ..card.clone() }).is_err()
    );
    assert_eq!(newcomer.answer_to(2 | 1 << 8, newcomer.volume(), &card), Ok(()));
    assert_eq!(node(&open(1)), Some(2 | 1 << 8), "it is written down");
    for (node, advice) in [(2, "empty directory"), (3, "delete nothing")] {
        let refusal = newcomer.answer_to(node, newcomer.volume(), &card).unwrap_err();
        assert!(refusal.contains("node 258 answers") && refusal.contains(advice), "{refusal}");
    }
    assert!(
        newcomer
            .answer_to(258, newcomer.volume(), &stranger.card())
            .unwrap_err()
            .contains("different clusters")
    );
}

#[test]
fn the_data_of_a_lone_broker_begins_a_cluster_but_founds_none_with_others() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("lost+found")).unwrap();
    std::fs::create_dir(dir.path().join("db")).unwrap();
    let error = Members::open(dir.path(), Some((1, 3)), 1).unwrap_err().to_string();
    assert!(error.contains("start with --join instead"), "{error}");
    let first = Members::open(dir.path(), None, 7).unwrap();
    assert_eq!(first.card().founders, [(1, 7)]);
    assert_eq!(node(&Members::open(dir.path(), None, 8).unwrap()), Some(1), "it is written down");
}

#[test]
fn a_member_whose_data_is_gone_does_not_begin_anew() {
    let dir = tempfile::tempdir().unwrap();
    let open = || Members::open(dir.path(), None, 7);
    open().unwrap();
    std::fs::remove_file(dir.path().join("durable")).unwrap();
    open().unwrap().found(1).unwrap();
    assert_eq!(node(&open().unwrap()), Some(1));
    std::fs::remove_file(dir.path().join("durable")).unwrap();
    // A broker that ran leaves it.
    std::fs::write(dir.path().join("lock"), "").unwrap();
    let error = open().unwrap_err().to_string();
    assert!(error.contains("the data of this broker is gone"), "{error}");
}

fn seat(slot: u8, life: u64, address: &str, is_wanted: bool) -> Seat {
    let member = Member { slot, volume: u128::from(life) + 1, address: address.into(), zone: "".into() };
    Seat { member, life, former: None, is_wanted }
}

/// The first of so many members, whose data turned out to be useless.
fn lost(dir: &Path, members: u8) -> bool {
    let first = Members::open(dir, None, 7).unwrap();
    first.found(1).unwrap();
    let seats = (1..=members).map(|slot| seat(slot, 0, "", true));
    first.on_seats(&seats.collect::<Vec<_>>()).unwrap();
    begin_anew(dir, 99).unwrap()
}

#[test]
fn others_are_forgotten_when_they_leave_and_not_by_rows_from_before_they_came() {
    let dir = tempfile::tempdir().unwrap();
    let first = Members::open(dir.path(), None, 7).unwrap();
    first.found(1).unwrap();
    for (seats, wanted, known) in [(3, 3, Others::Present), (1, 1, Others::Present), (3, 1, Others::Unknown)]
    {
        first.on_seats(&Vec::from_iter((1..=seats).map(|slot| seat(slot, 0, "", slot <= wanted)))).unwrap();
        assert_eq!(others(dir.path()).unwrap(), known, "{wanted} of {seats}");
    }
}

#[test]
fn the_node_before_in_the_same_slot_is_no_other() {
    let dir = tempfile::tempdir().unwrap();
    let second = Members::open(dir.path(), None, 7).unwrap();
    second.answer_to(2 | 1 << 8, 7, &Card { volume: 1, founders: vec![(1, 1)] }).unwrap();
    second.on_seats(&[seat(1, 0, "", true), seat(2, 0, "", true)]).unwrap();
    assert_eq!(others(dir.path()).unwrap(), Others::Former);
}

#[test]
fn a_member_without_useful_data_is_another_node() {
    let dir = tempfile::tempdir().unwrap();
    assert!(lost(dir.path(), 3));
    assert!(!begin_anew(dir.path(), 100).unwrap(), "it asks already");
    std::fs::create_dir(dir.path().join("db")).unwrap();
    let open = || Members::open(dir.path(), Some((1, 3)), 8).unwrap();
    let members = open();
    assert_eq!((members.volume(), members.is_lost(), node(&members)), (99, true, None));
    assert!(members.replaces(7) && !members.replaces(8));
    // If all of them lost their data, they must not begin again without it.
    for peer in [2, 3] {
        let card = Card { volume: u128::from(peer), founders: Vec::new() };
        assert!(members.meet(peer, &card).is_err());
    }
    let card = Card { volume: 2, founders: vec![(1, 7)] };
    assert!(members.answer_to(1, 7, &card).is_err());
    assert!(dir.path().join("db").exists(), "nobody has taken it in yet");
    assert_eq!(members.answer_to(1 | 1 << 8, 99, &card), Ok(()));
    assert!(!members.is_lost() && !members.replaces(7));
    assert!(dir.path().join("replaced/db").exists() && !dir.path().join("db").exists());
    members.on_seats(&[seat(1, 1, "", true), seat(2, 0, "", true), seat(3, 0, "", true)]).unwrap();
    assert_eq!(others(dir.path()).unwrap(), Others::Present, "it could not begin anew once more");
    let again = open();
    assert_eq!((again.volume(), again.is_lost(), node(&again)), (99, false, Some(257)), "it is written down");
}

#[test]
fn a_member_that_others_cannot_replace_keeps_its_data() {
    for members in 1..=2 {
        let dir = tempfile::tempdir().unwrap();
        assert!(!lost(dir.path(), members));
    }
    let dir = tempfile::tempdir().unwrap();
    assert!(lost(dir.path(), 3));
    trust_again(dir.path()).unwrap();
    let repaired = Members::open(dir.path(), None, 8).unwrap();
    assert_eq!((repaired.volume(), node(&repaired)), (7, Some(1)));
    repaired.on_seats(&Vec::from_iter((1..=3).map(|slot| seat(slot, 0, "", slot == 1)))).unwrap();
    let again = Members::open(dir.path(), None, 8).unwrap();
    assert!(repaired.accepts_loss() && again.accepts_loss(), "it would vote as if it lacked nothing");
    again.caught_up().unwrap();
    assert!(!Members::open(dir.path(), None, 8).unwrap().accepts_loss(), "only once");
}

#[test]
fn a_broker_that_waits_for_its_cluster_keeps_others_off_its_directory() {
    let dir = tempfile::tempdir().unwrap();
    let open = |place| Members::open(dir.path(), Some((place, 3)), 7);
    let first = open(1).unwrap();
    assert!(matches!(open(2), Err(MembersError::Store(StoreError::InUse(_)))));
    assert!(Guard::take(dir.path()).is_err(), "a tool could change what it has read");
    first.found(1).unwrap();
    assert!(Guard::take(dir.path()).is_ok(), "its store could not be opened");
}

#[test]
fn a_first_start_that_was_cut_off_can_be_repeated() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("member.new"), "vol").unwrap();
    assert_eq!(Members::open(dir.path(), None, 7).unwrap().volume(), 7);
}

#[test]
fn a_member_that_is_replaced_stays_in_reach_until_another_has_its_address() {
    let contacts = Contacts::new(&["a:1".parse().unwrap(), "b:1".parse().unwrap(), "c:1".parse().unwrap()]);
    let address = |node| contacts.address(node);
    let first = || seat(1, 0, "a:1", true);
    contacts.on_seats(&[first(), seat(2, 1, "d:1", true), seat(3, 0, "c:1", false)]);
    let (old, new) = (2, 2 | 1 << 8);
    assert_eq!((address(old), address(new)), (Some("b:1".into()), Some("d:1".into())));
    assert_eq!(address(3), Some("c:1".into()), "it still has to hand over");
    contacts.on_seats(&[first(), seat(2, 1, "b:1", true)]);
    assert_eq!((address(old), address(new)), (None, Some("b:1".into())));
}

#[test]
fn a_leader_that_has_moved_can_be_answered_before_the_catalogue_says_so() {
    let contacts = Contacts::new(&[]);
    let tried = || -> Vec<String> {
        contacts.addresses(&contacts.known.borrow()[&1].0).iter().map(|at| at.to_string()).collect()
    };
    let before = [seat(1, 0, "old:1", true)];
    // Older orders come first, also before it is known at all.
    for _ in 0..2 {
        contacts.meet(1, 1, "new:1");
        contacts.on_seats(&before);
        assert_eq!(tried(), ["old:1", "new:1"]);
    }
    contacts.on_seats(&[seat(1, 0, "new:1", true)]);
    assert_eq!(tried(), ["new:1"]);
}

#[test]
fn a_newcomer_can_answer_a_leader_that_its_catalogue_does_not_know_yet() {
    let contacts = Contacts::new(&["a:1".parse().unwrap()]);
    let leader = 1 | 1 << 8;
    contacts.meet(leader, 2, "a:1");
    // It reads the log from the beginning.
    for life in [0, 1] {
        contacts.on_seats(&[seat(1, life, "a:1", true)]);
        assert_eq!(contacts.address(leader), Some("a:1".into()));
    }
    contacts.on_seats(&[seat(1, 2, "a:1", true)]);
    assert_eq!(contacts.address(leader), None);
}

#[tokio::test]
async fn the_operator_and_backups_are_no_brokers() {
    let (dir, authority) = (tempfile::tempdir().unwrap(), Authority::new("cluster"));
    testing::write(dir.path(), &authority.broker(), &[&authority]);
    let tls = Tls::open(dir.path(), cmq_net::tls::Peers::MustShowCertificate).unwrap();
    let members = Members::open(&dir.path().join("data"), None, 7).unwrap();
    let cluster = Cluster::new(None, members, Contacts::new(&[]), Some(tls), watch::channel(None).1);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let broker = authority.leaf(testing::BROKER_NAME, rcgen::ExtendedKeyUsagePurpose::ClientAuth);
    let backups = authority.leaf_for(
        &[cmq_net::tls::BACKUP_NAME, "nas.example"],
        rcgen::ExtendedKeyUsagePurpose::ClientAuth,
        2_100,
    );
    for (leaf, is_let_in) in [(broker, true), (authority.operator(), false), (backups, false)] {
        let client = testing::client(&[&authority], Some(&leaf), &[]);
        let accept = async { stream::accept(&cluster, listener.accept().await.unwrap().0).await };
        let (accepted, _open) =
            tokio::join!(accept, testing::connect(listener.local_addr().unwrap(), &client));
        assert_eq!(accepted.is_ok(), is_let_in);
    }
}

#[test]
fn addresses_are_names_or_numbers_with_a_port() {
    for (text, shown) in
        [("127.0.0.1:9325", None), ("[::1]:1", None), (" a-0.a.svc:9325", Some("a-0.a.svc:9325"))]
    {
        assert_eq!(text.parse::<PeerAddress>().unwrap().to_string(), shown.unwrap_or(text));
    }
    assert!("a-0.a.svc:1".parse::<PeerAddress>().unwrap().is_on("a-0", 1));
    assert!("a-0.a.svc:1".parse::<PeerAddress>().unwrap().is_on("a-0.a.svc", 1));
    assert!(!"a-0.a.svc:1".parse::<PeerAddress>().unwrap().is_on("a-0", 2));
    for wrong in ["", "127.0.0.1", ":9325", "host:0", "host:port", "a:1\nb:2"] {
        assert!(wrong.parse::<PeerAddress>().unwrap_err().contains("such as 127.0.0.1:9325"), "{wrong}");
    }
}

#[tokio::test]
async fn a_broker_says_that_it_has_no_useful_data_or_another_protocol() {
    let dir = tempfile::tempdir().unwrap();
    assert!(lost(dir.path(), 3));
    let members = Members::open(dir.path(), None, 8).unwrap();
    let cluster = Cluster::new(None, members, Contacts::new(&[]), None, watch::channel(None).1);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let serving = tokio::spawn(accept::serve(Arc::new(cluster), listener));
    for (volume, answer) in [(7, Some(hello::Answer::Lost(99))), (5, None)] {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let card = Card { volume: 2, founders: vec![(1, 7)] };
        let (address, peers) = (String::new(), String::new());
        let hello = hello::Hello { from: 2, to: 1, volume, address, peers, card };
        hello::write(&mut stream, &hello.encode()).await.unwrap();
        let said = hello::Answer::decode(&hello::read(&mut stream).await.unwrap()).unwrap();
        assert_eq!(matches!(said, hello::Answer::Refused(_)).then_some(None).unwrap_or(Some(said)), answer);
    }
    let mut stream = TcpStream::connect(address).await.unwrap();
    hello::write(&mut stream, b"cmq-peer\xffwhatever comes").await.unwrap();
    let said = hello::Answer::decode(&hello::read(&mut stream).await.unwrap()).unwrap();
    assert!(
        matches!(&said, hello::Answer::Refused(reason) if reason.starts_with("protocol 255 ")),
        "{said:?}"
    );
    serving.abort();
}

#[tokio::test]
async fn silent_connections_keep_nobody_waiting() {
    let dir = tempfile::tempdir().unwrap();
    let members = Members::open(dir.path(), None, 7).unwrap();
    members.found(1).unwrap();
    let card = members.card();
    let cluster = Cluster::new(None, members, Contacts::new(&[]), None, watch::channel(None).1);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let serving = tokio::spawn(accept::serve(Arc::new(cluster), listener));
    let connect = || TcpStream::connect(address);
    let elsewhere = tokio::net::TcpSocket::new_v4().unwrap();
    elsewhere.bind(([127, 0, 0, 2], 0).into()).unwrap();
    let slow = elsewhere.connect(address).await.unwrap();
    let mut silent = Vec::new();
    for _ in 0..100 {
        silent.push(connect().await.unwrap());
    }
    let hello = hello::Hello {
        from: 2,
        to: 1,
        volume: 7,
        address: String::new(),
        peers: String::new(),
        card: card.clone(),
    };
    for mut stream in [connect().await.unwrap(), slow] {
        hello::write(&mut stream, &hello.encode()).await.unwrap();
        let answer = hello::Answer::decode(&hello::read(&mut stream).await.unwrap()).unwrap();
        assert_eq!(answer, hello::Answer::Later(card.clone()));
    }
    // It did not wait until the time of the others was over.
    let newest = silent.last().unwrap().try_read(&mut [0]).unwrap_err();
    assert_eq!(newest.kind(), std::io::ErrorKind::WouldBlock);
    serving.abort();
}

#[tokio::test]
async fn a_broker_is_gone_when_the_connection_ends_that_it_opened_last() {
    let dir = tempfile::tempdir().unwrap();
    let members = Members::open(dir.path(), None, 7).unwrap();
    members.found(1).unwrap();
    let (card, node) = (members.card(), NodeHandle::without_driver());
    let cluster = Cluster::new(None, members, Contacts::new(&[]), None, watch::channel(Some(node.clone())).1);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let serving = tokio::spawn(accept::serve(Arc::new(cluster), listener));
    let mut older = TcpStream::connect(address).await.unwrap();
    let mut newer = TcpStream::connect(address).await.unwrap();
    let hello =
        hello::Hello { from: 2, to: 1, volume: 7, address: String::new(), peers: String::new(), card };
    // After a pause, the greetings that waited are read in any order.
    for stream in [&mut newer, &mut older] {
        hello::write(stream, &hello.encode()).await.unwrap();
        let answer = hello::Answer::decode(&hello::read(stream).await.unwrap()).unwrap();
        assert!(matches!(answer, hello::Answer::Welcome(_)), "{answer:?}");
    }
    for (mut stream, is_gone) in [(older, false), (newer, true)] {
        stream.shutdown().await.unwrap();
        assert!(stream.read_u8().await.is_err(), "the other side closes it too");
        let inputs = node.take_inputs();
        assert_eq!(matches!(&inputs[..], [Input::Lost(2)]), is_gone, "{inputs:?}");
    }
    serving.abort();
}

#[test]
fn a_broker_is_looked_for_where_catalogue_and_flag_say() {
    let at = |text: &str| text.parse::<PeerAddress>().unwrap();
    let contacts = Contacts::new(&[at("new:1"), at("b:1")]);
    let addresses = |node| contacts.addresses(&contacts.known.borrow()[&node].0);
    // The second one has replaced the data of the first.
    for moved in [0, 1].map(|life| seat(1, life, "old:1", true)) {
        contacts.on_seats(&[moved.clone(), seat(2, 0, "b:1", true)]);
        assert_eq!(addresses(moved.node()), [at("old:1"), at("new:1")]);
        assert_eq!(addresses(2), [at("b:1")]);
    }
}

#[test]
fn a_copy_of_a_cluster_at_new_addresses_does_not_call_the_original() {
    let contacts = Contacts::new(&["new:1", "new:2", "new:3"].map(|text| text.parse().unwrap()));
    contacts.on_seats(&[]);
    let cases = [
        (["old:1", "old:2", "old:3"], "new:1, new:2, new:3"),
        (["new:1", "old:2", "old:3"], "new:1, new:2, new:3"),
        (["new:1", "else:2", "old:3"], "new:1, else:2 new:2, new:3"),
        (["new:1", "old:2", "old:3"], "new:1, old:2 new:2, new:3"),
    ];
    for (ordered, called) in cases {
        contacts.on_seats(&Vec::from_iter(
            (1..).zip(ordered).map(|(slot, address)| seat(slot, 0, address, true)),
        ));
        let of = |node| {
            let addresses = contacts.addresses(&contacts.known.borrow()[&node].0);
            Vec::from_iter(addresses.iter().map(PeerAddress::to_string)).join(" ")
        };
        assert_eq!([1, 2, 3].map(of).join(", "), called);
    }
}

#[test]
fn only_a_new_list_keeps_a_broker_from_the_ordered_addresses() {
    let dir = tempfile::tempdir().unwrap();
    // The host in `--peers`, those that the catalogue names during a run, and those that are called at its end.
    let runs = [
        (Some("a"), "a b", "b a"),
        (Some("a"), "b", "b a"),
        (Some("copy"), "b", "copy"),
        (Some("copy"), "b", "copy"),
        (Some("copy"), "b copy c", "c copy"),
        (Some("copy"), "c", "c copy"),
        (None, "c", "c"),
        (Some("copy"), "c", "copy"),
    ];
    for (run, (listed, ordered, called)) in runs.into_iter().enumerate() {
        let list =
            listed.iter().flat_map(|host| [1, 2].map(|port| format!("{host}:{port}").parse().unwrap()));
        let members = Members::open(dir.path(), None, 1).unwrap();
        let contacts = Contacts::open(members, &list.collect::<Vec<PeerAddress>>());
        contacts.on_seats(&[]);
        for host in ordered.split(' ') {
            contacts.on_seats(&[1, 2].map(|slot| seat(slot, 0, &format!("{host}:{slot}"), true)));
        }
        let addresses = contacts.addresses(&contacts.known.borrow()[&2].0);
        assert_eq!(Vec::from_iter(addresses.into_iter().map(|it| it.host)).join(" "), called, "run {run}");
    }
}

#[test]
fn a_move_of_all_members_leaves_removed_ones_out_and_survives_a_wrong_order() {
    let at = |text: &str| text.parse::<PeerAddress>().unwrap();
    for unused in ["unused:2", "old:2"] {
        let contacts = Contacts::new(&["new:1", unused, "new:3"].map(at));
        let first = |node| contacts.addresses(&contacts.known.borrow()[&node].0).remove(0);
        contacts.on_seats(&[
            seat(1, 0, "old:1", true),
            seat(2, 0, "old:2", false),
            seat(3, 0, "old:3", true),
        ]);
        assert_eq!(first(1), at("new:1"));
        contacts.on_seats(&[seat(1, 0, "old:1", true), seat(2, 1, "old:2", true), seat(3, 0, "new:1", true)]);
        assert_eq!((first(1), first(2 | 1 << 8)), (at("new:1"), at("old:2")));
    }
}

#[tokio::test]
async fn a_broker_is_found_although_another_has_its_old_address() {
    let dir = tempfile::tempdir().unwrap();
    let members = Members::open(dir.path(), None, 7).unwrap();
    members.found(1).unwrap();
    let (old, new) =
        (TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let at = |listener: &TcpListener| listener.local_addr().unwrap().to_string().parse().unwrap();
    let contacts = Contacts::new(&["own:1".parse().unwrap(), at(&new)]);
    let contact = Contact { node: 2, volume: 2, address: at(&old), claimed: None };
    let cluster = Arc::new(Cluster::new(None, members, contacts, None, watch::channel(None).1));
    let link = tokio::spawn(link::keep(cluster, contact, Outbox::default()));
    let (mut stream, _) = old.accept().await.unwrap();
    hello::read(&mut stream).await.unwrap();
    hello::write(&mut stream, &hello::Answer::Refused("this is node 3".into()).encode()).await.unwrap();
    timeout(Duration::from_secs(20), new.accept()).await.unwrap().unwrap();
    link.abort();
}

#[tokio::test]
async fn a_connection_that_a_proxy_keeps_open_for_a_dead_broker_is_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let members = Members::open(dir.path(), None, 7).unwrap();
    members.found(1).unwrap();
    let welcome = hello::Answer::Welcome(members.card()).encode();
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = proxy.local_addr().unwrap().to_string().parse().unwrap();
    let contact = Contact { node: 2, volume: 2, address, claimed: None };
    let cluster = Arc::new(Cluster::new(None, members, Contacts::new(&[]), None, watch::channel(None).1));
    let link = tokio::spawn(link::keep(cluster, contact, Outbox::default()));
    let accept = async || {
        let (mut stream, _) = timeout(cmq_base::testing::SOON, proxy.accept()).await.unwrap().unwrap();
        hello::read(&mut stream).await.unwrap();
        hello::write(&mut stream, &welcome).await.unwrap();
        stream
    };
    let (mut stale, _fresh) = (accept().await, accept().await);
    assert_eq!(stale.read(&mut [0]).await.unwrap(), 0, "the old connection is closed");
    link.abort();
}

#[tokio::test]
async fn a_lost_broker_is_not_replaced_before_failed_ones_are_missed() {
    let dir = tempfile::tempdir().unwrap();
    let members = Members::open(dir.path(), None, 7).unwrap();
    members.found(1).unwrap();
    let (listener, node) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), NodeHandle::without_driver());
    let address = listener.local_addr().unwrap().to_string().parse().unwrap();
    let cluster = Cluster::new(None, members, Contacts::new(&[]), None, watch::channel(Some(node.clone())).1);
    let (contact, began) =
        (Contact { node: 2, volume: 2, address, claimed: None }, std::time::Instant::now());
    let link = tokio::spawn(link::keep(Arc::new(cluster), contact, Outbox::default()));
    while node.take_inputs().is_empty() {
        assert!(began.elapsed() < Duration::from_secs(60), "it is never replaced");
        if let Ok(accepted) = timeout(Duration::from_millis(50), listener.accept()).await {
            let (mut stream, _) = accepted.unwrap();
            hello::read(&mut stream).await.unwrap();
            hello::write(&mut stream, &hello::Answer::Lost(9).encode()).await.unwrap();
        }
    }
    assert!(began.elapsed() > Duration::from_millis(cmq_replication::leadership::pulse::PRESENT_MS));
    link.abort();
}

#[tokio::test]
async fn connections_do_not_outlive_their_certificates() {
    use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};

    let (dir, old, new) = (tempfile::tempdir().unwrap(), Authority::new("old"), Authority::new("new"));
    let (client_dir, server_dir) = (dir.path().join("client"), dir.path().join("server"));
    let [client, server] = [(&client_dir, ClientAuth), (&server_dir, ServerAuth)].map(|(dir, usage)| {
        testing::write(dir, &old.leaf("127.0.0.1", usage), &[&old, &new]);
        let tls = Tls::open(dir, cmq_net::tls::Peers::MustShowCertificate).unwrap();
        let members = Members::open(&dir.join("data"), None, 7).unwrap();
        members.found(1).unwrap();
        Arc::new(Cluster::new(None, members, Contacts::new(&[]), Some(tls), watch::channel(None).1))
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string().parse().unwrap();
    let link = tokio::spawn(link::keep(
        client.clone(),
        Contact { node: 2, volume: 7, address, claimed: None },
        Outbox::default(),
    ));
    let patience = Duration::from_secs(20);
    let welcome = || async {
        let (stream, _) = timeout(patience, listener.accept()).await.unwrap().unwrap();
        let (mut stream, shown) = stream::accept(&server, stream).await.unwrap();
        hello::read(&mut stream).await.unwrap();
        hello::write(&mut stream, &hello::Answer::Welcome(server.members.card()).encode()).await.unwrap();
        (stream, shown)
    };
    let (mut first, of_old) = welcome().await;
    testing::write(&client_dir, &new.leaf("127.0.0.1", ClientAuth), &[&old, &new]);
    testing::reload(client.tls.as_ref().unwrap());
    let (_second, of_new) = welcome().await;
    assert!(timeout(patience, first.read_u8()).await.unwrap().is_err());

    let tls = server.tls.as_ref().unwrap();
    let mut disowned = std::pin::pin!(tls.disowned(&of_old));
    assert!(timeout(Duration::ZERO, &mut disowned).await.is_err());
    testing::write(&server_dir, &new.broker(), &[&new]);
    testing::reload(tls);
    timeout(patience, disowned).await.unwrap();
    assert!(timeout(Duration::ZERO, tls.disowned(&of_new)).await.is_err());
    link.abort();
}
