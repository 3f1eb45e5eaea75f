//! Power fails at any moment: while a frame is written any pages of it may be on disk, and while rows move any of the trees may
//! have them, and a rewrite may be at any of its steps. What was synced is there afterwards, and nothing that was not written.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::super::super::log::frame::PAGE;
use super::super::super::side_file::NOTE_AT;
use super::*;

/// Files of a directory with their bytes.
type Files = BTreeMap<PathBuf, Vec<u8>>;
type Rows = BTreeMap<(Tree, Bytes), Bytes>;

const KEYS: u64 = 60;
const SEGMENT: u64 = 16 * PAGE as u64;

/// Reads them until they are the same twice: fjall may be merging tables.
fn files(dir: &Path) -> Files {
    let mut last = None;
    loop {
        match try_files(dir).ok() {
            Some(files) if last.as_ref() == Some(&files) => return files,
            files => last = files,
        }
    }
}

fn try_files(dir: &Path) -> std::io::Result<Files> {
    let (mut found, mut folders) = (Files::new(), vec![dir.to_owned()]);
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder)? {
            let path = entry?.path();
            let name = path.strip_prefix(dir).unwrap().to_owned();
            if path.is_dir() {
                folders.push(path);
            } else if name != Path::new("ballast") {
                let mut bytes = std::fs::read(&path)?;
                if path.extension().is_some_and(|extension| extension == "jnl") {
                    // fjall allocates it ahead, and we write nothing into it.
                    assert!(bytes == vec![0; bytes.len()], "fjall's journal is in use");
                    bytes.clear();
                }
                found.insert(name, bytes);
            }
        }
    }
    Ok(found)
}

fn lay_out(files: &Files) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    for (name, bytes) in files {
        let path = dir.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    }
    dir
}

struct World {
    random: fastrand::Rng,
    dir: tempfile::TempDir,
    store: DiskStore,
    batch: u64,
    rows: Rows,
}

impl World {
    fn open(dir: tempfile::TempDir, random: fastrand::Rng, batch: u64, rows: Rows) -> Self {
        let store = DiskStore::open(&Options { segment_bytes: SEGMENT, ..options(dir.path()) }).unwrap();
        Self { random, dir, store, batch, rows }
    }

    /// Random writes, and the rows after them.
    fn writes(&mut self, bytes_max: usize) -> (Vec<Write>, Rows) {
        let (mut writes, mut rows) = (Vec::new(), self.rows.clone());
        for _ in 0..self.random.usize(0..12) {
            let tree = ALL_TREES[self.random.usize(..3)];
            let key = key(self.random.u64(..KEYS));
            let old = rows.remove(&(tree, key.clone()));
            if old.is_some() && (tree == Tree::Log || self.random.bool()) {
                writes.push(Write::Delete(tree, key.clone()));
            }
            if self.random.u8(..3) > 0 {
                let length = if self.random.u8(..9) == 0 { bytes_max } else { 300 };
                let value = Bytes::from(vec![self.random.u8(..); self.random.usize(..length)]);
                writes.push(Write::Put(tree, key.clone(), value.clone()));
                rows.insert((tree, key), value);
            } else if old.is_some() && writes.last() != Some(&Write::Delete(tree, key.clone())) {
                writes.push(Write::Delete(tree, key));
            }
        }
        (writes, rows)
    }

    fn commit(&mut self, bytes_max: usize) {
        let (writes, rows) = self.writes(bytes_max);
        self.batch += 1;
        self.store.commit(&[Batch { number: self.batch, writes }]).unwrap();
        self.rows = rows;
    }

    /// Closes the store, and goes on with other files. They may lack the newest batch if there is an `older` state.
    fn go_on(self, files: &Files, older: Option<(u64, Rows)>) -> Self {
        let Self { random, store, dir, batch, rows } = self;
        drop((store, dir));
        let mut world = Self::open(lay_out(files), random, batch, rows);
        let found = world.store.last_batch();
        if found != batch {
            (world.batch, world.rows) = older.expect("what was synced is there");
            assert_eq!(found, world.batch);
        }
        world.check();
        world
    }

    /// Power fails during a commit: any pages of it are there.
    fn tear_commit(mut self) -> Self {
        let before = files(self.dir.path());
        let older = (self.batch, self.rows.clone());
        // One frame: of several, only the last can be torn.
        self.commit(SEGMENT as usize / 60);
        let mut torn = files(self.dir.path());
        let mut is_whole = true;
        for (name, bytes) in &mut torn {
            // A life that was begun had been synced before anything went into it.
            let Some(old) = before.get(name).filter(|_| name.extension().is_some_and(|it| it == "log"))
            else {
                continue;
            };
            if old[..PAGE] != bytes[..PAGE] {
                continue;
            }
            for (page, old) in bytes.chunks_mut(PAGE).zip(old.chunks(PAGE)) {
                if page != old && self.random.u8(..4) == 0 {
                    let cut = if self.random.bool() { 0 } else { 512 * self.random.usize(..8) };
                    is_whole = false;
                    page[cut..].copy_from_slice(&old[cut..]);
                }
            }
        }
        if !is_whole {
            // The note is written after the sync.
            let (side_file, note) = (Path::new("durable"), NOTE_AT as usize..);
            torn.get_mut(side_file).unwrap()[note.clone()].copy_from_slice(&before[side_file][note]);
        }
        self.go_on(&torn, (!is_whole).then_some(older))
    }

