//! The tests of the broker as a program, and as a library. They are one program, so that they are linked once.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

mod anonymous;
mod backup;
mod build_info;
mod clock;
mod cluster;
mod command_line;
mod container;
mod documentation;
mod ephemeral;
mod metrics;
mod pull;
mod push;
mod releases;
mod sns;
mod start;
