//! All integration tests of the resource types. They are one program, because each further one would be linked by itself.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

mod documentation;
mod manifest;
