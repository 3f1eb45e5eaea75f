//! The tests that run the simulator, its disk and its checker. They are one program, so that they are linked once.

mod bites;
mod disk;
mod recorded;
mod seeds;
