//! The tests of the benchmark and its floor. They are one program, so that they are linked once.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

mod cycle;
mod floor;
