use super::super::pass::{FEW_BYTES, fits};
use super::super::space::{Rules, Verdict};
use super::super::unflushed::Unflushed;
use super::*;
use crate::options::COMPACTION_BYTES_MAX;
use crate::tables::census::Census;

#[test]
fn small_waiting_rows_do_not_pin_large_deleted_ones() {
    let mut fixture = Fixture::new(MIB);
    let is_large = |number: &u64| number.is_multiple_of(100);
    fixture.put(0..4_000, |number| if is_large(&number) { 100 * KIB } else { 20 });
    fixture.flush();
    fixture.delete((0..4_000).filter(is_large));
    fixture.pass();
    assert!(fixture.table_bytes() < MIB / 4, "{}", fixture.table_bytes());
    assert!((0..4_000).all(|number| fixture.has(number) != is_large(&number)));
}

#[test]
fn many_small_deleted_rows_do_not_have_large_ones_copied() {
    let mut fixture = Fixture::new(0);
    let is_large = |number: &u64| number.is_multiple_of(100);
    fixture.put(0..1_500, |number| if is_large(&number) { 100 * KIB } else { 100 });
    fixture.flush();
    let before = fixture.table_files();
    fixture.delete((0..1_500).filter(|number| !is_large(number)));
    fixture.flush();
    fixture.pass();
    assert!(before.iter().all(|file| file.exists()));
}

/// Rows die at random, so most tables have to be rewritten, some of them several times.
#[test]
fn under_steady_load_tables_take_at_most_twice_the_live_bytes() {
    const ROW: usize = 8 * KIB;
    const SPARED: u64 = MIB / 4;
    let (mut fixture, mut random, mut live) = (Fixture::new(SPARED), fastrand::Rng::with_seed(1), Vec::new());
    for round in 0..30 {
        let numbers = round * 100..(round + 1) * 100;
        fixture.put(numbers.clone(), |_| ROW);
        live.extend(numbers);
        random.shuffle(&mut live);
        // The backlog grows, stands and goes.
        let count = [40, 100, 150][round as usize / 10];
        fixture.delete(live.split_off(live.len() - count));
        fixture.flush();
        fixture.pass();
        let (bytes, bound) = (fixture.table_bytes(), 2 * (live.len() * ROW) as u64 + 2 * SPARED);
        assert!(bytes <= bound, "round {round}: {bytes} bytes, {bound} are allowed");
    }
    assert!(live.iter().all(|number| fixture.has(*number)));
}

#[test]
fn the_table_at_the_head_of_a_backlog_may_die_without_a_copy() {
    let mut fixture = Fixture::new(MIB);
    (0..3).for_each(|table| fixture.table(table * 100..(table + 1) * 100, 8 * KIB));
    let before = fixture.table_files();
    fixture.delete(0..170);
    fixture.flush();
    fixture.pass();
    assert_eq!(Vec::from_iter(before.iter().map(|file| file.exists())), [false, true, true]);
}

#[test]
fn the_wal_is_flushed_early_only_if_that_frees_more_than_it_writes() {
    let mut fixture = Fixture::new(MIB / 2);
    fixture.table(0..100, 8 * KIB);
    fixture.put(100..170, |_| 8 * KIB);
    fixture.delete(0..100);
    let moved = fixture.store.pressure().moved_rows;
    fixture.pass();
    assert_eq!(fixture.store.pressure().moved_rows, moved);
    fixture.delete(100..170);
    fixture.pass();
    assert!(fixture.table_bytes() < MIB / 16, "{}", fixture.table_bytes());
}

#[test]
fn a_table_is_read_again_only_if_it_may_be_due() {
    let mut fixture = Fixture::new(0);
    fixture.table(0..100, 8 * KIB);
    let table = fixture.store.tables().list(Tree::Log).remove(0);
    let mut dead_rows_after = |numbers: Range<u64>| {
        fixture.delete(numbers);
        let (pass, rules) = (Pass::new(&fixture.store, &fixture.queue), Rules::now(&fixture.store));
        let judge = |bytes, census: &Census| rules.judge(bytes, census);
        let unflushed = Unflushed::of(&fixture.store, Tree::Log);
        let census = fixture.progress.surveys[0].census(&pass, &table, &unflushed, judge).unwrap().unwrap();
        fixture.store.move_all().unwrap();
        census.dead / (8 * KIB) as u64
    };
    assert_eq!([0..10, 10..30, 30..45, 45..55].map(&mut dead_rows_after), [10, 10, 10, 55]);
}

#[test]
fn smaller_gains_count_while_sends_are_refused_unless_a_merge_lacks_room() {
    let Fixture { store, dir: _dir, .. } = Fixture::new(0);
    // Bytes before and after, and whether that is enough above the reserve, below it, and while a merge waits.
    for (bytes, live, expected) in [
        (30 * MIB, 15 * MIB, [true, true, true]),
        (30 * MIB, 16 * MIB, [false, true, false]),
        (30 * MIB, 24 * MIB, [false, true, false]),
        (30 * MIB, 25 * MIB, [false, false, false]),
        (MIB / 16, 1, [false, false, false]),
        // Many shards leave many small tables.
        (MIB / 32, 0, [true, true, true]),
    ] {
        let is_enough = |(free_bytes, merge_bytes)| {
            store.space().keep_for_merge(Tree::Log, merge_bytes).unwrap();
            store.space().note(free_bytes);
            Rules::now(&store).judge(bytes, &Census { dead: bytes - live, live, ..Census::default() })
                != Verdict::Keep
        };
        assert_eq!([(u64::MAX, 0), (0, 0), (0, 1)].map(is_enough), expected, "{live} of {bytes}");
    }
}

