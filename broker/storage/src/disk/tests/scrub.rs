//! Files that are edited while the store is open.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use super::super::super::log::frame::PAGE;
use super::super::super::log::segment::Header;
use super::super::super::scrub::PIECE_BYTES;
use super::*;

/// Tables, a closed life and an open one. Each life has two frames of a page, and between them one that takes several reads.
fn filled(dir: &Path, scrub_interval: Option<Duration>) -> Driven {
    let mut driven = Driven::open(&Options { segment_bytes: 4 << 20, scrub_interval, ..options(dir) });
    for life in 0..3 {
        for (at, bytes) in (0..).zip([100, 2 * PIECE_BYTES, 100]) {
            driven.apply(vec![put(3 * life + at, bytes)]);
        }
        match life {
            0 => driven.store.move_all().unwrap(),
            1 => driven.store.begin_new_life().unwrap(),
            _ => {}
        }
    }
    driven
}

/// Where the last frame of a life begins.
const LAST_FRAME: u64 = (3 * PAGE + 2 * PIECE_BYTES) as u64;

fn files_in(dir: PathBuf) -> impl Iterator<Item = PathBuf> {
    std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path())
}

fn segment(dir: &Path, life: u32) -> PathBuf {
    let life_of = |path: &PathBuf| Some(Header::decode(&std::fs::read(path).ok()?)?.life);
    files_in(log_dir(dir)).find(|path| life_of(path) == Some(life)).unwrap()
}

fn table(dir: &Path) -> PathBuf {
    files_in(tables_dir(dir).join("keyspaces/1/tables")).next().unwrap()
}

fn flip(path: &Path, at: u64) {
    let (file, mut byte) = (File::options().read(true).write(true).open(path).unwrap(), [0]);
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[byte[0] ^ 1], at).unwrap();
}

/// What a pass would report.
fn findings(store: &DiskStore) -> Vec<String> {
    let (lives, tables) = (store.written_lives(), store.tables().files());
    let lives = lives.iter().map(|life| life.check(&mut |_| true));
    let tables = tables.iter().map(|table| store.tables().check(table, &mut |_| true));
    lives.chain(tables).filter_map(Result::err).map(|error| error.to_string()).collect()
}

#[track_caller]
fn assert_finds(store: &DiskStore, path: &Path) {
    let found = findings(store);
    assert!(
        matches!(&found[..], [only] if only.contains(&format!("damaged data in {}:", path.display()))),
        "{found:?}"
    );
}

#[test]
fn a_flipped_bit_is_found_wherever_it_is() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, driven) = (dir.path(), filled(dir.path(), None));
    let table_bytes = table(dir).metadata().unwrap().len();
    // The first page, then heads and values.
    let in_life =
        [9, PAGE as u64 + 17, PAGE as u64 + 100, LAST_FRAME - PAGE as u64, LAST_FRAME + 5, LAST_FRAME + 100];
    for (path, places) in [
        (segment(dir, 2), &in_life[..]),
        (segment(dir, 3), &in_life),
        (table(dir), &[0, table_bytes / 2, table_bytes - 300, table_bytes - 1]),
    ] {
        for at in places {
            flip(&path, *at);
            assert_finds(&driven.store, &path);
            flip(&path, *at);
        }
    }
    assert_eq!(findings(&driven.store), [""; 0]);
}

#[test]
fn files_that_are_cut_off_or_gone_are_found() {
    for cut in [0, LAST_FRAME, LAST_FRAME + 50] {
        let dir = tempfile::tempdir().unwrap();
        let (driven, path) = (filled(dir.path(), None), segment(dir.path(), 3));
        File::options().write(true).open(&path).unwrap().set_len(cut).unwrap();
        assert_finds(&driven.store, &path);
    }
    for file in [table, |dir: &Path| segment(dir, 2)] {
        let dir = tempfile::tempdir().unwrap();
        let (driven, path) = (filled(dir.path(), None), file(dir.path()));
        std::fs::remove_file(&path).unwrap();
        assert_finds(&driven.store, &path);
    }
}

#[test]
fn what_a_crash_tore_is_no_finding() {
    let dir = tempfile::tempdir().unwrap();
    drop(filled(dir.path(), None));
    flip(&segment(dir.path(), 3), LAST_FRAME + 100);
    SideFile::create(&dir.path().join("durable"), Durable { batch: 8, start: 2, newest: 3 }).unwrap();
    let store = DiskStore::open(&Options { segment_bytes: 4 << 20, ..options(dir.path()) }).unwrap();
    assert_eq!((store.last_batch(), findings(&store)), (8, Vec::new()));
}

#[test]
fn files_that_are_used_again_or_deleted_during_a_check_are_no_finding() {
    let dir = tempfile::tempdir().unwrap();
    let mut driven = filled(dir.path(), None);
    let (store, path) = (driven.store.clone(), segment(dir.path(), 2));
    let (lives, tables) = (store.written_lives(), store.tables().files());
    let mut use_again = |_| {
        while Header::decode(&std::fs::read(&path).unwrap()).unwrap().life == 2 {
            assert!(driven.next < 20, "the check keeps the file");
            store.move_all().unwrap();
            // The order of the free files depends on when the committer lets go of its own, so each of them gets a life.
            for _ in 0..files_in(log_dir(dir.path())).count() {
                store.begin_new_life().unwrap();
                driven.apply(vec![put(100 + driven.next, 3 * PIECE_BYTES)]);
            }
        }
        true
    };
    lives[0].check(&mut use_again).unwrap();
    driven.apply(vec![Write::Delete(Tree::Log, key(0))]);
    store.move_all().unwrap();
    store.tables().compact(Tree::Log).unwrap();
    assert!(!store.tables().files().contains(&tables[0]));
    store.tables().check(&tables[0], &mut |_| true).unwrap();
}

const OFTEN: Option<Duration> = Some(Duration::from_millis(1));

fn is_damaged_after_a_pass(store: &DiskStore) -> bool {
    let (passes, began) = (store.pressure().scrubs, Instant::now());
    while store.pressure().scrubs < passes + 2 {
        assert!(began.elapsed() < Duration::from_secs(120), "no pass has ended");
        std::thread::sleep(Duration::from_millis(5));
    }
    store.is_damaged()
}

#[test]
fn the_store_is_damaged_until_a_pass_finds_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let mut driven = filled(dir.path(), OFTEN);
    assert!(!is_damaged_after_a_pass(&driven.store));
    for (number, path) in (100..).zip([segment(dir.path(), 2), table(dir.path())]) {
        flip(&path, PAGE as u64 + 100);
        assert!(is_damaged_after_a_pass(&driven.store));
        driven.apply(vec![put(number, 100)]);
        flip(&path, PAGE as u64 + 100);
        assert!(!is_damaged_after_a_pass(&driven.store));
    }
}

#[test]
fn damage_is_remembered_over_restarts_until_a_pass_finds_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let open = |scrub_interval| {
        Driven::open(&Options { segment_bytes: 4 << 20, scrub_interval, ..options(dir.path()) })
    };
    drop(filled(dir.path(), None));
    for is_met_by_a_read in [false, true] {
        flip(&table(dir.path()), PAGE as u64 + 100);
        match is_met_by_a_read {
            true => assert!(open(None).store.get(Tree::Log, &key(1)).is_err()),
            false => assert!(is_damaged_after_a_pass(&open(OFTEN).store)),
        }
        assert!(open(None).store.is_damaged());
        flip(&table(dir.path()), PAGE as u64 + 100);
        assert!(!is_damaged_after_a_pass(&open(OFTEN).store));
        assert!(!open(None).store.is_damaged());
    }
}
