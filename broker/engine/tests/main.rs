//! The tests that use the engine from outside. They are one program, so that they are linked once.

mod catalogue;
mod codec;
mod labels;
mod limits;
mod model;
mod version;
