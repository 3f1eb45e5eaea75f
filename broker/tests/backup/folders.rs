//! Backups with dated names in a directory.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use tokio::net::{TcpListener, TcpStream};

use super::mock_store::{MockStore, backup_of};
use super::{refused, start, text, tool};

fn names(dir: &Path) -> BTreeSet<String> {
    fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

#[tokio::test]
async fn the_newest_are_kept_and_nothing_else_is_deleted() {
    let place = tempfile::tempdir().unwrap();
    let (dir, new) = (place.path().join("all/orders/"), place.path().join("new"));
    let broker = start(&place.path().join("old"), &[]).await;
    let from = format!("http://{}", broker.admin.unwrap());
    let back_up = |keep: &str| {
        let output = tool(&["backup", "--from", &from, "--to", text(&dir), "--keep", keep]);
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{said}");
        said.lines()
            .find(|line| line.contains("bytes written"))
            .unwrap()
            .rsplit('/')
            .next()
            .unwrap()
            .to_owned()
    };
    let first = back_up("2");
    let cluster = first.split_once('-').unwrap().1.trim_end_matches(".backup");
    let foreign = [
        format!("20010101T000000.000Z-{:032x}.backup", 7),
        format!("{first}.copy"),
        format!("monday-{cluster}.backup"),
        format!("unfinished-{:032x}-abcdef", 7),
    ];
    for name in foreign.iter().chain([&format!("unfinished-{cluster}-killed")]) {
        fs::write(dir.join(name), "").unwrap();
    }
    let with_foreign = |ours: &[String]| ours.iter().chain(&foreign).cloned().collect::<BTreeSet<_>>();
    let kept = [back_up("2"), back_up("2")];
    assert_eq!(names(&dir), with_foreign(&kept));

    let said = refused(&dir, &new);
    assert!(said.contains(&foreign[0]) && said.contains(&kept[1]) && !said.contains(&kept[0]), "{said}");
    let stranger = dir.join(&foreign[0]);
    fs::remove_file(&stranger).unwrap();
    let restored = tool(&["restore", "--from", text(&dir), "--data-dir", text(&new)]);
    assert!(restored.status.success() && String::from_utf8(restored.stdout).unwrap().contains(&kept[1]));

    // Of a clock that was wrong. Nobody goes back to an older backup without being asked.
    fs::write(dir.join(format!("29990101T000000.000Z-{cluster}.backup")), "").unwrap();
    let said = refused(&dir, &place.path().join("other"));
    assert!(said.contains("29990101") && said.contains("is dated in the future"), "{said}");
    fs::write(stranger, "").unwrap();
    let later = [kept[1].clone(), back_up("2")];
    assert_eq!(names(&dir), with_foreign(&later));

    // As if the clock of the broker were behind.
    let soon = time::OffsetDateTime::now_utc() + time::Duration::minutes(30);
    let soon = soon.format(time::macros::format_description!("[year][month][day]T[hour][minute]")).unwrap();
    fs::write(dir.join(format!("{soon}00.000Z-{cluster}.backup")), "").unwrap();
    let later = [back_up("2"), back_up("2")];
    assert_eq!(names(&dir), with_foreign(&later));
    let last = [back_up("1")];
    assert_eq!(names(&dir), with_foreign(&last));
}

#[tokio::test]
async fn a_broker_that_starts_empty_prunes_and_hides_no_backup_of_its_predecessors() {
    let (store, place) = (MockStore::start(), tempfile::tempdir().unwrap());
    let dir = place.path().join("all/");
    let empty = start(&place.path().join("empty"), &[]).await;
    let from = format!("--from=http://{}", empty.admin.unwrap());
    let name = |cluster: u128, made_ms: u64| format!("19700101T000000.00{made_ms}Z-{cluster:032x}.backup");
    let earlier = [(8, 1), (8, 2), (7, 3)];
    for folder in [text(&dir), "s3://bucket/"] {
        for (cluster, made_ms) in earlier {
            store.back_up_with(&["--to", folder], &backup_of(cluster, made_ms, 0), &[]).unwrap();
        }
        for keep in ["--keep=1", "--keep=1", "--keep=2"] {
            store.run(&["backup", &from, "--to", folder, keep], &[]).unwrap();
        }
        let new = tempfile::tempdir().unwrap();
        let said =
            store.run(&["restore", "--from", folder, "--data-dir", text(new.path())], &[]).unwrap_err();
        let named = Vec::from_iter(said.split_whitespace().filter(|word| word.ends_with(".backup")));
        assert!(named.len() == 3 && named[..2] == [name(8, 2), name(7, 3)], "{said}");
    }
    for left in [names(&dir), store.state().objects.keys().cloned().collect()] {
        assert_eq!(left.len(), earlier.len() + 2);
        assert!(earlier.iter().all(|&(cluster, made_ms)| left.contains(&name(cluster, made_ms))));
    }
}

#[tokio::test]
async fn a_backup_of_a_run_that_overlaps_is_kept() {
    let place = tempfile::tempdir().unwrap();
    let dir = place.path().join("all/");
    let admin = start(&place.path().join("old"), &[]).await;
    let to = text(&dir).to_owned();
    let back_up = move |from| tool(&["backup", "--from", &format!("http://{from}"), "--to", &to, "--keep=1"]);
    let relay = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, slow) = (relay.local_addr().unwrap(), back_up.clone());
    let slow = tokio::task::spawn_blocking(move || slow(address));
    let (mut asking, _) = relay.accept().await.unwrap();
    assert!(back_up(admin.admin.unwrap()).status.success());
    let mut broker = TcpStream::connect(admin.admin.unwrap()).await.unwrap();
    tokio::spawn(async move { tokio::io::copy_bidirectional(&mut asking, &mut broker).await });
    assert!(slow.await.unwrap().status.success());
    assert_eq!(names(&dir).len(), 2);
}

#[test]
fn what_cannot_work_is_refused() {
    let place = tempfile::tempdir().unwrap();
    assert!(refused(place.path(), &place.path().join("new")).contains("has no backup"));
    for (to, why) in [("file", "needs a folder"), ("-", "needs a folder"), ("ftp://bucket/", "allowed are")] {
        let output = tool(&["backup", "--to", to, "--keep=1"]);
        assert!(!output.status.success() && String::from_utf8(output.stderr).unwrap().contains(why), "{to}");
    }
}

/// Or a volume with room for one more than are kept would stay full for ever.
#[tokio::test]
async fn what_an_earlier_run_did_not_delete_goes_when_room_is_needed() {
    let place = tempfile::tempdir().unwrap();
    let dir = place.path().join("all/");
    let broker = start(&place.path().join("old"), &[]).await;
    let from = format!("http://{}", broker.admin.unwrap());
    let back_up = ["backup", "--from", &from, "--to", text(&dir)];
    // As runs that overlap leave it, or one that is killed before it deletes.
    for _ in 0..3 {
        assert!(tool(&back_up).status.success());
    }
    let newest = BTreeSet::from_iter(names(&dir).into_iter().skip(1));
    let without_room = ["-c", r#"trap "" XFSZ; ulimit -f 0; exec "$@" --keep=2"#, "sh", super::BROKER];
    let output = std::process::Command::new("sh").args(without_room).args(back_up).output().unwrap();
    assert!(String::from_utf8(output.stderr).unwrap().contains("cannot write to"));
    assert_eq!(names(&dir), newest);
}
