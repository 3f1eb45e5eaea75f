use std::time::{Duration, Instant};

use super::*;

impl Tables {
    /// For tests that decide by themselves when tables are merged.
    pub(in super::super) fn stop_compactor(&self) {
        self.compactor.stop();
    }

    /// No compaction of the tree begins meanwhile.
    pub(in super::super) fn with_compactions_held<T>(&self, tree: Tree, work: impl FnOnce() -> T) -> T {
        self.compactor.exclusively(tree, work)
    }
}

#[test]
fn errors_of_the_system_are_no_damage() {
    use rustix::io::Errno;
    let is_damage = |error| open_error(Path::new("db"), &fjall::Error::Io(error)).is_damage();
    for errno in [Errno::IO, Errno::MFILE, Errno::STALE, Errno::NOTCONN, Errno::TIMEDOUT, Errno::NOLCK] {
        let error = std::io::Error::from(errno);
        assert!(!is_damage(std::io::Error::new(error.kind(), "with a path")), "{errno}");
        assert!(!is_damage(error), "{errno}");
    }
    assert!([Errno::NOENT, Errno::INVAL].into_iter().all(|errno| is_damage(errno.into())));
}

fn key(prefix: u8, number: u32) -> Bytes {
    Bytes::from([&[prefix; PREFIX_BYTES][..], &number.to_be_bytes()].concat())
}

/// Writes a run in which all keys have a value of so many bytes, or a mark.
fn ingest(tables: &Tables, keys: impl IntoIterator<Item = Bytes>, bytes: Option<usize>) {
    let mut rows = keys.into_iter().map(|key| (key, bytes.map(|bytes| Bytes::from(vec![7; bytes]))));
    tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(rows.next())).unwrap();
}

/// It is empty and looks large, so somebody who needs room may well delete it.
#[test]
fn new_runs_are_the_newest_also_without_the_journal() {
    let dir = tempfile::tempdir().unwrap();
    let tables = Tables::open(dir.path(), 1 << 20).unwrap();
    ingest(&tables, [key(1, 1)], Some(10));
    drop(tables);
    std::fs::remove_file(dir.path().join("0.jnl")).unwrap();

    let tables = Tables::open(dir.path(), 1 << 20).unwrap();
    ingest(&tables, [key(1, 1)], None);
    assert_eq!(tables.range(Tree::Log, ..).count(), 0);
}

/// Otherwise a member would not begin anew, and fail at the same merge after each start.
#[test]
fn a_merge_that_meets_a_damaged_block_reports_damage() {
    let dir = tempfile::tempdir().unwrap();
    let tables = Tables::open(dir.path(), 1 << 20).unwrap();
    ingest(&tables, [key(1, 1)], Some(1_000));
    let path = tables.tree(Tree::Log).path().join(TABLES_DIR).join(tables.list(Tree::Log)[0].id.to_string());
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[500] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    // So many runs are merged.
    for _ in 0..4 {
        ingest(&tables, [key(1, 1)], Some(10));
    }

    let started = Instant::now();
    while tables.check_health().is_ok() {
        assert!(started.elapsed() < Duration::from_secs(60), "nothing was merged");
        std::thread::sleep(Duration::from_millis(10));
    }
    let error = tables.check_health().unwrap_err();
    assert!(error.is_damage(), "{error}");
}

#[test]
fn a_merge_says_how_much_room_it_needs() {
    let dir = tempfile::tempdir().unwrap();
    let tables = Tables::open(dir.path(), 1 << 20).unwrap();
    tables.stop_compactor();
    let no_room = u64::MAX / 2;
    ingest(&tables, [key(1, 1)], Some(1_000));
    assert_eq!(tables.merge(Tree::Log, no_room).unwrap(), Merge::Done, "a move to another level needs none");
    for _ in 0..4 {
        assert_eq!(tables.merge(Tree::Log, no_room).unwrap(), Merge::NothingDue);
        ingest(&tables, [key(1, 1)], Some(1_000));
    }
    // Two more a row for the filter.
    let bytes = tables.figures(Tree::Log).bytes + 2 * 5;
    assert_eq!(tables.merge(Tree::Log, no_room).unwrap(), Merge::TooLarge(bytes));
    tables.compactor.exclusively(Tree::Log, || assert_eq!(tables.merge(Tree::Log, 0).unwrap(), Merge::Busy));
    assert_eq!(tables.merge(Tree::Log, 0).unwrap(), Merge::Done);
}

#[test]
fn old_lists_of_tables_go_also_without_a_merge() {
    let dir = tempfile::tempdir().unwrap();
    let tables = Tables::open(dir.path(), 1 << 20).unwrap();
    tables.stop_compactor();
    (0..10).for_each(|_| ingest(&tables, [key(1, 1)], Some(10)));
    let files = std::fs::read_dir(dir.path().join("keyspaces/1")).unwrap().map(Result::unwrap);
    assert_eq!(files.filter(|file| file.file_name().to_string_lossy().starts_with('v')).count(), 1);
}

/// fjall stores the number of runs of a level in one byte.
#[test]
fn no_more_runs_are_written_than_a_start_can_read() {
    let dir = tempfile::tempdir().unwrap();
    let tables = Tables::open(dir.path(), 1 << 20).unwrap();
    tables.compactor.exclusively(Tree::Log, || {
        for _ in 0..255 {
            ingest(&tables, [key(1, 1)], Some(10));
        }
        let mut mark = Some((key(1, 1), None));
        let error = tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(mark.take())).unwrap_err();
        assert!(!error.is_damage(), "{error}");
    });
    drop(tables);

    let tables = Tables::open(dir.path(), 1 << 20).unwrap();
    assert_eq!(tables.range(Tree::Log, ..).count(), 1);
}

/// A start must not read the part of a backlog that was deleted.
#[test]
fn the_last_keys_are_found_without_reading_deleted_rows() {
    let dir = tempfile::tempdir().unwrap();
    let tables = Tables::open(dir.path(), 64 << 20).unwrap();
    let keys = |count: u32| {
        [1, 2, 4].into_iter().flat_map(move |prefix| (0..count).map(move |number| key(prefix, number)))
    };
    ingest(&tables, keys(1_000), Some(1_000));
    ingest(&tables, keys(900), None);
    assert_eq!(tables.last_keys(Tree::Log).unwrap(), [key(1, 999), key(2, 999), key(4, 999)]);
    assert!(tables.cache_bytes() < 1 << 20, "{} bytes were read", tables.cache_bytes());
}

#[test]
fn the_next_end_is_that_of_the_table_which_ends_first() {
    let dir = tempfile::tempdir().unwrap();
    let tables = Tables::open(dir.path(), 1 << 20).unwrap();
    tables.stop_compactor();
    for keys in [[1, 9], [2, 4], [6, 7]] {
        let mut marks = keys.into_iter().map(|key| (Bytes::from(vec![key]), None));
        tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(marks.next())).unwrap();
    }
    let ends = [0, 4, 5, 8, 10].map(|from| tables.next_end(Tree::Log, &[from]).map(|end| end[0]));
    assert_eq!(ends, [Some(4), Some(4), Some(7), Some(9), None]);
}