    /// Power fails while rows move: some trees have them already, and the log still starts where it did.
    fn tear_move(mut self) -> Self {
        self.store.begin_new_life().unwrap();
        let before = files(self.dir.path());
        self.store.move_oldest(&mut Pace::at_once()).unwrap();
        let after = files(self.dir.path());
        let mut torn = before.clone();
        for tree in ["1", "2", "3"] {
            let of_tree = Path::new("db/trees/keyspaces").join(tree);
            if self.random.bool() {
                torn.retain(|name, _| !name.starts_with(&of_tree));
                let moved = after.iter().filter(|(name, _)| name.starts_with(&of_tree));
                torn.extend(moved.map(|(name, bytes)| (name.clone(), bytes.clone())));
            }
        }
        self.go_on(&torn, None)
    }

    /// Power fails while a table is rewritten, unless the tree has no dead rows. Answers how many steps had been done.
    fn tear_rewrite(mut self) -> (Self, Option<usize>) {
        let (store, tree) = (self.store.clone(), ALL_TREES[self.random.usize(..2)]);
        let (tables, mut pace) = (store.tables(), Pace::at_once());
        let mixed = tables.list(tree).into_iter().filter_map(|table| {
            let within = tables.within(tree, &table.keys);
            let census = tables.census(tree, (&table.keys, &within), &[], &mut pace).unwrap()?;
            (census.dead > 0 && census.live > 0).then_some((table.keys, within))
        });
        let Some((keys, within)) = self.random.choice(Vec::from_iter(mixed)) else { return (self, None) };
        let (before, steps) = (files(self.dir.path()), self.random.usize(..3));
        let is_done = match steps {
            2 => tables.rewrite(tree, (&keys, &within), &mut pace),
            _ => {
                tables.with_compactions_held(tree, || tables.copy_live_rows(tree, &keys, &within, &mut pace))
            }
        };
        let (is_done, mut torn) = (is_done.unwrap(), files(self.dir.path()));
        let is_table = |name: &PathBuf| name.parent().is_some_and(|folder| folder.ends_with("tables"));
        if steps == 0 {
            // Half of the new table, which no list has yet.
            torn.retain(|name, _| is_table(name));
            torn.values_mut().for_each(|bytes| bytes.truncate(bytes.len() / 2));
            torn.extend(before);
        } else {
            // The files of dropped tables are deleted without a sync.
            torn.extend(before.into_iter().filter(|(name, _)| is_table(name)));
        }
        drop(store);
        (self.go_on(&torn, None), is_done.then_some(steps))
    }

    fn check(&self) {
        let (first, last) = (key(0), key(KEYS));
        for tree in ALL_TREES {
            let limit = ScanLimit { rows: usize::MAX, bytes: usize::MAX };
            let found = self.store.scan(tree, &first, &last, limit).unwrap();
            let expected = self.rows.iter().filter(|((of, _), _)| *of == tree);
            let expected: Vec<_> = expected.map(|((_, key), value)| (key.clone(), value.clone())).collect();
            for number in 0..KEYS {
                let value = self.rows.get(&(tree, key(number)));
                let found = self.store.get(tree, &key(number)).unwrap();
                assert!(found.as_ref() == value, "{tree:?} {number} at batch {}", self.batch);
            }
            assert!(found == expected, "{tree:?} at batch {}", self.batch);
        }
    }
}

/// Counts in `torn_rewrites` by the steps that they had done.
fn live(seed: u64, steps: usize, torn_rewrites: &mut [usize; 3]) {
    println!("seed {seed}");
    let random = fastrand::Rng::with_seed(seed);
    let mut world = World::open(tempfile::tempdir().unwrap(), random, 0, Rows::new());
    for _ in 0..steps {
        match world.random.u8(..44) {
            0 | 1 => world = world.tear_commit(),
            2 => world = world.tear_move(),
            3..6 => _ = world.store.move_oldest(&mut Pace::at_once()).unwrap(),
            6 => world.store.begin_new_life().unwrap(),
            7 => world.check(),
            8..11 => {
                let done;
                (world, done) = world.tear_rewrite();
                done.into_iter().for_each(|steps| torn_rewrites[steps] += 1);
            }
            11 => world.store.files().retire_all().unwrap(),
            _ => world.commit(3 * PAGE),
        }
    }
    world.check();
}

#[test]
fn power_may_fail_at_any_moment() {
    let mut torn_rewrites = [0; 3];
    for seed in 0..10 {
        live(seed, 150, &mut torn_rewrites);
    }
    assert!(torn_rewrites.iter().all(|count| *count >= 3), "{torn_rewrites:?}");
    println!("rewrites that were torn after 0, 1 and 2 steps: {torn_rewrites:?}");
}
