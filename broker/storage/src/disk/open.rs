//! Opening a volume: every state that it can be in ends in an open store or in an error that says what to do.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use parking_lot::{Mutex, RwLock};

use super::super::damage::DamageMark;
use super::super::files::{DirLock, io_error, sync_dir};
use super::super::log::Log;
use super::super::log::replay::{Break, Lives};
use super::super::manifest::table_folders;
use super::super::offline::format1;
use super::super::options::{MOVE_ROOM_BYTES, Options, Place};
use super::super::pace::Pace;
use super::super::pressure::Counters;
use super::super::recent::Recent;
use super::super::side_file::{Durable, SideFile};
use super::super::space::{Ballast, Space, Volume};
use super::super::tables::{FJALL_MARKER, Tables, check_lists};
use super::super::{StoreError, Tree};
use super::{DiskStore, InFlight, Inner};

/// What a volume of its own names begins with.
const NEW: Durable = Durable { batch: 0, start: 1, newest: 0 };
const SIDE_FILE: &str = "durable";

/// Where the data of a volume is.
pub(in super::super) fn database(dir: &Path) -> PathBuf {
    dir.join("db")
}

pub(in super::super) fn tables_dir(dir: &Path) -> PathBuf {
    database(dir).join("trees")
}

pub(in super::super) fn log_dir(dir: &Path) -> PathBuf {
    database(dir).join("log")
}

pub(in super::super) fn restoring(dir: &Path) -> PathBuf {
    dir.join("restoring")
}

pub(in super::super) fn repaired(dir: &Path) -> PathBuf {
    dir.join("repaired")
}

pub(in super::super) fn check_not_half_repaired(dir: &Path) -> Result<(), StoreError> {
    if !database(dir).exists() && database(&repaired(dir)).exists() {
        return Err(StoreError::HalfRepaired(dir.display().to_string()));
    }
    Ok(())
}

pub(super) fn is_in(dir: &Path) -> bool {
    [dir.join(SIDE_FILE), database(dir), restoring(dir)].iter().any(|path| path.exists())
}

pub(super) fn prepare(dir: &Path) -> Result<(), StoreError> {
    SideFile::create(&dir.join(SIDE_FILE), NEW)
}

fn ballast(dir: &Path) -> Ballast {
    Ballast::at(dir.join("ballast"))
}

/// Where data stays that was set aside: a data directory of its own.
fn aside(dir: &Path) -> PathBuf {
    dir.join("replaced")
}

/// Each step may be repeated after a crash. What was set aside first stays: what came later had less in it.
pub(super) fn set_aside(dir: &Path) -> Result<(), StoreError> {
    ballast(dir).release_if_full(Volume::of(dir)?.free)?;
    let aside = aside(dir);
    std::fs::create_dir_all(&aside).map_err(|error| io_error("make a directory", &aside, &error))?;
    // What a repair has left goes first: without the database beside it, it would pass for the data.
    for place in [repaired, database, |dir: &Path| dir.join(SIDE_FILE)] {
        let (from, to) = (place(dir), place(&aside));
        let moved = match (from.exists(), to.exists()) {
            (false, _) => Ok(()),
            (true, false) => std::fs::rename(&from, &to),
            (true, true) if from.is_dir() => std::fs::remove_dir_all(&from),
            (true, true) => std::fs::remove_file(&from),
        };
        moved.map_err(|error| io_error("set data aside", &from, &error))?;
    }
    sync_dir(&aside)?;
    prepare(dir)
}

pub(super) fn has_aside(dir: &Path) -> bool {
    aside(dir).exists()
}

pub(super) fn delete_aside(dir: &Path) -> Result<(), StoreError> {
    let aside = aside(dir);
    std::fs::remove_dir_all(&aside).map_err(|error| io_error("delete replaced data", &aside, &error))
}

