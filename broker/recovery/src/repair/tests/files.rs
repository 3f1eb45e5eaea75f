//! The files of a data directory: missing, damaged, of another user, or left by work that was interrupted.

use super::*;

#[test]
fn a_restore_that_was_interrupted_is_not_called_whole() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path());
    std::fs::create_dir(cmq_storage::offline::restoring(dir.path())).unwrap();
    assert!(matches!(repair(&arguments(dir.path(), May::Look)), Err(StoreError::HalfRestored(_))));
}

#[test]
fn a_list_of_tables_that_was_written_over_gives_way_to_the_one_before() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    let tree = database(dir).join("trees/keyspaces/1");
    let mut current = std::fs::read(tree.join("current")).unwrap();
    current[0] += 1;
    std::fs::write(tree.join(format!("v{}", current[0])), "half of another list").unwrap();
    std::fs::write(tree.join("current"), current).unwrap();
    assert!(!repair(&arguments(dir, May::Apply)).unwrap(), "nobody knows whether it lacks a table");
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    let node = start(dir).unwrap();
    assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT));
    stop(node);
}

#[test]
fn old_databases_are_deleted_on_request_and_only_beside_a_sound_one() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    std::fs::create_dir(dir.join("damaged-1-copy")).unwrap();
    let left_after = |may, delete_old| {
        _ = run(&RepairArgs { delete_old, ..arguments(dir, may) });
        old_databases(dir).count()
    };
    let damage = || edit(dir, bad(Tree::State, SHARD.row(&RowKey::Machine)));
    damage();
    assert_eq!(left_after(May::Lose, false), 1);
    damage();
    assert_eq!(left_after(May::Apply, true), 1, "the loss was not accepted");
    assert_eq!(left_after(May::Lose, true), 0);
    assert!(dir.join("damaged-1-copy").exists());
    stop(start(dir).unwrap());
}

type Step = fn(&Path) -> Result<(), StoreError>;

/// The steps of a repair that writes the database anew; the first one is as far as a process comes that is killed at once.
const STEPS: [Step; 6] = [
    |dir| {
        std::fs::create_dir(swap::fresh(dir)).unwrap();
        DiskStore::prepare(&swap::fresh(dir))
    },
    |dir| {
        let mut volume = Volume::open(dir, &std::env::temp_dir())?;
        let losses = losses::find(&mut volume, wall_clock::now_ms())?;
        rebuild::write(&mut volume, &losses, true, &swap::fresh(dir))
    },
    swap::name_complete,
    |dir| swap::keep_old(dir).map(drop),
    swap::put_side_file,
    swap::put_database,
];

#[test]
fn a_repair_that_stops_at_any_step_is_finished_by_the_next() {
    let whole = tempfile::tempdir().unwrap();
    let body = SHARD.body(fill(whole.path())[300]);
    edit(whole.path(), bad(Tree::Log, body));
    for has_side_file in [true, false] {
        for done in 0..=STEPS.len() {
            let what = format!("{done} steps done, side file: {has_side_file}");
            let dir = tempfile::tempdir().unwrap();
            let dir = dir.path();
            copy(whole.path(), dir);
            if !has_side_file {
                std::fs::remove_file(dir.join("durable")).unwrap();
            }
            std::fs::write(dir.join("member"), "volume 1\nnode 1\nfounder 1 1\nanew 2\n").unwrap();
            STEPS[..done].iter().for_each(|step| step(dir).unwrap());
            if !database(dir).exists() {
                let options = Options::new(dir, MemoryBudget::split(MEMORY_BYTES_MIN).unwrap());
                let of_broker = DiskStore::open(&options).err().expect("a broker begins anew");
                let of_inspect = Volume::open(dir, &std::env::temp_dir()).unwrap_err();
                for said in [of_broker, of_inspect].map(|error| error.to_string()) {
                    assert!(said.ends_with("--apply` finishes it"), "{what}: {said}");
                }
            }
            assert!(repair(&arguments(dir, May::Lose)).unwrap(), "{what}");
            assert!(!peers::begins_anew(dir).unwrap(), "{what}: it would not use what was repaired");
            assert!(repair(&arguments(dir, May::Apply)).unwrap(), "{what}: something is still wrong");
            let left = ["repairing", "repaired"].map(|name| dir.join(name).exists());
            assert_eq!(left, [false; 2], "{what}");
            let node = start(dir).unwrap_or_else(|error| panic!("{what}: {error}"));
            assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT) - 1, "{what}");
            stop(node);
        }
    }
}

#[test]
fn root_does_not_repair_the_data_of_another_user() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path());
    // Only root can give a file away, and only root is refused.
    let is_root = std::os::unix::fs::chown(dir.path().join("lock"), Some(65_532), None).is_ok();
    assert!(repair(&arguments(dir.path(), May::Look)).unwrap(), "anybody may look");
    let said = repair(&arguments(dir.path(), May::Apply)).err().map(|error| error.to_string());
    assert_eq!(said.is_some_and(|said| said.contains("user 65532")), is_root);
}

#[test]
fn a_whole_volume_is_left_alone() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path());
    assert!(repair(&arguments(dir.path(), May::Lose)).unwrap());
    assert!(!dir.path().join("damaged-1").exists());
}

#[test]
fn a_missing_lock_of_the_tables_is_no_reason_for_a_backup() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    let lock = database(dir).join("trees/lock");
    std::fs::remove_file(&lock).unwrap();
    let error = repair(&arguments(dir, May::Look)).unwrap_err();
    assert!(!error.is_damage() && error.to_string().contains("db/trees/lock"), "{error}");
    std::fs::write(lock, []).unwrap();
    stop(start(dir).unwrap());
}

#[test]
fn a_damaged_first_page_is_told_and_read_past_also_without_the_side_file() {
    // The oldest life, with a wrong checksum; the newest, with its first frame gone too.
    for (life, zeros) in [(1, 8..40), (2, 0..8_192)] {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        fill(dir);
        // Each open begins a life.
        edit(dir, Write::Put(Tree::Meta, Bytes::from_static(b"~"), vec![1; 10_000].into()));
        std::fs::remove_file(dir.join("durable")).unwrap();
        let (path, mut bytes) = segments(dir).find(|(_, bytes)| bytes[8] == life).unwrap();
        bytes[zeros].fill(0);
        std::fs::write(path, bytes).unwrap();
        assert!(!repair(&arguments(dir, May::Apply)).unwrap(), "life {life}");
        assert!(repair(&arguments(dir, May::Lose)).unwrap(), "life {life}");
        let node = start(dir).unwrap();
        assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT), "life {life}");
        stop(node);
    }
}

#[test]
fn a_flipped_bit_in_current_is_no_reason_for_a_backup() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    let path = database(dir).join("trees/keyspaces/1/current");
    let mut current = std::fs::read(&path).unwrap();
    if let Some(before) = u64::from_le_bytes(*current.first_chunk().unwrap()).checked_sub(1) {
        _ = std::fs::remove_file(path.with_file_name(format!("v{before}")));
    }
    current[10] ^= 1;
    std::fs::write(path, current).unwrap();
    assert!(repair(&arguments(dir, May::Apply)).unwrap());
    let node = start(dir).unwrap();
    assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT));
    stop(node);
}
