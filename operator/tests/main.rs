//! All integration tests of the operator. They are one program, because each further one would be compiled and linked by itself.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

mod cluster;
mod golden;
mod kinds;
// The frozen programs are here because only the tests of the operator see all crates.
#[path = "releases/written_for_0_2_0.rs"]
mod written_for_0_2_0;
#[path = "releases/written_for_0_3_0.rs"]
mod written_for_0_3_0;
#[path = "releases/written_for_0_4_0.rs"]
mod written_for_0_4_0;
