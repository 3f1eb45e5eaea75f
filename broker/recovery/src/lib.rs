//! The commands that save and rescue a volume: backup, restore, inspect, repair and migrate.
//!
//! None of them opens the volume of a running broker: a backup streams from the admin port. Each module is one command; start at its `run`.
//! Only [`extract`] is a part of one, `cmq restore`.

// `println!` panics when its reader has gone; `output::say` does not.
#![cfg_attr(not(test), warn(clippy::print_stdout))]

pub mod backup;
pub mod extract;
pub mod inspect;
pub mod migrate;
pub mod repair;
pub mod restore;