/// Else a volume that is quite full could never free anything.
#[test]
fn a_table_of_which_little_stays_needs_no_room() {
    assert!(fits(MIB, 0));
    assert!(!fits(2 * MIB, COMPACTION_BYTES_MAX));
    assert!(fits(2 * MIB, COMPACTION_BYTES_MAX + 2 * MIB));
}

#[test]
fn a_table_that_lacked_room_goes_when_the_rest_of_it_dies() {
    let mut fixture = Fixture::new(0);
    let mut rows = (0..200).map(|number| (key(number), Some(Bytes::from(vec![7; 100 * KIB]))));
    fixture.store.tables().ingest(Tree::Log, &mut Pace::at_once(), || Ok(rows.next())).unwrap();
    let mut bytes_after = |numbers| {
        fixture.delete(numbers);
        fixture.flush();
        fixture.store.space().note(COMPACTION_BYTES_MAX);
        fixture.pass();
        fixture.table_bytes() / MIB
    };
    assert_eq!([0..185, 185..200].map(&mut bytes_after), [19, 0]);
}

#[test]
fn a_store_above_its_cap_wins_space_back() {
    let mut fixture = Fixture::capped();
    let mut rows = (0..200).map(|number| (key(number), Some(Bytes::from(vec![7; 64 * KIB]))));
    fixture.store.tables().ingest(Tree::Log, &mut Pace::at_once(), || Ok(rows.next())).unwrap();
    fixture.delete(0..150);
    fixture.leave_free(0);
    let before = fixture.table_bytes();
    fixture.pass();
    let after = fixture.table_bytes();
    assert!(FEW_BYTES < after && after < before / 2, "{after} of {before} bytes");
}

#[test]
fn on_a_full_volume_one_pass_frees_rows_that_were_deleted_in_the_wal() {
    let mut fixture = Fixture::capped();
    fixture.put(0..700, |_| 8 * KIB);
    fixture.leave_free(RESERVE_BYTES - 1);
    fixture.pass();
    assert_eq!(fixture.table_bytes(), 0, "a flush of live rows frees nothing");
    fixture.delete(1..700);
    fixture.pass();
    assert!(fixture.store.space().refresh().unwrap().free > RESERVE_BYTES + 3 * MIB);
    assert!(fixture.has(0));
}

/// Keys only ascend, so no merge would ever meet them.
#[test]
fn tombstones_go_when_the_rows_are_gone_that_they_hid() {
    let mut fixture = Fixture::new(0);
    fixture.table(0..200, 0);
    let mut rows_after = |numbers| {
        fixture.delete(numbers);
        fixture.flush();
        (0..3).for_each(|_| fixture.pass());
        (fixture.store.tables().range(Tree::Log, ..).count(), fixture.store.tree_figures(Tree::Log).rows)
    };
    // No table lies within another one.
    assert_eq!(rows_after(100..300), (100, 400), "the tombstones hide rows that are not worth a rewrite");
    assert_eq!(rows_after(0..100), (0, 0));
}

/// What a failed rewrite wrote stays until the next open.
#[test]
fn passes_over_a_damaged_tree_do_not_fill_the_disk_and_free_the_other_tables() {
    let mut fixture = Fixture::new(0);
    fixture.table(0..200, KIB);
    fixture.damage_first_table();
    fixture.table(200..400, KIB);
    let sound = fixture.table_files().remove(1);
    fixture.delete(10..400);
    fixture.flush();
    fixture.pass();
    let after_first = fixture.table_files();
    fixture.pass();
    assert_eq!(fixture.table_files(), after_first);
    assert!(!sound.exists());
}

/// Else a bad sector in a table that no client needs would end the broker after each start.
#[test]
fn a_table_that_cannot_be_read_is_left_alone() {
    let mut fixture = Fixture::new(0);
    fixture.table(0..200, KIB);
    let path = fixture.table_files().remove(0);
    fixture.delete(0..200);
    fixture.flush();
    // The system refuses to follow this link.
    std::fs::remove_file(&path).unwrap();
    std::os::unix::fs::symlink(&path, &path).unwrap();
    fixture.pass();
    assert!(path.is_symlink());
}

#[test]
fn a_mover_that_is_behind_waits_for_one_copy_at_most() {
    let fixture = Fixture::new(0);
    (0..3).for_each(|table| fixture.table(table * 10..(table + 1) * 10, KIB));
    fixture.delete(0..10);
    fixture.flush();
    let (store, pass) = (&fixture.store, Pass::new(&fixture.store, &fixture.queue));
    let is_used_up_by = |first: u64, live_bytes| {
        let mut tables = store.tables().list(Tree::Log).into_iter();
        let group = pass.group(Tree::Log, &tables.find(|table| *table.keys.start() == key(first)).unwrap());
        let mut turn = pass.turn();
        assert!(turn.rewrite(Tree::Log, &group, live_bytes).unwrap());
        turn.is_used_up()
    };
    assert!(!is_used_up_by(10, MIB));
    while !store.is_mover_behind() {
        store.begin_new_life().unwrap();
    }
    assert_eq!([is_used_up_by(0, 0), is_used_up_by(20, MIB)], [false, true]);
}
