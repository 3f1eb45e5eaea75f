use std::time::SystemTime;

use super::super::erase::{SCHEDULE, ends_in_time};
use super::*;
use crate::options::LAST_RESERVE_BYTES;

const MINUTE: Duration = Duration::from_secs(60);

impl Fixture {
    /// The erasure's part of a pass, so much later. Groups of more than two tables count as too large.
    fn erase_after(&mut self, time: Duration) {
        let mut pass = Pass::new(&self.store, &self.queue);
        pass.group_tables_max = 2;
        self.progress.eraser.go_on(&pass, Instant::now() + time).unwrap();
    }

    /// Whether a file of the WAL or a table has the body of a row.
    fn shows(&self, number: u64) -> bool {
        let mut files = files_below(&self.dir.path().join("db/log")).into_iter().chain(self.table_files());
        files.any(|path| String::from_utf8_lossy(&std::fs::read(path).unwrap()).contains(&text(number)))
    }

    /// Row 0 is deleted, in a table that has others within its range of keys.
    fn with_wide_table() -> Self {
        let fixture = Self::new(64 * MIB);
        fixture.put([0, 1_000], |_| KIB);
        fixture.flush();
        fixture.table(10..20, KIB);
        fixture.table(20..30, KIB);
        fixture.delete([0]);
        fixture
    }
}

#[test]
fn a_single_deleted_body_leaves_its_table_after_a_day() {
    let mut fixture = Fixture::new(64 * MIB);
    fixture.table(0..100, KIB);
    fixture.table(100..200, KIB);
    let untouched = fixture.table_files().remove(1);
    fixture.delete([50]);
    fixture.pass();
    fixture.erase_after(SCHEDULE.interval - 30 * MINUTE);
    assert!(fixture.shows(50));
    fixture.erase_after(SCHEDULE.interval);
    assert!(!fixture.shows(50));
    assert!(untouched.exists());
    assert!((0..200).all(|number| fixture.has(number) == (number != 50)));
}

#[test]
fn deleted_bodies_leave_the_wal_with_its_free_and_its_reused_files() {
    let mut fixture = Fixture::new(64 * MIB);
    fixture.put(0..30, |_| 100 * KIB);
    fixture.delete(0..30);
    fixture.flush();
    // This life takes a used file, and writes over little of it.
    fixture.store.begin_new_life().unwrap();
    fixture.put([30, 31], |_| KIB);
    fixture.delete([30]);
    assert!((0..31).filter(|number| fixture.shows(*number)).count() > 25);
    fixture.erase_after(SCHEDULE.interval);
    assert_eq!(Vec::from_iter((0..32).filter(|number| fixture.shows(*number))), [31]);
    let files = files_below(&fixture.dir.path().join("db/log")).len() as u64;
    assert_eq!(fixture.store.files().bytes(), files * MIB);
}

#[test]
fn a_restart_does_not_delay_an_erasure() {
    let mut fixture = Fixture::new(64 * MIB);
    let mark = fixture.dir.path().join("db/erased");
    // A time in the future: the clock has jumped back.
    for (number, time) in
        [(0, SystemTime::now() - SCHEDULE.interval), (1, SystemTime::now() + SCHEDULE.deadline)]
    {
        fixture.table(number..number + 1, KIB);
        fixture.delete([number]);
        std::fs::File::create(&mark).unwrap().set_modified(time).unwrap();
        fixture.progress = Progress::new(&fixture.store);
        fixture.erase_after(SCHEDULE.pause_min);
        assert!(!fixture.shows(number));
        assert!(mark.metadata().unwrap().modified().unwrap().elapsed().unwrap() < SCHEDULE.interval);
    }
}

#[test]
fn a_table_that_cannot_be_rewritten_is_compacted_at_the_deadline() {
    let mut fixture = Fixture::with_wide_table();
    for day in 1..6 {
        fixture.erase_after(day * SCHEDULE.interval);
        assert!(fixture.shows(0), "day {day}");
    }
    fixture.erase_after(SCHEDULE.deadline);
    assert!(!fixture.shows(0));
    assert!((10..30).chain([1_000]).all(|number| fixture.has(number)));
}

#[test]
fn tables_that_are_each_left_out_for_a_day_start_no_full_compaction() {
    let mut fixture = Fixture::new(64 * MIB);
    for day in 1..9 {
        let first = 2_000 * u64::from(day);
        fixture.put([first, first + 1_000], |_| KIB);
        fixture.flush();
        fixture.table(first + 10..first + 20, KIB);
        fixture.table(first + 20..first + 30, KIB);
        fixture.delete([first]);
        fixture.erase_after(day * (SCHEDULE.interval + MINUTE));
        assert!(fixture.shows(first), "day {day}");
        fixture.store.tables().compact(Tree::Log).unwrap();
    }
}

#[test]
fn a_full_compaction_begins_only_if_it_ends_before_runs_hold_up_commits() {
    // Tables in GiB, and MiB that are written in a second.
    let begins = |(gibibytes, rate): (u64, f64)| ends_in_time(gibibytes << 30, rate / 16.0);
    assert_eq!(
        [(1, 10.0), (10, 1.0), (300, 0.01), (10, 5.0), (300, 1.0)].map(begins),
        [true, true, true, false, false]
    );
}

#[test]
fn sends_leave_room_for_a_full_compaction() {
    let mut fixture = Fixture::with_wide_table();
    fixture.flush();
    let store = fixture.store.clone();
    let kept = RESERVE_BYTES + store.tree_figures(Tree::Log).bytes;
    let run = store.tables().with_compactions_held(Tree::Log, || {
        let run = std::thread::spawn(move || {
            fixture.erase_after(SCHEDULE.deadline);
            fixture
        });
        let started = Instant::now();
        while store.space().reserve_bytes() < kept {
            assert!(started.elapsed() < Duration::from_secs(20), "no room is kept");
            std::thread::sleep(END_PAUSE);
        }
        store.space().note(LAST_RESERVE_BYTES);
        assert!(store.is_on_last_reserve(), "a follower would take it");
        run
    });
    run.join().unwrap();
    assert_eq!(store.space().reserve_bytes(), RESERVE_BYTES);
}

/// What a failed compaction wrote stays until the next open.
#[test]
fn erasures_of_a_damaged_tree_do_not_fill_the_disk() {
    let mut fixture = Fixture::new(64 * MIB);
    fixture.table(0..200, KIB);
    fixture.damage_first_table();
    fixture.delete([0]);
    fixture.erase_after(SCHEDULE.deadline);
    let after_first = fixture.table_files();
    fixture.erase_after(2 * SCHEDULE.deadline);
    assert_eq!(fixture.table_files(), after_first);
}
