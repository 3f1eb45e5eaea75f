//! Detects data that cannot be trusted.

pub mod tails;
