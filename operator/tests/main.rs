//! All integration tests of the operator. They are one program, because each further one would be compiled and linked by itself.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

mod cluster;
mod kinds;
