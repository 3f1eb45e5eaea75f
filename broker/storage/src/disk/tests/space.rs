use super::*;

/// A drained backlog gives its disk back without a restart, and while other messages pass through.
#[test]
fn space_comes_back_while_the_process_runs() {
    let dir = tempfile::tempdir().unwrap();
    let reclaim = ReclaimPolicy {
        interval: Duration::from_millis(300),
        tree_bytes_min: 1 << 20,
        ..ReclaimPolicy::default()
    };
    let mut driven = Driven::open(&Options { reclaim, segment_bytes: 1 << 20, ..options(dir.path()) });
    let rows = 40_000;
    for first in (0..rows).step_by(500) {
        driven.submit((first..first + 500).map(|number| put(number, 1000)).collect());
    }
    driven.wait();
    let tables = || {
        let tables = std::fs::read_dir(dir.path().join("db/trees/keyspaces/1/tables")).unwrap();
        tables.map(|table| table.unwrap().metadata().map_or(0, |table| table.len())).sum::<u64>()
    };
    let full = tables();
    // The rest is in the log.
    assert!(full > 10_000_000, "{full}");
    // All but the last hundred.
    for first in (0..rows - 100).step_by(500) {
        let last = (first + 500).min(rows - 100);
        driven.submit((first..last).map(|number| Write::Delete(Tree::Log, key(number))).collect());
    }
    driven.wait();
    let (started, mut passing) = (Instant::now(), rows..);
    // The tables are gone a moment before it is counted.
    while tables() > (1 << 20) + full / 20 || driven.store.pressure().forced_compactions == 0 {
        let figures = driven.store.tree_figures(Tree::Log);
        assert!(started.elapsed() < Duration::from_secs(60), "{figures:?} of {full} bytes");
        let number = passing.next().unwrap();
        driven.apply(vec![put(number, 500_000), Write::Delete(Tree::Log, key(number))]);
        std::thread::sleep(Duration::from_millis(5));
    }
    for number in rows - 100..rows {
        assert!(driven.get(Tree::Log, &key(number)).unwrap().is_some());
    }
    let left = driven.scan(Tree::Log, &key(0), &key(rows), ScanLimit { rows: 1000, bytes: 1 << 20 }).unwrap();
    assert_eq!(left.len(), 100);
}

#[test]
fn moving_all_on_a_nearly_full_volume_needs_no_further_file_of_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let store = DiskStore::open(&options(dir.path())).unwrap();
    store.commit(&[Batch { number: 1, writes: vec![put(1, 10)] }]).unwrap();
    store.begin_new_life().unwrap();
    // A third file cannot be made.
    std::fs::create_dir(log_dir(dir.path()).join("00000002.log")).unwrap();
    store.space().note(24 << 20);
    store.move_all().unwrap();
}