pub(super) fn open(options: &Options) -> Result<DiskStore, StoreError> {
    format1::refuse(&options.dir)?;
    // A symbolic link may be turned to another directory. Until the lock tells, nothing must be written there.
    let dir = std::fs::create_dir_all(&options.dir).and_then(|()| options.dir.canonicalize());
    let dir = &dir.map_err(|error| io_error("make the data directory", &options.dir, &error))?;
    let lock = DirLock::create(dir)?.known_as(&options.dir);
    if restoring(dir).exists() {
        return Err(StoreError::HalfRestored(dir.display().to_string()));
    }
    check_not_half_repaired(dir)?;
    let mut volume = Volume::of(dir)?;
    let ballast = match options.place {
        Place::Temporary => None,
        Place::Volume { cap } => {
            volume.total = volume.total.min(cap.unwrap_or(u64::MAX));
            volume.check_size(dir)?;
            let ballast = ballast(dir);
            ballast.release_if_full(volume.free)?;
            Some(ballast)
        }
    };

    let mut side_file = open_side_file(dir)?;
    let durable = side_file.durable();
    check_lists(&tables_dir(dir), durable.newest > 0)?;
    let tables = Tables::open(&tables_dir(dir), options.memory.block_cache)?;
    let log_dir = log_dir(dir);
    std::fs::create_dir_all(&log_dir).map_err(|error| io_error("make the log", &log_dir, &error))?;
    sync_dir(&log_dir)?;
    sync_dir(&database(dir))?;
    sync_dir(dir)?;

    let lives = Lives::find(&log_dir, durable.start, durable.newest)?;
    let mut recent = Recent::behind(&tables.last_keys(Tree::Log)?);
    lives.segments().iter().for_each(|segment| recent.begin_life(segment.clone()));
    let end = lives.replay(|segment, rows| recent.apply(segment.life(), &rows))?;
    if let Some(broken) = end.broken {
        return Err(damaged(&broken));
    }
    if end.next.batch < durable.batch {
        return Err(StoreError::LostTail { found: end.next.batch, expected: durable.batch });
    }
    let files = Arc::new(lives.into_files(options.segment_bytes, options.segments(volume.total)));
    let log = Log::begin(files.clone(), end.next)?;
    side_file.store(Durable { newest: end.next.life, ..durable })?;
    recent.begin_life(log.segment().clone());
    recent.written_to(end.next.life);
    let store = DiskStore {
        inner: Arc::new(Inner {
            tables,
            recent: RwLock::new(recent),
            log: Mutex::new(log),
            in_flight: InFlight::default(),
            files,
            note: side_file.note()?,
            side_file: Mutex::new(side_file),
            moving: Mutex::new(()),
            next_to_move: Mutex::new(()),
            database: database(dir),
            memory: options.memory,
            reclaim: options.reclaim,
            merges_first_below_bytes: options.merges_first_below_bytes,
            scrub_interval: options.scrub_interval,
            last_batch: end.next.batch,
            durable: AtomicU64::new(end.next.batch),
            space: match options.place {
                Place::Volume { cap } => Space::look(dir, cap)?,
                Place::Temporary => Space::of_temporary(dir)?,
            },
            ballast,
            counters: Counters::new(),
            damage: DamageMark::read(&database(dir))?,
            lock,
        }),
    };
    if store.is_damaged() {
        tracing::warn!("damaged data was found before this start; see docs/recover.md#the-scrub");
    }
    // Each open begins a life. A process that fails after it would leave one more each time.
    // On a nearly full volume even a few are too many. But without room for a move, it is better to serve from the log.
    let moves_all = store.is_nearly_full() && store.free_bytes() > MOVE_ROOM_BYTES;
    while (moves_all || store.wants_move()) && store.move_oldest(&mut Pace::at_once())? {}
    Ok(store)
}

fn damaged(broken: &Break) -> StoreError {
    let Break { path, offset, beyond, why } = broken;
    let detail = format!("from byte {offset} on: {why}; batch {beyond} lies behind it");
    StoreError::Damaged { place: path.display().to_string(), detail }
}

/// A failure to look must not pass for lost data: a member of a cluster would give its own up.
pub(in super::super) fn has_tables(dir: &Path) -> Result<bool, StoreError> {
    let marker = tables_dir(dir).join(FJALL_MARKER);
    marker.try_exists().map_err(|error| io_error("look for the tables", &marker, &error))
}

/// Why a database that has stored something has no tables.
pub(in super::super) fn without_tables(dir: &Path) -> StoreError {
    match tables_dir(dir).join("keyspaces").exists() {
        true => StoreError::VersionFile,
        false => StoreError::Damaged {
            place: tables_dir(dir).display().to_string(),
            detail: "the tables are missing".into(),
        },
    }
}

/// Whether the log has a file, or one of our trees has. The side file does not tell if a repair has written it.
fn was_used(dir: &Path) -> Result<bool, StoreError> {
    for folder in table_folders(&tables_dir(dir)).chain([log_dir(dir)]) {
        match std::fs::read_dir(&folder).map(|mut files| files.next()) {
            Ok(Some(_)) => return Ok(true),
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                return Err(io_error("list files", &folder, &error));
            }
            _ => {}
        }
    }
    Ok(false)
}

/// Opens the side file, which is there before the data is, so that one without the other tells what happened.
fn open_side_file(dir: &Path) -> Result<SideFile, StoreError> {
    let path = dir.join(SIDE_FILE);
    let data = database(dir);
    let has_data = has_tables(dir)?;
    if !has_data && !path.exists() {
        if data.exists() {
            return Err(StoreError::Foreign {
                place: data.display().to_string(),
                missing: path.display().to_string(),
            });
        }
        prepare(dir)?;
    }
    let side_file = SideFile::open(&path)?;
    let durable = side_file.durable();
    // fjall would finish half-made trees under other numbers than `manifest` looks for.
    if has_data && (durable != NEW || was_used(dir)?) {
        return Ok(side_file);
    }
    if durable.newest > 0 && data.exists() {
        return Err(without_tables(dir));
    }
    if durable.newest > 0 {
        return Err(StoreError::LostTail { found: 0, expected: durable.batch });
    }
    if data.exists() {
        // A crash while the volume was made: nothing was ever stored in it.
        std::fs::remove_dir_all(&data).map_err(|error| io_error("remove half-made data", &data, &error))?;
        sync_dir(dir)?;
    }
    Ok(side_file)
}
